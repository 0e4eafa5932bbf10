package gates

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// stepList is a scenario whose steps are flow mappings, so that a test can paste into it.
type stepList struct {
	head  string
	steps []string
}

func (f stepList) text() string {
	return f.head + "steps:\n  - " + strings.Join(f.steps, "\n  - ") + "\n"
}

func (f stepList) run(t *testing.T, flags ...string) (int, harness.ScenarioRun) {
	t.Helper()
	return harness.RunScenarios(t, append([]string{harness.WriteFile(t, t.TempDir(), "s.yaml", f.text())}, flags...)...)
}

const flowMapping = `\{(?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*\}`

var (
	advisedSteps     = regexp.MustCompile(`add the steps? ((?:` + flowMapping + `(?:, | and )?)+)(?: before step (\d+))?`)
	advisedStep      = regexp.MustCompile(flowMapping)
	advisedCondition = regexp.MustCompile(`add \{([^{}]*)\} to the assert of step (\d+)`)
)

// withAdvice returns the file with the steps and conditions that the lines of unchecked name.
func (f stepList) withAdvice(unchecked []string) stepList {
	steps := slices.Clone(f.steps)
	before := make([][]string, len(steps)+1)
	for _, line := range unchecked {
		for _, m := range advisedCondition.FindAllStringSubmatch(line, -1) {
			n, _ := strconv.Atoi(m[2])
			if !strings.Contains(steps[n-1], "assert: {") {
				steps[n-1] = strings.TrimSuffix(steps[n-1], "}") + ", assert: {}}"
			}
			steps[n-1] = strings.Replace(steps[n-1], "assert: {", "assert: {"+m[1]+", ", 1)
		}
		for _, m := range advisedSteps.FindAllStringSubmatch(line, -1) {
			n, err := strconv.Atoi(m[2])
			if err != nil {
				n = len(steps) + 1
			}
			before[n-1] = append(before[n-1], advisedStep.FindAllString(m[1], -1)...)
		}
	}
	pasted := stepList{head: f.head}
	for i, step := range append(steps, "") {
		pasted.steps = append(append(pasted.steps, before[i]...), step)
	}
	pasted.steps = slices.DeleteFunc(pasted.steps, func(step string) bool { return step == "" })
	return pasted
}

const (
	aConnects   = "{connect: a, until: {a.connected: 100%}, timeout: 2m}"
	raisesLimit = "{config: {broker1: {max.connections: 100}}}"
	scramAlice  = "listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-512"
	asksOften   = "behaviour: metadata, every: 200ms"
)

type adviceCase struct {
	stepList
	isLockedOut bool // a condition expects that of each group that gets advice
}

func adviceCases() map[string]adviceCase {
	file := func(lab, clients string, steps ...string) stepList {
		return stepList{head: lab + "clients: {" + clients + "}\n", steps: steps}
	}
	const writer = "count: 2, behaviour: produce, every: 100ms, " + harness.AsAlice
	const denies = "{acls: {add: [" + harness.AliceIsDenied + "]}"
	const allowsAgain = "{acls: {remove: [" + harness.AliceIsDenied + "]}}"
	const intruderFails = "{connect: a, until: {a.failed: '>= 2'}, timeout: 2m}"
	plain := harness.StandardLab
	return map[string]adviceCase{
		"a per-IP limit keeps clients out": {stepList: file(labWithConfig("max.connections.per.ip: 2"),
			"a: {count: 20, from: 10.1.0.7, "+asksOften+"}", "{connect: a, for: 2s, assert: {request.p99: '< 1m'}}")},
		"two groups race for slots": {stepList: file(labWithConfig("max.connections: 5"), "a: {count: 5}, b: {count: 5}",
			"{connect: [a, b], until: {broker.connections: 5}, timeout: 2m}")},
		"a disconnected group was kept out": {stepList: file(labWithConfig("max.connections: 2"), "a: {count: 3}",
			"{connect: a, until: {broker.connections: 2}, timeout: 2m}", "{disconnect: a}")},
		"a change beside other kinds of groups": {stepList: file(plain,
			"a: {count: 2}, b: {count: 2, app: java-producer, topic: t, every: 200ms}, c: {count: 2, behaviour: silent}",
			aConnects, "{connect: [b, c], until: {b.working: 100%}, timeout: 2m}", raisesLimit)},
		"a higher limit admits some more clients": {stepList: file(labWithConfig("max.connections: 5"), "a: {count: 10, "+asksOften+"}",
			"{connect: a, until: {connected: 5, waiting: 5}, timeout: 2m}", "{config: {broker1: {max.connections: 7}}}")},
		"a restart without a condition": {stepList: file(plain, "a: {count: 2, reconnect: java}", aConnects, "{restart: broker1}")},
		"a ramp has not ended":          {stepList: file(plain, "a: {count: 8, rate: 1}", "{connect: a, until: {connected: '>= 1'}, timeout: 2m}")},
		"a group is never connected":    {stepList: file(plain, "a: {count: 1}, b: {count: 1}", aConnects)},
		"denials go on":                 {stepList: file(harness.AliceMayWrite, "a: {"+writer+"}", aConnects, denies+", for: 1s}")},
		"denials have ended twice": {stepList: file(harness.AliceMayWrite, "a: {"+writer+"}", aConnects,
			denies+", for: 1s}", allowsAgain, "{for: 1s}", denies+", for: 1s}", allowsAgain, "{for: 1s}")},
		"a quota throttles": {stepList: file(harness.ShortWindow, "a: {count: 2, behaviour: produce, topic: t, every: 100ms, record-size: 5KiB}",
			aConnects, "{quota: {client-id: a, producer_byte_rate: 10000}, for: 5s, assert: {connected: 2}}")},
		"records have expired in a cut": {stepList: file(plain,
			"a: {count: 2, app: librdkafka-producer, topic: t, every: 200ms, properties: {message.timeout.ms: 1500}}",
			aConnects, "{cut: [dc, broker1], for: 3s}", "{heal: [dc, broker1], until: {working: 100%}, timeout: 2m}")},
		"a disconnected group has not met a rate": {stepList: file(harness.ShortWindow, "a: {count: 2, lifetime: 500ms}",
			aConnects, "{disconnect: a}", "{config: {broker1: {max.connection.creation.rate: 1000}}}")},
		"an application has not outlasted a session": {stepList: file(plain, "a: {count: 2, app: java-producer, topic: t, every: 200ms, "+scramAlice+"}",
			aConnects, "{restart: broker1, with: {config: {connections.max.reauth.ms: 4000}}}")},
		"a password is changed without re-authentication": {stepList: file(plain, "a: {count: 2, "+scramAlice+"}",
			aConnects, "{password: {alice: fresh}, for: 1s, assert: {connected: 2}}")},
		"a password is changed before a re-authentication": {isLockedOut: true, stepList: file(
			labWithConfig("connections.max.reauth.ms: 15000"), "a: {count: 2, "+scramAlice+"}", aConnects, "{password: {alice: fresh}}")},
		"an intruder has given up before a change": {isLockedOut: true, stepList: file(plain,
			"a: {count: 2, password: wrong, "+scramAlice+"}", intruderFails, raisesLimit)},
		"an intruder retries after a change": {isLockedOut: true, stepList: file(plain,
			"a: {count: 2, password: wrong, reconnect: java, "+scramAlice+"}", intruderFails, raisesLimit)},
		"an application cannot log in after a change": {isLockedOut: true, stepList: file(plain,
			"a: {count: 2, app: librdkafka-producer, topic: t, password: wrong, "+scramAlice+"}", intruderFails, raisesLimit)},
		"a denied group meets another change": {isLockedOut: true, stepList: file(harness.AliceMayWrite, "a: {"+writer+"}",
			aConnects, denies+", until: {a.denied: '> 0'}}", raisesLimit)},
	}
}

func TestAHealthyFilePassesWithTheStepsThatItsRunPrints(t *testing.T) {
	t.Parallel()
	for name, c := range adviceCases() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, r := c.run(t)
			unchecked := r.Scenarios[0].Unchecked
			if code != 2 || len(unchecked) == 0 {
				t.Fatalf("run = exit %d with %q, want exit 2 and something unchecked", code, r.Scenarios[0].Message)
			}
			pasted := c.withAdvice(unchecked)
			if c.isLockedOut && strings.Contains(pasted.text(), "disconnect") {
				t.Errorf("unchecked = %q, want no disconnect", unchecked)
			}
			if code, r = pasted.run(t); code != 0 {
				t.Errorf("after %q, run = exit %d with %q, want 0 for:\n%s", unchecked, code, r.Scenarios[0].Message, pasted.text())
			}
		})
	}
}
