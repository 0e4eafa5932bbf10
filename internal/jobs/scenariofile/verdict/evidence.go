package verdict

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the rules of evidence. A rule returns a gap if evidence from some clients is missing, and nil
// otherwise. A gap is the range of values that the metric could have with that evidence. A condition passes only if it
// holds for the whole range of every gap. Otherwise the first gap in which the condition could be false is reported.

// untilTimeout is the wait of a gap that only the step's timeout bounds.
const untilTimeout = time.Duration(math.MaxInt64)

// evaluation holds a condition and the observation of the groups that measure it.
type evaluation struct {
	*topology.Check
	observed *condition.Observation
	isUntil  bool
	groups   Groups
	all      Groups       // also those that the condition does not cover
	total    *fleet.Tally // the sum of the groups' tallies
}

// countsResponses reports whether the metric is errors, denied or throttled, each of which counts some of the
// responses.
func (q *evaluation) countsResponses() bool {
	return q.Metric.Is(condition.Errors, condition.Denied, condition.Throttled)
}

func (q *evaluation) isDelay() bool { return q.Metric.Is(condition.Delay) }

// lacksResponses reports whether the metric needs responses, and a group that sends requests got none.
func (q *evaluation) lacksResponses(g *Group) bool {
	needsResponses := q.countsResponses() || q.Metric.Is(condition.Request) || q.isDelay()
	sends := g.Requests && g.running() > 0
	return needsResponses && sends && g.Counts[fleet.CountResponses] == 0
}

// mayBeHigher returns a gap from the observed lower bound to infinity. wait is how long the missing evidence may still
// take, and why is a format string for args.
func (q *evaluation) mayBeHigher(wait time.Duration, why string, args ...any) *condition.Gap {
	return &condition.Gap{Why: fmt.Sprintf(why, args...), Low: q.observed.Low, High: math.Inf(1), Wait: wait}
}

// mayBeAnything returns a gap from 0 to infinity, for which the step does not wait.
func mayBeAnything(why string) *condition.Gap { return &condition.Gap{Why: why, High: math.Inf(1)} }

// gaps applies all rules, and returns the gaps that they find.
func (q *evaluation) gaps() []condition.Gap {
	ofEachGroup := []func(*evaluation, *Group) *condition.Gap{
		noAttemptHasEnded, credentialsAreUntried, connectionsWillExpire, sendsWithoutAcks, isStillThrottled,
		quotaIsUntried, modelMayNotKeepUp, aLeaderIsUntried, recordsStillWait, aDelayMayBeUnseen, isHiddenByOthers, libraryMayHaveMoreErrors,
		membersLackHeartbeats, responsesPredateTheChange, aBrokerIsUntried, drawsMayDelayWork,
	}
	ofAllGroups := []func(*evaluation) *condition.Gap{
		neverConnected, applicationsAreUndecided, clientsAreNotDue, shareHasClientsNotDue, gotNoResponse, allGaveUp,
		noRequestWasDue,
	}
	var found []*condition.Gap
	for _, rule := range ofEachGroup {
		for _, g := range q.groups {
			found = append(found, rule(q, g))
		}
	}
	for _, rule := range ofAllGroups {
		found = append(found, rule(q))
	}
	var gaps []condition.Gap
	for _, gap := range found {
		if gap != nil {
			gaps = append(gaps, *gap)
		}
	}
	return gaps
}

// noAttemptHasEnded returns a gap with no upper bound if a step with "until" has just connected the group, and none of
// the group's attempts has a result yet. The rule applies to a counter whose condition holds at 0 or is on a share.
//
// Example: {connect: [a, b], until: {a.connected: 5}, assert: {failed: 0}}. The step can end while b is still in its handshake.
func noAttemptHasEnded(q *evaluation, g *Group) *condition.Gap {
	canTurnFalse := q.Metric.Counter && (q.HoldsAtZero() || q.isShare())
	justStarted := g.connectedInStep && g.hasUntil()
	if !canTurnFalse || !justStarted || g.hasAttemptResult() {
		return nil
	}
	return q.mayBeHigher(untilTimeout, "no attempt of group %s has ended yet", g.Spec.Name)
}

// aBrokerIsUntried returns a gap with no upper bound until all clients of a group with order: by-broker have started,
// because its first clients say nothing about the later brokers. The rule applies to a condition that holds at 0: on a
// counter, a latency or waiting, or one that expects no connection. A higher bound on connections may be about the rate.
//
// Example: {connect: apps, for: 5s, assert: {refused: 0}} with rate: 100. Only the third broker refuses clients.
func aBrokerIsUntried(q *evaluation, g *Group) *condition.Gap {
	expectsNone := q.Value <= 1 // as in "= 0" and "< 1"
	coversTheStep := q.Metric.Counter || q.Metric.IsLatency()
	dependsOnBroker := coversTheStep || q.Metric.Is(condition.Waiting) || expectsNone
	if !dependsOnBroker {
		return nil
	}
	return q.untilAllHaveStarted(g)
}

// untilAllHaveStarted returns the gap of [aBrokerIsUntried] for any condition that holds at 0.
func (q *evaluation) untilAllHaveStarted(g *Group) *condition.Gap {
	if !g.fillsBrokersInTurn() || g.NotDue == 0 || !q.HoldsAtZero() {
		return nil
	}
	return q.mayBeHigher(untilTimeout, "group %s fills one broker after another, and %d of its clients have not started", g.Spec.Name, g.NotDue)
}

// CheckNodes judges a condition on a broker or kernel metric. As in [aBrokerIsUntried], a bound on a broker proves
// nothing before its clients have started.
//
// Example: {connect: apps, for: 1s, assert: {broker3.kernel.served.max: "<= 5"}}, while apps still fills broker1.
func (all Groups) CheckNodes(kind string, c *topology.Check, o condition.Observation) CheckResult {
	if models, why := all.unmodelledAttempts(c, &o); why != "" {
		return unmeasurable(kind, c, why, models)
	}
	if !o.Measured || c.Metric.Is(condition.Mismatches) {
		return Judge(kind, c, o)
	}
	counted := all.Where(func(g *Group) bool { return g.isCountedBy(c) })
	q := evaluation{Check: c, observed: &o, isUntil: kind == "until", groups: counted}
	for _, g := range all {
		if gap := q.untilAllHaveStarted(g); gap != nil && c.Metric.Prefix != condition.SubnetPrefix {
			o.Gaps = append(o.Gaps, *gap)
		}
	}
	return q.openIfInFlight(Judge(kind, c, o))
}

const noNewConnection = "no client of group %s has connected since the change: connect it again, or check dropped for its open connections"

// credentialsAreUntried returns a gap with no upper bound for the metric failed, if all of the group's connections
// predate a change of a certificate, trust or password.
//
// Example: {password: {alice: new}, for: 5s, assert: {failed: 0}}. Open connections stay, so nobody has tried the old password.
func credentialsAreUntried(q *evaluation, g *Group) *condition.Gap {
	if !q.Metric.Is(condition.Failed) || !g.predatesChange() {
		return nil
	}
	return q.mayBeHigher(SettleTime, noNewConnection, g.Spec.Name)
}

// connectionsWillExpire returns a gap for the metric connected, if the group's connections have a lifetime and the
// group has not tried its changed credentials. The gap's lower bound leaves out the connected clients of all such
// groups.
//
// Example: after that password step, connected: 5 for a group with lifetime: 1m. In a minute all five may be locked out.
func connectionsWillExpire(q *evaluation, g *Group) *condition.Gap {
	if !q.Metric.Is(condition.Connected) || !g.awaitsLifetimeEnd() {
		return nil
	}
	low := q.observed.Low
	for _, other := range q.groups {
		if other.awaitsLifetimeEnd() {
			low -= float64(other.Connected)
		}
	}
	return &condition.Gap{Why: fmt.Sprintf(noNewConnection, g.Spec.Name), Low: max(low, 0), High: q.observed.High, Wait: SettleTime}
}

// sendsWithoutAcks returns a gap with no upper bound for the metrics dropped and timeouts, if the group produces with
// acks: 0 and either got errors or has connections that an action may have broken unnoticed.
//
// Example: {cut: [dc, broker1], for: 5s, assert: {dropped: 0}} for a group with acks: 0. Its writes still succeed, into a buffer.
func sendsWithoutAcks(q *evaluation, g *Group) *condition.Gap {
	switch {
	case g.Spec.Acks != "0" || !q.Metric.Is(condition.Dropped, condition.Timeouts):
		return nil
	case g.Counts[fleet.CountErrors] > 0:
		return q.mayBeHigher(0, "group %s has acks: 0 and got errors before it could send records", g.Spec.Name)
	case g.Unconfirmed > 0:
		return q.mayBeHigher(0, "group %s has acks: 0, so nothing shows that its connections still work", g.Spec.Name)
	}
	return nil
}

// isStillThrottled returns a gap if some of the group's clients had a throttle time in their latest response. The rule
// applies to the metric throttled, to request latencies, and to any metric for which [evaluation.lacksResponses] is
// true. The gap has no upper bound, except for the counter of a group that is not silent, which may be higher by one
// for each throttled client.
//
// Example: throttled: 0 in the step after a quota. The broker has muted the clients, so there is no response to count.
func isStillThrottled(q *evaluation, g *Group) *condition.Gap {
	silent := q.lacksResponses(g)
	matters := silent || q.Metric.Is(condition.Request) || q.Metric.Is(condition.Throttled)
	if g.Throttled == 0 || !matters {
		return nil
	}
	gap := q.mayBeHigher(SettleTime, "group %s is still throttled: %d of its clients had a throttle time in their latest response",
		g.Spec.Name, g.Throttled)
	if q.Metric.Counter && !silent { // each such client adds at most one
		gap.High = q.observed.High + float64(q.total.Throttled)
	}
	return gap
}

// quotaIsUntried returns a gap if a running group has not yet run for a whole window of a new quota: a broker throttles
// no client before the window has filled. For the metric working, the gap reaches down to 0. For throttled, delays and
// request latencies, the gap has no upper bound.
//
// Example: {quota: {user: alice, producer_byte_rate: 1000}, until: {working: 5}}. The first records succeed, whatever the quota.
func quotaIsUntried(q *evaluation, g *Group) *condition.Gap {
	isWorking := q.Metric.Is(condition.Working)
	dependsOnQuota := isWorking || q.isDelay() || q.Metric.Is(condition.Throttled) || q.Metric.Is(condition.Request)
	if !g.hasNewQuota || g.running() == 0 || !dependsOnQuota {
		return nil
	}
	gap := q.mayBeHigher(untilTimeout, "group %s has not run for a whole window of its new quota yet: wait longer", g.Spec.Name)
	if isWorking {
		gap.Low = 0
		gap.High = q.observed.High
	}
	return gap
}

// modelMayNotKeepUp returns a gap that reaches down to 0 for the metric working, if the group's applications are
// throttled or send a backlog. The real library would send different requests than the model, and so wait for different
// times.
//
// Example: working: 1 for a producer that needs a third more than its quota. Its oldest record is sometimes overdue, and sometimes not.
func modelMayNotKeepUp(q *evaluation, g *Group) *condition.Gap {
	if !q.Metric.Is(condition.Working) || g.Spec.App == nil {
		return nil
	}
	gap := &condition.Gap{High: q.observed.High, Wait: SettleTime, Model: g.Spec.Name}
	switch {
	case g.WasThrottled():
		gap.Why = fmt.Sprintf("group %s is a model that a quota throttles", g.Spec.Name)
		gap.Final = g.Counts[fleet.CountThrottled] > 0
	case g.Health.Backlogged > 0:
		gap.Why = fmt.Sprintf("group %s is a model, and sends its backlog faster than its library can", g.Spec.Name)
	default:
		return nil
	}
	return gap
}

// aLeaderIsUntried returns a gap with no upper bound for a delay, if some of the group's started applications have not
// had a result from every partition leader since the step's action.
//
// Example: {cut: [dc, broker3], for: 1s, assert: {delay.max: < 1s}}. The producers' next record for broker3 is not due yet.
func aLeaderIsUntried(q *evaluation, g *Group) *condition.Gap {
	if !q.isDelay() || g.Undecided <= g.NotDue {
		return nil
	}
	return q.mayBeHigher(g.Round+SettleTime, "%d applications of group %s have not heard from every leader in this step yet",
		g.Undecided-g.NotDue, g.Spec.Name)
}

// recordsStillWait returns a gap with no upper bound for a delay that is still growing, because one of the group's
// requests has not succeeded yet. The gap makes the step wait long enough for each leader to get another request.
//
// Example: delay.max: < 1m right after a DENY is removed, for producers that send every 10 s.
func recordsStillWait(q *evaluation, g *Group) *condition.Gap {
	if !q.isDelay() || !math.IsInf(q.observed.High, 1) || g.Health.Oldest.Request == "" {
		return nil
	}
	return q.mayBeHigher(g.Round+SettleTime, "the delay of group %s is still growing: %s",
		g.Spec.Name, describeWait(g.Health.Oldest))
}

// aDelayMayBeUnseen returns a gap for a delay, if the group's consumers could have missed part of an outage. The gap
// raises the upper bound by the time that they could have missed.
//
// Example: delay.max: < 1s across a pause of 4 s, for a real consumer with fetch.max.wait.ms: 10000.
func aDelayMayBeUnseen(q *evaluation, g *Group) *condition.Gap {
	if !q.isDelay() || g.Health.Unseen == 0 {
		return nil
	}
	why := fmt.Sprintf("group %s: %s", g.Spec.Name, g.Health.UnseenWhy)
	gap := &condition.Gap{Why: why, Low: q.observed.Low, High: q.observed.High + g.Health.Unseen.Seconds(), Final: true}
	if !g.isReal() {
		gap.Model = g.Spec.Name
	}
	return gap
}

// libraryMayHaveMoreErrors returns a gap with no upper bound if the group is a model whose real library might have had
// more errors, depending on timing. The rule applies to the metric errors, and to denied once the group has had a
// denial.
//
// Example: errors: 0 across a short restart, for Java consumers. A commit that falls into it fails, and one that does not succeeds.
func libraryMayHaveMoreErrors(q *evaluation, g *Group) *condition.Gap {
	isDenied := q.Metric.Is(condition.Denied) && g.Counts[fleet.CountDenied] > 0
	matters := q.Metric.Is(condition.Errors) || isDenied
	if !matters || g.Health.UnsureErrors == "" {
		return nil
	}
	gap := q.mayBeHigher(0, "group %s is a model, and %s", g.Spec.Name, g.Health.UnsureErrors)
	gap.Model = g.Spec.Name
	gap.Final = true
	return gap
}

// membersLackHeartbeats returns a gap with no upper bound for the metric rebalances, if members of the consumer group
// are rebalancing or have had no heartbeat in this step. A member learns of a rebalance only from a heartbeat.
//
// Example: {disconnect: a, for: 1s, assert: {b.rebalances: 0}}. The members of b send a heartbeat every 3 s.
func membersLackHeartbeats(q *evaluation, g *Group) *condition.Gap {
	if !q.Metric.Is(condition.Rebalances) || g.Health.Unheard == 0 {
		return nil
	}
	return q.mayBeHigher(g.Round+SettleTime, "%d members of group %s have had no heartbeat in this step, or are rebalancing", g.Health.Unheard, g.Spec.Name)
}

// responsesPredateTheChange returns a gap with no upper bound if a running group that sends requests has had no
// response to a request sent after the lab's last change. The rule applies to errors, denied, throttled and request
// latencies.
//
// Example: {stop: [lb1, lb2], for: 5s, assert: {errors: 0}}. Responses pass through lb2 while lb1 shuts down, and over a
// slow link they arrive even after both have ended.
func responsesPredateTheChange(q *evaluation, g *Group) *condition.Gap {
	needsResponses := q.countsResponses() || q.Metric.Is(condition.Request)
	sends := g.Requests || !g.Health.LastAnswered.IsZero() // a group without Requests may still push its configs
	hasNewResponse := !g.Health.LastAnswered.Before(g.lastChange)
	if !needsResponses || !sends || g.running() == 0 || hasNewResponse {
		return nil
	}
	betterMetrics := "connected or admission"
	if g.Spec.App != nil {
		betterMetrics = "working or delay"
	}
	return q.mayBeHigher(g.Round+SettleTime, "group %s has had no response to a request sent after the last change: "+
		"for an outage, check %s after the repair", g.Spec.Name, betterMetrics)
}

// isHiddenByOthers returns a gap with no upper bound if the condition names no group and has a measured value, but g
// got none of the responses that the metric needs. The value may then come from the other groups alone.
//
// Example: errors: 0 over the groups a and b, where a got 100 responses and b cannot connect.
func isHiddenByOthers(q *evaluation, g *Group) *condition.Gap {
	isMeasuredOverAll := q.Prefix == "" && q.observed.Measured
	if !isMeasuredOverAll || !q.lacksResponses(g) {
		return nil
	}
	return q.mayBeHigher(SettleTime, "group %s got no response in this step: wait longer, or check the other groups by name", g.Spec.Name)
}

// neverConnected returns a gap that covers every value if no step has connected any of the groups yet.
//
// Example: late.connected: 0 before the step that connects the group late.
func neverConnected(q *evaluation) *condition.Gap {
	if q.total.Started {
		return nil
	}
	return mayBeAnything("no step has connected these clients yet")
}

// applicationsAreUndecided returns a gap for the metric working, if some applications have not had a result from every
// partition leader in this step. The gap has the observed bounds, and only makes the step wait for those results.
//
// Example: working: 0 right after a cut, for producers that send every 10 s and have not tried yet.
func applicationsAreUndecided(q *evaluation) *condition.Gap {
	if !q.Metric.Is(condition.Working) || q.total.Undecided == 0 {
		return nil
	}
	why := fmt.Sprintf("%d applications have not heard from every leader in this step yet", q.total.Undecided)
	gap := &condition.Gap{Why: why, Low: q.observed.Low, High: q.observed.High}
	for _, g := range q.groups {
		if g.Undecided > 0 {
			gap.Wait = max(gap.Wait, g.Round+SettleTime)
		}
	}
	gap.Why += q.groups.rareRequestsNote()
	return gap
}

// clientsAreNotDue returns a gap that covers every value if some clients are not yet due to start. The rule applies to
// an "until" condition on a latency or on a counter's share, which the first few clients could otherwise meet alone.
//
// Example: until: {admission.p99: < 1s} for 1,000 clients with rate: 10. The first client alone would meet it.
func clientsAreNotDue(q *evaluation) *condition.Gap {
	isOfSamples := q.Metric.IsLatency() || q.Metric.Counter && q.isShare()
	if !q.isUntil || !isOfSamples || q.total.NotDue == 0 {
		return nil
	}
	return mayBeAnything(fmt.Sprintf("%d clients are not due yet", q.total.NotDue))
}

// shareHasClientsNotDue returns a gap for a share of the clients, if some clients are not yet due to start and so make
// the share look small. The gap raises the upper bound by the number of those clients.
//
// Example: waiting: < 5% after one second, for 1,000 clients with rate: 10. All ten that have started may be waiting.
func shareHasClientsNotDue(q *evaluation) *condition.Gap {
	if !q.isShare() || q.Metric.Counter || q.total.NotDue == 0 {
		return nil
	}
	why := fmt.Sprintf("%d clients are not due yet", q.total.NotDue)
	return &condition.Gap{Why: why, Low: q.observed.Low, High: q.observed.High + float64(q.total.NotDue)}
}

// gotNoResponse returns a gap for the metrics errors, denied and throttled, if no client got a response in this step.
// The gap reaches from the observed count upwards, with no upper bound.
//
// Example: denied: 0 for idle clients, which send no request that an ACL could deny.
func gotNoResponse(q *evaluation) *condition.Gap {
	if !q.countsResponses() || q.total.Counts[fleet.CountResponses] > 0 {
		return nil
	}
	const why = "the clients got no response in this step (only metadata, produce and consume clients send requests)"
	if q.observed.Low > 0 { // an application can have errors without any response
		return q.mayBeHigher(0, why)
	}
	return mayBeAnything(why)
}

// noRequestWasDue returns a gap with no upper bound for the metrics records and responses, if clients run and none of
// them had a request to send in this step.
//
// Example: {for: 1s, assert: {guests.records: 0}} for a producer with every: 20s. It holds even if they may write.
func noRequestWasDue(q *evaluation) *condition.Gap {
	isRunning := slices.ContainsFunc(q.groups, func(g *Group) bool { return g.running() > 0 })
	if !q.Metric.Has(condition.CountsTraffic) || !q.observed.Empty || !isRunning {
		return nil
	}
	return q.mayBeHigher(SettleTime, "no request was due: give the clients a behaviour whose every fits into the step's for")
}

// allGaveUp returns a gap that covers every value of a counter, if the clients gave up in an earlier step: none is
// connected, waiting or still to start, and this step has counted nothing.
//
// Example: refused: 0 after a limit was lifted, for clients without reconnect that the limit had refused.
func allGaveUp(q *evaluation) *condition.Gap {
	t := q.total
	noneRuns := t.Connected+t.Waiting+t.NotDue == 0
	gaveUpEarlier := t.GaveUp > 0 && len(t.Counts) == 0
	if !q.Metric.Counter || !noneRuns || !gaveUpEarlier {
		return nil
	}
	return mayBeAnything("all of these clients gave up in an earlier step, and do not reconnect")
}
