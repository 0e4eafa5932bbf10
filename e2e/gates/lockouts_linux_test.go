package gates

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	onBrokerlab = "brokerlab"
	onKafka     = "kafka"
)

// lockout is a scenario in which one thing keeps the group a out.
type lockout struct {
	name        string
	closeReason string // that brokerlab's broker counts
	outcome     string // that the clients can see; timing decides between a close and a reset
	only        string // the target, if the other one cannot show it
	isSlow      bool

	config         string // of the only broker
	nodes          string // in place of that broker
	clients, steps string

	cause       harness.Cause
	mayHaveMore bool // causes after that one
}

func lockouts() []lockout {
	return slices.Concat(failedDials(), failedLogins(), failedConnections(), failedRecords(), failedJoins(), mixedFailures())
}

func TestEveryCloseReasonAndOutcomeHasACauseOrAReasonForNone(t *testing.T) {
	t.Parallel()
	for file, pattern := range map[string]string{
		"../../broker/protocol/reasons.go": `"(\w+)"`,
		"../../scenarios/fleet/record.go":  `Outcome = "(.+)"`,
	} {
		matches := regexp.MustCompile(pattern).FindAllStringSubmatch(harness.ReadFile(t, file), -1)
		if len(matches) == 0 {
			t.Errorf("%s has no match of %s", file, pattern)
		}
		for _, match := range matches {
			name := match[1]
			hasCause := slices.ContainsFunc(lockouts(), func(l lockout) bool { return l.closeReason == name || l.outcome == name })
			if hasCause == (withoutOwnCause()[name] != "") {
				t.Errorf("%q must be either in lockouts or in withoutOwnCause", name)
			}
		}
	}
}

func TestEachWayOfKeepingClientsOutIsTheFirstCause(t *testing.T) {
	t.Parallel()
	for _, l := range lockouts() {
		for _, target := range []string{onBrokerlab, onKafka} {
			if cmp.Or(l.only, target) == target {
				t.Run(target+"/"+l.name, func(t *testing.T) {
					t.Parallel()
					l.run(t, target)
				})
			}
		}
	}
}

func (l *lockout) run(t *testing.T, target string) {
	t.Helper()
	if l.isSlow {
		kit.Long(t, "it waits for a timeout of the broker")
	}
	if target == onKafka || strings.Contains(l.clients, "real: true") {
		kit.Long(t, "it starts Apache Kafka or a client library")
		harness.NeedRealLibraries(t)
		if strings.Contains(l.clients, "version: 3.7.2") {
			harness.NeedKafka(t, "3.7.2")
		}
		harness.HoldJVMSlot(t)
	}
	nodes := cmp.Or(l.nodes, "nodes: {broker1: {kind: broker, config: {"+l.config+"}}}")
	file := harness.WriteFile(t, t.TempDir(), "s.yaml", nodes+"\n"+harness.OneTopic+
		"subnets: {dc: {cidr: [10.1.0.0/24, 'fd00:1::/64'], link: {}}}\nclients: {a: {"+l.clients+"}}\nsteps: ["+l.steps+"]\n")
	code, r := harness.RunScenarios(t, file, "--target", target)
	s := r.Scenarios[0]
	t.Log(s.Message)
	if len(s.Steps) == 0 {
		t.Fatalf("run = exit %d without a step", code)
	}
	last := &s.Steps[len(s.Steps)-1]
	if l.mayHaveMore && len(last.CauseDetails) > 1 {
		last.CauseDetails = last.CauseDetails[:1]
	}
	logTail := regexp.MustCompile(`\n\| .*`) // of a node that has ended
	r.Scenarios[0].Message = logTail.ReplaceAllString(s.Message, "")
	harness.ExpectOnlyCause(t, code, r, l.cause)
	if target == onBrokerlab && l.closeReason != "" && last.CloseReasons[l.closeReason] == 0 {
		t.Errorf("close reasons = %v, want %s", last.CloseReasons, l.closeReason)
	}
	firstLine, _, _ := strings.Cut(nodes, "\n")
	isInFirstLine := l.cause.Kind != "node" && strings.Contains(firstLine, l.cause.By+":")
	if isInFirstLine && !strings.Contains(last.Causes[0], file+":1") {
		t.Errorf("cause = %q, want the line of its key", last.Causes[0])
	}
}

func TestTheSuggestedStepsPassWithAGroupThatIsKeptOut(t *testing.T) {
	t.Parallel()
	const bobWrites = `{principal: "User:bob", operation: WRITE, resource: "Topic:t"}`
	text := harness.WithAuthorizer + "acls: [" + harness.AliceWrites + ", " + bobWrites + "]\nclients:\n" +
		"  a: {" + producerApp + ", listener: SSL, user: alice}\n  guests: {" + producerApp + ", listener: SSL, user: bob}\n" +
		"steps:\n  - {connect: [a, guests], " + harness.StartAll +
		"  - {acls: {remove: [" + bobWrites + "]}, until: {guests.denied: '> 0', a.working: 100%}, timeout: 2m}\n"
	expectSuggestedStepsPass(t, text, 2) // only for the group a
}

func TestTheSuggestedStepsPassAfterAnExpectedOutage(t *testing.T) {
	t.Parallel()
	expectSuggestedStepsPass(t, harness.StandardLab+"clients: {a: {count: 2}}\n"+connectsFirst+
		"  - {stop: broker1, until: {dropped: 2}}\n  - {for: 100ms, assert: {connected: 0}}\n"+
		"  - {start: broker1}\n  - {config: {broker1: {max.connections: 100}}}\n", 2)
}

func expectSuggestedStepsPass(t *testing.T, text string, count int) {
	t.Helper()
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", text))
	unchecked := strings.Join(r.Scenarios[0].Unchecked, "\n")
	steps := regexp.MustCompile(`\{disconnect: .*?\}|\{connect: .*?\}\}`).FindAllString(unchecked, -1)
	if code != 2 || len(steps) != count {
		t.Fatalf("run = exit %d with unchecked %q, want exit 2 and %d steps", code, unchecked, count)
	}
	text += "  - " + strings.Join(steps, "\n  - ") + "\n  - {for: 1s}\n" // as if the steps were slower
	if code, r = harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", text)); code != 0 {
		t.Errorf("with %q, run = exit %d, want 0: %s", steps, code, r.Scenarios[0].Message)
	}
}
