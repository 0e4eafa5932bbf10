package gatefile_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	resource = `apiVersion: kafka.strimzi.io/v1
kind: Kafka
metadata: {name: shop}
spec:
  kafka:
    replicas: 3
    listeners:
      - {name: plain, port: 9092, type: internal, tls: false}
`
	withZooKeeper = `services:
  zk: {image: zookeeper}
  kafka:
    image: confluentinc/cp-kafka:7.6.1
    ports: ["9094:9094"]
    environment:
      KAFKA_ZOOKEEPER_CONNECT: zk:2181
      KAFKA_ADVERTISED_LISTENERS: IN://kafka:9092,OUT://k1.example.com:9094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: IN:PLAINTEXT,OUT:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: IN
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
`
)

// composeOf returns a Compose file with edits of the healthy properties, for a release of Apache's image.
func composeOf(release string, edits ...string) string {
	return strings.Replace("services:\n"+service("kafka1", edited(healthy, edits...)), "4.3.0", release, 1)
}

func withImage(image string) string {
	return strings.Replace(withZooKeeper, "confluentinc/cp-kafka:7.6.1", image, 1)
}

func withListener(fields string) string {
	return resource + "      - {port: 9093, tls: true, " + fields + "}\n"
}

const advertisesController = "advertised.listeners=INTERNAL://k:9092,CLIENTS://k:9094,CONTROLLER://k:9093"

func TestWhatOnlyAnOperatorOrAnImageRefusesIsAMistake(t *testing.T) {
	t.Parallel()
	const apps = "spec.kafka.listeners.apps.configuration."
	const segment = "metadata.log.segment.bytes"
	const pool = "remote.log.manager.copier.thread.pool.size"
	for _, c := range []struct{ config, key string }{
		{withListener("name: partner-feed, type: internal"), "spec.kafka.listeners.partner-feed.name"},
		{withListener("name: Apps, type: internal"), "spec.kafka.listeners.Apps.name"},
		{withListener("name: twelveletter, type: internal"), "spec.kafka.listeners.twelveletter.name"},
		{withListener("name: apps, type: internal, configuration: {bootstrap: {host: k.invalid}}"), apps + "bootstrap.host"},
		{withListener("name: apps, type: nodeport, configuration: {brokers: [{broker: 1, host: k}]}"), apps + "brokers.1.host"},
		{withImage("confluentinc/cp-kafka:8.0.0"), "process.roles"},
		{withImage("confluentinc/cp-kafka"), "process.roles"},
		{withImage("apache/kafka:latest"), "process.roles"},
		{composeOf("4.4.0", "heap.opts=-Xmx1.5g"), "heap"},
		{composeOf("4.4.0", "heap.opts=-Xmx2Gi"), "heap"},
		{composeOf("4.4.0", "heap.opts=-Xms1gb -Xmx2g"), "heap"},
		{composeOf("4.4.0", "heap.opts=-Xms4g -Xmx2g"), "heap"},
		{resource + "    jvmOptions: {-Xmx: 2Gi}\n", "heap"},
		{resource + "    jvmOptions: {-Xmx: 2g, -Xms: 2049m}\n", "heap"},
		{composeOf("3.8.1", advertisesController), "advertised.listeners"},
		{composeOf("4.2.0", "log.dirs=/data/a,"), "log.dirs"},
		{composeOf("3.9.1", segment+"=1000"), segment},
		{composeOf("3.9.1", segment+"=1000", "metadata.log.segment.min.bytes=1001"), segment},
		{composeOf("3.9.1", pool+"=0"), pool},
		{composeOf("3.8.1", pool+"=-1"), pool},
	} {
		p := newGate(t, c.config).plan()
		if len(p.Mistakes) != 1 || p.Mistakes[0].Key != c.key || !p.Mistakes[0].Unchecked {
			t.Errorf("mistakes = %v, want one of %s for:\n%s", p.Mistakes, c.key, c.config)
		}
	}
}

func TestWorkingDeploymentsPassTheirGates(t *testing.T) {
	files := map[string]string{
		"a host of a route":        withListener("name: elevenchars, type: route, configuration: {bootstrap: {host: k.invalid}}"),
		"Helm's numbers":           resource + "    config: {message.max.bytes: 5.24288e+06, log.retention.bytes: 1_000_000_000}\n",
		"a boolean of YAML 1.1":    resource + "    config: {auto.create.topics.enable: no}\n",
		"an old image's latest":    withImage("wurstmeister/kafka"),
		"an unknown tag":           withImage("confluentinc/cp-kafka:${TAG}"),
		"a command of Kafka 4":     withImage("confluentinc/cp-kafka:8.0.0\n    command: /start.sh"),
		"an unknown retention":     withZooKeeper + "      KAFKA_LOG_RETENTION_HOURS: ${HOURS}\n",
		"an unknown heap":          composeOf("4.4.0", "heap.opts=-Xms4g -Xmx${HEAP}"),
		"a later -Xmx":             composeOf("4.4.0", "heap.opts=-Xms4G -Xmx2g\nopts=-Xmx4096M"),
		"a controller of 3.9":      composeOf("3.9.0", advertisesController),
		"an empty entry of 4.1":    composeOf("4.1.2", "log.dirs=/data/a,\nlisteners=INTERNAL://:9092,CONTROLLER://:9093,CLIENTS://:9094,"),
		"a small segment of 3.9":   composeOf("3.9.2", "log.segment.bytes=102400"),
		"a compacting broker":      "log.cleanup.policy=compact\n",
		"a timer that 3.3 ignores": composeOf("3.3.2", "group.consumer.session.timeout.ms=30000"),
	}
	files["a default pool of 3.9"] = composeOf("3.9.1", "remote.log.manager.copier.thread.pool.size=-1")
	files["a pool that 3.7 ignores"] = composeOf("3.7.2", "remote.log.manager.copier.thread.pool.size=0")
	files["a small metadata segment of 3.9"] = composeOf("3.9.1",
		"metadata.log.segment.bytes=1048576\nmetadata.log.segment.min.bytes=1048576")
	files["only an advertised host"] = "services:\n  kafka:\n    image: wurstmeister/kafka\n    environment:\n" +
		"      KAFKA_ADVERTISED_HOST_NAME: k.invalid\n      KAFKA_ZOOKEEPER_CONNECT: zk:2181\n"
	for _, name := range slices.Sorted(maps.Keys(files)) {
		t.Run(name, func(t *testing.T) { newGate(t, files[name]).expectNothingUnchecked() })
	}
	for _, name := range []string{"an unknown retention", "an empty entry of 4.1", "a small segment of 3.9", "a compacting broker"} {
		t.Run(name+" in a lab", func(t *testing.T) { newGate(t, files[name]).run(0) })
	}
}

func TestValuesThatTheirReleaseRefusesStopAGate(t *testing.T) {
	t.Parallel()
	for _, config := range []string{
		resource + `    config: {message.max.bytes: "5.24288e+06"}`,
		resource + `    config: {auto.create.topics.enable: "no"}`,
		withZooKeeper + "      KAFKA_MAX_CONNECTIONS: ${LIMIT}\n",
		withZooKeeper + "      KAFKA_CONNECTIONS_MAX_REAUTH_MS: ${MS}\n",
		withZooKeeper + "      KAFKA_SSL_ENABLED_PROTOCOLS: ${VERSIONS}\n",
		withZooKeeper + "      KAFKA_SUPER_USERS: ${USERS}\n",
		composeOf("4.2.0", "listeners=INTERNAL://:9092,CONTROLLER://:9093,CLIENTS://:9094,"),
		composeOf("4.0.0", "log.segment.bytes=102400"),
		composeOf("3.9.2", "log.segment.bytes=13"),
	} {
		g := &gate{t: t, dir: t.TempDir()}
		g.write("config", config)
		g.write("gate.yaml", "name: g\nnodes: {b: {kind: broker, config-file: config}}\nsteps: [{for: 1s, assert: {kernel.served: 0}}]\n")
		if _, err := g.tryPlan(); !strings.Contains(fmt.Sprint(err), "config:") {
			t.Errorf("plan = %v, want an error with the line of:\n%s", err, config)
		}
	}
}

func TestAValueThatTheLabDefaultsIsADifferenceOrUnchecked(t *testing.T) {
	t.Parallel()
	g := newGate(t, withZooKeeper)
	g.write("config", withZooKeeper+"      KAFKA_MESSAGE_MAX_BYTES: ${BYTES}\n")
	g.expectDifferences("message.max.bytes added >${...}", "variables added >BYTES")
	g.removeAccepted()
	if p := g.plan(); len(p.Unchecked) != 1 {
		t.Errorf("unchecked = %q without accepted, want the value", p.Unchecked)
	}
}

func TestAGateWithoutItsOwnPolicyFailsOnceTheBrokerCompacts(t *testing.T) {
	t.Parallel()
	g := newGate(t, "max.connections=100\n")
	g.write("config", "max.connections=100\nlog.cleanup.policy=compact\n")
	g.expectDifferences("log.cleanup.policy added >compact")
	g.accept(g.plan().Untested.Differences.Edits())
	g.replace("100%}\n", "100%}\n    timeout: 3s\n")
	if output := g.run(1); !strings.Contains(output, "cleanup-policy:") {
		t.Errorf("output = %s, want the topic's key", output)
	}
}

func TestLongKafkaTakesTheRecordsOfAGateForACompactingBroker(t *testing.T) {
	needKafka(t)
	newGate(t, "log.cleanup.policy=compact\n").run(0, "--target=kafka")
}

func TestLongKafkaStopsWhatOnlyItsOwnValidationRefuses(t *testing.T) {
	needKafka(t)
	for edit, message := range map[string]string{
		"group.share.session.timeout.ms=10000":           "group.share.min.session.timeout.ms",
		"group.streams.session.timeout.ms=10000":         "group.streams.min.session.timeout.ms",
		"group.share.heartbeat.interval.ms=1000":         "group.share.min.heartbeat.interval.ms",
		"group.share.record.lock.duration.ms=2000":       "group.share.min.record.lock.duration.ms",
		"group.streams.num.standby.replicas=5":           "group.streams.max.standby.replicas",
		"group.coordinator.rebalance.protocols=consumer": "classic",
		"queued.max.request.bytes=52428800":              "socket.request.max.bytes",
		"log.retention.ms=0":                             "log.retention.ms",
		"log.cleaner.dedupe.buffer.size=1048576":         "at least 1MB",
	} {
		t.Run(edit, func(t *testing.T) {
			output := newGate(t, composeOf("4.4.0", edit)).run(2, "--target=kafka")
			if !strings.Contains(strings.Join(strings.Fields(output), " "), message) {
				t.Errorf("output = %s, want Kafka's message with %s", output, message)
			}
		})
	}
}

func TestARenamedListenerGivesItsDifferencesAndTheNewName(t *testing.T) {
	t.Parallel()
	g := newGate(t, withZooKeeper)
	g.write("config", strings.ReplaceAll(withZooKeeper, "OUT", "PUBLIC")+"      KAFKA_MAX_CONNECTIONS: 900\n")
	_, err := g.tryPlan()
	if strings.Count(fmt.Sprint(err), "listener: PUBLIC") != 2 {
		t.Fatalf("plan = %v, want the new name for both groups", err)
	}
	g.accept(err.Error() + "\n")
	g.replace("listener: OUT", "listener: PUBLIC")
	g.replace("listener: OUT", "listener: PUBLIC")
	g.expectNothingUnchecked()
}

func TestAnUnreadableFileGivesOneError(t *testing.T) {
	t.Parallel()
	g := newGate(t, withZooKeeper)
	_, broker, _ := strings.Cut(withZooKeeper, "  kafka:\n")
	for _, config := range []string{
		strings.Replace(withZooKeeper, `"]`, `"`, 1),
		withZooKeeper + "  second:\n" + broker,
		strings.Replace(withZooKeeper, "OUT:PLAINTEXT", "OTHER:PLAINTEXT", 1),
	} {
		g.write("config", config)
		if _, err := g.tryPlan(); err == nil || strings.Contains(err.Error(), "\n") {
			t.Errorf("plan = %v, want an error of one line", err)
		}
	}
}

func TestAWaiverEndsWithItsListener(t *testing.T) {
	t.Parallel()
	g := newGate(t, resource)
	g.replace("accepted:\n", "accepted:\n      listener.name.gone-9093.clients: none\n")
	g.expectDifferences("listener.name.gone-9093.clients removed none>")
}

func TestEquivalentSpellingsOfADeploymentMakeNoDifference(t *testing.T) {
	t.Parallel()
	brokers := withListener("name: apps, type: nodeport, configuration: {brokers: [{broker: 0, nodePort: 1}, {broker: 1, nodePort: 2}]}")
	ports := strings.Replace(withZooKeeper, `["9094:9094"]`, `["9094:9094", "1:2"]`+"\n    networks: [a, b]", 1)
	for _, c := range []struct{ config, old, replacement string }{
		{brokers, "{broker: 0, nodePort: 1}, {broker: 1, nodePort: 2}", "{nodePort: 2, broker: 1}, {broker: 0, nodePort: 1}"},
		{ports, `"9094:9094", "1:2"`, `{target: 2, published: 1}, 9094:9094/tcp`},
		{ports, "[a, b]", "{b: null, a: {}}"},
	} {
		g := newGate(t, c.config)
		g.write("config", strings.Replace(c.config, c.old, c.replacement, 1))
		g.expectDifferences()
	}
}

func TestAnEmptySectionIsTheSameAsNoneOrOneWithOnlyLabels(t *testing.T) {
	t.Parallel()
	with := func(configuration, service string) string {
		return withListener("name: apps, type: nodeport"+configuration) + "    template: {" + service + "}\n"
	}
	g := newGate(t, with("", ""))
	for _, config := range []string{
		with(", configuration: {}", "perPodService: {}"),
		with(", configuration: {bootstrap: {}}", "perPodService: {metadata: {}}"),
		with(", configuration: {bootstrap: {labels: {a: b}}}", "perPodService: {metadata: {labels: {a: b}}}"),
	} {
		g.write("config", config)
		g.expectNothingUnchecked()
	}
}

func TestAPoolsTemplateThatReplacesTheAnnotationsOfServicesIsADifference(t *testing.T) {
	t.Parallel()
	const shared = "    template: {perPodService: {metadata: {annotations: {internal: 'true'}}}}\n"
	const pool = "---\napiVersion: kafka.strimzi.io/v1\nkind: KafkaNodePool\n" +
		"metadata: {name: p, labels: {strimzi.io/cluster: shop}}\nspec:\n  roles: [broker]\n  replicas: 3\n"
	withAnnotations := newGate(t, resource+shared+pool)
	without := newGate(t, resource+pool)
	for _, template := range []string{"{}", "{pod: {}}", "{perPodService: {}}", "{perPodService: {metadata: {labels: {a: b}}}}"} {
		withAnnotations.write("config", resource+shared+pool+"  template: "+template+"\n")
		withAnnotations.expectDifferences("KafkaNodePool.p.template added >{}")
		without.write("config", resource+pool+"  template: "+template+"\n")
		without.expectNothingUnchecked()
	}
}

func TestADeploymentThatCannotBeReadWholeStaysUnchecked(t *testing.T) {
	t.Parallel()
	const pool = "---\napiVersion: kafka.strimzi.io/v1\nkind: KafkaNodePool\nmetadata: {name: p, labels: {strimzi.io/cluster: shop}}\nspec:\n"
	for _, config := range []string{
		withListener("name: apps, type: internal, x: &a {l: *a, r: *a, password: MARKER}"),
		resource + "    storage: {size: 1Gi, size: 2Gi}\n",
		resource + pool + "  {replicas: 1, replicas: 3}\n",
	} {
		g := newGate(t, config)
		g.expectNoMarker(g.tryPlan())
		if p := g.plan(); len(p.Unchecked) != 1 || len(p.Untested.Differences) > 0 {
			t.Errorf("unchecked = %q, want one line that no paste clears, for:\n%s", p.Unchecked, config)
		}
	}
}
