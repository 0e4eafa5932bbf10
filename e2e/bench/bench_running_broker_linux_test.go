package bench

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const plainKafkaConfig = `node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://%[1]s,CONTROLLER://%[2]s
controller.quorum.voters=1@%[2]s
controller.listener.names=CONTROLLER
log.dirs=%[3]s/data
`

// startWithDescriptors starts a broker of a kind on loopback, with a file descriptor limit, and returns its address.
func startWithDescriptors(t *testing.T, kind string, limit int) string {
	t.Helper()
	address := fmt.Sprint("127.0.0.1:", kit.FreePort())
	dir := t.TempDir()
	limited := []string{"sh", "-c", `ulimit -n "$0" && exec "$@"`, strconv.Itoa(limit)}
	if kind == "kafka" {
		kit.Long(t, "it starts Apache Kafka")
		kafka := kit.NeedKafka(t, "4.4.0")
		harness.HoldJVMSlot(t)
		config := fmt.Sprintf(plainKafkaConfig, address, fmt.Sprint("127.0.0.1:", kit.FreePort()), dir)
		options := append(kit.QuickJVM(), "-Dlog4j2.level=INFO")
		kafka.Start(t, harness.WriteFile(t, dir, "server.properties", config), options, limited...)
		return address
	}
	line := slices.Concat(limited, []string{harness.BinaryPath(t), "broker", "--set", "listeners=PLAINTEXT://" + address, "--set", "log.dirs=" + dir})
	harness.Background(t, exec.CommandContext(t.Context(), line[0], line[1:]...))
	kit.Eventually(t, "the broker listens", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	return address
}

// startFleet starts a worker with a cluster for its topic, and returns the command that gives it clients.
func startFleet(t *testing.T) []string {
	t.Helper()
	topic := []string{"--bootstrap-server", harness.StartBroker(t).Address("PLAINTEXT"), "--topic", "fleet"}
	harness.Start(t, append([]string{"fleet", "worker"}, topic...)...)
	return slices.Concat([]string{"fleet", "run"}, topic, []string{"--hold", "1s", "--format", "json", "--brokers"})
}

func benchLine(address string, flags ...string) []string {
	return slices.Concat(strings.Fields("bench connections --settle 0 --timeout 1m --format json --bootstrap-server"), []string{address}, flags)
}

func TestALoadOnLoopbackStopsShortOfTheDescriptorsOfTheBrokerThatItFinds(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"brokerlab", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			const limit = 400
			address := startWithDescriptors(t, kind, limit)
			var bench harness.BenchResult
			got := harness.Brokerlab(t, benchLine(address, "--max", "1000")...)
			got.Expect(t, 0)
			harness.Must(t, json.Unmarshal([]byte(got.Stdout), &bench))
			if bench.Verdict.Kind != "target files" || len(bench.Target.Programs) != 1 {
				t.Errorf("bench of %v = %+v, want it to stop short of the limit", bench.Target.Programs, bench.Verdict)
			}

			fleet := append(startFleet(t), address, "--connections")
			var run struct {
				Up       int
				Outcomes map[string]int
				Problems []string
			}
			got = harness.Brokerlab(t, append(fleet, "1000")...)
			got.Expect(t, 1, "file descriptor limit")
			harness.Must(t, json.Unmarshal([]byte(got.Stdout), &run))
			if run.Up == 0 || run.Up >= limit || len(run.Outcomes) != 1 || len(run.Problems) != 1 {
				t.Errorf("fleet run = %+v, want only clients that connected, and one reason", run)
			}
			harness.Brokerlab(t, append(fleet, "100")...).Expect(t, 0)
		})
	}
}

// startTunnel forwards a port of this process to an address, and returns the port's address.
func startTunnel(t *testing.T, address string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	t.Cleanup(func() { l.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			if broker, err := net.Dial("tcp", address); err == nil {
				go forward(broker, client)
				go forward(client, broker)
			}
		}
	}()
	return l.Addr().String()
}

func TestALoadThroughATunnelNeedsConsentOrTheBrokersProcess(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t)
	tunnel := startTunnel(t, b.Address("PLAINTEXT"))
	fleet := append(startFleet(t), tunnel, "--connections", "5")
	for _, line := range [][]string{benchLine(tunnel, "--max", "5"), fleet} {
		harness.Brokerlab(t, line...).Expect(t, 2, "--yes", strconv.Itoa(os.Getpid()))
		harness.Brokerlab(t, append(line, "--yes")...).Expect(t, 0)
	}
	harness.Brokerlab(t, benchLine(tunnel, "--max", "5", "--pid", strconv.Itoa(b.Cmd.Process.Pid))...).Expect(t, 0)
	harness.Brokerlab(t, "limits", "size", "--bootstrap-server", tunnel, "--yes").Expect(t, 2, "--pid")

	harness.Brokerlab(t, benchLine(tunnel, "--max", "5")...).Expect(t, 2, "--pid")
	if got := harness.Brokerlab(t, fleet...); strings.Contains(got.Stderr, "--pid") {
		t.Errorf("fleet run names a flag that it does not have: %s", got.Stderr)
	}
	tunnelsPID := strconv.Itoa(os.Getpid())
	line := benchLine(tunnel, "--max", "5", "--pid", tunnelsPID)
	harness.Brokerlab(t, line...).Expect(t, 2, "--yes")
	got := harness.Brokerlab(t, append(line, "--yes", "--format", "table")...)
	got.Expect(t, 0)
	if !strings.Contains(got.Stderr, tunnelsPID) || strings.Contains(got.Stdout, "none is set") {
		t.Errorf("bench --yes = %+v, want the accepted risk, and no claim about the unknown listener's limits", got)
	}
}

func TestABrokerThatIsFoundIsGuardedBesideOneThatIsNot(t *testing.T) {
	t.Parallel()
	servers := startTunnel(t, harness.StartBroker(t).Address("PLAINTEXT")) + "," + startWithDescriptors(t, "brokerlab", 400)
	var bench harness.BenchResult
	got := harness.Brokerlab(t, benchLine(servers, "--max", "1000", "--yes")...)
	got.Expect(t, 0)
	harness.Must(t, json.Unmarshal([]byte(got.Stdout), &bench))
	if bench.Verdict.Kind != "target files" || len(bench.Target.Programs) != 0 {
		t.Errorf("bench of %v = %+v, want it to stop short of the limit, and to measure no process", bench.Target.Programs, bench.Verdict)
	}
	harness.Brokerlab(t, append(startFleet(t), servers, "--connections", "1000", "--yes")...).Expect(t, 1, "file descriptor limit")
}

func TestALoadWithoutCredentialsIsToldWhereToGiveThem(t *testing.T) {
	t.Parallel()
	address := harness.StartBroker(t).Address("SASL_PLAINTEXT")
	fleet := append(startFleet(t), address)
	for flag, lines := range map[string][][]string{
		"--command-config": {benchLine(address)},
		"--brokers-config": {fleet, append(fleet, "--allow-eviction", "--behaviour", "produce", "--records-topic", "load")},
	} {
		for _, line := range lines {
			got := harness.Brokerlab(t, line...)
			if got.Code == 0 || !strings.Contains(got.Stderr, flag) || strings.Contains(got.Stderr, "--allow-eviction") {
				t.Errorf("%v = %+v, want a failure that names only %s", line, got, flag)
			}
		}
	}
}

func TestALoadThatCannotReadTheLimitsNeedsConsentToEvict(t *testing.T) {
	t.Parallel()
	address := harness.StartBroker(t, append(harness.AuthorizerProperties(), "super.users=User:admin")...).Address("PLAINTEXT")
	fleet := append(startFleet(t), address, "--connections", "5")
	for _, line := range [][]string{benchLine(address, "--max", "5"), fleet} {
		harness.Brokerlab(t, append(line, "--yes")...).Expect(t, 2, "DESCRIBE_CONFIGS", "--allow-eviction")
		harness.Brokerlab(t, append(line, "--allow-eviction")...).Expect(t, 0)
	}
}

func TestProducersWriteOnlyToATopicThatIsEmptyOrTheirOwn(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"brokerlab", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			address := startWithDescriptors(t, kind, 1000)
			cl, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())
			harness.Must(t, err)
			defer cl.Close()
			admin := kadm.NewClient(cl)
			_, err = admin.CreateTopics(t.Context(), 2, 1, map[string]*string{"compression.type": new("gzip")}, "orders", "load")
			harness.Must(t, err)
			order := func(topic string, partition int32) {
				record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte("order:created-1001")}
				harness.Must(t, cl.ProduceSync(t.Context(), record).FirstErr())
			}
			records := func(topic string) int64 {
				offsets, listErr := admin.ListEndOffsets(t.Context(), topic)
				harness.Must(t, listErr)
				return offsets[topic][0].Offset
			}
			lines := [][]string{benchLine(address, "--max", "5"), append(startFleet(t), address, "--connections", "5")}
			produce := func(topic string, status int) {
				for _, line := range lines {
					before := records(topic)
					harness.Brokerlab(t, slices.Concat(line, []string{"--behaviour", "produce", "--every", "200ms", "--records-topic", topic})...).
						Expect(t, status)
					if written := records(topic) - before; (written > 0) != (status == 0) {
						t.Errorf("%s wrote %d records to %s, with exit status %d", line[0], written, topic, status)
					}
				}
			}
			produce("missing", 2)
			order("orders", 1)
			produce("orders", 2)
			produce("load", 0) // it is empty for the benchmark, and has the benchmark's records for the fleet
			produce("load", 0)
			order("load", 0)
			produce("load", 2)
		})
	}
}

func TestAnInterruptedBenchKeepsAnEarlierResult(t *testing.T) {
	t.Parallel()
	address := harness.StartBroker(t).Address("PLAINTEXT")
	dir := t.TempDir()
	saved, page := filepath.Join(dir, "run.json"), filepath.Join(dir, "run.html")
	line := benchLine(address, "--save", saved, "--report", page, "--warm-up", "0")
	harness.Brokerlab(t, append(line, "--max", "5")...).Expect(t, 0)
	before := harness.ReadFile(t, saved) + harness.ReadFile(t, page)

	p := harness.Start(t, append(line, "--max", "2000", "--rate", "5")...)
	kit.Eventually(t, "the bench begins", func() bool { return strings.Contains(p.Log.String(), "connecting:") })
	p.Stop(t, syscall.SIGINT)
	if code := p.Cmd.ProcessState.ExitCode(); code != 1 || harness.ReadFile(t, saved)+harness.ReadFile(t, page) != before {
		t.Errorf("an interrupted bench = exit %d, want 1 and both files unchanged\n%s", code, p.LogTail())
	}
	partial := harness.ReadBench(t, filepath.Join(dir, "run-interrupted.json"))
	if partial.Verdict.Kind != "interrupted" || harness.ReadFile(t, filepath.Join(dir, "run-interrupted.html")) == "" {
		t.Errorf("the partial result has %+v, want an interrupt and a page", partial.Verdict)
	}
}

func TestAFleetThroughATunnelRefusesAWorkerWithAnotherLoopback(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(kit.FreePort())
	lab := harness.UpLab(t, "broker", t.TempDir(), "nodes: {b: {kind: broker, expose: ["+port+"]}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}")
	harness.Start(t, "lab", "exec", lab, "dc", "--",
		harness.BinaryPath(t), "fleet", "worker", "--bootstrap-server", "b:9092", "--topic", "fleet", "--name", "north")
	tunnel := startTunnel(t, harness.StartBroker(t).Address("PLAINTEXT"))
	harness.Brokerlab(t, "fleet", "run", "--bootstrap-server", "127.0.0.1:"+port, "--topic", "fleet",
		"--brokers", tunnel, "--connections", "2", "--hold", "0", "--yes").Expect(t, 2, "north", "loopback")
}
