package bench

import (
	"cmp"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// newQuotaCgroup creates a cgroup that may use this percentage of one CPU. It is removed when t ends.
func newQuotaCgroup(t *testing.T, percent int) (dir string) {
	t.Helper()
	harness.NeedRoot(t)
	const period = 100_000 // microseconds; the default
	quota := strconv.Itoa(period * percent / 100)
	root := "/sys/fs/cgroup/cpu"
	file := "cpu.cfs_quota_us"
	if _, err := os.Stat(filepath.Join(root, file)); err != nil {
		root = "/sys/fs/cgroup"
		file = "cpu.max"
	}
	dir, err := os.MkdirTemp(root, "brokerlab-test-") //nolint:usetesting // it is a cgroup
	if err != nil {
		t.Skipf("needs a cgroup with a CPU quota: %v", err)
	}
	t.Cleanup(func() {
		remove := func() error { return syscall.Rmdir(dir) } // which fails until the last process has exited
		gomega.NewWithT(t).Eventually(remove).WithTimeout(time.Minute).Should(gomega.Succeed())
	})
	if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
		t.Skipf("needs the cpu controller of cgroups: %v", err)
	}
	harness.Must(t, os.WriteFile(filepath.Join(dir, file), []byte(quota), 0))
	return dir
}

// underCPUQuota runs brokerlab with a quota of this percentage of one CPU. With cgroup v1 its labs share the quota, as
// in a container. With cgroup v2 their nodes have cgroups of their own, and only the clients are limited.
func underCPUQuota(t *testing.T, percent int, args ...string) harness.Result {
	t.Helper()
	const script = `echo 0 >"$0/cgroup.procs"; exec "$@"`
	prefix := []string{"-ec", script, newQuotaCgroup(t, percent), harness.BinaryPath(t)}
	return harness.Run(t, "", "sh", append(prefix, args...)...)
}

// quotaScenario returns the arguments that run a scenario with one broker, the client group a and one step.
func quotaScenario(t *testing.T, config, clients, step string, moreLines ...string) []string {
	t.Helper()
	text := "name: quota\nnodes: {broker1: {kind: broker, config: {" + config + "}}}\n" +
		"subnets: {dc: {cidr: 10.1.0.0/16}}\ntopics: {t: {}}\n" +
		"clients: {a: {from: dc, listener: SSL, user: alice, " + clients + "}}\nsteps: [{connect: a, " + step + "}]\n"
	if strings.Contains(config, "authorizer") {
		text += `acls: [{principal: "User:alice", operation: ALL, resource: "Topic:t", permission: ALLOW},` +
			`{principal: "User:alice", operation: WRITE, resource: "Topic:t", permission: DENY}]` + "\n"
	}
	text += strings.Join(moreLines, "\n")
	return []string{"run", harness.WriteFile(t, t.TempDir(), "quota.yaml", text)}
}

// quotaScenarioWithCut is like [quotaScenario] for 500 clients, but first cuts a subnet off: theirs, dc, or other.
func quotaScenarioWithCut(t *testing.T, subnet, step string) []string {
	t.Helper()
	text := "name: quota\nnodes: {broker1: {kind: broker}}\n" +
		"subnets: {dc: {cidr: 10.1.0.0/16}, other: {cidr: 10.2.0.0/24}}\n" +
		"clients: {a: {from: dc, listener: SSL, user: alice, count: 500}}\n" +
		"steps: [{cut: [" + subnet + ", broker1]}, {connect: a, " + step + "}]\n"
	return []string{"run", harness.WriteFile(t, t.TempDir(), "quota.yaml", text)}
}

// quotaGate returns the arguments of a benchmark of 200 TLS clients, with more flags.
func quotaGate(flags ...string) []string {
	const benchmark = "bench connections --target brokerlab --listener SSL --steps 200 --settle 0 --junit="
	return append(strings.Fields(benchmark), flags...)
}

//nolint:paralleltest // the quota must be the only lack of CPU time
func TestUnderACPUQuotaOnlyAFailureWithACauseIsAFailure(t *testing.T) {
	harness.NeedIdleMachine(t)
	const (
		defaultPercent = 10
		producers      = "app: java-producer, topic: t, "
		authorizer     = "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"
		quota          = "CPU quota"

		// With P-384 keys, the broker fills its slots long before the handshakes end, even on a fast CPU.
		slowTLS = "tls: {key-type: ecdsa-p384}"
	)
	for _, c := range []struct {
		name    string
		args    []string
		code    int
		names   string // in the output
		quick   bool
		percent int // of one CPU; 0 for the default
	}{
		{
			name: "a suite", args: []string{"run", "limits", "--focus", "A storm of TLS clients"},
			code: 2, names: quota, percent: 5, // the spec can pass on a tenth of a fast CPU
		},
		{
			name: "a scenario", args: quotaScenario(t, "", "count: 300", "until: {connected: 300}, timeout: 1s"),
			code: 2, names: quota, quick: true,
		},
		{
			name: "an upper bound", args: quotaScenario(t, "", "count: 500", `for: 2s, assert: {connected: "<= 450"}`),
			code: 2, names: quota, quick: true,
		},
		{
			name: "an upper bound beside a cut",
			args: quotaScenarioWithCut(t, "other", `for: 2s, assert: {connected: "<= 450"}`),
			code: 2, names: quota,
		},
		{
			name: "an upper bound behind a cut", args: quotaScenarioWithCut(t, "dc", "for: 3s, assert: {connected: 0}"),
			code: 0, names: "1 passed",
		},
		{
			name: "clients beside a cut", args: quotaScenarioWithCut(t, "other", "until: {connected: 500}, timeout: 1s"),
			code: 2, names: quota,
		},
		{
			name: "clients behind a cut", args: quotaScenarioWithCut(t, "dc", "until: {connected: 500}, timeout: 3s"),
			code: 1, names: "is cut",
		},
		{
			name: "an upper bound that max.connections keeps",
			args: quotaScenario(t, "max.connections: 5", "count: 100", `for: 3s, assert: {connected: "<= 5"}`),
			code: 0, names: "1 passed",
		},
		{
			name: "clients that fit into max.connections",
			args: quotaScenario(t, "max.connections: 300", "count: 300", "until: {connected: 300}, timeout: 6s", slowTLS),
			code: 2, names: quota,
		},
		{
			name: "enough clients that fit into max.connections",
			args: quotaScenario(t, "max.connections: 250", "count: 300", `until: {connected: ">= 240"}, timeout: 6s`, slowTLS),
			code: 2, names: quota,
		},
		{
			name: "a scenario with app",
			args: quotaScenario(t, "", producers+"count: 1000", "until: {working: 1000}, timeout: 10s"),
			code: 2, names: quota,
		},
		{
			name: "a latency",
			args: quotaScenario(t, "", "count: 200", `until: {connected: 200}, assert: {admission.p99: "< 500ms"}`),
			code: 2, names: quota,
		},
		{name: "a gate", args: quotaGate("--assert", "response.p99<100ms"), code: 2, names: quota},
		{
			name: "a gate with a latency bound", args: quotaGate("--max-latency", "100ms", "--assert", "connected=200"),
			code: 2, names: quota,
		},
		{
			name: "a gate with timeouts",
			args: quotaGate("--parallel", "200", "--warm-up", "0", "--timeout", "1s", "--assert", "connected=200"),
			code: 2, names: quota,
		},
		{
			name: "--verify", args: strings.Fields("limits size --target brokerlab --memory 256MiB --connections 200 --verify"),
			code: 2, names: quota,
		},
		{
			name: "a gate beyond max.connections", args: quotaGate("--set", "max.connections=5", "--assert", "connected=200"),
			code: 1, names: "max.connections=5",
		},
		{
			name: "clients beyond max.connections",
			args: quotaScenario(t, "max.connections: 5", "count: 200", "until: {connected: 200}, timeout: 2s"),
			code: 1, names: "max.connections=5", quick: true,
		},
		{
			name: "applications beyond max.connections",
			args: quotaScenario(t, "max.connections: 5", producers+"count: 500", "until: {working: 500}, timeout: 10s"),
			code: 1, names: "max.connections=5",
		},
		{
			name: "slots of vanished clients",
			args: quotaScenario(t, "max.connections: 20", "count: 20", "until: {connected: 20}, timeout: 1m}, "+
				"{disconnect: a, how: vanish}, {connect: a, until: {connected: 20}, timeout: 3s"),
			code: 1, names: "max.connections=20",
		},
		{
			name: "a DENY",
			args: quotaScenario(t, authorizer, producers+"count: 50, every: 50ms", "until: {working: 50}, timeout: 15s"),
			code: 1, names: "AUTHORIZATION_FAILED",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			if !c.quick {
				kit.Long(t, "it runs on a tenth of a CPU or less")
			}
			got := underCPUQuota(t, cmp.Or(c.percent, defaultPercent), c.args...)
			output := strings.Join(strings.Fields(got.Stdout+got.Stderr), " ")
			if got.Code != c.code || !strings.Contains(output, c.names) {
				t.Errorf("%v = exit %d, want %d and %q", c.args, got.Code, c.code, c.names)
			}
			t.Log(got.Stdout, got.Stderr)
		})
	}
}
