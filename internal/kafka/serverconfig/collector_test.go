package serverconfig

import (
	"strings"
	"testing"
)

const unknownCollector = ""

func expectCollector(t *testing.T, r Resources, want, text string) {
	t.Helper()
	got, err := r.Collector()
	if (err != nil) != (want == unknownCollector) || err == nil && (got.Name != want || got.Source == "") {
		t.Errorf("collector = %v, %v, want %q for:\n%s", got, err, want, text)
	}
}

func TestAServiceHasTheCollectorThatItsJVMWouldRun(t *testing.T) {
	const (
		apache, confluent, own = "apache/kafka:4.4.0", "confluentinc/cp-kafka:8.0.0", "example/broker"

		small     = "mem_limit: 1536m"
		exits     = "KAFKA_JVM_PERFORMANCE_OPTS: -XX:+ExitOnOutOfMemoryError"
		namesG1   = "KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseG1GC"
		unrelated = "KAFKA_OPTS: -Da=b"
	)
	for _, c := range []struct{ image, variable, fields, want string }{
		{confluent, unrelated, small + "\ncpus: 1", "G1"},
		{confluent, unrelated, "cpus: ${CPUS}", "G1"},
		{confluent, exits, small, "Serial"},
		{confluent, exits, "", "G1"},
		{confluent, namesG1, small, "G1"},
		{confluent, "KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseZGC", small, "Z"},
		{confluent, "KAFKA_OPTS: -XX:+UseZGC", "", unknownCollector},
		{confluent, "KAFKA_OPTS: -XX:-UseG1GC -XX:+UseZGC", "", "Z"},
		{confluent, "KAFKA_OPTS: -XX:+UseG1GC", "", "G1"},

		{apache, unrelated, "mem_limit: 1791m", "Serial"},
		{apache, unrelated, "mem_limit: 1792m", "G1"},
		{apache, unrelated, "cpus: 1", "Serial"},
		{apache, unrelated, "cpus: 1.1", "G1"},
		{apache, unrelated, "cpus: 0", "G1"},
		{apache, unrelated, "deploy: {resources: {limits: {cpus: '0.5'}}}", "Serial"},
		{apache, unrelated, "cpuset: '0'\ncpus: 4", "Serial"},
		{apache, unrelated, "cpuset: 0-1", "G1"},
		{apache, unrelated, "cpuset: '0,4'", "G1"},
		{apache, unrelated, "cpu_quota: 100000", "Serial"},
		{apache, unrelated, "cpu_quota: 100000\ncpu_period: 50000", "G1"},
		{apache, unrelated, "cpus: ${CPUS}", unknownCollector},
		{apache, unrelated, "mem_limit: ${MEMORY}", unknownCollector},
		{apache, unrelated, "mem_limit: ${MEMORY}\ncpus: 1", "Serial"},
		{apache, namesG1, "cpus: ${CPUS}", "G1"},
		{apache, "KAFKA_OPTS: -XX:+UseZGC", small, "Z"},
		{apache, "KAFKA_OPTS: -XX:+UseZGC -XX:-UseZGC", small, "Serial"},
		{apache, "KAFKA_OPTS: -XX:+UseMaximumCompactionOnSystemGC", "", "G1"},
		{apache, "KAFKA_OPTS: -XX:ActiveProcessorCount=2", "cpus: 1", "G1"},
		{apache, "KAFKA_OPTS: -XX:ActiveProcessorCount=1", "", "Serial"},
		{apache, "KAFKA_OPTS: -XX:+AlwaysActAsServerClassMachine", small, unknownCollector},
		{apache, "JDK_JAVA_OPTIONS: -XX:+UseG1GC", small, unknownCollector},
		{apache, "JDK_JAVA_OPTIONS: -XX:+UseG1GC", "", "G1"},
		{apache, unrelated, small + "\ncommand: /start.sh", unknownCollector},

		{own, unrelated, "", "G1"},
		{own, unrelated, small, unknownCollector},
		{own, namesG1, small, "G1"},
	} {
		text := strings.NewReplacer(apache, c.image, "{KAFKA_LISTENERS", "{"+c.variable+", KAFKA_LISTENERS").
			Replace(composeWith("-Xmx512m", c.fields))
		expectCollector(t, readResources(t, text), c.want, text)
	}
}

func TestThePoolsOfAKafkaResourceHaveTheCollectorThatTheirJVMsWouldRun(t *testing.T) {
	const exits, small = "jvmOptions: {-XX: {ExitOnOutOfMemoryError: true}}, ", "resources: {limits: {memory: 1Gi}}"
	pool := func(spec string) string { return nodePool("shop", "roles: [broker], "+spec) }
	withCPU := func(cpu string) string { return pool(exits + "resources: {limits: {cpu: " + cpu + "}}") }
	const template = "template: {kafkaContainer: {env: [{name: KAFKA_JVM_PERFORMANCE_OPTS, value: -server}]}}, "
	for pools, want := range map[string]string{
		pool(small):            "G1",
		pool(exits + small):    "Serial",
		pool(template + small): "Serial",
		pool(exits + "resources: {limits: {memory: 2Gi}, requests: {memory: 1Gi, cpu: 100m}}"): "G1",
		pool("jvmOptions: {-XX: {UseG1GC: true}}, " + small):                                   "G1",
		pool("jvmOptions: {-XX: {UseParallelGC: true, UseG1GC: false}}"):                       "Parallel",
		pool("jvmOptions: {-XX: {MaxRAMPercentage: 50}}, " + small):                            unknownCollector,
		pool("jvmOptions: {-XX: {MaxRAMPercentage: 50}}"):                                      "G1",

		withCPU("1"):                   "Serial",
		withCPU("1000m"):               "Serial",
		withCPU("1001m"):               "G1",
		withCPU("'{{ .cpu }}'"):        unknownCollector,
		withCPU("2") + withCPU("16"):   "G1",
		withCPU("2") + withCPU("500m"): unknownCollector,
	} {
		text := kafkaResourceWith("") + pools
		expectCollector(t, readResources(t, text), want, text)
	}
}

func TestAPoolInheritsTheLimitOnCPUsOnlyBeforeV1(t *testing.T) {
	text := kafkaResourceWith("resources: {limits: {cpu: 1}}") +
		nodePool("shop", "roles: [broker], jvmOptions: {-XX: {ExitOnOutOfMemoryError: true}}")
	expectCollector(t, readResources(t, text), "Serial", text)
	text = strings.ReplaceAll(text, "v1beta2", "v1")
	expectCollector(t, readResources(t, text), "G1", text)
}

func TestPoolsWithDifferentJVMOptionsHaveNoKnownOptions(t *testing.T) {
	pool := func(size string) string {
		return nodePool("shop", "roles: [broker], jvmOptions: {-XX: {MaxDirectMemorySize: "+size+"}}")
	}
	for size, wantErr := range map[string]bool{"1g": false, "24m": true} {
		if err := readResources(t, kafkaResourceWith("")+pool("1g")+pool(size)).JVMOptionsErr; (err != nil) != wantErr {
			t.Errorf("error for 1g and %s = %v, want one: %t", size, err, wantErr)
		}
	}
}

func TestJavasChoiceFollowsAnotherMemoryLimit(t *testing.T) {
	text := composeWith("-Xmx512m", "mem_limit: 1g")
	r := readResources(t, text)
	r.SetMemory(Limit{Value: 4 << 30})
	expectCollector(t, r, "G1", text)
}
