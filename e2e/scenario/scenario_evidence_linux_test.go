package scenario

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestALimitThatNoClientHasMetIsUnchecked(t *testing.T) {
	harness.NeedIdleMachine(t)
	limitTo := func(limit string) string {
		return harness.StandardLab + "clients: {p: {count: 5, app: librdkafka-producer, topic: t, from: 10.1.0.7, every: 300ms}}\n" +
			"steps:\n  - {connect: p, " + harness.StartAll +
			"  - {config: {broker1: {max.connections.per.ip: " + limit + "}}, for: 1s, assert: {working: 100%, errors: 0}}\n"
	}
	const reconnect = "  - {disconnect: p}\n  - {connect: p, until: {working: 100%}, timeout: "
	harness.ExpectUnchecked(t, limitTo("1"))
	expectScenario(t, 1, "", limitTo("1")+reconnect+"4s}\n")
	expectScenario(t, 0, "", limitTo("100")+reconnect+"2m}\n")
}

func TestAQuotaIsJudgedAfterItsWindowAlsoInALaterStep(t *testing.T) {
	t.Parallel()
	const traffic = "topic: t, every: 100ms, record-size: 5KiB}}\nsteps:\n"
	const quota = "  - quota: {client-id: p, producer_byte_rate: 20000}\n"
	expectScenario(t, 1, "throttled", harness.ShortWindow+"clients: {p: {count: 2, behaviour: produce, "+traffic+quota+
		"  - {connect: p, until: {connected: 100%}, assert: {throttled: 0}}\n")
	expectScenario(t, 1, "producer_byte_rate", harness.ShortWindow+"clients: {p: {count: 2, app: java-producer, "+traffic+quota+
		"  - {connect: p, for: 6s, assert: {working: 100%}}\n")
}

func TestAModelThatCannotDecideIsRepeatedWithItsLibrary(t *testing.T) {
	t.Parallel()
	harness.NeedRealLibraries(t)
	dir := t.TempDir()
	// The model does not measure with so short a timeout, so the first run must not wait for its "until".
	const lab = harness.StandardLab + "clients: {c: {count: 1, app: librdkafka-consumer, topic: t, properties: {socket.timeout.ms: 599, " +
		"reconnect.backoff.ms: 50}}}\nsteps:\n  - {connect: c, until: {responses: '> 0'}, timeout: 10m"
	code, r := harness.RunScenarios(t, harness.WriteFile(t, dir, "s.yaml", lab+"}\n"), "--report", dir)
	if s := r.Scenarios[0]; code != 0 || s.StepsInFile != 1 || s.Repeated == nil || !slices.Equal(s.Repeated.Groups, []string{"c"}) {
		t.Errorf("run = exit %d with %+v, want a pass of a repeated run", code, s)
	}
	var report struct{ Specs []struct{ State string } }
	harness.Must(t, json.Unmarshal([]byte(harness.ReadFile(t, filepath.Join(dir, "report.json"))), &report))
	if len(report.Specs) != 1 || report.Specs[0].State != "passed" {
		t.Errorf("the report has the specs %+v, want one that passed", report.Specs)
	}

	for name, rest := range map[string]string{
		"a metric that libraries lack": ", assert: {dropped: '< 100'}}\n",
		"a program":                    "}\n  - exec: {in: dc, cmd: ['true']}\n",
	} {
		code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", lab+rest))
		if s := r.Scenarios[0]; code != 2 || s.Repeated != nil {
			t.Errorf("with %s, run = exit %d with %+v, want exit 2 and no repetition", name, code, s)
		}
	}
}

func TestOutputOnStandardErrorDoesNotShowThatStandardOutputIsFlushed(t *testing.T) {
	t.Parallel()
	printing := func(redirect string) string {
		return harness.StandardLab + "steps:\n" +
			"  - exec: {name: app, in: dc, background: true, cmd: 'echo started " + redirect + "; exec sleep 600'}\n" +
			"    until: {app.prints: started}\n  - {for: 200ms, assert: {app.never-prints: '^lost'}}\n"
	}
	expectScenario(t, 2, "never-prints", printing(">&2"))
	expectScenario(t, 0, "", printing(""))
}

func TestADelayAcrossARestartPointsToKafka(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", harness.StandardLab+
		"clients: {p: {count: 1, app: java-producer, topic: t, every: 200ms}}\nsteps:\n  - {connect: p, "+harness.StartAll+
		"  - {restart: broker1, until: {working: 100%}, timeout: 2m, assert: {delay.max: '< 2m'}}\n"))
	if notes := strings.Join(r.Scenarios[0].Steps[1].Notes, "\n"); code != 0 || !strings.Contains(notes, "--target kafka") {
		t.Errorf("run = exit %d with the notes %q, want a pass that names --target kafka", code, notes)
	}
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestApplicationsAreJudgedByTheirRecords(t *testing.T) {
	kit.Long(t, "it runs the libraries until they fall behind")
	harness.NeedRealLibraries(t)
	const readGroup = `{principal: "User:*", operation: READ, resource: "Group:c"}`
	const authorizer = "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	behindQuota := func(library, rate string) string {
		return harness.ShortWindow + "clients:\n  p: {count: 1, app: librdkafka-producer, topic: t, every: 50ms, record-size: 150KiB}\n" +
			"  c: {count: 1, app: " + library + "-consumer, real: true, topic: t}\nsteps:\n  - {connect: [p, c], " + harness.StartAll +
			"  - {quota: {client-id: c, consumer_byte_rate: " + rate + "}, for: 20s, assert: {working: 100%}}\n"
	}
	for name, c := range map[string]struct {
		status int
		text   string
	}{
		"librdkafka falls behind": {1, behindQuota("librdkafka", "2000000")},
		"Java falls behind":       {1, behindQuota("java", "2000000")},
		"librdkafka keeps up":     {0, behindQuota("librdkafka", "20000000")},
		"Java keeps up":           {0, behindQuota("java", "20000000")},
		"all commits are denied": {1, harness.OneTopic + harness.PlainSubnet + "nodes: {broker1: {kind: broker, config: {" + authorizer + "}}}\n" +
			`acls: [{principal: "User:*", operation: ALL, resource: "Topic:t"}, ` + readGroup + "]\n" +
			"clients:\n  p: {count: 2, app: librdkafka-producer, topic: t, every: 50ms}\n" +
			"  c: {count: 1, app: librdkafka-consumer, real: true, topic: t, every: 5s}\nsteps:\n  - {connect: [p, c], " + harness.StartAll +
			"  - {acls: {remove: [" + readGroup + "]}, for: 15s, assert: {c.errors: '< 1%'}}\n"},
		"Java cannot fill a slow link": {1, harness.OneTopic + harness.SingleBroker + "subnets: {dc: {cidr: 10.1.0.0/24, link: {rtt: 150ms}}}\n" +
			"clients: {p: {count: 1, app: java-producer, topic: t, every: 20ms, record-size: 10KiB}}\nsteps:\n" +
			"  - {connect: p, for: 5s}\n  - {for: 15s, assert: {working: 100%, delay.p99: '< 2s'}}\n"},
	} {
		t.Run(name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			expectScenario(t, c.status, "", c.text)
		})
	}
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestPartitionsThatNobodyReadsAtTheEndAreUnchecked(t *testing.T) {
	kit.Long(t, "it waits for rebalances of a client library")
	harness.NeedRealLibraries(t)
	member := func(name string) string {
		return "  " + name + ": {count: 1, app: librdkafka-consumer, subscribe: true, topic: t, group: g, " +
			"properties: {group.instance.id: " + name + "}}\n"
	}
	harness.ExpectUnchecked(t, "name: unread\ntopics: {t: {partitions: 4}}\n"+harness.SingleBroker+harness.PlainSubnet+"clients:\n"+member("a")+member("b")+
		"steps:\n  - {connect: [a, b], "+harness.StartAll+"  - {disconnect: a, for: 5s, assert: {working: 100%}}\n")
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestAKafkaLabIsReadyForItsConsumers(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	harness.NeedRealLibraries(t)
	file := harness.WriteFile(t, t.TempDir(), "s.yaml", harness.StandardLab+"clients: {c: {count: 2, app: librdkafka-consumer, topic: t}}\n"+
		"steps: [{connect: c, until: {working: 100%}, timeout: 2m, assert: {errors: 0}}]\n")
	for _, flags := range [][]string{{file}, {file, "--real"}} {
		code, r := harness.RunScenarios(t, append(flags, "--target", "kafka")...)
		if s := r.Scenarios[0]; code != 0 || s.Repeated != nil {
			t.Errorf("run %v = exit %d with %+v, want a pass of the first run", flags, code, s)
		}
	}
}

func TestAConsumersQuotaIsUntriedUntilThereAreRecordsToRead(t *testing.T) {
	t.Parallel()
	expectScenario(t, 1, "throttled", harness.ShortWindow+"clients:\n  c: {count: 1, behaviour: consume, topic: t, every: 100ms}\n"+
		"  p: {count: 1, behaviour: produce, topic: t, every: 100ms, record-size: 10KiB}\nsteps:\n"+
		"  - quota: {client-id: c, consumer_byte_rate: 20000}\n"+
		"  - {connect: c, until: {connected: 100%}, assert: {throttled: 0}}\n"+
		"  - {connect: p, until: {connected: 100%}, assert: {throttled: 0}}\n")
}

func TestTheLossOfTheOnlyBootstrapServerIsUntriedUntilItsRepair(t *testing.T) {
	t.Parallel()
	const stop = "name: bootstrap\nbrokers: 2\ntopics: {t: {partitions: 2}}\n" + harness.PlainSubnet +
		"clients: {p: {count: 1, app: java-producer, topic: t, to: broker1, every: 100ms}}\nsteps:\n  - {connect: p, " + harness.StartAll +
		"  - {pause: broker1, until: {working: 0}}\n"
	harness.ExpectUnchecked(t, stop)
	expectScenario(t, 0, "", stop+"  - {resume: broker1, "+harness.StartAll)
}
