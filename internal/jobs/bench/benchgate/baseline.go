package benchgate

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// DefaultTolerance is how many percent worse than the baseline a figure may be, unless [Options.Tolerances] say otherwise.
const DefaultTolerance = 50

const (
	sameSettings = "the baseline is comparable"
	off          = -1 // as a tolerance: the figure is not checked
)

// baseline is a saved run and how far others may fall behind it.
type baseline struct {
	result     *connbench.Result
	tolerances map[string]float64 // in percent, of the figures that are checked
	named      []string           // figures that were given a tolerance of their own
	allowed    []string           // settings that may differ
}

func newBaseline(o *Options) (*baseline, error) {
	b := &baseline{allowed: o.AllowChanges}
	errs := []error{b.parseTolerances(o.Tolerances)}
	for _, name := range o.AllowChanges {
		if !slices.Contains(connbench.SettingNames(), name) {
			errs = append(errs, fmt.Errorf("--allow-change: %w", condition.Unknown("setting", name, connbench.SettingNames())))
		}
	}
	var err error
	if b.result, err = connbench.Read(o.Baseline); err != nil {
		errs = append(errs, fmt.Errorf("--baseline: %w", err))
	} else if reason := unfitReason(b.result); reason != "" {
		errs = append(errs, fmt.Errorf("--baseline: %s cannot be a baseline: %s", o.Baseline, reason))
	}
	return b, errors.Join(errs...)
}

// unfitReason is why r cannot be a baseline, or "". A worse run would pass against the last step of a ramp that was cut off.
func unfitReason(r *connbench.Result) string {
	if mayBeDown(r) || stoppedShort(r) {
		return r.Verdict.Text
	}
	return cmp.Or(voidReason(r), r.Verdict.CPUShortage, unservedReason(r), reducedReason(r))
}

// parseTolerances checks the key figures by default. The number of connections is not noisy, so only its own tolerance loosens it.
func (b *baseline) parseTolerances(texts []string) error {
	b.tolerances = map[string]float64{connectedFigure: 0}
	general := float64(DefaultTolerance)
	var errs []error
	for _, text := range texts {
		name, percent, err := parseTolerance(text)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("--tolerance %.100q: %w", text, err))
		case name == "":
			general = percent
		default:
			b.tolerances[name], b.named = percent, append(b.named, name)
		}
	}
	for _, name := range []string{
		"rate", "response.p50", "response.p99", "sasl.p50", "sasl.p99", "broker.cpu", string(condition.BrokerRSS),
	} {
		if _, own := b.tolerances[name]; !own {
			b.tolerances[name] = general
		}
	}
	return errors.Join(errs...)
}

func parseTolerance(text string) (figure string, percent float64, _ error) {
	value := strings.TrimSpace(text)
	if name, rest, named := strings.Cut(value, "="); named {
		figure, value = strings.TrimSpace(name), strings.TrimSpace(rest)
		if !slices.Contains(connbench.FigureNames(), figure) {
			if hasMetric(totals(), figure) {
				return "", 0, fmt.Errorf("%s is not compared with a baseline: check it with --assert", figure)
			}
			return "", 0, condition.Unknown("figure", figure, connbench.FigureNames())
		}
		if value == "off" {
			return figure, off, nil
		}
	}
	digits, hasSign := strings.CutSuffix(value, "%")
	percent, err := strconv.ParseFloat(strings.TrimSpace(digits), 64)
	if !hasSign || err != nil || percent < 0 || math.IsNaN(percent) || math.IsInf(percent, 0) {
		return "", 0, errors.New("want a percentage, optionally of one figure (examples: 25%, response.p99=100%, broker.cpu=off)")
	}
	return figure, percent, nil
}

// gates reports whether the figure is checked.
func (b *baseline) gates(figure string) bool {
	tolerance, ok := b.tolerances[figure]
	return ok && tolerance != off
}

// checksLastStep reports whether the connections at the end of r are compared with the baseline's. b may be nil.
func (b *baseline) checksLastStep(r *connbench.Result) bool {
	last := &r.Steps[len(r.Steps)-1]
	if b == nil || !b.gates(connectedFigure) {
		return false
	}
	countsLastStep := connected(r) >= last.Connections
	return madeStep(b.result, last.Want) && countsLastStep
}

func madeStep(r *connbench.Result, want int) bool {
	return slices.ContainsFunc(r.Steps, func(s connbench.Step) bool { return s.Want == want })
}

// heapHasGarbage reports whether the baseline is of a release that read the heap without a full collection, and so recorded neither
// its size nor the JVM's options. Such a figure could hide a regression.
func (b *baseline) heapHasGarbage() bool {
	return b.result.Target.MaxHeap == 0 && len(b.result.Target.JVMOptions) == 0
}

// check compares each checked figure that the baseline has, step by step.
func (b *baseline) check(r *connbench.Result) []Check {
	c := connbench.NewComparison([]connbench.Named{{Result: b.result}, {Result: r}})
	checks := []Check{b.checkSettings(r, c.Differences)}
	if checks[0].Outcome != outcome.Passed {
		return checks
	}
	compared, missed := map[string]bool{}, map[int]bool{}
	for i := range c.Figures {
		switch f := &c.Figures[i]; {
		case !b.gates(f.Name) || f.Values[0] == nil || missed[f.Step]:
		case f.Name == "bytes.heap" && b.heapHasGarbage():
		case f.Step > 0 && !madeStep(r, f.Step):
			missed[f.Step] = true
			checks = append(checks, b.checkMissedStep(r, f.Step)...)
		default:
			compared[f.Name] = true
			checks = append(checks, b.checkFigure(r, f))
		}
	}
	if len(compared) == 0 {
		return append(checks, notMeasured(Regression, "the runs share a figure", "no checked figure is in a step that both runs made"))
	}
	for _, name := range b.named {
		if b.gates(name) && !compared[name] {
			checks = append(checks, notMeasured(Regression, name, "the baseline does not have this figure"))
		}
	}
	return checks
}

func (b *baseline) checkSettings(r *connbench.Result, differences []connbench.Difference) Check {
	var notes, refused []string
	for _, d := range differences {
		notes = append(notes, fmt.Sprintf("%s: %s in the baseline, %s in this run", d.Setting, d.Values[0], d.Values[1]))
		if !d.Informational() && !slices.Contains(b.allowed, d.Setting) {
			refused = append(refused, d.Setting)
		}
	}
	if len(refused) > 0 {
		return notMeasured(Regression, sameSettings,
			strings.Join(notes, "; ")+". Save a new baseline, or compare anyway with --allow-change "+strings.Join(refused, ","))
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(b.result.UnrecordedSettings(), r.UnrecordedSettings())))) {
		notes = append(notes, name+": not checked, because a run does not record it")
	}
	if r.Started.Equal(b.result.Started) {
		notes = append(notes, "the run is the baseline itself")
	}
	return Check{Kind: Regression, Name: sameSettings, Outcome: outcome.Passed, Note: strings.Join(notes, "; ")}
}

// checkMissedStep is about a step that only the baseline made. One that the run never asked for is covered by the setting "steps".
func (b *baseline) checkMissedStep(r *connbench.Result, step int) []Check {
	if !slices.Contains(r.Load.Steps, step) {
		return nil
	}
	name, note := fmt.Sprintf("step %d was reached", step), "the baseline made this step; "+r.Verdict.Text
	tooFew := !within(float64(connected(b.result)), float64(connected(r)), b.tolerances[connectedFigure])
	if b.gates(connectedFigure) && tooFew && shortageBehind(r, connectedFigure, step) == "" {
		return []Check{{Kind: Regression, Name: name, Outcome: outcome.Failed, Observed: fmt.Sprintf("ended at %d", connected(r)), Note: note}}
	}
	return []Check{notMeasured(Regression, name, note)}
}

func (b *baseline) checkFigure(r *connbench.Result, f *connbench.ComparedFigure) Check {
	tolerance := b.tolerances[f.Name]
	name := fmt.Sprintf("%s at %d within %g%%", f.Name, f.Step, tolerance)
	if f.Step == 0 {
		name = fmt.Sprintf("%s within %g%%", f.Name, tolerance)
	}
	if f.Values[1] == nil {
		return notMeasured(Regression, name, "the baseline has this figure, and the run does not")
	}
	if reason := cmp.Or(delayedReason(r, f.Name), delayedReason(b.result, f.Name)); reason != "" {
		return notMeasured(Regression, name, reason)
	}
	c := Check{
		Kind: Regression, Name: name, Outcome: outcome.Failed, Value: f.Values[1], Baseline: f.Values[0], Ratio: f.Ratios[1],
		Observed: fmt.Sprintf("%s, baseline %s, ratio %s", f.Text(1), f.Text(0), f.RatioText(1)),
	}
	larger, smaller := *f.Values[1], *f.Values[0]
	if higherIsBetter(f.Name) {
		larger, smaller = smaller, larger
		c.Observed += fmt.Sprintf(" (at least %.2f passes)", 100/(100+tolerance))
	}
	if !within(larger, smaller, tolerance) {
		if shortage := shortageBehind(r, f.Name, f.Step); shortage != "" && !isPacedByRate(r, f.Name, f.Step) {
			return notMeasured(Regression, name, c.Observed+"; "+shortage)
		}
		return c
	}
	if why := understated(r, f.Name); why != "" && (f.Name == "bytes.idle" || f.Name == "bytes.storm") {
		return notMeasured(Regression, name, why)
	}
	if shortage := shortageBehind(b.result, f.Name, f.Step); shortage != "" { // a slow baseline would hide a regression
		return notMeasured(Regression, name, "save a new baseline, because the baseline lacked CPU time: "+shortage)
	}
	c.Outcome = outcome.Passed
	return c
}

// within reports whether a exceeds b by at most percent. So 100% allows twice the latency, or half the rate.
func within(a, b, percent float64) bool { return a*100 <= b*(100+percent) }
