package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
)

// This file writes the steps and conditions that settle what is unchecked. Users paste them, so they must pass on a run
// like the one that has ended. A step without a place belongs at the end of the file.

// allGroups stands for the names of the groups that get the same advice. No name can have it.
const allGroups = "\x00"

// needsPrefix reports whether a condition that fits one group could be false or refused for another.
func (l *Ledger) needsPrefix(all Groups) bool {
	return len(all) > 1 && slices.ContainsFunc(all, func(g *Group) bool {
		isOtherKind := g.healthMetric() != all[0].healthMetric() || g.stalls() || g.Spec.Acks == "0"
		isHarmed := g.isExcluded() || g.History.service.unserved+g.NotDue > 0 || g.WasThrottled() || l.isDenied(g)
		return isOtherKind || isHarmed
	})
}

// explain returns why a group has not tried a change, and which steps would make it do so. prefix comes before the
// metrics of their conditions.
func (l *Ledger) explain(c *untriedChange, g *Group, prefix string) (problem, remedy string) {
	expected := l.expectedCondition(g, prefix)
	connect := fmt.Sprintf("{connect: %s, %s}", allGroups, expected)
	reconnect := fmt.Sprintf("add the steps {disconnect: %s} and ", allGroups)
	unlessLetIn := ""
	if g.isExcluded() && g.History.exclusion.step < c.step.Number {
		unlessLetIn = fmt.Sprintf("; if the change should let it in, give the last of those steps %s instead", g.healthyCondition(prefix))
	}
	switch state := c.state(); {
	case state == awaitsCountdown && !g.isExpectedLockedOut():
		return l.explainCountdown(c, g, prefix)
	case g.stopped && state == awaitsRecovery:
		return "it was disconnected before all its clients were seen unharmed", "add the step " + connect + unlessLetIn
	case g.stopped:
		return "it is disconnected, and has not tried the change", "add the step " + connect + unlessLetIn
	case g.isExpectedLockedOut() && !g.isConnectedAndDenied():
		// A disconnect would hide a client that has stayed connected.
		return "no condition says that it is still locked out",
			fmt.Sprintf("add the steps {until: {%s.%s: 0}} and %s", g.Spec.Name, g.healthMetric(), connect+unlessLetIn)
	case g.isExpectedLockedOut() && !l.keepsOldLogins(g):
		return "no condition says that it is still denied", fmt.Sprintf("add the step {%s}", expected) + unlessLetIn
	case state == awaitsReconnect && l.hasOldPassword(g):
		return l.explainOldPassword(g, reconnect)
	case state == awaitsReconnect:
		return "not all its clients have connected since", reconnect + connect + unlessLetIn
	case state == awaitsWindow && g.isExcluded():
		return "it has not run for a whole quota window", fmt.Sprintf("add the steps {for: %v} and {%s}", c.needs.Window, expected)
	case state == awaitsWindow:
		return "it has not run for a whole quota window",
			fmt.Sprintf("add the step {for: %v, assert: {%s%s}}", c.needs.Window, prefix, g.quotaCondition())
	case g.isExcluded(): // some of its clients may have given up
		return "no condition says that it is still kept out", reconnect + connect + unlessLetIn
	case state == awaitsCondition:
		return "no condition has covered it since", fmt.Sprintf("add the step {%s}", expected)
	}
	return cmp.Or(g.describeHarm(nil), "it had not recovered") + " afterwards, and no condition says so", g.awaitRecovery(prefix)
}

// isConnectedAndDenied reports whether a group without an application is kept out by ACLs, which close no connection.
func (g *Group) isConnectedAndDenied() bool {
	return g.Spec.App == nil && g.Connected > 0 && g.History.exclusion.isByDenial
}

// keepsOldLogins reports whether a group's connections are older than a change that could give it another principal.
func (l *Ledger) keepsOldLogins(g *Group) bool {
	return slices.ContainsFunc(l.untried[g.Spec.Name], func(c *untriedChange) bool {
		return c.needs.Reconnects && c.step.ChangesLogins()
	})
}

// hasOldPassword reports whether a step has left a group with another password than its broker has.
func (l *Ledger) hasOldPassword(g *Group) bool {
	neverExpires := func(*plan.Step) bool { return false }
	o, isRevoked := l.plan.RevokedCredential(l.step, g.Spec, neverExpires)
	return isRevoked && !o.IsTLS
}

// explainOldPassword is [Ledger.explain] for a group whose next login fails. reconnect begins the steps that connect it again.
func (l *Ledger) explainOldPassword(g *Group, reconnect string) (problem, remedy string) {
	name := g.Spec.Name
	usePassword := fmt.Sprintf("{use-password: {%s: PASSWORD}}", name)
	if session := l.plan.Applied(l.step.After, g.Spec.Broker, g.Spec, plan.SessionConfig).Duration(); session != plan.Never {
		return "its clients have the old password, and have not logged in since", fmt.Sprintf(
			"to keep it working, follow that step with %s; to expect its lockout, add the step {until: {%s.%s: 0}, timeout: %v}",
			usePassword, name, g.healthMetric(), session+g.Round+time.Minute)
	}
	return "its clients have the old password, and stay connected without a restart or " + plan.SessionConfig, fmt.Sprintf(
		"to keep it working, end the file with %s, {disconnect: %s} and {connect: %[2]s, %s}; "+
			"to expect only that new logins fail, %s{connect: %[2]s, for: 5s, assert: {%[5]s.%s: 0}}",
		usePassword, allGroups, g.healthyCondition(name+"."), reconnect, name, g.healthMetric())
}

// expectedCondition returns the keys of a step that passes if the group stays as it is, also after a new connect.
func (l *Ledger) expectedCondition(g *Group, prefix string) string {
	exclusion := &g.History.exclusion
	hasNewCount := g.isUnexpectedlyUnserved() && !exclusion.isByLogin && !exclusion.isByDenial
	switch {
	case g.isExcluded() && !hasNewCount:
		return exclusion.condition
	case l.isDenied(g):
		return fmt.Sprintf(`until: {%s.denied: "> 0"}`, g.Spec.Name)
	case g.isUnexpectedlyUnserved() && !l.mayStillBeServed(g), l.hasRacedForSlots(g):
		return l.expectUnserved(g)
	}
	return g.healthyCondition(prefix)
}

// isDenied reports whether a group has had denials since it last recovered.
func (l *Ledger) isDenied(g *Group) bool {
	return g.Spec.Acks != "0" && l.harmOf(g.Spec.Name).current[denials].count > 0
}

// healthyCondition returns the keys of a step that waits until the group's clients are served.
func (g *Group) healthyCondition(prefix string) string {
	keys := "until: {" + prefix + string(g.healthMetric()) + ": 100%}"
	if g.stalls() { // its clients are never served
		keys = fmt.Sprintf(`until: {%sconnections: "> 0"}`, prefix)
	}
	const usualTime = 15 * time.Second // half of the default timeout
	if needed := g.startTime() + g.Round; needed > usualTime {
		keys += fmt.Sprintf(", timeout: %v", 2*needed)
	}
	return keys
}

// longTimeout returns the timeout of a step that waits for clients that have been slow already.
func (g *Group) longTimeout() string {
	if needed := g.startTime() + g.Round; needed > time.Minute {
		return (2 * needed).String()
	}
	return "2m"
}

// startTime returns how long the group's rate takes to start all its clients, in whole seconds.
func (g *Group) startTime() time.Duration {
	if g.Spec.Rate == 0 {
		return 0
	}
	return time.Duration(float64(g.Spec.Count)/g.Spec.Rate+1) * time.Second
}

// quotaCondition returns the condition that says what a quota does to the group.
func (g *Group) quotaCondition() string {
	switch {
	case g.WasThrottled():
		return `throttled: "> 0"`
	case g.Spec.App != nil:
		return "working: 100%"
	case g.Spec.Acks == "0" || !g.Requests:
		return "connected: 100%"
	}
	return "throttled: 0"
}

// awaitRecovery returns the steps that wait until a group is served, and then fail on any harm but the throttling that
// it has.
func (g *Group) awaitRecovery(prefix string) string {
	conditions := []string{string(g.healthMetric()) + ": 100%"}
	if g.Spec.App != nil || g.Requests && g.Spec.Acks != "0" {
		conditions = append(conditions, "errors: 0")
	}
	conditions = append(conditions, g.quotaCondition())
	if conditions[0] == g.quotaCondition() {
		conditions = conditions[:len(conditions)-1]
	}
	return fmt.Sprintf("add the steps {%s} and {for: %v, assert: {%s%s}}",
		g.healthyCondition(prefix), max(5*time.Second, 2*g.Round), prefix, strings.Join(conditions, ", "+prefix))
}

// mayStillBeServed reports whether the unserved clients of a group may only need more time: they are recovering from a
// fault, or a connection rate holds them back.
func (l *Ledger) mayStillBeServed(g *Group) bool {
	isRetrying := g.GaveUp == 0 && !l.isRejected(g)
	isRecovering := g.History.Served && l.awaitsFaultRecovery(g) && !l.plan.HasOutage(l.step.After, g.Spec)
	exceedsRate := float64(l.attempts) > l.plan.ConnectionBurst(l.step.After, g.Spec)
	return isRetrying && (isRecovering || exceedsRate)
}

// census counts the groups that run at the end.
type census struct {
	connected  int
	hasApps    bool
	startedIn  map[int]int  // how many groups each step has connected
	lacksSlots map[int]bool // by such a step: a limit may have kept some of their clients out, which nothing expects
}

// finalCensus returns the census of the latest reading. Each of thousands of groups may ask for it.
func (l *Ledger) finalCensus() *census {
	if l.census != nil {
		return l.census
	}
	l.census = &census{startedIn: map[int]int{}, lacksSlots: map[int]bool{}}
	for _, g := range l.Groups().Where(func(g *Group) bool { return !g.stopped }) {
		l.census.connected += g.Connected
		l.census.hasApps = l.census.hasApps || g.Spec.App != nil
		l.census.startedIn[g.History.startedIn]++
		if g.isUnexpectedlyUnserved() && !l.hasCauseBesideLimits(g) && !l.mayStillBeServed(g) {
			l.census.lacksSlots[g.History.startedIn] = true
		}
	}
	return l.census
}

// hasCauseBesideLimits reports whether a failed login or an outage explains a group's unserved clients.
func (l *Ledger) hasCauseBesideLimits(g *Group) bool {
	return g.History.LoginError != "" || l.plan.HasOutage(l.step.After, g.Spec)
}

// hasRacedForSlots reports whether a group has connected together with others, and a limit has kept some of them out.
// Another run can give the slots to other groups, so only the sum of their clients is known.
func (l *Ledger) hasRacedForSlots(g *Group) bool {
	running := l.finalCensus()
	step := g.History.startedIn
	hasRivals := !g.stopped && running.startedIn[step] > 1
	return hasRivals && running.lacksSlots[step] && !running.hasApps && !l.hasCauseBesideLimits(g)
}

// expectUnserved returns the keys of a step that expects the clients that a group lacks.
func (l *Ledger) expectUnserved(g *Group) string {
	served := g.Spec.Count - g.History.service.unserved
	count := fmt.Sprintf("%s.%s: %d", g.Spec.Name, g.healthMetric(), served)
	switch {
	case g.Spec.App != nil && served > 0: // the connections of applications race too
		count = g.Spec.Name + `.working: "< 100%"`
	case l.hasRacedForSlots(g):
		count = fmt.Sprintf("connected: %d", l.finalCensus().connected)
	}
	return "for: 3s, assert: {" + count + "}"
}

// expectEpisode returns the edit that expects an episode of harm, by a metric with its prefix.
func (l *Ledger) expectEpisode(s harmEpisode, metric string) string {
	switch {
	case !s.outlastsFrom:
		return fmt.Sprintf(`add {%s: "> 0"} to the assert of step %d`, metric, s.from.Number)
	case s.from == l.step:
		return fmt.Sprintf(`add the step {until: {%s: "> 0"}}`, metric)
	}
	return fmt.Sprintf(`add the step {until: {%s: "> 0"}} before step %d`, metric, s.from.Number+1)
}

// expectBacklog returns the edit that expects a group to be throttled and behind.
func (g *Group) expectBacklog() string {
	switch {
	case g.WasThrottled():
		return fmt.Sprintf(`add the step {until: {%s.throttled: "> 0"}}`, g.Spec.Name)
	case g.Spec.App != nil:
		return fmt.Sprintf(`add the step {until: {%s.working: "< 100%%"}, timeout: 2m}`, g.Spec.Name)
	}
	return fmt.Sprintf(`add the step {for: 15s, assert: {%s.throttled: "> 0"}}`, g.Spec.Name)
}

// startRest returns the edit that starts the other clients of a group. Its tally is nil if no step has connected it.
func (l *Ledger) startRest(g *Group) string {
	served := g.healthyCondition(g.Spec.Name + ".")
	switch {
	case g.Tally == nil:
		return fmt.Sprintf("remove the group, or add the step {connect: %s, %s}", g.Spec.Name, served)
	case g.Spec.Rate == 0:
		return "they were queued behind clients that waited for a connection, so remove parallel"
	}
	return l.addWhileRunning(g, "{"+served+"}")
}

// addWhileRunning returns the edit that adds a step at the end of a group's latest run.
func (l *Ledger) addWhileRunning(g *Group, step string) string {
	if !g.stopped {
		return "add the step " + step
	}
	disconnect := l.plan.Latest(l.step, func(s *plan.Step) bool { return s.Does.Disconnects && s.IsAbout(g.Spec.Name) })
	return fmt.Sprintf("add the step %s before step %d", step, disconnect.Number)
}
