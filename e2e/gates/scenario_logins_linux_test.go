package gates

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const thief = "clients: {a: {count: 2, reconnect: java, " + scramAlice + ", " + asksOften + "}}\n"

func TestAnyLoginSinceANewPasswordMeetsIt(t *testing.T) {
	t.Parallel()
	head := labWithConfig("connections.max.reauth.ms: 3000") + thief
	for name, c := range map[string]struct {
		steps []string
		code  int
	}{
		"logins fail":        {[]string{"{password: {alice: fresh}, until: {a.connected: 0, a.failed: '>= 4'}, timeout: 2m}"}, 0},
		"logins are renewed": {[]string{"{use-password: {a: alice-secret}, for: 6s, assert: {dropped: 0, connected: 2}}"}, 0},
		"a renewed login does not meet a limit": {[]string{
			"{config: {broker1: {max.connections.per.ip: 0, max.connections.per.ip.overrides: '10.9.9.9:1'}}}",
			"{for: 6s, assert: {dropped: 0, connected: 2}}",
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if code, r := (stepList{head, append([]string{aConnects}, c.steps...)}).run(t); code != c.code {
				t.Errorf("run = exit %d with %q, want %d", code, r.Scenarios[0].Message, c.code)
			}
		})
	}
}

func TestAThiefThatStaysConnectedHasACause(t *testing.T) {
	t.Parallel()
	code, r := stepList{harness.StandardLab + thief, []string{aConnects, "{password: {alice: fresh}, for: 2s, assert: {a.connected: 0}}"}}.run(t)
	harness.ExpectOnlyCause(t, code, r, harness.Cause{Kind: "config", By: "connections.max.reauth.ms", Step: 2})
}

func TestAGroupThatHasGivenUpHasNotMetALaterChange(t *testing.T) {
	t.Parallel()
	harness.ExpectUnchecked(t, stepList{harness.StandardLab + "clients: {a: {count: 2, password: fresh, " + scramAlice + "}}\n", []string{
		"{connect: a, until: {a.failed: 2}, timeout: 2m}", "{password: {alice: fresh}, for: 1s, assert: {a.connected: 0}}",
	}}.text())
}

func TestALockoutCountsOnlyIfTheClientsCouldHaveNoticedTheChange(t *testing.T) {
	t.Parallel()
	const anonymousWrites = `acls: [{principal: "User:ANONYMOUS", operation: WRITE, resource: "Topic:t"}]` + "\n"
	for name, file := range map[string]stepList{
		"a new certificate gives a denied group another principal": {
			strings.Replace(harness.WithAuthorizer, "config: {", "config: {listener.name.ssl.ssl.client.auth: requested, ", 1) +
				anonymousWrites + "clients: {a: {count: 2, behaviour: produce, every: 200ms, " + harness.AsAlice + "}}\n",
			[]string{
				"{connect: a, until: {a.denied: '> 0'}, timeout: 2m}",
				"{certificate: {user: alice, ca: new}, for: 2s, assert: {a.denied: '> 0', a.records: 0}}",
			},
		},
		"an application does not retry": {
			labWithConfig("max.connections.per.ip.overrides: '10.1.0.7:0'") + "clients: {a: {count: 1, from: 10.1.0.7, app: java-consumer, " +
				"topic: t, every: 200ms, properties: {reconnect.backoff.ms: 200000, reconnect.backoff.max.ms: 200000}}}\n",
			[]string{
				"{connect: a, for: 4s, assert: {a.working: 0}}",
				"{config: {broker1: {max.connections.per.ip.overrides: '10.1.0.8:0'}}, for: 3s, assert: {a.working: 0}}",
			},
		},
		"no attempt reaches the broker": {
			harness.StandardLab + "clients: {a: {count: 2, reconnect: java, request-timeout: 1s, setup-timeout: 1s, " +
				scramAlice + ", " + asksOften + "}}\n",
			[]string{
				aConnects, "{cut: [dc, broker1], until: {a.connected: 0}}", "{password: {alice: other}, for: 3s, assert: {a.connected: 0}}",
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			harness.ExpectUnchecked(t, file.text())
		})
	}
}
