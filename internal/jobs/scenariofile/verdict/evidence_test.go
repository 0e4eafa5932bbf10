package verdict

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/internal/step/health"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Each case is the example of a rule: the condition does not pass for the group, and passes once the evidence has come.
func TestEachRuleWithholdsAPassUntilItsEvidenceHasCome(t *testing.T) {
	each := func(rule func(*evaluation, *Group) *condition.Gap) func(*evaluation) *condition.Gap {
		return func(q *evaluation) *condition.Gap { return rule(q, q.groups[0]) }
	}
	connects := func(g *Group) { g.Counts[fleet.CountOpened]++ }
	responds := func(g *Group) { g.Counts[fleet.CountResponses]++ }
	fast := map[fleet.Latency][]time.Duration{fleet.AdmissionLatency: {time.Millisecond}, fleet.DelayLatency: {time.Millisecond}}
	for name, c := range map[string]struct {
		rule      func(*evaluation) *condition.Gap
		condition string
		tally     fleet.Tally
		spec      topology.Clients
		group     Group
		evidence  func(*Group)
	}{
		"no attempt has ended": {
			rule: each(noAttemptHasEnded), condition: "failed = 0", group: Group{connectedInStep: true, until: []topology.Check{{}}}, evidence: connects,
		},
		"an untried broker": {
			rule: each(aBrokerIsUntried), condition: "failed = 0", tally: fleet.Tally{Connected: 5, NotDue: 5},
			spec: topology.Clients{Count: 10, ByBroker: true, To: make([]topology.Endpoint, 2)}, evidence: func(g *Group) { g.NotDue = 0 },
		},
		"a broker that may admit clients": {
			rule: each(aBrokerIsUntried), condition: "busy.connected = 0", tally: fleet.Tally{GaveUp: 5, NotDue: 5},
			spec: topology.Clients{Count: 10, ByBroker: true, To: make([]topology.Endpoint, 2)}, evidence: func(g *Group) { g.NotDue = 0 },
		},
		"untried credentials": {
			rule: each(credentialsAreUntried), condition: "failed = 0", tally: fleet.Tally{Connected: 5}, group: Group{hasNewCredentials: true}, evidence: connects,
		},
		"expiring connections": {
			rule: each(connectionsWillExpire), condition: "busy.connected = 5", tally: fleet.Tally{Connected: 5},
			spec: topology.Clients{Lifetime: time.Minute}, group: Group{hasNewCredentials: true}, evidence: connects,
		},
		"no acks": {
			rule: each(sendsWithoutAcks), condition: "dropped = 0", tally: fleet.Tally{Connected: 5, Unconfirmed: 5},
			spec: topology.Clients{Acks: "0"}, evidence: func(g *Group) { g.Unconfirmed = 0 },
		},
		"still throttled": {
			rule: each(isStillThrottled), condition: "throttled = 0", tally: fleet.Tally{Connected: 5, Throttled: 5},
			evidence: func(g *Group) { g.Throttled = 0 },
		},
		"hidden by others": {rule: each(isHiddenByOthers), condition: "errors = 0", tally: fleet.Tally{Waiting: 5, Requests: true}, evidence: responds},
		"never connected":  {rule: neverConnected, condition: "busy.connected = 0", evidence: func(g *Group) { g.Started = true }},
		"undecided applications": {
			rule: applicationsAreUndecided, condition: "busy.working = 0", tally: fleet.Tally{Undecided: 5},
			spec: topology.Clients{App: &topology.App{}}, evidence: func(g *Group) { g.Undecided = 0 },
		},
		"an untried leader": {
			rule: each(aLeaderIsUntried), condition: "busy.delay.max < 1s", tally: fleet.Tally{Undecided: 5, Finished: fast},
			spec: topology.Clients{App: &topology.App{}}, evidence: func(g *Group) { g.Undecided = 0 },
		},
		"unheard members": {
			rule: each(membersLackHeartbeats), condition: "rebalances = 0", tally: fleet.Tally{Health: health.Details{Unheard: 1}},
			spec: topology.Clients{Count: 1, App: &topology.App{Real: true, Subscribe: true}}, evidence: func(g *Group) { g.Health.Unheard = 0 },
		},
		"a throttled model": {
			rule: each(modelMayNotKeepUp), condition: "busy.working = 5", tally: fleet.Tally{Working: 5, Throttled: 1},
			spec: topology.Clients{App: &topology.App{}}, evidence: func(g *Group) { g.Throttled = 0 },
		},
		"a new quota": {
			rule: each(quotaIsUntried), condition: "busy.working = 5", tally: fleet.Tally{Working: 5},
			spec: topology.Clients{Count: 5, App: &topology.App{}}, group: Group{hasNewQuota: true}, evidence: func(g *Group) { g.hasNewQuota = false },
		},
		"an unseen delay": {
			rule: each(aDelayMayBeUnseen), condition: "busy.delay.max < 1s", spec: topology.Clients{App: &topology.App{}},
			tally: fleet.Tally{Finished: fast, Health: health.Details{Unseen: time.Minute}}, evidence: func(g *Group) { g.Health.Unseen = 0 },
		},
		"unsure errors": {
			rule: each(libraryMayHaveMoreErrors), condition: "errors = 0", tally: fleet.Tally{Health: health.Details{UnsureErrors: "why"}},
			evidence: func(g *Group) { g.Health.UnsureErrors = "" },
		},
		"not due": {
			rule: clientsAreNotDue, condition: "admission.p99 < 1s", tally: fleet.Tally{Connected: 1, NotDue: 9, Finished: fast},
			evidence: func(g *Group) { g.NotDue = 0 },
		},
		"no response": {rule: gotNoResponse, condition: "busy.denied = 0", tally: fleet.Tally{Connected: 5}, evidence: responds},
		"all gave up": {rule: allGaveUp, condition: "busy.refused = 0", tally: fleet.Tally{GaveUp: 5}, evidence: connects},
	} {
		g := &c.group
		g.Tally = &c.tally
		g.Spec = &c.spec
		g.Spec.Name = "busy"
		g.Counts = counts{}
		g.Started = name != "never connected"
		other := groupOf("other", &fleet.Tally{Started: true, Connected: 1, Counts: counts{fleet.CountOpened: 1, fleet.CountResponses: 1}})
		check := parseCheck(t, c.condition)
		all := Groups{g, other}
		asked := all
		if check.Prefix != "" {
			asked = all[:1]
		}
		gap := c.rule(&evaluation{Check: check, observed: new(condition.Exactly(0, "")), isUntil: true, groups: asked, total: asked.sum(false)})
		if got := all.Check("until", check); gap == nil || got.Outcome != outcome.Inconclusive || got.Note != gap.Why {
			t.Errorf("%s: %s = %+v, want it inconclusive because of %+v", name, c.condition, got, gap)
		}
		c.evidence(g)
		if got := all.Check("until", check); got.Outcome != outcome.Passed {
			t.Errorf("%s: with evidence, %s = %+v", name, c.condition, got)
		}
	}
}

func TestABoundOnABrokerWaitsForTheClientsThatFillBrokersInTurn(t *testing.T) {
	for name, c := range map[string]struct {
		condition string
		byBroker  bool
		notDue    int
		observed  float64
		want      outcome.Outcome
	}{
		"clients have not started": {"kernel.served.max <= 5", true, 20, 0, outcome.Inconclusive},
		"all have started":         {"kernel.served.max <= 5", true, 0, 5, outcome.Passed},
		"the bound is exceeded":    {"broker.connections <= 5", true, 20, 6, outcome.Failed},
		"a lower bound":            {"broker.connections >= 5", true, 20, 6, outcome.Passed},
		"a comparison":             {"mismatches = 0", true, 20, 0, outcome.Passed},
		"the default order":        {"kernel.served.max <= 5", false, 20, 5, outcome.Passed},
	} {
		g := groupOf("apps", &fleet.Tally{Started: true, NotDue: c.notDue})
		g.Spec.ByBroker = c.byBroker
		g.Spec.To = make([]topology.Endpoint, 3)
		got := Groups{g}.CheckNodes("assert", parseCheck(t, c.condition), condition.Exactly(c.observed, ""))
		if got.Outcome != c.want {
			t.Errorf("%s: %s = %+v, want %s", name, c.condition, got, c.want)
		}
	}
}
