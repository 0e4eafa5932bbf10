package connbench

import (
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// finalBottleneck returns the [Step.Bottleneck] of the i-th step. If the last step did not complete, the verdict says
// why.
func (a *analysis) finalBottleneck(i int, v *Verdict) string {
	s := &a.steps[i]
	if s != a.last || a.interrupted {
		return a.bottleneck(i)
	}
	cutShort := a.incomplete || (v.targetFailed() && s.Connections < s.Want)
	switch {
	case v.blamesWorker() && !s.complete():
		return string(v.Kind)
	case !cutShort || v.Kind == EndSlow:
		return a.bottleneck(i)
	case v.Kind == EndLimit:
		return "the limit " + v.Limit.String()
	case v.Certain:
		return v.Text
	}
	return "unknown, because the step did not complete"
}

// bottleneck says why the i-th step was not faster.
func (a *analysis) bottleneck(i int) string {
	s := &a.steps[i]
	parallel := a.settings.parallel
	cpu := &s.wholeStep
	shortage := a.cpuShortage(s)
	networkLatency, roundTrips := a.networkLatency(s)
	networkDominates := networkLatency > 0 && networkLatency.Microseconds() >= s.First.P50/2
	switch {
	case a.rateOfStep[i] != nil:
		return "the creation rate " + a.rateOfStep[i].String()
	case a.keptRate(s):
		return "the requested --rate"
	case s.slowWorker != "":
		return s.slowWorker
	case networkDominates:
		return fmt.Sprintf("network latency (%s) at --parallel %d", roundTrips, parallel)
	case shortage != nil:
		return shortage.Evidence
	case isDistributed(a.workers):
		return fmt.Sprintf("the target, the network or --parallel %d; no worker lacked CPU time", parallel)
	case cpu.load.Processors == 0:
		return "unknown, because the load of this machine's CPUs could not be read"
	case cpu.load.Saturated():
		return cpu.describeSaturation() + a.notRuledOut()
	case slices.ContainsFunc(a.targets, (*targetEvidence).isLocal):
		return fmt.Sprintf("waiting for responses at --parallel %d; the CPUs were not saturated (%s)",
			parallel, cpu.describeBusyCores())
	}
	return fmt.Sprintf("the target, the network or --parallel %d; this machine's CPUs were not saturated (%s)",
		parallel, cpu.describeBusyCores())
}

// keptRate reports whether --rate is set, and a step was nearly that fast.
func (a *analysis) keptRate(s *stepEvidence) bool {
	const nearly = 0.9
	return a.settings.rate > 0 && s.PerSecond > nearly*a.settings.rate
}

func (p *cpuPeriod) describeBusyCores() string {
	return fmt.Sprintf("%.1f of %d busy", p.load.BusyCores, p.load.Processors)
}

// describeSaturation says which processes kept the CPUs busy.
func (p *cpuPeriod) describeSaturation() string {
	const noticeable = 0.2
	text := fmt.Sprintf("this machine's CPUs, %s: clients %.1f", p.describeBusyCores(), p.clientCores)
	if p.targetCores == 0 {
		return text
	}
	text += fmt.Sprintf(", target %.1f", p.targetCores)
	if others := p.load.BusyCores - p.clientCores - p.targetCores; others > noticeable*p.load.BusyCores {
		text += fmt.Sprintf(", other programs %.1f", others)
	}
	return text
}

// networkLatency returns the least time that round trips add to a first response in a step, and a description of them.
// It returns 0 on a local network, where the time of a TCP connect measures only scheduling.
func (a *analysis) networkLatency(s *stepEvidence) (latency time.Duration, roundTrips string) {
	const localNetwork = 5 * time.Millisecond
	if s.roundTrip < localNetwork {
		return 0, ""
	}
	trips := 2 // the TCP handshake and the request
	if a.settings.tls {
		trips++
	}
	roundTrips = fmt.Sprintf("%d round trips of %s", trips, report.Micros(s.roundTrip.Microseconds()))
	return time.Duration(trips) * s.roundTrip, roundTrips
}

// busiestSide returns the side that used most of the CPU time in a slow step. With CPUs to spare, that is the target.
func (a *analysis) busiestSide(s *stepEvidence) string {
	cpu := &s.wholeStep
	switch {
	case isDistributed(a.workers) || !cpu.load.Saturated():
		return sideTarget
	case cpu.targetCores > 2*cpu.clientCores:
		return sideTarget
	case cpu.clientCores > 2*cpu.targetCores:
		return sideClient
	}
	return sideBoth
}
