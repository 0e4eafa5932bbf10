package gates

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// ownHarm is a file whose steps pass, although what it sets or sees harms its group a.
type ownHarm struct {
	name string
	stepList
	// harmful is the text of the file that does the harm, and harmless what its twin has instead.
	harmful, harmless string
	twinNeedsEdit     bool // the twin too has to meet its change
	// edit applies the advice. nil stands for [stepList.withAdvice].
	edit    func(f stepList, unchecked []string) stepList
	isQuick bool
}

var (
	advisedFrom    = regexp.MustCompile(`give the group \{(from: .*?)\}`)
	advisedFailure = regexp.MustCompile(`assert (\{.*?\}) in step (\d+) to fail on it`)
)

// withFailingAssert applies the other edit of a line on harm, which fails on that harm.
func withFailingAssert(f stepList, unchecked []string) stepList {
	return f.withAdvice([]string{advisedFailure.ReplaceAllString(advisedFailure.FindString(unchecked[0]), "add $1 to the assert of step $2")})
}

func withAdvisedFrom(f stepList, unchecked []string) stepList {
	f.head = strings.Replace(f.head, "from: dc", advisedFrom.ReplaceAllString(advisedFrom.FindString(unchecked[0]), "$1"), 1)
	return f
}

func ownHarms(t *testing.T) []ownHarm {
	t.Helper()
	file := func(lab, group string, steps ...string) stepList {
		return stepList{head: lab + "clients: {a: {" + group + "}}\n", steps: steps}
	}
	alters := func(what string) string {
		return fmt.Sprintf("{exec: {in: dc, cmd: '%s configs --bootstrap-server broker1:9092 --alter %s'}, timeout: 2m", harness.BinaryPath(t), what)
	}
	const (
		churns      = "count: 30, lifetime: 1s, reconnect: java, from: 10.1.0.7"
		aWorks      = "{connect: a, until: {working: 100%}, timeout: 2m}"
		admitted    = "{for: 1s, assert: {admission.max: '< 5s'}}"
		producers   = "count: 4, app: java-producer, topic: t, every: 250ms, from: 10.1.0.7"
		shortLogins = "{restart: broker1, with: {config: {connections.max.reauth.ms: 5000}}, until: {connected: 100%}, timeout: 2m}"
	)
	window := labWithConfig("quota.window.num: 6")
	rate := func(name string, steps ...string) ownHarm {
		return ownHarm{name: name, stepList: file(window, churns, steps...), harmful: "15}", harmless: "5000}", twinNeedsEdit: true}
	}
	all := []ownHarm{
		rate("a broker's rate", "{config: {broker1: {max.connection.creation.rate: 15}}}", aConnects, admitted),
		rate("a listener's rate", "{config: {broker1: {listener.name.plaintext.max.connection.creation.rate: 15}}}", aConnects, admitted),
		rate("an address's rate", "{quota: {ip: 10.1.0.7, connection_creation_rate: 15}}", aConnects, admitted),
		rate("a rate before a cut", "{config: {broker1: {max.connection.creation.rate: 15}}}", aConnects, "{cut: [dc, broker1], for: 9s}",
			"{heal: [dc, broker1], until: {connected: 100%}, timeout: 2m}"),
		rate("a rate after a restart", "{restart: broker1, with: {config: {max.connection.creation.rate: 15}}}", aConnects, admitted),
		{
			name: "a program's rate", harmful: "rate=15", harmless: "rate=5000", twinNeedsEdit: true,
			stepList: file(window, churns, alters("--ip-defaults --add-config connection_creation_rate=15")+"}", aConnects, admitted),
		},
		{
			name: "a short session", harmful: "reauthenticate: false", harmless: "reauthenticate: true", twinNeedsEdit: true,
			stepList: file(harness.StandardLab, "count: 3, behaviour: produce, topic: t, every: 250ms, reconnect: java, reauthenticate: false, "+
				"listener: SASL_PLAINTEXT, user: alice", aConnects, shortLogins, "{for: 1s, assert: {dropped: 0}}"),
		},
		{
			name: "a broker's certificate", harmful: "valid-for: 8s", harmless: "valid-for: 1h",
			stepList: file(harness.StandardLab, "count: 3, lifetime: 500ms, reconnect: java, listener: SSL, user: alice", aConnects,
				"{certificate: {node: broker1, valid-for: 8s}}", "{for: 1s, assert: {failed: 0}}"),
		},
		{
			name: "an application's certificate", harmful: "valid-for: 20s", harmless: "valid-for: 1h",
			stepList: file(labWithConfig("listener.name.ssl.ssl.client.auth: required"), "count: 2, app: librdkafka-producer, "+harness.AsAlice,
				"{certificate: {user: alice, valid-for: 20s}}", aWorks),
		},
		{
			name: "records expire in a cut", harmful: "2500", harmless: "300000", edit: withFailingAssert,
			stepList: file(harness.StandardLab, "count: 2, app: librdkafka-producer, topic: t, every: 250ms, properties: {message.timeout.ms: 2500}",
				aWorks, "{cut: [dc, broker1], for: 6s}", "{heal: [dc, broker1], until: {working: 100%}, timeout: 2m}", "{for: 1s, assert: {working: 100%}}"),
		},
		{
			name: "a program's limit", harmful: "per.ip=2", harmless: "per.ip=50", twinNeedsEdit: true,
			stepList: file(harness.StandardLab, producers, aWorks, alters("--broker 1 --add-config max.connections.per.ip=2")+", until: {working: 100%}}"),
		},
		{
			name: "a program's default for the cluster", harmful: "per.ip=2", harmless: "per.ip=50", twinNeedsEdit: true,
			stepList: file(harness.StandardLab, "count: 4, from: 10.1.0.7", aConnects, alters("--broker-defaults --add-config max.connections.per.ip=2")+"}"),
		},
		{
			name: "a program's limit that the runner must not use up", harmful: "connections=3", harmless: "connections=4", twinNeedsEdit: true,
			stepList: file(harness.StandardLab, "count: 4", aConnects, "{disconnect: a}", alters("--broker 1 --add-config max.connections=3")+"}"),
		},
		{
			name: "a DENY that no client meets", harmful: "from: dc", harmless: "from: 10.1.0.0/25", edit: withAdvisedFrom,
			stepList: file(harness.AliceMayWrite, "count: 3, behaviour: produce, every: 100ms, from: dc, "+harness.AsAlice, aConnects,
				`{acls: {add: [{principal: "User:alice", host: 10.1.0.224/27, permission: DENY, operation: WRITE, resource: "Topic:t"}]}}`,
				"{disconnect: a}", "{connect: a, until: {responses: '>= 9'}, timeout: 2m, assert: {denied: 0}}"),
		},
	}
	for i := range all {
		all[i].isQuick = slices.Contains([]string{"an address's rate", "a short session", "a DENY that no client meets"}, all[i].name)
	}
	return all
}

// edited runs a file that must leave one thing unchecked, and returns it with the edit that the run prints.
func (c *ownHarm) edited(t *testing.T, f stepList, flags []string) stepList {
	t.Helper()
	code, r := f.run(t, flags...)
	unchecked := r.Scenarios[0].Unchecked
	if code != 2 || len(unchecked) != 1 {
		t.Fatalf("run = exit %d with %q, want exit 2 and one entry for:\n%s", code, r.Scenarios[0].Message, f.text())
	}
	t.Log(unchecked[0])
	if c.edit != nil {
		return c.edit(f, unchecked)
	}
	return f.withAdvice(unchecked)
}

func (c *ownHarm) check(t *testing.T, flags ...string) {
	t.Helper()
	expect := func(t *testing.T, f stepList, want int) {
		t.Helper()
		code, r := f.run(t, flags...)
		s := r.Scenarios[0]
		t.Log(s.Message)
		if code != want {
			t.Fatalf("run = exit %d, want %d for:\n%s", code, want, f.text())
		}
		if causes := s.Steps[len(s.Steps)-1].CauseDetails; want == 1 && (len(causes) == 0 || causes[0].Step == 0) {
			t.Errorf("causes = %+v, want one with its step", causes)
		}
	}
	expect(t, c.edited(t, c.stepList, flags), 1)

	twin := stepList{head: strings.Replace(c.head, c.harmful, c.harmless, 1)}
	for _, step := range c.steps {
		twin.steps = append(twin.steps, strings.Replace(step, c.harmful, c.harmless, 1))
	}
	if c.twinNeedsEdit {
		twin = c.edited(t, twin, flags)
	}
	expect(t, twin, 0)
}

//nolint:paralleltest // the files must end before their timers, and bound latencies
func TestAFileDoesNotPassOnHarmThatItShowsItself(t *testing.T) {
	harness.NeedIdleMachine(t)
	for _, c := range ownHarms(t) {
		t.Run(c.name, func(t *testing.T) {
			if !c.isQuick {
				kit.Long(t, "it waits for timers and timeouts")
			}
			harness.RunThreeAtOnce(t)
			c.check(t)
		})
	}
}

//nolint:paralleltest // the files must end before their timers, and bound latencies
func TestAFileDoesNotPassOnItsOwnHarmWithKafkaOrLibraries(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka and real libraries")
	harness.NeedRealLibraries(t)
	for _, c := range ownHarms(t) {
		flags := []string{"--target", "kafka"}
		if strings.Contains(c.head, "app:") {
			flags = append(flags, "--real")
		}
		t.Run(c.name, func(t *testing.T) {
			if !slices.Contains([]string{"records expire in a cut", "a program's limit"}, c.name) {
				kit.Soak(t)
			}
			harness.RunThreeAtOnce(t)
			c.check(t, flags...)
		})
	}
}

func TestAShareOfDenialsShowsAGuestThatADENYMisses(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]int{"10.1.0.64/29": 1, "10.1.0.64/26": 0} {
		f := stepList{
			head: harness.AliceMayWrite + "clients: {a: {count: 8, behaviour: produce, every: 100ms, from: 10.1.0.64/26, " + harness.AsAlice + "}}\n",
			steps: []string{
				fmt.Sprintf(`{acls: {add: [{principal: "User:*", host: %s, permission: DENY, operation: WRITE, resource: "Topic:t"}]}}`, host),
				aConnects, "{until: {responses: '>= 40'}, timeout: 2m, assert: {a.denied: 100%}}",
			},
		}
		if code, r := f.run(t); code != want {
			t.Errorf("with a DENY for %s, run = exit %d with %q, want %d", host, code, r.Scenarios[0].Message, want)
		}
	}
}

func TestThePrintedEditExpectsLostRecords(t *testing.T) {
	t.Parallel()
	kit.Long(t, "it waits for timeouts")
	for app, timeouts := range map[string]string{
		"java-producer": "delivery.timeout.ms: 3000, request.timeout.ms: 2000", "librdkafka-producer": "message.timeout.ms: 2500",
	} {
		c := ownHarm{stepList: stepList{
			head:  harness.StandardLab + "clients: {a: {count: 2, app: " + app + ", topic: t, every: 250ms, properties: {" + timeouts + "}}}\n",
			steps: []string{"{connect: a, until: {working: 100%}}", "{cut: [dc, broker1], for: 6s}", "{heal: [dc, broker1], until: {working: 100%}}"},
		}}
		if code, r := c.edited(t, c.stepList, nil).run(t); code != 0 {
			t.Errorf("with the edit for a %s, run = exit %d with %q, want 0", app, code, r.Scenarios[0].Message)
		}
	}
}

func TestTheRunnerTakesNoSlotOfAProgramsDefaultLimit(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int]int{4: 2, 6: 0} {
		f := stepList{head: harness.StandardLab + "clients: {a: {count: 4}}\n", steps: []string{
			fmt.Sprintf("{exec: {in: dc, cmd: '%s configs --bootstrap-server broker1:9092 --alter --broker-defaults "+
				"--add-config max.connections=%d'}, timeout: 2m}", harness.BinaryPath(t), limit),
			aConnects,
		}}
		if code, r := f.run(t); code != want {
			t.Errorf("with a default of %d, run = exit %d with %q, want %d", limit, code, r.Scenarios[0].Message, want)
		}
	}
}
