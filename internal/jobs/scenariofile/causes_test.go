package scenariofile

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/program"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	causeLab     = "name: s\nsubnets: {dc: {cidr: 10.1.0.0/24}}\ntopics: {t: {}}\n"
	oneBroker    = causeLab + "nodes: {broker1: {kind: broker}}\n"
	twoBrokers   = causeLab + "brokers: 2\n"
	natGroup     = "clients: {a: {count: 12, from: 10.1.0.7, behaviour: produce, topic: t}}\n"
	connectGroup = "{connect: a, until: {connected: 100%}}"
)

// runInLastStep returns a run without a lab. In its last step, each group has been refused, dropped and throttled.
func runInLastStep(t *testing.T, head string, steps ...string) *run {
	t.Helper()
	lab, err := topology.Parse("s.yaml", []byte(head+"steps: ["+strings.Join(steps, ", ")+"]\n"))
	if err != nil {
		t.Fatal(err)
	}
	p, err := newPlan("s.yaml", lab, Options{})
	if err != nil {
		t.Fatal(err)
	}
	r := newRun(&Scenario{plan: p, lab: p.Lab}, nil)
	r.planned = &p.Steps[len(steps)-1]
	r.state = r.planned.After
	r.step = &StepResult{}
	r.ledger.Begin(r.planned)
	for i := range lab.Scenario.Clients {
		counts := map[fleet.Counter]int{fleet.CountAttempts: 99, fleet.CountRefused: 2, fleet.CountDropped: 2}
		r.ledger.Add(verdict.Tallies{lab.Scenario.Clients[i].Name: {Started: true, Waiting: 2, Throttled: 1, Counts: counts}}, time.Now())
	}
	return r
}

func fullLimit(key, value string) []reachedLimit {
	return []reachedLimit{{kind: verdict.CauseLimit, broker: "broker1", key: key, value: value, counts: onListeners("PLAINTEXT")}}
}

func TestALimitOfAnAddressNamesTheStepSinceWhichItApplies(t *testing.T) {
	const perIP = "max.connections.per.ip"
	set := func(limit, overrides string) string {
		return "{config: {broker1: {" + perIP + ": " + limit + ", " + perIP + ".overrides: '" + overrides + "'}}}"
	}
	for _, c := range []struct {
		key, value, first, second string
		step                      int
	}{
		{perIP, "5", set("5", "10.1.0.7:100"), set("5", ""), 2},
		{perIP, "5", set("5", "10.1.0.8:100"), set("5", ""), 1},
		{perIP, "5", set("50", "10.1.0.8:100"), set("5", "10.1.0.8:100"), 2},
		{perIP, "5", set("2", ""), set("5", ""), 0},
		{perIP, "0", set("0", "10.1.0.7:100,10.1.0.8:1"), set("0", "10.1.0.8:1"), 2},
		{perIP, "0", set("0", "10.1.0.9:100,10.1.0.8:1"), set("0", "10.1.0.8:1"), 1},
		{perIP + ".overrides", "10.1.0.7:5", set("50", "10.1.0.7:5"), set("60", "10.1.0.7:5,10.1.0.8:1"), 1},
		{perIP + ".overrides", "10.1.0.7:5", set("50", "10.1.0.7:50"), set("50", "10.1.0.7:5"), 2},
	} {
		reached := fullLimit(c.key, c.value)
		reached[0].isPerAddress = true
		if c.value != "0" {
			reached[0].address = netip.MustParseAddr("10.1.0.7")
		}
		if got := runInLastStep(t, oneBroker+natGroup, c.first, c.second, connectGroup).describeLimits(reached); got[0].Step != c.step {
			t.Errorf("%+v: findings = %+v", c, got)
		}
	}
}

func TestADefaultQuotaNamesTheStepThatRemovedTheGroupsOwn(t *testing.T) {
	for _, c := range []struct{ entity, name, key string }{
		{"client-id", "a", "producer_byte_rate"},
		{"user", "ANONYMOUS", "producer_byte_rate"},
		{"ip", "10.1.0.7", "connection_creation_rate"},
	} {
		set := func(name, rate string) string {
			return "{quota: {" + c.entity + ": '" + name + "', " + c.key + ": " + rate + "}}"
		}
		r := runInLastStep(t, oneBroker+natGroup, set("<default>", "1"), set(c.name, "99999"), set(c.name, "none"), connectGroup)
		if got := slices.Concat(r.quotaFindings(), r.addressRates(r.began, settleTime)); len(got) != 1 || got[0].Step != 3 {
			t.Errorf("%+v: findings = %+v, want step 3", c, got)
		}
	}
}

func TestAFullLimitIsCertainOnlyIfOthersMayHoldItsSlots(t *testing.T) {
	for _, c := range []struct{ hasProgram, hasVanished, isCertain bool }{{false, false, false}, {true, false, true}, {false, true, true}} {
		r := runInLastStep(t, oneBroker+natGroup, connectGroup)
		r.vanished = c.hasVanished
		if c.hasProgram {
			r.named["kcat"] = &program.Program{}
		}
		if got := r.limitFinding(fullLimit("max.connections", "5")); got.IsCertain != c.isCertain {
			t.Errorf("%+v: finding = %+v", c, got)
		}
	}
}

func TestALimitGivesTheDemandOnlyOfClientsWithOneBroker(t *testing.T) {
	for lab, hasDemand := range map[string]bool{oneBroker: true, twoBrokers: false} {
		got := runInLastStep(t, lab+natGroup, connectGroup).limitFinding(fullLimit("max.connections", "5"))
		if strings.Contains(got.Text, "12") != hasDemand {
			t.Errorf("%sfinding = %q, want the demand of 12: %t", lab, got.Text, hasDemand)
		}
	}
}

func TestRetriesThatExceedARateDoNotMakeItACause(t *testing.T) {
	r := runInLastStep(t, oneBroker+natGroup, connectGroup)
	rate := fullLimit("max.connection.creation.rate", "5")
	rate[0].kind = verdict.CauseRate
	failure := verdict.Failure{Plan: r.plan, Groups: r.groups()}
	failure.Checks = []verdict.Unmet{{Condition: &r.planned.Until[0], Result: &verdict.CheckResult{}}}
	for limit, want := range map[string]verdict.CauseKind{"5": verdict.CauseLimit, "12": verdict.CauseRate} {
		got, _ := failure.SelectCauses(r.describeLimits(slices.Concat(fullLimit("max.connections", limit), rate)))
		if len(got) != 1 || got[0].Kind != want {
			t.Errorf("with a limit of %s, causes = %+v, want only the %s", limit, got, want)
		}
	}
}

func TestOnlyTheBrokerThatIsCutFromItsEngineLacksFailover(t *testing.T) {
	r := runInLastStep(t, twoBrokers+natGroup, connectGroup)
	engine := r.lab.With(r.lab.NodeNamed("broker1"), topology.Engine)[0].Name
	for _, cut := range []netlab.Cut{{A: "broker2", B: engine}, {A: engine, B: "broker2"}} {
		if got := r.withoutFailover([]netlab.Cut{cut}); len(got) != 1 || got[0].By != "broker2" {
			t.Errorf("%+v: findings = %+v, want broker2", cut, got)
		}
	}
	if got := r.withoutFailover([]netlab.Cut{{A: "broker2", B: "dc"}}); len(got) > 0 {
		t.Errorf("with a cut subnet, findings = %+v, want none", got)
	}
}

func TestACloseReasonIsNamedForSeveralGroupsOnlyIfItAccountsForAllDrops(t *testing.T) {
	const twoGroups = "clients: {a: {count: 2}, b: {count: 2}}\n"
	for _, c := range []struct {
		clients                 string
		idle, evicted, findings int
	}{{natGroup, 1, 1, 1}, {twoGroups, 4, 0, 1}, {twoGroups, 2, 0, 0}, {twoGroups, 4, 2, 0}} {
		r := runInLastStep(t, oneBroker+c.clients, connectGroup)
		r.closes.add("broker1", "idle", c.idle)
		r.closes.add("broker1", "evicted", c.evicted)
		if got := r.closeFindings(); len(got) != c.findings {
			t.Errorf("%+v: findings = %+v", c, got)
		}
	}
}

func TestLightLossIsNoFinding(t *testing.T) {
	for loss, want := range map[float64]int{0.5: 0, 50: 1} {
		link := &netlab.LinkStatus{Subnet: "dc"}
		link.LossPercent = loss
		link.In.Lost = 1
		if got := runInLastStep(t, oneBroker+natGroup, connectGroup).linkFindings(link); len(got) != want {
			t.Errorf("with a loss of %g %%, findings = %+v, want %d", loss, got, want)
		}
	}
}

func TestOnlyAByteRateThatIsExceededRulesOutALackOfCPUTime(t *testing.T) {
	r := runInLastStep(t, oneBroker+natGroup, connectGroup)
	r.ledger.Add(verdict.Tallies{"a": {Started: true, Counts: map[fleet.Counter]int{fleet.CountTimeouts: 1}}}, time.Now())
	for use, want := range map[quotaUse]bool{
		{quota: plan.Quota{Name: "producer_byte_rate"}, isKnown: true}: true,
		{quota: plan.Quota{Name: "consumer_byte_rate"}}:                false,
		{quota: plan.Quota{Name: requestQuota}, isKnown: true}:         false,
		{quota: plan.Quota{Name: requestQuota}}:                        false,
	} {
		if got := r.quotaFinding(use, r.groups()); got.IsCertain != want {
			t.Errorf("%+v: IsCertain = %v, want %v", use, got.IsCertain, want)
		}
	}
}
