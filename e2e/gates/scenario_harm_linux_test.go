package gates

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestDeniedRecordsAreUncheckedUnlessAConditionExpectsThem(t *testing.T) {
	harness.NeedIdleMachine(t)
	repaired := func(keys string) string {
		return harness.AliceMayWrite + "clients: {a: {count: 3, app: java-producer, every: 100ms, " + harness.AsAlice + "}}\nsteps:\n  - {connect: a, " + harness.StartAll +
			"  - {acls: {remove: [" + harness.AliceWrites + "]}, " + keys + "}\n  - acls: {add: [" + harness.AliceWrites + "]}\n" +
			"  - {disconnect: a}\n  - {connect: a, " + harness.StartAll
	}
	for keys, unchecked := range map[string]int{
		"for: 1s": 1,
		"for: 1s, assert: {responses: '< 100000', errors: '< 100000'}": 1,
		"until: {denied: '> 0'}": 0,
		"until: {working: 0}":    0,
	} {
		t.Run(keys, func(t *testing.T) {
			t.Parallel()
			code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", repaired(keys)))
			if s := r.Scenarios[0]; code != 2*unchecked || len(s.Unchecked) != unchecked {
				t.Errorf("run = exit %d with %q and unchecked %q, want %d entries", code, s.Message, s.Unchecked, unchecked)
			}
		})
	}
}

func TestClientsWhoseFirstRequestIsNotDueInTimeAreUnchecked(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", harness.StandardLab+
		"clients: {a: {count: 5, behaviour: produce, topic: t, every: 1h}}\nsteps:\n"+
		"  - {connect: a, until: {records: 1}, timeout: 10s, assert: {errors: 0}}\n"))
	if s := r.Scenarios[0]; code != 2 || len(s.Unchecked) != 1 || !strings.Contains(s.Unchecked[0], "4 of 5") {
		t.Errorf("run = exit %d with %q and unchecked %q, want one entry on four clients", code, s.Message, s.Unchecked)
	}
}

//nolint:paralleltest // a client that lacks CPU time becomes overdue, and until can miss an exact count
func TestAStepThatTheFirstClientEndsDoesNotHideTheSecond(t *testing.T) {
	harness.NeedIdleMachine(t)
	// The second client starts two round trips after the first, and is still connecting at the first record.
	const file = harness.OneTopic + `subnets: {dc: {cidr: 10.1.0.0/24, link: {rtt: 250ms}}}
nodes: {broker1: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}}
acls:
  - {principal: "User:ANONYMOUS", operation: WRITE, resource: "Topic:t"}
  - {principal: "User:ANONYMOUS", operation: WRITE, resource: "Topic:t", permission: DENY, host: 10.1.0.66}
clients: {a: {count: 2, behaviour: produce, topic: t, parallel: 1, addresses: [10.1.0.10, %s], every: %s}}
steps: [{connect: a, %s}]
`
	const allowed, denied = "10.1.0.11", "10.1.0.66"
	for name, c := range map[string]struct {
		second, every, keys string
		code, unchecked     int
	}{
		"served":                 {allowed, "1s", "until: {records: 1}, assert: {denied: 0}", 0, 0},
		"denied":                 {denied, "1s", "until: {records: 1}, assert: {denied: 0}", 1, 0},
		"denied after connected": {denied, "1s", "until: {connected: 1}, assert: {denied: 0}", 1, 0},
		"denied without a bound": {denied, "1s", "until: {records: 4}", 2, 1},
		"not due":                {allowed, "1h", "until: {records: 1}, timeout: 5s, assert: {errors: 0}", 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			text := fmt.Sprintf(file, c.second, c.every, c.keys)
			code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", text))
			if s := r.Scenarios[0]; code != c.code || len(s.Unchecked) != c.unchecked {
				t.Errorf("run = exit %d with %q and unchecked %q, want exit %d and %d entries", code, s.Message, s.Unchecked, c.code, c.unchecked)
			}
		})
	}
}

func TestWaitingForProducersThatWriteRarelyEndsAtOnce(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", harness.StandardLab+
		"clients: {a: {count: 20, app: java-producer, topic: t, every: 10h}}\nsteps: [{connect: a, until: {connected: 20}, timeout: 1h}]\n"))
	if message := r.Scenarios[0].Message; code != 2 || !strings.Contains(message, "every") {
		t.Errorf("run = exit %d with %q, want exit 2 and the key every", code, message)
	}
}

func TestAPassSaysHowLongTheClientsRanAfterTheLastChange(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", harness.StandardLab+"clients: {a: {count: 1, reconnect: java}}\nsteps:\n"+
		"  - {connect: a, for: 1s}\n  - {restart: broker1, until: {connected: 1}, timeout: 2m}\n  - {for: 1s, assert: {connected: 1}}\n"))
	s := r.Scenarios[0]
	if code != 0 || s.AfterLastChange == nil {
		t.Fatalf("run = exit %d with %+v, want a pass with afterLastChange", code, s)
	}
	if seconds := s.AfterLastChange.Seconds["a"]; s.AfterLastChange.Step != 2 || seconds < 0.9 || seconds > s.Seconds-1 {
		t.Errorf("afterLastChange = %+v of %.1f s, want the time since step 2", s.AfterLastChange, s.Seconds)
	}
}

func TestHarmThatNoResponseReportsIsUnchecked(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"records without acks are denied": harness.AliceMayWrite +
			"clients: {a: {count: 1, behaviour: produce, acks: 0, every: 100ms, reconnect: java, " + harness.AsAlice + "}}\nsteps:\n" +
			"  - {connect: a, until: {connected: 1}, timeout: 2m}\n  - acls: {add: [" + harness.AliceIsDenied + "]}\n" +
			"  - {until: {attempts: '> 1'}, timeout: 2m}\n  - acls: {remove: [" + harness.AliceIsDenied + "]}\n" +
			"  - {disconnect: a}\n  - {connect: a, until: {connected: 1}, timeout: 2m}\n",
		"a consumer gets fewer records": harness.ShortWindow + "clients:\n  p: {count: 2, behaviour: produce, topic: t, every: 100ms, record-size: 5KiB}\n" +
			"  c: {count: 1, behaviour: consume, topic: t, every: 3s}\nsteps:\n  - {connect: [p, c], until: {connected: 100%}, timeout: 2m}\n" +
			"  - {quota: {client-id: c, consumer_byte_rate: 20000}, for: 7s, assert: {connected: 100%, errors: 0}}\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", text))
			if s := r.Scenarios[0]; code != 2 || len(s.Unchecked) != 1 {
				t.Errorf("run = exit %d with %q and unchecked %q, want exit 2 and one entry", code, s.Message, s.Unchecked)
			}
		})
	}
}

//nolint:paralleltest // until can miss an exact count on a busy machine
func TestACountOnTheWayUpDoesNotExcuseALaterLockout(t *testing.T) {
	harness.NeedIdleMachine(t)
	const file = harness.OneTopic + harness.PlainSubnet + `nodes: {broker1: {kind: broker, config: {max.connections.per.ip: %d}}}
clients: {a: {count: 4, from: 10.1.0.10, rate: 1}}
steps: [{connect: a, %s}, {for: 3s, assert: {dropped: 0}}]
`
	for _, c := range []struct {
		keys             string
		limit, unchecked int
	}{
		{"until: {connected: 2}", 3, 1},
		{"until: {connected: 2}", 4, 0},
		{"for: 1500ms, assert: {connected: 2}", 3, 1},
	} {
		code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", fmt.Sprintf(file, c.limit, c.keys)))
		if s := r.Scenarios[0]; code != 2*c.unchecked || len(s.Unchecked) != c.unchecked {
			t.Errorf("%+v: run = exit %d with %q and unchecked %q", c, code, s.Message, s.Unchecked)
		}
	}
}
