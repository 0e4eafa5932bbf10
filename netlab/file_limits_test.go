package netlab_test

import (
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/netlab"
)

func serviceWith(heapOptions string, nofile any) string {
	return fmt.Sprintf(`services:
  kafka:
    image: apache/kafka:4.4.0
    ulimits:
      nofile: %v
    environment:
      KAFKA_LISTENERS: PLAINTEXT://:9092
      KAFKA_HEAP_OPTS: %s
`, nofile, heapOptions)
}

func TestKafkaGetsTheHeapOfItsFileUnlessTheLabsIsSmaller(t *testing.T) {
	withEnv := func(env string) string { return strings.Replace(oneKafka, "home:", "env: {"+env+"}, home:", 1) }
	small := serviceWith("-Xms16m -Xmx32m", 200)
	for name, c := range map[string]struct {
		lab, file, shell string
		want             string // the node's KAFKA_HEAP_OPTS
		isApplied        bool
	}{
		"a smaller heap":     {oneKafka, small, "", "-Xms32m -Xmx32m", true},
		"the lab's heap":     {oneKafka, serviceWith("-Xmx512m", 200), "", "-Xms512m -Xmx512m", true},
		"a larger heap":      {oneKafka, serviceWith("-Xmx513m", 200), "", "", false},
		"below the shell's":  {oneKafka, serviceWith("-Xmx1g", 200), "-Xms2g -Xmx2g", "-Xms1g -Xmx1g", true},
		"above the shell's":  {oneKafka, serviceWith("-Xmx300m", 200), "-Xmx256m", "", false},
		"an unknown heap":    {oneKafka, serviceWith("-Xmx${HEAP}", 200), "", "", false},
		"brokerlab's broker": {oneBroker, small, "", "", false},
		"a native image":     {oneKafka, strings.Replace(small, "kafka:4", "kafka-native:4", 1), "", "", false},
		"the node's heap":    {withEnv("KAFKA_HEAP_OPTS: -Xmx1g"), small, "", "-Xmx1g", false},
		"the node's options": {withEnv("KAFKA_OPTS: -Xms64m"), small, "", "", false},
		"another variable":   {withEnv("KAFKA_OPTS: -Da=b"), small, "", "-Xms32m -Xmx32m", true},
	} {
		t.Setenv("KAFKA_HEAP_OPTS", c.shell)
		written := loadWithFile(t, c.lab, c.file)
		writtenEnv := maps.Clone(written.Nodes[0].Env)
		n := netlab.Localize(netlab.Localize(written)).Nodes[0]
		heap := n.FileLimits.Heap
		if got := n.Env["KAFKA_HEAP_OPTS"]; got != c.want || heap.IsApplied() != c.isApplied || (heap.WhyNot == "") != c.isApplied {
			t.Errorf("%s: options = %q with %+v, want %q and applied: %t", name, got, heap, c.want, c.isApplied)
		}
		if n.Env["KAFKA_OPTS"] != writtenEnv["KAFKA_OPTS"] || !reflect.DeepEqual(written.Nodes[0].Env, writtenEnv) {
			t.Errorf("%s: env = %v, and as written %v, want the node's variables in both", name, n.Env, written.Nodes[0].Env)
		}
	}
}

func TestTheHeapOfAFileComesWithItsSerialCollector(t *testing.T) {
	t.Setenv("KAFKA_HEAP_OPTS", "")
	t.Setenv("KAFKA_JVM_PERFORMANCE_OPTS", "")
	const oneCPU = "    cpus: 1\n"
	withZGC := strings.Replace(oneKafka, "home:", "env: {KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseZGC}, home:", 1)
	for name, c := range map[string]struct{ lab, file, want string }{
		"one CPU":              {oneKafka, serviceWith("-Xmx256m", 200) + oneCPU, "-XX:+UseSerialGC"},
		"no limit":             {oneKafka, serviceWith("-Xmx256m", 200), ""},
		"a larger heap":        {oneKafka, serviceWith("-Xmx4g", 200) + oneCPU, ""},
		"the node's collector": {withZGC, serviceWith("-Xmx256m", 200) + oneCPU, "-XX:+UseZGC"},
	} {
		if got := netlab.Localize(loadWithFile(t, c.lab, c.file)).Nodes[0].Env["KAFKA_JVM_PERFORMANCE_OPTS"]; got != c.want {
			t.Errorf("%s: options = %q, want %q", name, got, c.want)
		}
	}
}

func TestABrokerGetsTheDescriptorLimitOfItsFileUnlessTheMachinesIsLower(t *testing.T) {
	t.Parallel()
	most := int(machine.MaxDescriptors())
	for name, c := range map[string]struct {
		lab       string
		nofile    any
		want      int
		isApplied bool
	}{
		"brokerlab's broker":  {oneBroker, 200, 200, true},
		"Kafka":               {oneKafka, "{soft: 100, hard: 300}", 300, true},
		"the machine's limit": {oneBroker, most, most, true},
		"a higher limit":      {oneBroker, most + 1, 0, false},
		"an unknown limit":    {oneBroker, "${FILES}", 0, false},
		"the node's limit":    {"nodes: {b: {kind: broker, config-file: file, open-files: 400}}", 200, 400, false},
	} {
		n := netlab.Localize(netlab.Localize(loadWithFile(t, c.lab, serviceWith("-Xmx1g", c.nofile)))).Nodes[0]
		limit := n.FileLimits.OpenFiles
		if n.OpenFiles != c.want || limit.IsApplied() != c.isApplied || (limit.WhyNot == "") != c.isApplied {
			t.Errorf("%s: open files = %d with %+v, want %d and applied: %t", name, n.OpenFiles, limit, c.want, c.isApplied)
		}
		if c.isApplied && !strings.HasSuffix(limit.Place, "file:5") {
			t.Errorf("%s: place = %s, want line 5", name, limit.Place)
		}
	}
}
