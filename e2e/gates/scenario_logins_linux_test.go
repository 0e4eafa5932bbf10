package gates

import (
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
