package connbench

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// cause is one possible reason for the end of a run.
type cause struct {
	// find returns the verdict if the evidence shows the cause, and nil otherwise.
	find func(*analysis) *Verdict
	// ruleOut, unless nil, returns the other causes that have the same symptom and could not be checked. If there are
	// any, the verdict is undetermined.
	ruleOut func(*evidence) []Candidate
}

// causes returns all causes in their order of precedence. The first one that the evidence shows is the verdict, so a
// function may assume that all causes above it are absent.
func causes() []cause {
	return []cause{
		{find: interrupted},

		// The target or a client process has failed, which can cause any other symptom.
		{find: targetOutOfMemory},
		{find: targetEnded},
		{find: targetStoppedListening},
		{find: stoppedBelowMemoryLimit}, // it cancels the load and closes the clients
		{find: workerLost},
		{find: aborted},
		{find: workerStalled},
		{find: clientsLackResources},
		{find: noStepWasRun},

		// A client has failed. Counts come first, because they do not depend on the machine's speed.
		{find: limitReached},
		{find: targetOutOfDescriptors},
		{find: workerDelayedClients},
		{find: workerCannotConnect},
		{find: limitMayBeReached},
		{find: idleTimeoutMayHaveExpired},
		{find: targetLackedCPU, ruleOut: (*evidence).unreadResources},
		{find: acceptQueueFull, ruleOut: (*evidence).unreadResources},
		{find: heapMayBeFull},
		{find: unexplainedFailure},

		// No client has failed.
		{find: latencyBoundExceeded},
		{find: stoppedBelowDescriptorLimit},
		{find: requestsHadErrors},
		{find: requestsFellBehind},
		{find: creationRateDelayedClients},
		{find: workerMissedRate},
		{find: creationRateMayHaveDelayedClients},
		{find: allConnected},
	}
}

// analysis is the evidence together with the conclusions that several causes share.
type analysis struct {
	*evidence

	last *stepEvidence // the last step; nil if there was none
	// incomplete is set if the last step lost clients, or lacks connections that the run did not hold back itself.
	incomplete bool
	failed     []fleet.Record // of an incomplete step, in the order of their failures
	// first is failed[0], or nil. It decides the verdict, because later failures may be only its consequence.
	first *fleet.Record

	limits     limitMatches  // the limits that can explain first
	rates      limitMatches  // the creation rates that can explain slow steps
	rateOfStep []*LimitValue // for each step, the creation rate that set its pace, or nil
}

func analyze(e *evidence) *analysis {
	a := &analysis{evidence: e}
	if len(e.steps) > 0 {
		a.last = &e.steps[len(e.steps)-1]
		lacksConnections := a.last.Connections < a.last.Want && e.stoppedFor == nil
		a.incomplete = a.last.Failed > 0 || lacksConnections
	}
	if a.incomplete {
		a.failed = e.failedClients()
	}
	if len(a.failed) > 0 {
		a.first = &a.failed[0]
		a.limits = matchLimits(e.broker(a.first.Group), a.first)
	}
	a.rates, a.rateOfStep = matchCreationRates(e)
	return a
}

// firstTimedOut reports whether the first failure was a timeout.
func (a *analysis) firstTimedOut() bool { return a.first != nil && a.first.Outcome == fleet.TimedOut }

// judgement is the output of [judge].
type judgement struct {
	verdict Verdict
	steps   []stepJudgement
	unknown []string // for [Result.Unknown]
}

type stepJudgement struct {
	bottleneck, cpuShortage string
	pacedByRate             bool
}

// judge returns the verdict of a run, and the bottleneck of each step. It does not modify e.
func judge(e *evidence) *judgement {
	a := analyze(e)
	j := &judgement{verdict: a.findVerdict(), unknown: a.distortedFigures()}
	for i := range e.steps {
		j.steps = append(j.steps, stepJudgement{
			bottleneck:  a.finalBottleneck(i, &j.verdict),
			cpuShortage: shortageText(a.cpuShortage(&e.steps[i])),
			pacedByRate: a.rateOfStep[i] != nil,
		})
	}
	return j
}

// writeTo adds the judgement to the result of the run that it is about.
func (j *judgement) writeTo(r *Result) {
	r.Verdict = j.verdict
	for i, s := range j.steps {
		r.Steps[i].Bottleneck = s.bottleneck
		r.Steps[i].CPUShortage = s.cpuShortage
		r.Steps[i].PacedByRate = s.pacedByRate
	}
	for _, text := range j.unknown {
		r.addUnknown(text)
	}
}

// findVerdict returns the verdict of the first cause that the evidence shows.
func (a *analysis) findVerdict() Verdict {
	for _, c := range causes() {
		v := c.find(a)
		if v == nil {
			continue
		}
		if c.ruleOut != nil {
			if others := c.ruleOut(a.evidence); len(others) > 0 {
				v = a.undetermined(a.symptom(), append(others, Candidate{Name: string(EndSlow), Why: v.Text}))
			}
		}
		a.addCommonFields(v)
		return *v
	}
	panic("connbench: the last cause must always apply")
}

// addCommonFields adds what a verdict of any cause says about failed clients, active clients and CPU time.
func (a *analysis) addCommonFields(v *Verdict) {
	if a.last == nil || a.aborted || v.Kind == EndInterrupted {
		return
	}
	if v.Failures == nil {
		v.Failures = groupFailures(a.failed)
	}
	if q := a.last.Requests; q != nil && q.String() != "" {
		v.Text += ". Active clients: " + q.String()
	}
	v.CPUShortage = shortageText(a.shortageBehind(v))
}

// verdict returns a verdict at the run's final number of connections.
func (a *analysis) verdict(kind Kind, side, format string, args ...any) *Verdict {
	return &Verdict{Kind: kind, Side: side, Connections: a.connections, Text: fmt.Sprintf(format, args...)}
}

// certain is like [analysis.verdict], for evidence that settles the cause.
func (a *analysis) certain(kind Kind, side, format string, args ...any) *Verdict {
	v := a.verdict(kind, side, format, args...)
	v.Certain = true
	return v
}

// undetermined returns a verdict that lists the candidates for a symptom.
func (a *analysis) undetermined(symptom string, candidates []Candidate) *Verdict {
	texts := make([]string, len(candidates))
	for i, c := range candidates {
		texts[i] = c.label() + " (" + c.Why + ")"
	}
	v := a.verdict(EndUndetermined, sideTarget, "undetermined at %s connections. %s. Candidates: %s",
		number(a.connections), symptom, strings.Join(texts, "; "))
	v.Candidates = candidates
	return v
}

// label returns the candidate's limit as key=value, or else its name.
func (c *Candidate) label() string {
	if c.Limit != nil {
		return c.Limit.setting()
	}
	return c.Name
}

// symptom describes the first failure, which must be a timeout or a close before the admission.
func (a *analysis) symptom() string {
	if a.firstTimedOut() {
		return fmt.Sprintf("A client got no response within %v", a.settings.timeout)
	}
	if p := a.target(a.first.Group).proxy; p != nil {
		return fmt.Sprintf("A client was closed without a response, and the broker sees all clients at %s, "+
			"the address of %s", p.Addr, p.Name)
	}
	return fmt.Sprintf("A client from %s was closed without a response", a.first.Local.Addr())
}

// groupFailures groups failed clients by their outcome and phase.
func groupFailures(failed []fleet.Record) []Failure {
	var groups []Failure
	for i := range failed {
		rec := &failed[i]
		k := slices.IndexFunc(groups, func(f Failure) bool { return f.Outcome == rec.Outcome && f.Phase == rec.Phase })
		if k < 0 {
			k = len(groups)
			groups = append(groups, Failure{
				Outcome: rec.Outcome, Phase: rec.Phase, Error: rec.Error,
				After: rec.Ended.Sub(rec.Started).Seconds(), Local: rec.Local.Addr().String(),
			})
		}
		groups[k].Count++
	}
	return groups
}
