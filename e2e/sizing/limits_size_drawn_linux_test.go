package sizing

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	sizeFullSeeds = 20
	// sizeMissPercent of the cases may get no proposal although their broker starts.
	sizeMissPercent = 15

	// kafkaDocsG1 are the options of Kafka's documentation ("Java Version"), without the heap and the region size.
	kafkaDocsG1 = "-XX:MetaspaceSize=96m -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 " +
		"-XX:MinMetaspaceFreeRatio=50 -XX:MaxMetaspaceFreeRatio=80 -XX:+ExplicitGCInvokesConcurrent"
)

// The Java producers of seed 4 once overloaded the CPUs.
var sizeSeeds = harness.SeedPlan{Long: 1, Full: sizeFullSeeds, FailedOnce: []uint64{4}}

// sizeCase is a broker to size, and the records of its clients.
type sizeCase struct {
	kafka       string
	java        int
	heapMiB     int
	collector   string // JVM options; "" for Kafka's defaults
	directMiB   int    // 0 for the JVM's default
	listener    string
	recordKiB   int
	compression string // of real Java producers; "" if the case has none
}

func drawSizeCase(seed uint64) sizeCase {
	random := rand.New(rand.NewPCG(seed, 72))
	number := func(values ...int) int { return values[random.IntN(len(values))] }
	text := func(values ...string) string { return values[random.IntN(len(values))] }
	regions := fmt.Sprintf("%s -XX:G1HeapRegionSize=%dM", kafkaDocsG1, number(2, 4, 8, 16, 16, 32))
	c := sizeCase{
		kafka:   text("4.4.0", "3.9.1"),
		java:    number(17, 25),
		heapMiB: number(256, 320, 384, 512, 768, 1024),
		collector: text("", "", regions, regions,
			"-XX:+UseZGC", "-XX:+UseShenandoahGC", "-XX:+UseParallelGC", "-XX:+UseSerialGC"),
		directMiB: number(0, 0, 0, 24, 48, 96),
		listener:  text("SSL", "SSL", "SASL_SSL"),
	}
	// Any six seeds in a row have every record size, and Java producers three times.
	c.recordKiB = []int{16, 900, 100, 1, 300, 520}[seed%6] // 520 KiB wastes the most of a G1 region
	if seed%2 == 0 {
		c.compression = text("none", "gzip", "lz4", "zstd")
	}
	return c
}

func (c *sizeCase) String() string {
	return fmt.Sprintf("Kafka %s, Java %d, heap %dm, direct %dm, %s, records of %d KiB, Java producers %q, options %q",
		c.kafka, c.java, c.heapMiB, c.directMiB, c.listener, c.recordKiB, c.compression,
		strings.Replace(c.collector, kafkaDocsG1, "(Kafka's G1)", 1))
}

// environment returns the variables that select the case's JVM and its options.
func (c *sizeCase) environment(t *testing.T) map[string]string {
	t.Helper()
	heap := fmt.Sprintf("-Xms%dm -Xmx%[1]dm", c.heapMiB)
	if c.directMiB > 0 {
		heap += fmt.Sprintf(" -XX:MaxDirectMemorySize=%dm", c.directMiB)
	}
	return map[string]string{
		"JAVA_HOME": kit.NeedJavaHome(t, c.java), "KAFKA_HEAP_OPTS": heap, "KAFKA_JVM_PERFORMANCE_OPTS": c.collector,
	}
}

// size sizes and verifies the case's broker. It reports whether a broker that starts got no proposal.
func (c *sizeCase) size(t *testing.T) (missed bool) {
	t.Helper()
	harness.NeedKafka(t, c.kafka)
	var z sizeResult
	args := []string{
		"limits", "size", "--verify", "--target", "kafka:" + c.kafka, "--listener", c.listener,
		"--record-size", strconv.Itoa(c.recordKiB) + "KiB",
	}
	environment := c.environment(t)
	var variables []string
	for key, value := range environment {
		variables = append(variables, key+"="+value)
	}
	status := harness.DecodeRunWith(t, variables, &z, args...)
	t.Logf("%v: exit %d, idle heap %d, ceiling %d, limited by %q, configs %v, verification %+v %s",
		c, status, z.Base.HeapBytes, z.Ceiling, z.LimitedBy, z.Configs, z.Verification, z.NoProposal)
	if z.Proposal == 0 && status == 2 {
		started := len(z.Target.Listeners) > 0
		return started
	}
	z.checkVerified(t, 4)
	if hasDefaults := c.collector == "" && c.directMiB == 0; hasDefaults && 2*z.Limits[0].Connections < z.Ceiling {
		t.Errorf("limits = %v, want at least half of the ceiling of %d for idle clients", z.Limits, z.Ceiling)
	}
	if c.compression != "" {
		c.runJavaProducers(t, environment, &z)
	}
	return false
}

// runJavaProducers gives the proposal to a new broker, and pauses it until as many real Java producers as the answer
// allows have a backlog. Idle clients take the other connections. It does not rely on --verify.
func (c *sizeCase) runJavaProducers(t *testing.T, environment map[string]string, z *sizeResult) {
	t.Helper()
	harness.NeedKafka(t, "4.4.0") // for the client library
	const connectionsPer = 2      // to the bootstrap server and to the leader
	applications := min(z.BackloggedProducers, (z.Proposal-1)/connectionsPer)
	if applications == 0 {
		t.Fatalf("the answer for %d KiB allows no producer with a backlog", c.recordKiB)
	}
	const recordsPerSecond = 20 // of all producers, which two cores can encrypt and decrypt
	everySeconds := max(4, applications/recordsPerSecond)
	idle := z.Proposal - applications*connectionsPer
	file := harness.WriteFile(t, t.TempDir(), "java.yaml", fmt.Sprintf(`name: java
nodes: {kafka1: {kind: kafka, version: %s, env: %s, config: %s}}
subnets: {dc: {cidr: 10.1.0.0/16}}
topics: {orders: {partitions: 6}}
clients:
  java: {count: %d, app: java-producer, real: true, rate: 4, listener: %s, user: alice, topic: orders,
    record-size: 1000KiB, every: %ds, properties: {compression.type: %s}}
  idle: {count: %d, listener: %[5]s, user: alice, parallel: 48, setup-timeout: 2m}
steps:
  - {connect: idle, until: {idle.connected: 100%%}, timeout: 8m}
  - {connect: java, until: {java.working: 100%%}, timeout: 5m}
  - {pause: kafka1, for: %[9]ds}
  - resume: kafka1
    until: {java.working: 100%%, java.records: ">= %d"}
    timeout: 3m
    assert: {idle.connected: 100%%, idle.dropped: 0, java.errors: 0}
  - disconnect: [java, idle] # idle clients meet a pause only by connecting again
  - {connect: idle, until: {idle.connected: 100%%}, timeout: 8m}
`, c.kafka, quotedYAMLMap(environment), quotedYAMLMap(z.Configs),
		applications, c.listener, everySeconds, c.compression, idle, everySeconds+4, 3*applications))
	var r harness.ScenarioRun
	status := harness.DecodeRun(t, &r, "run", "--wait", "no", file)
	t.Logf("with %d of %d allowed Java producers and %d idle clients: exit %d",
		applications, z.BackloggedProducers, idle, status)
	if status != 0 {
		t.Errorf("run = exit %d, want 0: %+v", status, r)
	}
}

// quotedYAMLMap formats the entries that have a value as YAML.
func quotedYAMLMap(entries map[string]string) string {
	var pairs []string
	for key, value := range entries {
		if value != "" {
			pairs = append(pairs, fmt.Sprintf("%s: %q", key, value))
		}
	}
	return "{" + strings.Join(pairs, ", ") + "}"
}

// It needs Java 17 and 25.
//
//nolint:paralleltest // two cases at once fill the CPUs for minutes
func TestKafkaStaysUpUnderTheProposalForDrawnBrokers(t *testing.T) {
	kit.Long(t, "it sizes and fills Apache Kafka for minutes in each case")
	seeds, isSample := sizeSeeds.Seeds(t)
	missed := make([]bool, len(seeds))
	for i, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			harness.HoldJVMSlot(t)
			c := drawSizeCase(seed)
			missed[i] = c.size(t)
			if missed[i] {
				t.Skip("it got no proposal")
			}
		})
	}
	t.Cleanup(func() { checkMisses(t, seeds, missed, isSample) }) // after the subtests
}

// checkMisses fails t if too many seeds got no proposal.
func checkMisses(t *testing.T, seeds []uint64, missed []bool, isSample bool) {
	t.Helper()
	var misses []uint64
	for i, seed := range seeds {
		if missed[i] {
			misses = append(misses, seed)
		}
	}
	t.Logf("%d of %d cases got no proposal although their broker started: seeds %v", len(misses), len(seeds), misses)
	allowed := max(len(seeds), sizeFullSeeds) * sizeMissPercent / 100
	if isSample {
		allowed = len(seeds) / 2 // a sample may miss the share by chance, but half of it must try a proposal
	}
	if len(misses) > allowed {
		t.Errorf("%d cases got no proposal, want at most %d", len(misses), allowed)
	}
}

func TestThreeTimesTheProposalFillsTheHeap(t *testing.T) {
	kit.Long(t, "it fills the heap of Apache Kafka with thousands of producers")
	kit.Soak(t) // the incident producers-fill-heap also pauses Kafka and fills its heap
	t.Parallel()
	harness.HoldJVMSlot(t)
	harness.NeedKafka(t, "4.4.0")
	z := runLimitsSize(t, 0, "--target", "kafka", "--heap", "512m", "--settle", "1ms")
	file := harness.WriteFile(t, t.TempDir(), "triple.yaml", fmt.Sprintf(`name: triple
nodes: {kafka1: {kind: kafka, env: {KAFKA_HEAP_OPTS: -Xms512m -Xmx512m -XX:+ExitOnOutOfMemoryError}}}
subnets: {dc: {cidr: 10.1.0.0/16}}
topics: {orders: {partitions: 6}}
clients:
  writers: {count: %d, listener: SSL, user: alice, parallel: 48, setup-timeout: 2m, request-timeout: 3m,
    behaviour: produce, topic: orders, record-size: %d, every: 40s}
steps:
  - {connect: writers, until: {connected: 100%%}, timeout: 8m}
  - {pause: kafka1, for: 40s}
  - resume: kafka1
  - {await: kafka1, status: 3, output: OutOfMemoryError, timeout: 2m}
  - until: {connected: 0}
`, 3*z.Proposal, z.RecordSizeBytes))
	var r harness.ScenarioRun
	status := harness.DecodeRun(t, &r, "run", "--wait", "no", file)
	t.Logf("three times %d producers: exit %d", z.Proposal, status)
	if status != 0 {
		t.Errorf("run = exit %d, want Kafka out of memory after the pause: %+v", status, r)
	}
}
