package bench

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// benchLab is a lab with one node, six client addresses, and another network to configure the node from.
type benchLab struct{ name string }

// upBenchLab brings a lab up with a node of kind and more lines in its file. The node has one network thread, because Apache Kafka
// resumes a TLS session only on the thread that created it.
func upBenchLab(t *testing.T, kind, more string) benchLab {
	t.Helper()
	return benchLab{harness.UpLab(t, kind, t.TempDir(), fmt.Sprintf(`nodes: {broker: {kind: %s, config: {node.id: 1, quota.window.num: 3, num.network.threads: 1}}}
subnets: {clients: {cidr: 10.1.0.0/29}, office: {cidr: 10.2.0.0/24}}
%s`, kind, more))}
}

// run runs a command of the binary in the office network.
func (l benchLab) run(t *testing.T, args ...string) harness.Result {
	t.Helper()
	return harness.Brokerlab(t, append([]string{"lab", "exec", l.name, "office", "--", harness.BinaryPath(t)}, args...)...)
}

// configure sets a config or quota of an entity until the test ends.
func (l benchLab) configure(t *testing.T, setting string, entity ...string) {
	t.Helper()
	key, _, _ := strings.Cut(setting, "=")
	configs := func(args ...string) harness.Result {
		return l.run(t, slices.Concat([]string{"configs", "--bootstrap-server", "broker:9092"}, entity, args)...)
	}
	alter := func(set bool, args ...string) {
		configs(append([]string{"--alter"}, args...)...).Expect(t, 0)
		kit.Eventually(t, "the broker has applied the change of "+key, func() bool {
			r := configs("--describe")
			return r.Code == 0 && strings.Contains(r.Stdout, key+"=") == set
		})
	}
	alter(true, "--add-config", setting)
	t.Cleanup(func() { alter(false, "--delete-config", key) })
}

// bench runs "brokerlab bench connections" from the lab's subnet "clients", and returns the saved result. It measures
// the SSL listener unless args has a --listener flag.
func (l benchLab) bench(t *testing.T, args ...string) harness.BenchResult {
	t.Helper()
	file := filepath.Join(t.TempDir(), "run.json")
	if !slices.Contains(args, "--listener") {
		args = append([]string{"--listener", "SSL"}, args...)
	}
	command := []string{"bench", "connections", "--lab", l.name, "--subnet", "clients", "--settle", "0", "--save", file}
	p := harness.RunLong(t, append(command, args...)...)
	if code := p.Cmd.ProcessState.ExitCode(); code != 0 {
		t.Fatalf("bench connections = exit %d\n%s", code, p.LogTail())
	}
	return harness.ReadBench(t, file)
}

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchNamesEachLimitOverTLS(t *testing.T) {
	kit.Long(t, "it waits for timeouts and rates, and starts Apache Kafka")
	broker, ips := []string{"--entity-type", "brokers", "--entity-name", "1"}, []string{"--entity-type", "ips", "--entity-default"}
	for _, kind := range []string{"broker", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			l := upBenchLab(t, kind, "")
			for _, c := range []struct {
				setting string
				entity  []string
				timeout string
				up      int // 0: it depends on the machine's speed
			}{
				{"", nil, "60s", 100},
				{"max.connections=40", broker, "8s", 40},
				{"listener.name.ssl.max.connections=41", broker, "8s", 41},
				{"max.ssl.connections=42", broker, "8s", 42},
				{"max.connections.per.ip=7", broker, "60s", 6 * 7},
				{"max.connection.creation.rate=10", broker, "60s", 100},
				{"listener.name.ssl.max.connection.creation.rate=11", broker, "60s", 100},
				{"connection_creation_rate=2", ips, "60s", 0},
			} {
				key, _, _ := strings.Cut(c.setting, "=")
				if kind == "kafka" && key == "max.ssl.connections" {
					continue
				}
				t.Run(key, func(t *testing.T) {
					want := "max"
					if key != "" {
						want = "limit"
						l.configure(t, c.setting, c.entity...)
					}
					v := l.bench(t, "--max", "100", "--timeout", c.timeout).Verdict
					if v.Kind != want || strings.TrimSuffix(v.Limit.Key, " of ip default") != key || c.up != 0 && v.Connections != c.up {
						t.Errorf("verdict = %+v, want %s %s at %d connections", v, want, key, c.up)
					}
					t.Log(v.Text)
				})
			}
		})
	}
}

func TestABenchUsesAndStatesTheTLSParametersOfALab(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"broker", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			if kind == "kafka" {
				kit.Long(t, "it starts Apache Kafka")
				harness.HoldJVMSlot(t)
			}
			l := upBenchLab(t, kind, "tls: {key-type: rsa-2048, key-exchange: secp384r1, session-resumption: true}")
			for want, flags := range map[string][]string{
				"[{rsa-2048 secp384r1 20 20}]": nil,
				"[{rsa-2048 secp256r1 20 0}]":  {"--tls-key-exchange", "secp256r1", "--tls-session-resumption=false", "--tls-key-type", "rsa-2048"},
			} {
				b := l.bench(t, append(flags, "--max", "20", "--timeout", "60s")...)
				if got := fmt.Sprint(b.TLS.Handshakes); got != want {
					t.Errorf("handshakes with %v = %s, want %s", flags, got, want)
				}
			}
			bench := []string{"bench", "connections", "--lab", l.name, "--listener"}
			harness.Brokerlab(t, append(bench, "SSL", "--tls-key-type", "ecdsa-p256")...).Expect(t, 2, "is rsa-2048")
			harness.Brokerlab(t, append(bench, "PLAINTEXT", "--tls-session-resumption")...).Expect(t, 2, "need a TLS listener")
		})
	}
}

func TestAWrongProtocolErrorNamesTheListenersProtocol(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"broker", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			if kind == "kafka" {
				kit.Long(t, "it starts Apache Kafka")
				harness.HoldJVMSlot(t)
			}
			l := upBenchLab(t, kind, "")
			l.run(t, "bench", "connections", "--yes", "--bootstrap-server", "broker:9094").Expect(t, 1, "this listener wants SASL", "--command-config")
			for _, command := range []string{
				"bench connections --yes", "acls lint", "acls --list", "configs --describe --entity-type brokers --entity-name 1", "connections list",
				"connections watch", "limits show", "features describe", "cluster show",
			} {
				r := l.run(t, append(strings.Fields(command), "--bootstrap-server", "broker:9093")...)
				if r.Code == 0 || !strings.Contains(r.Stdout+r.Stderr, "this port speaks TLS: give --command-config") {
					t.Errorf("%s in plaintext at a TLS port = %+v", command, r)
				}
			}
		})
	}
}

// A terminal sends Ctrl-C to the whole process group.
func TestCtrlCDuringWarmUpReportsTheBenchAsInterrupted(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t)
	log := &kit.Log{}
	cmd := exec.CommandContext(t.Context(), harness.BinaryPath(t), "bench", "connections", "--bootstrap-server", b.Address("PLAINTEXT"), "--rate", "5")
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kit.Eventually(t, "the bench warms up", func() bool { return strings.Contains(log.String(), "warming up:") })
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // the exit status is checked below
	if code := cmd.ProcessState.ExitCode(); code != 1 || !strings.Contains(log.String(), "verdict: interrupted") || strings.Contains(log.String(), "lost") {
		t.Errorf("an interrupted bench = exit %d, want 1 and the verdict\n%s", code, log.String())
	}
}
