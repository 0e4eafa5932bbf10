package scenariofile

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// This file finds what keeps clients out at the end of a step, and selects what explains the conditions that did not
// pass. The files causes_*.go each look for some kinds of cause.

// finding is a possible cause.
type finding struct {
	verdict.Cause

	// isCertain is set if a lack of CPU time cannot bring it about, as it can a full limit or accept queue.
	isCertain bool
	// isWeak is set if it is a cause only for lack of a better one, because it may be harmless or a consequence.
	isWeak bool
	// isLasting is set if it harms clients now, however long ago it began.
	isLasting bool
}

// rank orders weak findings. Those with the highest rank are the cause.
func (f *finding) rank() int {
	if f.isLasting {
		return math.MaxInt
	}
	return f.Step
}

// newFinding returns a finding whose text has these sentences, without the empty ones. since may be nil.
func newFinding(kind verdict.CauseKind, by string, harmed verdict.Groups, since *plan.Step, sentences ...string) finding {
	text := strings.Join(slices.DeleteFunc(sentences, func(s string) bool { return s == "" }), ". ")
	f := finding{Cause: verdict.Cause{Kind: kind, Groups: harmed.Names(), By: by, Text: textfmt.Printable(text) + "."}}
	if since != nil {
		f.Step = since.Number
	}
	return f
}

// stepSentence says what a step has changed. It returns "" for nil.
func stepSentence(s *plan.Step) string {
	if s == nil {
		return ""
	}
	return fmt.Sprintf("Step %d %s", s.Number, s.Change())
}

// causes is what was found at the end of a step.
type causes struct {
	findings []finding // the most specific first
	// isCertain is false if there are at most full limits and accept queues, which a lack of CPU time causes too.
	isCertain bool
	full      []verdict.FullLimit
}

// markStart notes what findings need to tell this step from earlier ones.
func (r *run) markStart(began time.Time) {
	r.stepStarts = append(r.stepStarts, began)
	r.markLogs()
	r.idleDrops = map[string]uint64{}
	for i := range r.Result.Links {
		l := &r.Result.Links[i]
		r.idleDrops[l.Subnet] = l.In.Idle + l.Out.Idle
	}
}

// findCauses looks at the brokers' logs and limits, the lab, and what the clients have reported. What cannot be read is
// left out.
func (r *run) findCauses(ctx context.Context, began time.Time) causes {
	if ctx.Err() != nil {
		return causes{}
	}
	ctx, cancel := context.WithTimeout(ctx, adminTime)
	defer cancel()
	r.progress("looking for the cause")
	paths, links := r.pathFindings(ctx)
	limits, full := r.limitFindings(ctx, began)
	found := slices.Concat(r.denialFindings(ctx), r.loginFindings(), paths, limits, r.quotaFindings(),
		r.configFindings(), links, r.interruptionFindings(), r.addressFindings())
	isCertain := slices.ContainsFunc(found, func(f finding) bool { return f.isCertain })
	return causes{findings: found, isCertain: isCertain || len(r.descriptors.exhausted) > 0, full: full}
}

// unmet is a check that did not pass.
type unmet struct {
	condition *topology.Check // nil for the check of a program's exit
	result    *verdict.CheckResult
}

// unmetChecks returns the checks of the step that are why it did not pass.
func (r *run) unmetChecks() []unmet {
	conditions := slices.Concat(r.planned.Until, r.planned.Assert)
	var all []unmet
	for i := range r.step.Checks {
		c := &r.step.Checks[i]
		if c.Outcome != r.step.Outcome {
			continue
		}
		u := unmet{result: c}
		isSame := func(written topology.Check) bool { return written.At.Line == c.Line && written.At.Column == c.Column }
		if k := slices.IndexFunc(conditions, isSame); k >= 0 {
			u.condition = &conditions[k]
		}
		all = append(all, u)
	}
	return all
}

// reportCauses gives a step that did not pass the findings that explain it. It returns the texts of the others.
func (r *run) reportCauses(found []finding) (others []string) {
	groups := r.groups()
	checks := r.unmetChecks()
	if len(checks) == 0 && r.planned.Does.Waits && r.step.Outcome == verdict.Failed { // a program has not ended in time
		checks = []unmet{{}}
	}
	explains := func(f finding) bool {
		explainsCheck := func(u unmet) bool { return groups.Explains(&f.Cause, u.condition, u.result) }
		return f.Kind == verdict.CauseMemory || slices.ContainsFunc(checks, explainsCheck)
	}
	hasStrong := false
	highestRank := 0
	for _, f := range found {
		if explains(f) {
			hasStrong = hasStrong || !f.isWeak
			highestRank = max(highestRank, f.rank())
		}
	}
	for _, f := range found {
		isBest := !f.isWeak || !hasStrong && f.rank() == highestRank
		switch {
		case isBest && explains(f):
			r.step.CauseDetails = append(r.step.CauseDetails, f.Cause)
			r.step.Causes = append(r.step.Causes, f.Text)
		case !f.isWeak, f.isCertain, f.Kind == verdict.CauseQueue: // it was observed, but is not the cause
			others = append(others, "also: "+f.Text)
		}
	}
	return firstLines(others, "findings")
}

// firstLines returns the first few lines, and one that counts the others.
func firstLines(lines []string, noun string) []string {
	const most = 6
	if len(lines) <= most {
		return lines
	}
	return append(lines[:most-1:most-1], fmt.Sprintf("and %d more %s", len(lines)-most+1, noun))
}

// withoutCause says that nothing explains the failed conditions, and what has changed since their clients were served.
func (r *run) withoutCause() []string {
	checks := slices.DeleteFunc(r.unmetChecks(), func(u unmet) bool { return u.condition == nil })
	if r.step.Outcome != verdict.Failed || len(checks) == 0 || len(r.step.Causes) > 0 {
		return nil
	}
	lines := []string{"no cause was found: no denial, failed login, limit, quota or lost path explains this"}
	servedIn := r.planned.Number - 1
	for _, g := range r.groups() {
		if slices.ContainsFunc(checks, func(u unmet) bool { return plan.Covers(u.condition, g.Spec.Name) }) {
			servedIn = min(servedIn, g.History.ServedIn)
		}
	}
	var changes []string
	for i := r.planned.Number - 1; i >= servedIn; i-- {
		if s := &r.plan.Steps[i]; !s.Does.KeepsResponses {
			changes = append(changes, fmt.Sprintf("a recent change: step %d %s", s.Number, s.Change()))
		}
	}
	return append(lines, firstLines(changes, "changes")...)
}
