package scenariofile

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// A rate is measured over the last rateWindow, and shown once it covers shortestRateWindow.
const (
	rateWindow         = 30 * time.Second
	shortestRateWindow = 2 * time.Second
)

// waitProgress describes a step that waits for its time or for its "until" conditions.
type waitProgress struct {
	limit    time.Duration
	awaited  int               // the index of the condition that readings belong to
	readings []progressReading // the oldest first
}

type progressReading struct {
	elapsed time.Duration
	value   float64
}

// describe returns the line for the first condition that does not hold yet. checks are the results of conditions.
func (p *waitProgress) describe(
	conditions []topology.Check, checks []verdict.CheckResult, elapsed time.Duration,
) string {
	clock := fmt.Sprintf("%.0fs of %v", elapsed.Seconds(), p.limit)
	i := slices.IndexFunc(checks, func(c verdict.CheckResult) bool { return c.Outcome != outcome.Passed && !c.NoEvidence })
	if i < 0 {
		return clock
	}
	if i != p.awaited {
		p.awaited = i
		p.readings = nil
	}
	c := &checks[i]
	if c.HoldsForNow {
		return fmt.Sprintf("%s is %s, waiting for %s, %s", c.Metric, c.Observed, c.Awaits, clock)
	}
	if c.Value != nil {
		p.add(progressReading{elapsed, *c.Value})
		clock = cmp.Or(p.forecast(&conditions[i].Condition), clock)
	}
	return fmt.Sprintf("%s is %s, waiting for %s, %s", c.Metric, cmp.Or(c.Observed, "unknown"), c.Expected, clock)
}

func (p *waitProgress) add(latest progressReading) {
	p.readings = append(p.readings, latest)
	for latest.elapsed-p.readings[0].elapsed > rateWindow {
		p.readings = p.readings[1:]
	}
}

// forecast returns the rate of a count or a share that rises towards the condition's value, and the time left. It
// returns "" for any other metric, and for one that has stopped rising.
func (p *waitProgress) forecast(c *condition.Condition) string {
	first := p.readings[0]
	latest := p.readings[len(p.readings)-1]
	window := latest.elapsed - first.elapsed
	isCounted := c.Metric.Unit == condition.Count || c.Metric.Unit == condition.Share
	isRising := first.value < latest.value && latest.value < c.Value
	hasRate := isCounted && window >= shortestRateWindow
	if !hasRate || !isRising || p.hasStalled() {
		return ""
	}
	perSecond := (latest.value - first.value) / window.Seconds()
	rate := fmt.Sprintf("%.1f/s", perSecond)
	if c.Metric.Unit == condition.Share {
		rate = fmt.Sprintf("%.2f%%/s", perSecond)
	}
	secondsLeft := (c.Value - latest.value) / perSecond
	if untilTimeout := max(p.limit-latest.elapsed, 0); secondsLeft > untilTimeout.Seconds() {
		return fmt.Sprintf("%s, timeout in %v", rate, untilTimeout.Round(time.Second))
	}
	return fmt.Sprintf("%s, about %v left", rate, time.Duration(secondsLeft+1)*time.Second)
}

// hasStalled reports whether the value has stood still for much longer than it did between its rises.
func (p *waitProgress) hasStalled() bool {
	const usualPauses, shortestStall = 3, time.Second
	var rises int
	var lastRise time.Duration
	for i, r := range p.readings[1:] {
		if r.value > p.readings[i].value {
			rises++
			lastRise = r.elapsed
		}
	}
	usualPause := (lastRise - p.readings[0].elapsed) / time.Duration(max(rises, 1))
	return p.readings[len(p.readings)-1].elapsed-lastRise > max(usualPauses*usualPause, shortestStall)
}
