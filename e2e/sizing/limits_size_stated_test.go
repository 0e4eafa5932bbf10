package sizing

import (
	"encoding/json"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func sizeFile(t *testing.T, text string, flags ...string) sizeResult {
	t.Helper()
	kit.Long(t, "it starts Apache Kafka")
	harness.NeedKafka(t, "4.4.0")
	file := harness.WriteFile(t, t.TempDir(), "broker.yaml", text)
	return runLimitsSize(t, 0, append(flags, "--properties", file, "--connections", "200", "--settle", "1ms")...)
}

//nolint:paralleltest // sizing measures a broker under load
func TestAKafkaResourceIsSizedWithItsLimitsAndAListenerForClients(t *testing.T) {
	z := sizeFile(t, harness.LimitedKafkaResource)
	if z.Target.MaxHeapBytes != 320<<20 || z.MemoryBytes != 768<<20 {
		t.Errorf("result = %+v, want the file's heap and memory", z)
	}
	if z.Configs["listener.name.tls-9093.max.connections"] == "" || z.StrimziListener != "tls" {
		t.Errorf("result = %+v, want a limit for the listener tls", z)
	}
}

//nolint:paralleltest // sizing measures a broker under load
func TestFlagsReplaceStatedLimitsAndTheInterBrokerListenerGetsNoConfig(t *testing.T) {
	z := sizeFile(t, harness.LimitedComposeService, "--heap", "384m", "--memory", "1GiB", "--record-size", "1KiB")
	if z.Target.MaxHeapBytes != 384<<20 || z.MemoryBytes != 1<<30 || z.RecordSizeBytes != 1<<10 {
		t.Errorf("result = %+v, want the sizes of the flags", z)
	}
	if z.LimitedBy != "file descriptors" || z.Proposal > 1024-256 || len(z.Configs) > 0 {
		t.Errorf("result = %+v, want a limit below the file's descriptors, and no config", z)
	}
}

func TestAStatedHeapThatCannotBeReadIsNotGuessed(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	file := harness.WriteFile(t, t.TempDir(), "broker.yaml", strings.ReplaceAll(harness.LimitedComposeService, "320m", "${HEAP}"))
	harness.Brokerlab(t, "limits", "size", "--properties", file).Expect(t, 2, "broker.yaml:7", "--heap")
}

func TestAHeapThatAFileDoesNotStateIsNotAssumed(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	file := harness.WriteFile(t, t.TempDir(), "server.properties", "listeners=SSL://:9093\n")
	for _, command := range [][]string{{"limits", "size"}, {"bench", "connections"}} {
		harness.BrokerlabWith(t, []string{"KAFKA_HEAP_OPTS=-Xmx4g"}, append(command, "--properties", file)...).
			Expect(t, 2, "--heap")
	}
}

//nolint:paralleltest // sizing measures a broker under load
func TestAFileIsSizedWithItsOwnJVMWhateverTheShellHas(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	harness.NeedKafka(t, "4.4.0")
	const options = `-Xmx512m -XX:MaxDirectMemorySize=24m
      KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseParallelGC`
	service := strings.NewReplacer("-Xms320m -Xmx320m", options, "768m", "2g").Replace(harness.LimitedComposeService)
	var z struct {
		LimitedBy string
		Target    struct {
			MaxHeapBytes int
			JVMOptions   []string
		}
	}
	status := harness.DecodeRunWith(t, []string{"KAFKA_HEAP_OPTS=-Xmx1g"}, &z, "limits", "size", "--connections", "200",
		"--settle", "1ms", "--properties", harness.WriteFile(t, t.TempDir(), "compose.yaml", service))
	hasFilesJVM := z.Target.MaxHeapBytes <= 512<<20 && slices.Contains(z.Target.JVMOptions, "-XX:+UseParallelGC")
	if status != 0 || !hasFilesJVM || z.LimitedBy != "direct memory" {
		t.Errorf("limits size = exit %d with %+v, want the file's heap, collector and direct memory", status, z)
	}
}

//nolint:paralleltest // sizing measures a broker under load
func TestASmallContainerIsSizedWithTheCollectorThatJavaChoosesThere(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	harness.NeedKafka(t, "4.4.0")
	const performance = "      KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseCompactObjectHeaders\n"
	var z struct {
		Collector struct{ Name, Source string }
		Target    struct{ JVMOptions []string }
	}
	status := harness.DecodeRunWith(t, []string{"JAVA_HOME=" + kit.NeedJavaHome(t, 25)}, &z,
		"limits", "size", "--connections", "200", "--settle", "1ms",
		"--properties", harness.WriteFile(t, t.TempDir(), "compose.yaml", harness.LimitedComposeService+performance))
	options := z.Target.JVMOptions
	hasFilesJVM := slices.Contains(options, "-XX:+UseSerialGC") && slices.Contains(options, "-XX:+UseCompactObjectHeaders")
	if status != 0 || !hasFilesJVM || z.Collector.Name != "Serial" || !strings.Contains(z.Collector.Source, "compose.yaml:4") {
		t.Errorf("limits size = exit %d with %+v, want the serial collector because of mem_limit", status, z)
	}
}

func TestACollectorThatIsNotKnownIsNotGuessed(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	service := strings.Replace(harness.LimitedComposeService, "mem_limit: 768m", "cpus: ${CPUS}", 1)
	file := harness.WriteFile(t, t.TempDir(), "broker.yaml", service)
	for _, command := range [][]string{{"limits", "size"}, {"bench", "connections"}} {
		harness.Brokerlab(t, append(command, "--properties", file)...).Expect(t, 2, "broker.yaml:4", "-XX:+UseG1GC")
	}
}

//nolint:paralleltest // sizing measures a broker under load
func TestPresentLimitsThatFitAreNotAppliedToTheLabAndGetNoConfig(t *testing.T) {
	z := sizeFile(t, smallHeapProperties+"max.connections=10\n", "--heap", "128m")
	if z.Proposal <= 10 || z.PresentLimit != 10 || z.NoConfig != "fits" || len(z.Configs) > 0 {
		t.Errorf("result = %+v, want a proposal above the file's limit, and no config", z)
	}
}

//nolint:paralleltest // sizing measures a broker under load
func TestTheShellsDescriptorLimitBoundsOnlyTheVerification(t *testing.T) {
	harness.NeedRoot(t)
	harness.NeedIdleMachine(t)
	const script = `ulimit -n 4096 && exec "$0" limits size --target brokerlab --memory 8GiB --connections 1000 ` +
		`--verify --format json`
	cmd := exec.CommandContext(t.Context(), "sh", "-c", script, harness.BinaryPath(t))
	out, _ := cmd.Output() // the status is checked below
	var z sizeResult
	harness.Must(t, json.Unmarshal(out, &z))
	isUnbounded := z.LimitedBy == "memory" && z.RunsOut != "file descriptors" && z.Proposal > 4096
	if !isUnbounded || z.DescriptorsNeeded <= z.Proposal {
		t.Errorf("result = %+v, want a limit by memory, and the descriptors for it", z)
	}
	if v := z.Verification; cmd.ProcessState.ExitCode() != 2 || v.Outcome != "inconclusive" || len(v.Phases) > 0 {
		t.Errorf("verification = %v with %+v, want it inconclusive before any load", cmd.ProcessState, v)
	}
}

//nolint:paralleltest // sizing measures a broker under load
func TestAHeapThatDoesNotFitGetsAMemoryAndAHeapThatDo(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka three times")
	harness.NeedKafka(t, "4.4.0")
	size := func(wantStatus int, heap, memory string) sizeResult {
		z := runLimitsSize(t, wantStatus, "--target", "kafka", "--heap", heap, "--memory", memory,
			"--record-size", "100Ki", "--connections", "200", "--settle", "1ms")
		t.Logf("heap %s in %s: proposal %d %s", heap, memory, z.Proposal, z.NoProposal)
		return z
	}
	z := size(2, "1GiB", "768Mi")
	if z.Target.MaxHeapBytes != 1<<30 || z.MemoryBytes != 768<<20 {
		t.Fatalf("result = %+v, want the sizes of the flags", z)
	}
	size(0, "1Gi", strconv.Itoa(z.MemoryNeededBytes))
	size(0, strconv.Itoa(z.LargestHeapBytes), "768Mi")
}

//nolint:paralleltest // sizing measures a broker under load
func TestATightContainerIsToldToRaiseItsHeapAndItsMemory(t *testing.T) {
	service := strings.NewReplacer("320m", "224m", "768m", "560m").Replace(harness.LimitedComposeService) +
		"      KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseG1GC\n" // Kafka does not start in this heap with the serial collector
	z := sizeFile(t, service, "--reserve", "0.5") // so that the limit is tight with any JVM
	if !slices.Equal(z.Raise, []string{"heap", "memory"}) || z.MemoryNeededBytes <= z.MemoryBytes {
		t.Errorf("result = %+v, want more heap and more memory", z)
	}
}
