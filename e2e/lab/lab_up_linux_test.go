package lab

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const oneBrokerLab = "nodes: {k: {kind: broker}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n"

// writeLabWithTopics writes a lab file with topics of 50 partitions, and removes its lab when t ends.
func writeLabWithTopics(t *testing.T, head string, topics int) (file, name string) {
	t.Helper()
	harness.NeedRoot(t)
	name = harness.LabName("topics")
	var text strings.Builder
	fmt.Fprintf(&text, "name: %s\n%stopics:\n", name, head)
	for i := range topics {
		fmt.Fprintf(&text, "  t%d: {partitions: 50}\n", i)
	}
	t.Cleanup(func() { harness.Brokerlab(t, "lab", "down", name) })
	return harness.WriteFile(t, t.TempDir(), "lab.yaml", text.String()), name
}

func TestALabWhoseTopicsAreRefusedIsRemovedAndTheLimitIsNamedOnce(t *testing.T) {
	t.Parallel()
	file, name := writeLabWithTopics(t, oneBrokerLab, 201)
	got := harness.Run(t, "", "prlimit", "--nofile=4096", harness.BinaryPath(t), "lab", "up", file)
	if got.Code != 1 || strings.Count(got.Stderr, "POLICY_VIOLATION") != 1 || !strings.Contains(got.Stderr, "supports at most") {
		t.Errorf("lab up = %+v, want exit status 1, and the broker's limit once", got)
	}
	if !isAbsent("/run/brokerlab/" + name) {
		t.Errorf("lab %s is left", name)
	}
}

func TestLabUpWorksAgainOnALabNearItsLimitOnPartitions(t *testing.T) {
	t.Parallel()
	file, _ := writeLabWithTopics(t, oneBrokerLab, 8)
	for range 2 {
		// This limit allows 512 partitions.
		harness.Run(t, "", "prlimit", "--nofile=4096", harness.BinaryPath(t), "lab", "up", file).Expect(t, 0)
	}
}

func TestKafkaGetsMoreTopicsThanOneRequestMayCreate(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	t.Parallel()
	harness.NeedKafka(t, "4.4.0")
	harness.HoldJVMSlot(t)
	file, _ := writeLabWithTopics(t, strings.Replace(oneBrokerLab, "kind: broker", "kind: kafka, version: 4.4.0", 1), 201)
	if p := harness.RunLong(t, "lab", "up", file); p.Cmd.ProcessState.ExitCode() != 0 {
		t.Errorf("lab up = %v, want exit status 0\n%s", p.Cmd.ProcessState, p.LogTail())
	}
}

func TestAnInterruptedLabUpRemovesOnlyALabThatItBuilt(t *testing.T) {
	t.Parallel()
	// The broker accepts no connection, so lab up cannot finish creating the topic.
	const closedLab = "nodes: {k: {kind: broker, config: {max.connections: 0}}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n"
	interrupt := func(t *testing.T, file string, signal syscall.Signal) {
		t.Helper()
		cmd := exec.Command(harness.BinaryPath(t), "lab", "up", file)
		hasExited := startWatched(t, cmd)
		kit.Eventually(t, "lab up creates the topics", func() bool {
			return strings.Contains(fmt.Sprint(cmd.Stderr), "creating topics") || hasExited()
		})
		harness.Must(t, cmd.Process.Signal(signal))
		kit.Eventually(t, "lab up has exited", hasExited)
		if cmd.ProcessState.Success() {
			t.Errorf("lab up after %v = exit status 0, want another", signal)
		}
	}
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			file, name := writeLabWithTopics(t, closedLab, 1)
			interrupt(t, file, signal)
			if signal == syscall.SIGKILL {
				kit.Eventually(t, "the owner has removed the lab", func() bool { return isAbsent("/run/brokerlab/" + name) })
			} else if !isAbsent("/run/brokerlab/" + name) {
				t.Errorf("lab %s is left", name)
			}
		})
	}
	t.Run("up before", func(t *testing.T) {
		t.Parallel()
		file, name := writeLabWithTopics(t, oneBrokerLab, 1)
		harness.Brokerlab(t, "lab", "up", file).Expect(t, 0)
		harness.Brokerlab(t, "lab", "cut", name, "dc", "k").Expect(t, 0)
		interrupt(t, file, syscall.SIGINT)
		harness.Brokerlab(t, "lab", "heal", name, "dc", "k").Expect(t, 0)
		harness.Brokerlab(t, "limits", "show", "--lab", name).Expect(t, 0)
	})
}

func TestALabThatASecondLabUpHasCompletedOutlivesTheFirst(t *testing.T) {
	t.Parallel()
	const slowLab = "nodes: {k: {kind: broker}}\nsubnets: {dc: {cidr: 10.1.0.0/24, link: {rtt: 1s}}}\n"
	file, name := writeLabWithTopics(t, slowLab, 1)
	first := harness.Start(t, "lab", "up", file)
	kit.Eventually(t, "the first lab up creates the topics", func() bool { return strings.Contains(first.Log.String(), "creating topics") })
	harness.Must(t, first.Cmd.Process.Signal(syscall.SIGSTOP))
	harness.Brokerlab(t, "lab", "up", file).Expect(t, 0)
	harness.Must(t, first.Cmd.Process.Signal(syscall.SIGTERM))
	first.Stop(t, syscall.SIGCONT)
	harness.Brokerlab(t, "lab", "inspect", name).Expect(t, 0)
}
