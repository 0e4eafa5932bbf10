package serverconfig

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func composeWith(heapOptions, fields string) string {
	return fmt.Sprintf(`services:
  kafka:
    image: apache/kafka:4.4.0
    environment: {KAFKA_LISTENERS: "SSL://:9093", KAFKA_HEAP_OPTS: %q}
    %s
`, heapOptions, strings.ReplaceAll(fields, "\n", "\n    "))
}

func kafkaResourceWith(fields string) string {
	return `apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata: {name: shop}
spec:
  kafka:
    listeners: [{name: tls, port: 9093, type: internal, tls: true}]
    ` + strings.ReplaceAll(fields, "\n", "\n    ") + "\n"
}

func nodePool(cluster, spec string) string {
	return fmt.Sprintf(`---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata: {name: pool-%d, labels: {strimzi.io/cluster: %s}}
spec: {%s}
`, len(spec), cluster, spec) // pools of one name must be equal
}

func readResources(t *testing.T, text string) Resources {
	t.Helper()
	file, err := Parse("broker.yaml", []byte(text), Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	config, err := FromFile("broker.yaml", file, nil)
	if err != nil {
		t.Fatal(err)
	}
	return ResourcesOf(config)
}

func TestAStatedLimitIsReadOrIsAnError(t *testing.T) {
	const mib, unknown = 1 << 20, -1
	shop := kafkaResourceWith("jvmOptions: {-Xms: 320m, -Xmx: 320m}\nresources: {limits: {memory: 768Mi}}")
	const largerPool = "roles: [broker], jvmOptions: {-Xmx: 400m}"
	for text, want := range map[string][3]int64{ // heap, memory, descriptors
		"listeners=SSL://:9093": {},
		"KAFKA_LISTENERS=SSL://:9093\nKAFKA_HEAP_OPTS=-Xmx1G\nKAFKA_OPTS=-Xmx2g": {2048 * mib},
		"KAFKA_LISTENERS=SSL://:9093\nJAVA_TOOL_OPTIONS=-Xmx8g":                  {},

		composeWith("-Xms320m -Xmx320m", "mem_limit: 768m\nulimits: {nofile: 1024}"):       {320 * mib, 768 * mib, 1024},
		composeWith("", "mem_limit: 2147483648\nulimits: {nofile: {soft: 1, hard: 4096}}"): {0, 2048 * mib, 4096},
		composeWith("", "mem_limit: 0\nulimits: {nofile: -1}"):                             {},
		composeWith("-Xms2g", "mem_limit: 4g"):                                             {unknown, 4096 * mib},
		composeWith("-XX:MaxRAM=1g", "mem_limit: 4g"):                                      {unknown, 4096 * mib},
		composeWith("-Xss1m", "deploy: {resources: {limits: {memory: 1.5G}}}"):             {384 * mib, 1536 * mib},
		composeWith("-XX:MaxRAMPercentage=75.0", "mem_limit: 1g"):                          {768 * mib, 1024 * mib},
		composeWith("-XX:MaxRAMPercentage=75", ""):                                         {unknown},
		composeWith("-Xmx${HEAP:-2g}", "mem_limit: ${MEMORY}"):                             {2048 * mib, unknown},
		composeWith("${HEAP}", "mem_limit: 1g"):                                            {unknown, 1024 * mib},
		composeWith("-Xmxlots", "mem_limit: [1]"):                                          {unknown, unknown},

		shop:                  {320 * mib, 768 * mib},
		kafkaResourceWith(""): {},
		kafkaResourceWith("resources: {limits: {memory: 2G}}"):                            {1e9, 2e9},
		kafkaResourceWith("resources: {limits: {memory: 2e9}}"):                           {1e9, 2e9},
		kafkaResourceWith("resources: {limits: {memory: 2000000000000m}}"):                {1e9, 2e9},
		kafkaResourceWith("jvmOptions: {-Xms: 512m}"):                                     {unknown},
		kafkaResourceWith("template: {kafkaContainer: {env: [{name: KAFKA_HEAP_OPTS}]}}"): {unknown},
		kafkaResourceWith("resources: {limits: {memory: 64Gi}}"):                          {5 << 30, 64 << 30},
		kafkaResourceWith("resources: {limits: {memory: 2048m}}"):                         {unknown, unknown},
		kafkaResourceWith("resources: {{ .Values.resources }}"):                           {unknown, unknown},

		shop + nodePool("shop", largerPool):                                       {400 * mib, 768 * mib},
		shop + nodePool("'{{ .name }}'", largerPool):                              {400 * mib, 768 * mib},
		shop + nodePool("other", largerPool):                                      {320 * mib, 768 * mib},
		shop + nodePool("shop", "roles: [controller], jvmOptions: {-Xmx: 1g}"):    {320 * mib, 768 * mib},
		shop + nodePool("shop", largerPool) + nodePool("shop", "roles: [broker]"): {unknown, 768 * mib},
	} {
		r := readResources(t, text)
		var got [3]int64
		for i, limit := range []Limit{r.Heap, r.Memory, r.Descriptors} {
			got[i] = limit.Value
			if limit.Err != nil {
				got[i] = unknown
			}
		}
		if got != want {
			t.Errorf("limits = %+v, want %v for:\n%s", r, want, text)
		}
	}
}

func TestOnlyAHeapThatIsAShareFollowsAnotherMemoryLimit(t *testing.T) {
	for text, want := range map[string]int64{
		composeWith("-XX:MaxRAMPercentage=75", "mem_limit: ${MEMORY}"): 3 << 30,
		composeWith("-Xmx1g", "mem_limit: 2g"):                         1 << 30,
		kafkaResourceWith("resources: {limits: {memory: 8Gi}}"):        2 << 30,
	} {
		r := readResources(t, text)
		r.SetMemory(Limit{Value: 4 << 30})
		if r.Heap.Value != want || r.Heap.Err != nil {
			t.Errorf("heap = %+v, want %d for:\n%s", r.Heap, want, text)
		}
	}
}

func TestOnlyOptionsThatChangeTheCapacityOfAJVMAreKept(t *testing.T) {
	want := []string{"-XX:MaxDirectMemorySize=24m", "-XX:+UseCompactObjectHeaders"}
	for _, text := range []string{
		composeWith("-Xmx1g -Dpassword=secret -XX:MaxDirectMemorySize=24m -XX:+UseZGC -XX:+UseCompactObjectHeaders", ""),
		composeWith("-XX:-UseCompressedOops -XX:MaxDirectMemorySize=24m -XX:+UseCompactObjectHeaders -XX:+UseCompressedOops", ""),
		kafkaResourceWith("jvmOptions: {-XX: {UseSerialGC: false, MaxDirectMemorySize: 24m, UseCompactObjectHeaders: 'True'}}"),
	} {
		if got := readResources(t, text).JVMOptions; !slices.Equal(got, want) {
			t.Errorf("options = %q, want %q for:\n%s", got, want, text)
		}
	}
}

func TestJVMOptionsThatCannotBeReadAreAnError(t *testing.T) {
	withVariable := func(variable string) string {
		return strings.Replace(composeWith("-Xmx1g", ""), "{KAFKA_LISTENERS", "{"+variable+", KAFKA_LISTENERS", 1)
	}
	const template = "template: {kafkaContainer: {env: [{name: KAFKA_OPTS, value: '-XX:+UseZGC'}]}}"
	for text, wantErr := range map[string]bool{
		composeWith("-Xmx1g -XX:MaxDirectMemorySize=${DIRECT}", ""):     true,
		composeWith("-Xmx1g", "command: java -XX:+UseZGC kafka.Kafka"):  true,
		withVariable(`KAFKA_JVM_PERFORMANCE_OPTS: "${OPTIONS}"`):        true,
		kafkaResourceWith("jvmOptions: {{ .Values.jvm }}"):              true,
		kafkaResourceWith(template):                                     true,
		composeWith("-Xmx1g -XX:MaxDirectMemorySize=${DIRECT:-1g}", ""): false,
		withVariable(`KAFKA_OPTS: "-Dname=${NAME} -XX:+UseG1GC"`):       false,

		withVariable("JDK_JAVA_OPTIONS: -XX:MaxDirectMemorySize=24m"):        true,
		withVariable("EXTRA_ARGS: -XX:+UseCompactObjectHeaders"):             true,
		withVariable("EXTRA_ARGS: -XX:+UseZGC"):                              true,
		withVariable("KAFKA_JMX_OPTS: -Xmn100m"):                             true,
		withVariable(`KAFKA_LOG4J_OPTS: "${OPTIONS}"`):                       true,
		withVariable(`KAFKA_OPTS: "${OPTIONS}"`):                             true,
		withVariable(`KAFKA_OPTS: "-XX:+Use${COLLECTOR}GC"`):                 true,
		withVariable(`KAFKA_JVM_PERFORMANCE_OPTS: "-server ${PERF}"`):        true,
		composeWith("-Xmx1g ${MORE}", ""):                                    true,
		composeWith("${HEAP}", ""):                                           false,
		withVariable(`KAFKA_OPTS: "${OPTIONS:-}"`):                           false,
		withVariable(`KAFKA_OPTS: "-XX:HeapDumpPath=${DIR}"`):                false,
		withVariable(`KAFKA_JMX_OPTS: "-Djava.rmi.server.hostname=${HOST}"`): false,
	} {
		if err := readResources(t, text).JVMOptionsErr; (err != nil) != wantErr {
			t.Errorf("error = %v, want one: %t, for:\n%s", err, wantErr, text)
		}
	}
}

func TestOnlyAnImageWithKafkasStartScriptHasADefaultHeap(t *testing.T) {
	apache := composeWith("", "")
	for text, want := range map[string]int64{
		apache: 1 << 30,
		strings.Replace(apache, "apache/kafka:4.4.0", "confluentinc/cp-kafka:7.9.0", 1): 1 << 30,
		strings.Replace(apache, "apache/kafka", "apache/kafka-native", 1):               0,
		strings.Replace(apache, "apache/kafka", "example/broker", 1):                    0,
		composeWith("", "env_file: [{path: absent.env, required: false}]"):              0,
		"listeners=SSL://:9093": 0,
		kafkaResourceWith(""):   0,
	} {
		if got := readResources(t, text).DefaultHeap.Value; got != want {
			t.Errorf("default heap = %d, want %d for:\n%s", got, want, text)
		}
	}
}

func TestAHeapThatIsStatedInAnotherWayIsNotAssumed(t *testing.T) {
	const environment = "KAFKA_LISTENERS=SSL://:9093\n"
	strimzi := func(fields string) string { return kafkaResourceWith("resources: {limits: {memory: 2Gi}}\n" + fields) }
	for wantKnown, texts := range map[bool][]string{
		false: {
			strimzi(`jvmOptions: {-XX: {MaxRAMPercentage: "20"}}`),
			strimzi("jvmOptions: {-XX: {InitialRAMPercentage: 20}}"),
			strimzi("jvmOptions: {-XX: {UseContainerSupport: false}}"),
			strimzi("jvmOptions: {-Xmx: 1g, -XX: {MaxHeapSize: 300m}}"),
			strimzi("jvmOptions: {xmx: 300m}"),
			strimzi("template: {kafkaContainer: {env: [{name: _JAVA_OPTIONS, value: -Xmx300m}]}}"),
			strimzi("template: {kafkaContainer: {env: [{name: STRIMZI_DYNAMIC_HEAP_MAX, value: '1'}]}}"),
			strimzi("") + nodePool("shop", "roles: [broker], jvmOptions: {-XX: {MaxRAMFraction: 8}}"),
			composeWith("-mx300m", "mem_limit: 4g"),
			composeWith("@/etc/jvm.options", "mem_limit: 4g"),
			composeWith("-Xmx1g", "command: sh -c 'KAFKA_HEAP_OPTS=-Xmx300m /run.sh'"),
			strings.Replace(composeWith("", ""), `""`, "null", 1),
			environment + "JAVA_OPTS=-Xmx300m",
			environment + "KAFKA_HEAP_SIZE=300",
			"listeners=SSL://:9093\nkafka.heap.opts=-Xmx300m",
		},
		true: {
			strimzi("jvmOptions: {-Xmx: 1g, -Xms: 1g, -XX: {MaxRAMPercentage: 20}}"),
			strimzi("jvmOptions: {-XX: {G1HeapRegionSize: 16m, InitiatingHeapOccupancyPercent: 35}}"),
			composeWith("-XX:MaxRAMPercentage=75 -XX:MaxHeapFreeRatio=20 -XX:+UseContainerSupport", "mem_limit: 4g"),
			composeWith("-XX:InitialRAMPercentage=75 -XX:MaxRAMPercentage=75", "mem_limit: 4g"),
			environment + "KAFKA_OPTS=-XX:+HeapDumpOnOutOfMemoryError\nKAFKA_BROKER_RACK=rack-mx1",
		},
	} {
		for _, text := range texts {
			r := readResources(t, text)
			r.SetMemory(Limit{Value: 4 << 30})
			if known := r.Heap.Err == nil; known != wantKnown {
				t.Errorf("heap = %+v, want known = %v for:\n%s", r.Heap, wantKnown, text)
			}
		}
	}
}
