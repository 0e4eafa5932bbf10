package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// smallMachine runs commands under a cap on memory and on processes.
type smallMachine struct {
	memory memoryCgroup
	pids   string // the cgroup with pids.max
}

// newSmallMachine skips the test unless both caps can be set.
func newSmallMachine(t *testing.T) smallMachine {
	t.Helper()
	memory := newMemoryCgroup(t, 1024)
	m := smallMachine{memory, memory.dir}
	if own := regexp.MustCompile(`:pids:(.*)`).FindStringSubmatch(harness.ReadFile(t, "/proc/self/cgroup")); own != nil {
		m.pids = "/sys/fs/cgroup/pids" + filepath.Join(own[1], filepath.Base(memory.dir)) // cgroup v1 mounts it apart
		if err := os.Mkdir(m.pids, 0o755); err != nil {
			t.Skipf("needs a cgroup with a limit on processes: %v", err)
		}
		t.Cleanup(func() { kit.Eventually(t, "the cgroup is removed", func() bool { return os.Remove(m.pids) == nil }) })
	}
	if err := os.WriteFile(filepath.Join(m.pids, "pids.max"), []byte("400"), 0); err != nil {
		t.Skipf("needs the pids controller below the test's cgroup: %v", err)
	}
	return m
}

// brokerlab runs a command line, and fails the test if that has reached the cap on processes.
func (m smallMachine) brokerlab(t *testing.T, line string) harness.Result {
	t.Helper()
	join := memoryCgroup{dir: m.pids}.shellArgs(append([]string{harness.BinaryPath(t)}, strings.Fields(line)...)...)
	got := harness.Run(t, "", "sh", m.memory.shellArgs(slices.Concat([]string{"sh"}, join)...)...)
	if events := harness.ReadFile(t, filepath.Join(m.pids, "pids.events")); !strings.HasPrefix(events, "max 0") {
		t.Fatalf("%s reached the cap on processes: %s", line, events)
	}
	return got
}

func TestAHugeCountInAFlagIsRefusedOnASmallMachine(t *testing.T) {
	t.Parallel()
	m := newSmallMachine(t)
	const (
		bench = "bench connections --target brokerlab "
		size  = "limits size --target brokerlab --memory 1GiB "
	)
	fleet := fmt.Sprintf("fleet run --bootstrap-server %s --topic fleet --brokers %[1]s ",
		harness.StartBroker(t).Address("PLAINTEXT"))
	for line, want := range map[string]string{
		bench + "--max 2000000000":           "at most 10000000",
		bench + "--max 9223372036854775807":  "at most 10000000",
		bench + "--steps 10,2000000000":      "at most 10000000",
		bench + "--max 1000000":              "can hold",
		bench + "--steps 10,1000000":         "can hold",
		bench + "--max 10 --warm-up 1000000": "can hold",
		size + "--connections 2000000000":    "at most 10000000",
		size + "--connections 1000000":       "can hold",
		fleet + "--connections 2000000000":   "at most 10000000",
		"run configpush --scale 1e9":         "at most 100",
		"acls expand - --limit 2000000000":   "at most 1000000",
		"engine --nodes 2000000000":          "1000",
	} {
		m.brokerlab(t, line).Expect(t, 2, want)
	}
	m.brokerlab(t, bench+"--max 200 --junit= --assert connected=200").Expect(t, 0)
}

func TestAHugeCountInAFileIsRefusedOnASmallMachine(t *testing.T) {
	t.Parallel()
	m := newSmallMachine(t)
	const (
		broker = "nodes: {b: {kind: broker}}\n"
		subnet = "subnets: {dc: {cidr: 10.1.0.0/16}}\n"
		steps  = "steps: [{connect: c1, until: {connected: 100%}}]\n"
	)
	each := func(n int, format string) string {
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, format, i+1)
		}
		return text.String()
	}
	group := func(keys string) string {
		return broker + subnet + steps + "topics: {t: {}}\nclients: {c1: {" + keys + "}}\n"
	}
	run := func(text string) harness.Result {
		return m.brokerlab(t, "run "+harness.WriteFile(t, t.TempDir(), "huge.yaml", "name: huge\n"+text))
	}
	for _, c := range []struct{ want, text string }{
		{"1 to 100", "brokers: 2000000000\n"},
		{"at most 250", "nodes:\n" + each(9000, "  b%d: {kind: broker}\n")},
		{"1 to 2000", "subnets: {s: {count: 2000000000, from: 10.0.0.0/8}}\n"},
		{"at most 8", "subnets:\n  s:\n    count: 2000\n    from:\n" + each(9000, "      - 'fd00:%d::/32'\n")},
		{"1 to 1000", broker + "topics: {t: {partitions: 2000000000}}\n"},
		{"at most 100000", broker + "topics:\n" + each(9000, "  t%d: {partitions: 1000}\n")},
		{"1 to 1000000", group("count: 2000000000")},
		{"1 to 1000000", group("count: 5, addresses: [10.1.0.7*2000000000]")},
		{"1000000 clients", group("count: 1000000")},
		{"16MiB", group("count: 1, behaviour: produce, topic: t, record-size: 1GiB")},
		{"memory", group("count: 500, behaviour: produce, topic: t, record-size: 16MiB")},
		{"at most 5000000", broker + subnet + steps + "clients:\n" +
			each(5000, "  c%d: {count: 1000000, addresses: [10.1.0.7*1000000]}\n")},
		{"at most 1000000", "brokers: 100\nsubnets: {s: {count: 2000, from: 10.0.0.0/8}}\n" + steps + "clients:\n" +
			each(5000, "  c%d: {count: 1, from: s}\n")},
	} {
		run(c.text).Expect(t, 2, "huge.yaml:", c.want)
	}
	run(group("count: 20, behaviour: produce, topic: t, record-size: 16KiB")).Expect(t, 0)
}
