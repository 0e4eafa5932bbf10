package scenario

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func realCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	line := append([]string{"run", "--real", "--wait", "no"}, args...)
	return exec.CommandContext(t.Context(), harness.BinaryPath(t), line...)
}

// runReal runs brokerlab without a time limit of its own, and returns its exit status and output.
func runReal(t *testing.T, args ...string) (int, string) {
	t.Helper()
	cmd := realCommand(t, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), strings.Join(strings.Fields(string(out)), " ")
}

func expectReal(t *testing.T, code int, printed []string, args ...string) {
	t.Helper()
	got, out := runReal(t, args...)
	for _, want := range printed {
		if got != code || !strings.Contains(out, want) {
			t.Errorf("run --real %v = exit %d, want %d with %q:\n%s", args, got, code, want, out)
		}
	}
}

func realFile(t *testing.T, group, steps string) string {
	t.Helper()
	return harness.WriteFile(t, t.TempDir(), "s.yaml", `name: real
nodes: {broker1: {kind: broker, config: {max.connections.per.ip: 1}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {}}
clients:
  a: {topic: t, `+group+`}
steps:
`+steps)
}

func TestRealApplicationsConnectFromTheirOwnAddresses(t *testing.T) {
	t.Parallel()
	harness.NeedLibrdkafka(t)
	expectReal(t, 0, []string{"a runs librdkafka 2."}, realFile(t, "count: 3, app: librdkafka-producer, every: 100ms",
		"  - {connect: a, until: {working: 3, connections: 3, dc.kernel.established: 3, records: '> 3'}, timeout: 1m}\n"))
}

func TestRealLibrariesRejectPropertiesBeforeTheStart(t *testing.T) {
	kit.Long(t, "it starts several JVMs")
	t.Parallel()
	harness.NeedRealLibraries(t)
	harness.HoldJVMSlot(t)
	for group, want := range map[string]string{
		"java-producer, properties: {linger.sm: 5}":              `s.yaml:6:60: unknown java-producer property "linger.sm"`,
		"java-producer, properties: {fetch.min.bytes: 5}":        `unknown java-producer property "fetch.min.bytes"`,
		"java-producer, properties: {linger.ms: soon}":           "Invalid value soon for configuration linger.ms",
		"java-producer, properties: {delivery.timeout.ms: 5}":    "delivery.timeout.ms should be equal to or larger than",
		"java-consumer, version: 4.3.99":                         "kafka fetch",
		"librdkafka-producer, properties: {linger.sm: 5}":        `No such configuration property: "linger.sm"`,
		"librdkafka-producer, properties: {fetch.min.bytes: 5}":  "is a consumer property",
		"librdkafka-consumer, properties: {fetch.min.bytes: no}": "fetch.min.bytes",
	} {
		expectReal(t, 2, []string{"the scenario cannot run", want}, realFile(t, "count: 1, app: "+group, "  - {connect: a, until: {working: 1}}\n"))
	}
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestRealApplicationsFailAndRecoverOnBothBrokers(t *testing.T) {
	kit.Long(t, "it starts JVMs and Apache Kafka")
	harness.NeedRealLibraries(t)
	for _, target := range []string{"broker", "kafka"} {
		for _, name := range []string{"acls", "limit", "leaders"} {
			t.Run(target+"/"+name, func(t *testing.T) {
				harness.RunThreeAtOnce(t)
				expectReal(t, 0, []string{"runs Apache Kafka's Java client 4.4.0"}, "--target", target, "../testdata/scenarios/real-"+name+".yaml")
			})
		}
		t.Run(target+"/advertised", func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			args := []string{"--target", target, "../testdata/scenarios/real-advertised.yaml", "--set"}
			expectReal(t, 0, []string{"1 passed"}, append(args, "advertised.listeners=PLAINTEXT://broker1:9092")...)
			wrong := []string{"localhost/127.0.0.1:9092"}
			for _, group := range []string{"jp", "jc", "rp", "rc"} {
				wrong = append(wrong, group+".working: expected = 2, observed 0")
			}
			expectReal(t, 1, wrong, append(args, "advertised.listeners=PLAINTEXT://localhost:9092")...)
		})
	}
}

// realProcess is a shell expression for the process of a lab's only real group.
const realProcess = `$(pgrep -f "^[^ ]*python[^ ]* $BROKERLAB_LAB_DIR/app-")`

func TestARealGroupWhoseProcessDiesIsInconclusive(t *testing.T) {
	t.Parallel()
	harness.NeedLibrdkafka(t)
	expectReal(t, 2, []string{"the process of group a has ended: signal: killed"}, realFile(t, "count: 1, app: librdkafka-producer",
		"  - {connect: a, until: {working: 1}, timeout: 1m}\n  - {exec: {in: dc, cmd: 'kill -9 "+realProcess+"'}, for: 1m, assert: {working: 0}}\n"))
}

//nolint:paralleltest // another run's sweep could remove the lab of the killed runner
func TestARealGroupEndsWithItsRunnerAndLabDownRemovesTheRest(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedLibrdkafka(t)
	note := filepath.Join(t.TempDir(), "note")
	runner := realCommand(t, realFile(t, "count: 2, app: librdkafka-producer",
		"  - {connect: a, until: {working: 2}, timeout: 1m}\n  - {exec: {in: dc, cmd: 'echo $BROKERLAB_LAB "+realProcess+" >"+note+"'}, for: 1m}\n"))
	if err := runner.Start(); err != nil {
		t.Fatal(err)
	}
	var words []string
	found := kit.WaitFor(2*time.Minute, func() bool {
		text, _ := os.ReadFile(note)
		words = strings.Fields(string(text))
		return len(words) == 2
	})
	_ = runner.Process.Kill()
	_ = runner.Wait()
	if !found {
		t.Fatalf("the lab and the process = %q, want both", words)
	}
	pid, _ := strconv.Atoi(words[1])
	if !kit.WaitFor(time.Minute, func() bool {
		stat, _ := os.ReadFile("/proc/" + words[1] + "/stat")
		return syscall.Kill(pid, 0) != nil || strings.Contains(string(stat), ") Z ")
	}) {
		t.Errorf("process %d runs after its runner was killed", pid)
	}
	if got := harness.Brokerlab(t, "lab", "down", words[0]); got.Code != 0 {
		t.Errorf("lab down = exit %d: %s", got.Code, got.Stderr)
	}
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if left, _ := filepath.Glob(filepath.Join(root, "brokerlab", words[0]+".*")); len(left) > 0 {
			t.Errorf("the lab's cgroup is left in %s", root)
		}
	}
}

// A fetch of three partitions leaves three errors, which the consumer's next polls throw one by one.
func TestARealJavaConsumerCountsNoDenialFromBeforeARepair(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka and a JVM")
	t.Parallel()
	harness.NeedRealLibraries(t)
	harness.HoldJVMSlot(t)
	const deny = `[{principal: "User:*", permission: DENY, operation: ALL, resource: "Topic:*"}]`
	file := harness.WriteFile(t, t.TempDir(), "s.yaml", `name: repair
nodes: {b: {kind: kafka, config: {`+withAuthorizer+`}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {partitions: 3}}
acls: [{principal: "User:*", operation: ALL, resource: "Topic:*"}, {principal: "User:*", operation: ALL, resource: "Group:*"}]
clients: {a: {count: 3, app: java-consumer, topic: t, every: 2s, properties: {metadata.max.age.ms: 1000}}}
steps:
  - {connect: a, until: {working: 3}, timeout: 2m}
  - {acls: {add: `+deny+`}, for: 7s, assert: {denied: 100%}}
  - {acls: {remove: `+deny+`}, for: 4s, assert: {denied: 0}}
  - {disconnect: a}
  - {connect: a, until: {working: 3}, timeout: 2m}
`)
	expectReal(t, 0, []string{"PASSED"}, file)
}
