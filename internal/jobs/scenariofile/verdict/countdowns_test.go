package verdict

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// uncheckedInTime passes all steps with the group a served, and returns what they leave unchecked. Each step takes its
// "for". byProgram returns the changes of an exec step's program.
func uncheckedInTime(t *testing.T, group, steps string, byProgram func(*plan.Step) []*plan.Step) (unchecked []string) {
	t.Helper()
	p := planSteps(t, group, steps)
	synctest.Test(t, func(*testing.T) {
		l := NewLedger(p)
		for i := range p.Steps {
			s := &p.Steps[i]
			l.Begin(s)
			if !s.Does.KeepsResponses {
				l.MarkChange()
			}
			if s.Does.Runs {
				for _, change := range byProgram(s) {
					l.NoteProgramChange(change)
				}
			}
			l.Add(Tallies{"a": periodOf('s')}, time.Now())
			synctest.Sleep(s.For)
			l.Add(Tallies{"a": periodOf('s')}, time.Now())
			l.Pass(slices.Repeat([]CheckResult{{Outcome: outcome.Passed}}, len(s.Until)+len(s.Assert)))
		}
		unchecked = l.Unchecked()
	})
	return unchecked
}

func checkAfter(wait string) string { return ", {for: " + wait + ", assert: {a.connected: 1}}" }

func TestAChangeIsMetOnlyWhenItsCountdownHasRunOut(t *testing.T) {
	const (
		churns = "lifetime: 1s"
		sasl   = producer + ", listener: SASL_SSL, user: alice"
		again  = ", " + reconnect
	)
	rate := func(n string) string { return "{config: {b: {max.connection.creation.rate: " + n + "}}}" }
	ipRate := func(ip, n string) string { return "{quota: {ip: '" + ip + "', connection_creation_rate: " + n + "}}" }
	session := func(ms string) string { return "{restart: b, with: {config: {connections.max.reauth.ms: " + ms + "}}}" }
	certificate := func(of, validity string) string { return "{certificate: {" + of + ", valid-for: " + validity + "}}" }
	for _, c := range []struct {
		group, steps string
		isMet        bool
	}{
		{churns, rate("10") + checkAfter("10s"), false},
		{churns, rate("10") + checkAfter("11s"), true},
		{churns, rate("10") + checkAfter("2s") + ", {for: 11s}", false},
		{churns, rate("10") + checkAfter("6s") + again + checkAfter("6s"), false},
		{churns, rate("10") + checkAfter("6s") + ", {restart: b}" + checkAfter("6s"), false},
		{churns, rate("10") + ", " + rate("20") + checkAfter("2s"), false},
		{churns, rate("10") + ", " + rate("''") + checkAfter("2s"), true},
		{churns, rate("10") + checkAfter("11s") + ", " + rate("20") + checkAfter("2s"), true},
		{churns, "{config: {b: {listener.name.plaintext.max.connection.creation.rate: 10}}}" + checkAfter("2s"), false},
		{churns, "{config: {b: {listener.name.ssl.max.connection.creation.rate: 10}}}" + checkAfter("2s"), true},
		{churns, "{restart: b, with: {config: {max.connection.creation.rate: 10}}}" + checkAfter("2s"), false},
		{churns, ipRate("<default>", "10") + checkAfter("2s"), false},
		{churns + ", from: 10.1.0.7", ipRate("10.1.0.8", "10") + checkAfter("2s"), true},
		{churns + ", from: 10.1.0.7", ipRate("<default>", "10") + ", " + ipRate("10.1.0.7", "99") + checkAfter("11s") + ", " +
			ipRate("10.1.0.7", "none") + checkAfter("2s"), false},
		{producer, rate("10") + again, true}, // it connects only once
		{"lifetime: 1m", rate("10") + again, true},

		{sasl, session("3000") + checkAfter("2s"), false},
		{sasl, session("3000") + checkAfter("3s"), true},
		{sasl + ", reauthenticate: false", session("3000") + checkAfter("3s"), false}, // its next request is not due yet
		{sasl + ", reauthenticate: false", session("3000") + checkAfter("4s"), true},
		{sasl, session("3000") + checkAfter("2s") + again + checkAfter("2s"), false},
		{sasl, session("3000") + ", " + session("0") + checkAfter("1s"), true},
		{sasl, session("60000") + checkAfter("2s"), false},
		{sasl, session("60001") + checkAfter("2s"), true},
		{sasl + ", lifetime: 2s", session("3000") + checkAfter("1s"), true},
		{producer, session("3000") + checkAfter("1s"), true},

		{mutualTLS, certificate("node: b", "5s") + again, false},
		{mutualTLS, certificate("node: b", "5s") + again + checkAfter("5s"), false},
		{mutualTLS, certificate("node: b", "5s") + ", {for: 5s}" + again, true},
		{mutualTLS, certificate("user: alice", "1m") + again, false},
		{mutualTLS, certificate("user: alice", "61s") + again, true},
		{mutualTLS, certificate("user: alice", "5s") + ", {certificate: {user: alice}}" + again, true},
		{mutualTLS, certificate("user: alice", "5s") + ", {certificate: {node: b}}" + again, false},
		{mutualTLS + ", " + churns, certificate("node: b", "5s") + checkAfter("5s"), false},
		{mutualTLS + ", " + churns, certificate("node: b", "5s") + checkAfter("7s"), true},
	} {
		if got := uncheckedInTime(t, c.group, c.steps, nil); (len(got) == 0) != c.isMet {
			t.Errorf("%s; %s: unchecked = %q, want it met: %t", c.group, c.steps, got, c.isMet)
		}
	}
}

func TestWhatAProgramChangesCountsLikeAStep(t *testing.T) {
	const exec = "{exec: {in: dc, cmd: x}}"
	sets := func(broker, key string) func(*plan.Step) []*plan.Step {
		return func(s *plan.Step) []*plan.Step {
			return []*plan.Step{s.AsConfigStep(broker, nil, map[string]string{key: "2"})}
		}
	}
	byteRate := func(rate float64) []topology.Quota {
		return []topology.Quota{{Entity: map[string]string{"client-id": "a"}, Set: map[string]float64{"producer_byte_rate": rate}}}
	}
	changesQuota := func(from, to float64) func(*plan.Step) []*plan.Step {
		return func(s *plan.Step) []*plan.Step { return s.AsQuotaSteps(byteRate(from), byteRate(to)) }
	}
	for _, c := range []struct {
		group, steps string
		byProgram    func(*plan.Step) []*plan.Step
		isMet        bool
	}{
		{producer, checkAfter("1s"), sets("b", "max.connections.per.ip"), false},
		{producer, ", " + reconnect, sets("b", "max.connections.per.ip"), true},
		{producer, checkAfter("1s"), sets("c", "max.connections.per.ip"), true},
		{"lifetime: 1s", checkAfter("2s"), sets("b", "max.connection.creation.rate"), false},
		{"lifetime: 1s", ", " + lowLimit + checkAfter("2s"), sets("b", "max.connection.creation.rate"), false},
		{"lifetime: 1s", checkAfter("11s"), sets("b", "max.connection.creation.rate"), true},
		{"lifetime: 1s", ", {config: {b: {max.connection.creation.rate: ''}}}" + checkAfter("2s"), sets("b", "max.connection.creation.rate"), true},
		{"lifetime: 1s", ", {config: {b: {max.connection.creation.rate: 3}}}" + checkAfter("2s"), sets("b", "max.connection.creation.rate"), false},
		{producer, checkAfter("2s"), changesQuota(9999, 5000), false},
		{producer, checkAfter("11s"), changesQuota(9999, 5000), true},
		{producer, checkAfter("2s"), changesQuota(5000, 5000), true},
	} {
		if got := uncheckedInTime(t, c.group, exec+c.steps+checkAfter("1ms"), c.byProgram); (len(got) == 0) != c.isMet {
			t.Errorf("%s; %s: unchecked = %q, want it met: %t", c.group, c.steps, got, c.isMet)
		}
	}
}
