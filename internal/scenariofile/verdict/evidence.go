package verdict

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the rules of evidence. Each returns a gap: values that the metric could also have, because some clients have not
// been heard from. A condition passes only if it holds for all of them. The first gap that it does not hold for is reported.

// untilTimeout is the wait of a gap that only the step's timeout bounds.
const untilTimeout = time.Duration(math.MaxInt64)

// evaluation holds a condition and the observation of the groups that measure it.
type evaluation struct {
	*topology.Check
	observed *condition.Observation
	isUntil  bool
	groups   Groups
	total    *fleet.Tally // the sum of the groups' tallies
}

func (q *evaluation) counts(counters ...fleet.Counter) bool {
	return slices.Contains(counters, fleet.Counter(q.Metric.Name))
}

// countsResponses reports whether the metric counts a part of the responses.
func (q *evaluation) countsResponses() bool {
	return q.counts(fleet.CountErrors, fleet.CountDenied, fleet.CountThrottled)
}

func (q *evaluation) isDelay() bool { return q.Metric.Latency == "delay" }

// isSilent reports whether the metric needs responses, and a group that sends requests got none.
func (q *evaluation) isSilent(g *Group) bool {
	needsResponses := q.countsResponses() || q.Metric.Latency == "request" || q.isDelay()
	sends := g.Requests && g.running() > 0
	return needsResponses && sends && g.Counts[fleet.CountResponses] == 0
}

// mayBeHigher is the gap of a value that has no upper bound.
func (q *evaluation) mayBeHigher(wait time.Duration, why string, args ...any) *condition.Gap {
	return &condition.Gap{Why: fmt.Sprintf(why, args...), Low: q.observed.Low, High: math.Inf(1), Wait: wait}
}

// mayBeAnything is the gap of a value that says nothing, however long the step waits.
func mayBeAnything(why string) *condition.Gap { return &condition.Gap{Why: why, High: math.Inf(1)} }

// gaps applies all rules.
func (q *evaluation) gaps() []condition.Gap {
	ofEachGroup := []func(*evaluation, *Group) *condition.Gap{
		noAttemptHasEnded, credentialsAreUntried, connectionsWillExpire, sendsWithoutAcks, isStillThrottled,
		quotaIsUntried, modelMayNotKeepUp, aLeaderIsUntried, recordsStillWait, aDelayMayBeUnseen, isHiddenByOthers, libraryMayHaveMoreErrors,
		membersAreUnheard, responsesPredateTheChange,
	}
	ofAllGroups := []func(*evaluation) *condition.Gap{
		neverConnected, applicationsAreUndecided, clientsAreNotDue, shareIsDiluted, gotNoResponse, allGaveUp,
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

// noAttemptHasEnded waits for the first result of a group that the step has just connected.
//
// Example: {connect: [a, b], until: {a.connected: 5}, assert: {failed: 0}}. The step can end while b is still in its handshake.
func noAttemptHasEnded(q *evaluation, g *Group) *condition.Gap {
	canTurnFalse := q.Metric.Counter && (q.HoldsAtZero() || q.isShare())
	justStarted := g.fresh && g.hasUntil
	if !canTurnFalse || !justStarted || g.tried() {
		return nil
	}
	return q.mayBeHigher(untilTimeout, "no attempt of group %s has ended yet", g.Spec.Name)
}

const untried = "no client of group %s has connected since the change: connect it again, or check dropped for its open connections"

// credentialsAreUntried does not count connections from before a change of a certificate, trust or password.
//
// Example: {password: {alice: new}, for: 5s, assert: {failed: 0}}. Open connections stay, so nobody has tried the old password.
func credentialsAreUntried(q *evaluation, g *Group) *condition.Gap {
	if !q.counts(fleet.CountFailed) || !g.predatesChange() {
		return nil
	}
	return q.mayBeHigher(SettleTime, untried, g.Spec.Name)
}

// connectionsWillExpire does not count connected clients that will need credentials which they have not tried.
//
// Example: after that password step, connected: 5 for a group with lifetime: 1m. In a minute all five may be locked out.
func connectionsWillExpire(q *evaluation, g *Group) *condition.Gap {
	if q.Metric.Name != "connected" || !g.expires() {
		return nil
	}
	low := q.observed.Low
	for _, other := range q.groups {
		if other.expires() {
			low -= float64(other.Connected)
		}
	}
	return &condition.Gap{Why: fmt.Sprintf(untried, g.Spec.Name), Low: max(low, 0), High: q.observed.High, Wait: SettleTime}
}

// sendsWithoutAcks does not trust the connections of a producer that gets no responses, once something may have broken them.
//
// Example: {cut: [dc, broker1], for: 5s, assert: {dropped: 0}} for a group with acks: 0. Its writes still succeed, into a buffer.
func sendsWithoutAcks(q *evaluation, g *Group) *condition.Gap {
	switch {
	case g.Spec.Acks != "0" || !q.counts(fleet.CountDropped, fleet.CountTimeouts):
		return nil
	case g.Counts[fleet.CountErrors] > 0:
		return q.mayBeHigher(0, "group %s has acks: 0 and got errors before it could send records", g.Spec.Name)
	case g.Unconfirmed > 0:
		return q.mayBeHigher(0, "group %s has acks: 0, so nothing shows that its connections still work", g.Spec.Name)
	}
	return nil
}

// isStillThrottled counts the clients that wait out a throttle time from an earlier response.
//
// Example: throttled: 0 in the step after a quota. The broker has muted the clients, so there is no response to count.
func isStillThrottled(q *evaluation, g *Group) *condition.Gap {
	silent := q.isSilent(g)
	matters := silent || q.Metric.Latency == "request" || q.counts(fleet.CountThrottled)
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

// quotaIsUntried lets clients run for one window of a new quota. A broker throttles nobody before their bytes have filled it.
//
// Example: {quota: {user: alice, producer_byte_rate: 1000}, until: {working: 5}}. The first records succeed, whatever the quota.
func quotaIsUntried(q *evaluation, g *Group) *condition.Gap {
	isWorking := q.Metric.Name == "working"
	dependsOnQuota := isWorking || q.isDelay() || q.counts(fleet.CountThrottled) || q.Metric.Latency == "request"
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

// modelMayNotKeepUp does not let a model show that it keeps up while it is throttled or sends a backlog. Its library sends
// other requests, and so waits other times.
//
// Example: working: 1 for a producer that needs a third more than its quota. Its oldest record is sometimes overdue, and sometimes not.
func modelMayNotKeepUp(q *evaluation, g *Group) *condition.Gap {
	if q.Metric.Name != "working" || g.Spec.App == nil {
		return nil
	}
	gap := &condition.Gap{High: q.observed.High, Wait: SettleTime, Model: g.Spec.Name}
	switch {
	case g.Throttled+g.Counts[fleet.CountThrottled] > 0:
		gap.Why = fmt.Sprintf("group %s is a model that a quota throttles", g.Spec.Name)
		gap.Final = g.Counts[fleet.CountThrottled] > 0
	case g.Health.Backlogged > 0:
		gap.Why = fmt.Sprintf("group %s is a model, and sends its backlog faster than its library can", g.Spec.Name)
	default:
		return nil
	}
	return gap
}

// aLeaderIsUntried does not trust the delays of applications that have not had a result from every leader since the action.
//
// Example: {cut: [dc, broker3], for: 1s, assert: {delay.max: < 1s}}. The producers' next record for broker3 is not due yet.
func aLeaderIsUntried(q *evaluation, g *Group) *condition.Gap {
	if !q.isDelay() || g.Undecided <= g.NotDue {
		return nil
	}
	return q.mayBeHigher(g.Round+SettleTime, "%d applications of group %s have not heard from every leader in this step yet",
		g.Undecided-g.NotDue, g.Spec.Name)
}

// recordsStillWait gives a record that has failed the time until its leader gets the next one.
//
// Example: delay.max: < 1m right after a DENY is removed, for producers that send every 10 s.
func recordsStillWait(q *evaluation, g *Group) *condition.Gap {
	if !q.isDelay() || !math.IsInf(q.observed.High, 1) || g.Health.Oldest.Request == "" {
		return nil
	}
	return q.mayBeHigher(g.Round+SettleTime, "the delay of group %s is still growing: %s",
		g.Spec.Name, describeWait(g.Health.Oldest))
}

// aDelayMayBeUnseen adds the time in which a consumer would not have noticed an outage.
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

// libraryMayHaveMoreErrors does not bound the errors of a model where those of its library depend on timing.
//
// Example: errors: 0 across a short restart, for Java consumers. A commit that falls into it fails, and one that does not succeeds.
func libraryMayHaveMoreErrors(q *evaluation, g *Group) *condition.Gap {
	isDenied := q.counts(fleet.CountDenied) && g.Counts[fleet.CountDenied] > 0
	matters := q.counts(fleet.CountErrors) || isDenied
	if !matters || g.Health.UnsureErrors == "" {
		return nil
	}
	gap := q.mayBeHigher(0, "group %s is a model, and %s", g.Spec.Name, g.Health.UnsureErrors)
	gap.Model = g.Spec.Name
	gap.Final = true
	return gap
}

// membersAreUnheard waits for a heartbeat of each member of a consumer group, which is how it learns of a rebalance.
//
// Example: {disconnect: a, for: 1s, assert: {b.rebalances: 0}}. The members of b send a heartbeat every 3 s.
func membersAreUnheard(q *evaluation, g *Group) *condition.Gap {
	if !q.counts(fleet.CountRebalances) || g.Health.Unheard == 0 {
		return nil
	}
	return q.mayBeHigher(g.Round+SettleTime, "%d members of group %s have had no heartbeat in this step, or are rebalancing", g.Health.Unheard, g.Spec.Name)
}

// responsesPredateTheChange needs, from each group that sends requests, a response to one sent after the last change.
//
// Example: {stop: [lb1, lb2], for: 5s, assert: {errors: 0}}. Responses pass through lb2 while lb1 shuts down, and over a
// slow link they arrive even after both have ended.
func responsesPredateTheChange(q *evaluation, g *Group) *condition.Gap {
	needsResponses := q.countsResponses() || q.Metric.Latency == "request"
	sends := g.Requests || !g.Health.LastAnswered.IsZero() // other clients may push their configs
	isHeardSince := !g.Health.LastAnswered.Before(g.lastChange)
	if !needsResponses || !sends || g.running() == 0 || isHeardSince {
		return nil
	}
	instead := "connected or admission"
	if g.Spec.App != nil {
		instead = "working or delay"
	}
	return q.mayBeHigher(g.Round+SettleTime, "group %s has had no response to a request sent after the last change: "+
		"for an outage, check %s after the repair", g.Spec.Name, instead)
}

// isHiddenByOthers does not let one group's responses stand for a group that got none.
//
// Example: errors: 0 over the groups a and b, where a got 100 responses and b cannot connect.
func isHiddenByOthers(q *evaluation, g *Group) *condition.Gap {
	ofSeveral := q.Prefix == "" && q.observed.Measured
	if !ofSeveral || !q.isSilent(g) {
		return nil
	}
	return q.mayBeHigher(SettleTime, "group %s got no response in this step: wait longer, or check the other groups by name", g.Spec.Name)
}

// neverConnected decides nothing about clients that do not run yet.
//
// Example: late.connected: 0 before the step that connects the group late.
func neverConnected(q *evaluation) *condition.Gap {
	if q.total.Started {
		return nil
	}
	return mayBeAnything("no step has connected these clients yet")
}

// applicationsAreUndecided waits until each application has had the time to reach every leader.
//
// Example: working: 0 right after a cut, for producers that send every 10 s and have not tried yet.
func applicationsAreUndecided(q *evaluation) *condition.Gap {
	if q.Metric.Name != "working" || q.total.Undecided == 0 {
		return nil
	}
	why := fmt.Sprintf("%d applications have not heard from every leader in this step yet", q.total.Undecided)
	gap := &condition.Gap{Why: why, Low: q.observed.Low, High: q.observed.High}
	for _, g := range q.groups {
		if g.Undecided > 0 {
			gap.Wait = max(gap.Wait, g.Round+SettleTime)
		}
	}
	return gap
}

// clientsAreNotDue does not end a wait on the latency of the first few clients, or on a share of what they did.
//
// Example: until: {admission.p99: < 1s} for 1,000 clients with rate: 10. The first client alone would meet it.
func clientsAreNotDue(q *evaluation) *condition.Gap {
	isOfSamples := q.Metric.Latency != "" || q.Metric.Counter && q.isShare()
	if !q.isUntil || !isOfSamples || q.total.NotDue == 0 {
		return nil
	}
	return mayBeAnything(fmt.Sprintf("%d clients are not due yet", q.total.NotDue))
}

// shareIsDiluted does not let clients that have not started make a share of the clients look small.
//
// Example: waiting: < 5% after one second, for 1,000 clients with rate: 10. All ten that have started may be waiting.
func shareIsDiluted(q *evaluation) *condition.Gap {
	if !q.isShare() || q.Metric.Counter || q.total.NotDue == 0 {
		return nil
	}
	why := fmt.Sprintf("%d clients are not due yet", q.total.NotDue)
	return &condition.Gap{Why: why, Low: q.observed.Low, High: q.observed.High + float64(q.total.NotDue)}
}

// gotNoResponse decides nothing about responses if there were none.
//
// Example: denied: 0 for idle clients, which send no request that an ACL could deny.
func gotNoResponse(q *evaluation) *condition.Gap {
	if !q.countsResponses() || q.total.Counts[fleet.CountResponses] > 0 {
		return nil
	}
	const why = "the clients got no response in this step (only metadata, produce and consume clients send requests)"
	if q.observed.Low > 0 { // an application has errors without one
		return q.mayBeHigher(0, why)
	}
	return mayBeAnything(why)
}

// allGaveUp decides no counter for clients that no longer do anything.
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
