package verdict

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// CauseKind is what kept clients out.
type CauseKind string

// The kinds of cause.
const (
	CauseMemory      CauseKind = "memory"
	CauseACL         CauseKind = "acl"
	CauseCertificate CauseKind = "certificate"
	CauseLogin       CauseKind = "login"
	CauseNode        CauseKind = "node"
	CauseNetwork     CauseKind = "network"
	CauseLimit       CauseKind = "limit"
	CauseRate        CauseKind = "rate"
	CauseQuota       CauseKind = "quota"
	CauseConfig      CauseKind = "config"
	CauseQueue       CauseKind = "queue"
	CauseAddress     CauseKind = "address"
)

// Cause says who was kept out, by what, and since which step.
type Cause struct {
	Kind CauseKind `json:"kind"`
	// Groups are the harmed client groups. It is empty if the cause is known to harm none.
	Groups []string `json:"groups,omitempty"`
	// By names the config, quota, permission, credential, node or subnet. docs/results.md has its form for each kind.
	By   string `json:"by"`
	Step int    `json:"step,omitempty"` // that brought it about; 0 if none did
	Text string `json:"text"`           // all of that, for people
}

// Names returns the names of the groups.
func (all Groups) Names() []string {
	var names []string
	for _, g := range all {
		names = append(names, g.Spec.Name)
	}
	return names
}

// Where returns the groups that match.
func (all Groups) Where(matches func(*Group) bool) Groups {
	return slices.DeleteFunc(slices.Clone(all), func(g *Group) bool { return !matches(g) })
}

// Title names a few groups, and counts the others.
func (all Groups) Title() string {
	const most = 3
	names := all.Names()
	switch n := len(names); {
	case n == 1:
		return "group " + names[0]
	case n > most:
		return fmt.Sprintf("groups %s and %d more", strings.Join(names[:most-1], ", "), n-most+1)
	}
	return "groups " + strings.Join(names, ", ")
}

// Who is like [Groups.Title], but counts the clients if only some of them lack service.
func (all Groups) Who() string {
	var lacking, clients int
	for _, g := range all {
		lacking += g.Lacking()
		clients += g.Spec.Count
	}
	if lacking == 0 || lacking == clients {
		return all.Title()
	}
	return fmt.Sprintf("%d of %d clients of %s", lacking, clients, all.Title())
}

// LacksConnections reports whether clients of the group have lost a connection in the step, or wait for one.
func (g *Group) LacksConnections() bool {
	if g.stopped {
		return false
	}
	if g.isReal() { // a library reports only its attempts
		return g.Counts[fleet.CountAttempts] > 0 && g.Suffered() || g.NotWorking() > 0 && !g.History.Served
	}
	ended := g.Counts[fleet.CountRefused] + g.Counts[fleet.CountDropped] + g.Counts[fleet.CountFailed]
	return ended+g.GaveUp+g.Opening > 0 || g.Waiting > g.Health.Unused
}

// Reported returns the latest error of the group in the step, or that of a failed login before it.
func (g *Group) Reported() string {
	return cmp.Or(g.History.LoginError, g.Health.Problem, g.LastError)
}

// Explains reports whether a cause can be why a condition did not pass. c is nil for the check of a program's exit.
func (all Groups) Explains(cause *Cause, c *topology.Check, result *CheckResult) bool {
	if c == nil || c.Metric.Prefix == condition.ProgramPrefix {
		return len(cause.Groups) == 0 || cause.isOfLab()
	}
	if c.Metric.Prefix != condition.GroupPrefix {
		isOfNode := cause.Kind == CauseNode && c.Prefix == cause.By
		keepsClientsOut := len(cause.Groups) > 0 || len(all) == 0 // without groups, the clients are programs
		return isOfNode || keepsClientsOut && cause.Kind != CauseACL && cause.Kind != CauseQuota
	}
	harmed := all.coveredBy(c).Where(func(g *Group) bool { return slices.Contains(cause.Groups, g.Spec.Name) })
	if len(harmed) == 0 {
		return false
	}
	raisedBy := map[string][]CauseKind{
		"denied": {CauseACL}, "throttled": {CauseQuota}, "failed": {CauseCertificate, CauseLogin},
	}[c.Metric.Name]
	if raisedBy != nil && needsLessHarm(c, result) && result.Outcome == Failed {
		return slices.Contains(raisedBy, cause.Kind)
	}
	failsLogins := cause.Kind == CauseLogin || cause.Kind == CauseCertificate
	hasTooManyDrops := c.Metric.Name == "dropped" && needsLessHarm(c, result)
	var metrics []string
	switch {
	case cause.Kind == CauseACL, cause.By == "message.max.bytes": // these fail requests on a connection that stays
		metrics = []string{"denied", "errors", "working", "records", "delay", "rebalances"}
		if slices.ContainsFunc(harmed, func(g *Group) bool { return g.Spec.Acks == "0" }) { // the broker closes them
			metrics = []string{"dropped", "connected", "waiting", "attempts"}
		}
	case cause.Kind == CauseQuota:
		metrics = []string{"throttled", "errors", "working", "records", "delay", "responses", "request", "timeouts", "dropped"}
	case cause.Kind == CauseRate:
		return c.Metric.Name != "dropped"
	case failsLogins && hasTooManyDrops:
		return slices.ContainsFunc(harmed, func(g *Group) bool { return g.Counts[fleet.CountDropped] > 0 })
	default: // the others keep connections out, which changes every metric
		return true
	}
	return slices.Contains(metrics, plan.Family(c.Metric.Name)) && needsLessHarm(c, result)
}

// isOfLab reports whether the cause keeps out any client, and not only those of its groups.
func (c *Cause) isOfLab() bool {
	return !slices.Contains([]CauseKind{CauseACL, CauseCertificate, CauseLogin, CauseQuota}, c.Kind)
}

// needsLessHarm reports whether a condition could have held if more requests had succeeded.
func needsLessHarm(c *topology.Check, result *CheckResult) bool {
	if result.Value == nil {
		return true
	}
	better := condition.Between(0, *result.Value, "")
	if slices.Contains([]string{"connected", "working", "records", "responses"}, c.Metric.Name) {
		better = condition.Between(*result.Value, math.Inf(1), "")
	}
	return c.Check(better).Outcome != condition.Failed
}

// MayLackCPU reports whether none of the groups has met something that a faster machine would not have spared it.
func (all Groups) MayLackCPU(w CPUWait) bool {
	return !slices.ContainsFunc(all, func(g *Group) bool {
		hasErrors := g.Counts[fleet.CountErrors] > 0 && g.starvation(w) == 0
		return hasErrors || g.wasRejected(w)
	})
}
