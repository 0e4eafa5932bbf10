package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// newKafkaDir is a directory of releases in which no lab has run, and a lab with one Kafka node.
type newKafkaDir struct {
	t         *testing.T
	env       []string
	release   string
	lab, file string
}

func copyKafka(t *testing.T) *newKafkaDir {
	t.Helper()
	harness.NeedRoot(t)
	harness.HoldJVMSlot(t)
	kafka := kit.NeedKafka(t, "4.4.0")
	dir, lab := t.TempDir(), harness.LabName("cache")
	k := &newKafkaDir{t: t, lab: lab, release: filepath.Join(dir, "4.4.0")}
	k.env = []string{"BROKERLAB_KAFKA_DIR=" + dir}
	harness.Must(t, os.CopyFS(filepath.Join(k.release, "libs"), os.DirFS(kafka.Libs)))
	k.file = harness.WriteFile(t, dir, "lab.yaml", "name: "+lab+"\nnodes: {k: {kind: kafka}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n")
	t.Cleanup(func() { harness.Brokerlab(t, "lab", "down", lab) })
	return k
}

func (k *newKafkaDir) run(status int, args ...string) {
	k.t.Helper()
	if r := harness.BrokerlabWith(k.t, k.env, args...); r.Code != status {
		k.t.Fatalf("%v = exit %d, want %d\n%s%s", args, r.Code, status, r.Stdout, r.Stderr)
	}
}

// upAgain builds the lab anew.
func (k *newKafkaDir) upAgain() {
	k.t.Helper()
	harness.Brokerlab(k.t, "lab", "down", k.lab)
	k.run(0, "lab", "up", k.file)
}

// onlyFile returns the file beside the jars, which must be the only one, and have this suffix.
func (k *newKafkaDir) onlyFile(suffix string) string {
	k.t.Helper()
	files, err := filepath.Glob(filepath.Join(k.release, "[^l]*"))
	harness.Must(k.t, err)
	if len(files) != 1 || !strings.HasSuffix(files[0], suffix) {
		failure, _ := os.ReadFile(append(files, "")[0])
		k.t.Fatalf("beside the jars are %v, want one *%s\n%.500q", files, suffix, failure)
	}
	return files[0]
}

func (k *newKafkaDir) pid() string {
	k.t.Helper()
	var status struct{ Nodes []struct{ PID int } }
	harness.DecodeRun(k.t, &status, "lab", "inspect", k.lab, "--format", "json")
	return strconv.Itoa(status.Nodes[0].PID)
}

// expectCache checks in the memory of Kafka's JVM whether it uses the cache.
func (k *newKafkaDir) expectCache(want bool, when string) {
	k.t.Helper()
	maps := harness.ReadFile(k.t, "/proc/"+k.pid()+"/maps")
	if got := strings.Contains(maps, ".aot\n"); got != want {
		k.t.Errorf("Kafka uses the cache %s = %v, want %v", when, got, want)
	}
}

func TestTheSecondLabStartsKafkaFromACacheThatNoBenchmarkMeasures(t *testing.T) {
	t.Parallel()
	k := copyKafka(t)
	k.upAgain()
	k.expectCache(false, "in the first lab")
	k.run(0, "lab", "up", k.file) // it starts nothing
	k.onlyFile(".wanted")

	k.upAgain()
	k.onlyFile(".aot")
	k.expectCache(true, "in the second lab")

	byAddress := []string{"lab", "exec", k.lab, "dc", "--", harness.BinaryPath(t), "bench", "connections"}
	byAddress = append(byAddress, "--bootstrap-server", "k:9092", "--steps", "5", "--settle", "0", "--yes", "--pid")
	k.run(2, append(byAddress, k.pid())...)
	bench := []string{"bench", "connections", "--lab", k.lab, "--steps", "5", "--settle", "0"}
	client := harness.Start(t, "lab", "exec", k.lab, "dc", "--", "bash", "-c", "exec 3<>/dev/tcp/k/9092; echo open; exec sleep 600")
	kit.Eventually(t, "the client connects", func() bool { return strings.Contains(client.Log.String(), "open") })
	k.run(2, bench...)
	k.expectCache(true, "after a benchmark that would have disconnected a client")
	client.Stop(t, syscall.SIGTERM)
	k.run(0, bench...)
	k.expectCache(false, "after a benchmark")
	k.run(0, append(byAddress, k.pid())...)

	k.run(0, "lab", "down", k.lab)
	scenario := harness.WriteFile(t, t.TempDir(), "s.yaml", harness.ReadFile(t, k.file)+"clients: {a: {count: 1, reconnect: java}}\n"+
		"steps: [{connect: a, until: {connected: 1}}, {restart: k, until: {connected: 1}}]\n")
	code, r := harness.RunScenariosWith(t, k.env, scenario)
	if code != 0 || !strings.Contains(fmt.Sprint(r.Scenarios[0].Steps[1].Notes), "cache") {
		t.Errorf("a scenario that restarts Kafka = exit %d with %+v, want 0 and a note on the cache", code, r.Scenarios)
	}
}

func TestKafkaStartsWithoutACacheThatIsDamagedOrOfAnotherMachine(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka five times, and trains twice")
	t.Parallel()
	k := copyKafka(t)
	k.upAgain()
	harness.Must(t, os.WriteFile(k.onlyFile(".wanted"), []byte("a CI runner that saved the directory\n"), 0o600))
	k.upAgain()
	k.onlyFile(".wanted")

	k.upAgain()
	path := k.onlyFile(".aot")
	k.run(0, "lab", "down", k.lab)
	harness.Must(t, os.Truncate(path, 1<<20))
	k.upAgain()
	k.expectCache(false, "that is cut off")
	k.upAgain()
	k.onlyFile(".aot")
	k.expectCache(true, "that was made again")
}

func TestWithoutRootTheSecondRunMakesTheCache(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	t.Parallel()
	harness.HoldJVMSlot(t)
	u := newOrdinaryUser(t)
	u.installKafka(t)
	u.writeScenario(t, pollersHead)
	const ownReleases = "cp -R $BROKERLAB_KAFKA_DIR kafka; rm -f kafka/*/jvm-*; export BROKERLAB_KAFKA_DIR=$HOME/kafka\n"
	const run = "brokerlab run s.yaml --target kafka\n"
	u.shell(t, 0, ownReleases+run+run+"test -O kafka/4.4.0/*.aot")
}
