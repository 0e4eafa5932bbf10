package scenario

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	authorizerProperty = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
	onlySSL            = "listeners=SSL://:9093\ninter.broker.listener.name=SSL\n"
	nodeWithFile       = harness.OneTopic + harness.PlainSubnet + "nodes: {b: {kind: broker, config-file: server.properties}}\n"
	brokersMayAct      = "{principal: 'User:*', operation: CLUSTER_ACTION, resource: 'Cluster:kafka-cluster'}"
	untilWorking       = "steps: [{connect: a, until: {working: 100%}, timeout: 2m}]\n"

	productionProperties = `process.roles=broker,controller
node.id=7
controller.quorum.voters=7@kafka7.invalid:9093,8@kafka8.invalid:9093
controller.listener.names=CONTROLLER
listeners=CONTROLLER://:9093,INTERNAL://kafka7.invalid:9092,APPS://localhost:9094,MACHINES://0.0.0.0:9095
advertised.listeners=INTERNAL://kafka7.invalid:9092,APPS://localhost:9094,MACHINES://kafka7.invalid:443
listener.security.protocol.map=CONTROLLER:SSL,INTERNAL:SASL_SSL,APPS:SASL_PLAINTEXT,MACHINES:SSL
inter.broker.listener.name=INTERNAL
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.apps.sasl.enabled.mechanisms=PLAIN
listener.name.apps.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_etl="hunter2";
ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^CN=([^,]+),OU=Services$/$1/,DEFAULT
ssl.keystore.location=/nowhere/kafka7.jks
ssl.keystore.password=hunter2
super.users=User:kafka
metric.reporters=com.example.Reporter
default.replication.factor=3
offsets.topic.replication.factor=3
` + authorizerProperty
)

// onBothTargets runs a test on brokerlab's broker and, in the long tier, on Apache Kafka.
func onBothTargets(t *testing.T, test func(t *testing.T, target string)) {
	t.Helper()
	harness.NeedRoot(t)
	t.Run("brokerlab", func(t *testing.T) {
		t.Parallel()
		test(t, "--target=brokerlab")
	})
	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		kit.Long(t, "it starts Apache Kafka")
		harness.NeedKafka(t, "4.4.0")
		harness.HoldJVMSlot(t)
		test(t, "--target=kafka")
	})
}

// besideProperties writes a lab file beside a server.properties, and returns its path.
func besideProperties(t *testing.T, properties, lab string) string {
	t.Helper()
	dir := t.TempDir()
	harness.WriteFile(t, dir, "server.properties", properties)
	return harness.WriteFile(t, dir, "lab.yaml", lab)
}

// initGate writes a server.properties and the gate of lab init, and returns the gate's path and text.
func initGate(t *testing.T, properties string) (path, text string) {
	t.Helper()
	dir := t.TempDir()
	path = filepath.Join(dir, "gate.yaml")
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "init", "--properties", harness.WriteFile(t, dir, "server.properties", properties), "-o", path)
	return path, treeOf(t, dir)[path]
}

// treeOf returns the content of each file below a directory, and the modification time of each directory.
func treeOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		content := []byte(info.ModTime().String())
		if !info.IsDir() {
			content, err = os.ReadFile(path)
		}
		tree[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func TestTheGateOfAProductionConfigPassesAndListsKeysWithoutSecrets(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		gate, text := initGate(t, productionProperties)
		reports := t.TempDir()
		code, r := harness.RunScenarios(t, gate, target, "--report", reports)
		want := harness.ReplacedKey{Key: "ssl.keystore.password", Place: filepath.Dir(gate) + "/server.properties:16", Class: "machine"}
		if code != 0 || !slices.Contains(r.Scenarios[0].Replaced, want) {
			t.Fatalf("run = exit %d with %+v, want 0 and %v replaced", code, r, want)
		}
		files := treeOf(t, reports)
		if !strings.Contains(files[filepath.Join(reports, "report.html")], want.Key) {
			t.Errorf("the report lacks %s", want.Key)
		}
		if strings.Contains(fmt.Sprint(text, r, files), "hunter2") {
			t.Error("the gate, the result or the report has a password")
		}
	})
}

func TestOneConfigFileServesACluster(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		properties := strings.ReplaceAll(productionProperties, "factor=3", "factor=2")
		if target == "--target=kafka" { // so that no record is acknowledged unless the brokers replicate
			properties += "min.insync.replicas=2\n"
		}
		lab := besideProperties(t, properties, harness.OneTopic+harness.PlainSubnet+"acls: ["+harness.AliceWrites+"]\n"+
			"brokers: 2\ndefaults: {broker: {config-file: server.properties}}\n"+
			"clients: {a: {count: 2, app: java-producer, topic: t, user: alice}}\n"+untilWorking)
		if code, r := harness.RunScenarios(t, lab, target); code != 0 {
			t.Errorf("run = exit %d, want 0: %+v", code, r)
		}
	})
}

func TestALimitInTheConfigFileFailsItsGateWithItsLine(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		keys := []string{"max.connections"}
		if target == "--target=brokerlab" { // the only listener is not exempt, although it is the inter-broker listener
			keys = append(keys, "max.ssl.connections")
		}
		for _, key := range keys {
			gate, text := initGate(t, onlySSL+key+"=3\n")
			harness.WriteFile(t, filepath.Dir(gate), "gate.yaml", strings.Replace(text, "100%}", "100%}\n    timeout: 10s", 1))
			code, r := harness.RunScenarios(t, gate, target)
			harness.ExpectOnlyCause(t, code, r, harness.Cause{Kind: "limit", By: key, Step: 0})
			if message := r.Scenarios[0].Message; !strings.Contains(message, "server.properties:3") {
				t.Errorf("message = %s, want the file's line", message)
			}
		}
	})
}

func TestAGateDoesNotFollowAChangeThatRealClientsWouldNotFollow(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	for change, want := range map[string]int{
		"listener.security.protocol.map=APPS:SASL_SSL": 2,
		"sasl.enabled.mechanisms=SCRAM-SHA-256":        1,
	} {
		const properties = "listeners=APPS://:9092\nlistener.security.protocol.map=APPS:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n"
		gate, text := initGate(t, properties)
		harness.WriteFile(t, filepath.Dir(gate), "server.properties", properties+change)
		harness.WriteFile(t, filepath.Dir(gate), "gate.yaml", strings.Replace(text, "until:", "until: {failed: '> 0'}\n    assert:", 1))
		if got := harness.Brokerlab(t, "run", "--wait", "no", gate); got.Code != want {
			t.Errorf("run after %s = %+v, want exit %d", change, got, want)
		}
	}
}

func TestAGateNoticesAChangedMappingRule(t *testing.T) {
	t.Parallel()
	const properties = onlySSL + authorizerProperty + "ssl.client.auth=required\nsuper.users=User:kafka\n" +
		"ssl.principal.mapping.rules=RULE:^CN=broker.*$/kafka/,"
	for rules, cause := range map[string]harness.Cause{
		"RULE:^CN=([^,]+),OU=oops$/$1/,DEFAULT": {Kind: "acl", By: "WRITE TOPIC:ssl-events", Step: 0},
		"RULE:^CN=([^,]+),OU=oops$/$1/":         {Kind: "certificate", By: "ssl.principal.mapping.rules", Step: 0},
	} {
		gate, text := initGate(t, properties+"RULE:^CN=([^,]+),OU=apps$/$1/,DEFAULT")
		harness.WriteFile(t, filepath.Dir(gate), "server.properties", properties+rules)
		harness.WriteFile(t, filepath.Dir(gate), "gate.yaml", strings.Replace(text, "100%}", "100%}\n    timeout: 10s", 1))
		if code, r := harness.RunScenarios(t, gate); code != 1 || !slices.Contains(r.Scenarios[0].Steps[0].CauseDetails, cause) {
			t.Errorf("run with %s = exit %d, want 1 and the cause %v: %+v", rules, code, cause, r)
		} else if first := r.Scenarios[0].Steps[0].Causes[0]; !strings.Contains(first, "server.properties:6") {
			t.Errorf("first cause with %s = %q, want the line of the rules", rules, first)
		}
	}
}

// pathKeys returns the keys of Kafka's config table that name a file or a directory, and those of its bundled plugins.
func pathKeys(t *testing.T) []string {
	t.Helper()
	var table []struct{ Name, Type string }
	text, err := os.ReadFile("../../internal/kafka/kafkaconfig/broker-4.4.0.json")
	if err != nil || json.Unmarshal(text, &table) != nil || len(table) == 0 {
		t.Fatal("read the config table:", err)
	}
	keys := []string{"kafka.csv.metrics.dir", "rsm.config.dir", "listener.name.ssl.ssl.keystore.location"}
	for _, c := range table {
		if slices.Contains([]string{".dir", ".dirs", ".location", ".file", ".path", ".cmd"}, filepath.Ext(c.Name)) && c.Type != "INT" {
			keys = append(keys, c.Name)
		}
	}
	return keys
}

func TestALabWritesToNoPathOfItsConfigFile(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		data := t.TempDir()
		harness.WriteFile(t, data, ".lock", "")
		properties := onlySSL + "kafka.metrics.reporters=kafka.metrics.KafkaCSVMetricsReporter\nkafka.csv.metrics.reporter.enabled=true\n" +
			"remote.log.storage.system.enable=true\n" + strings.Join(append(pathKeys(t), ""), "="+data+"\n")
		before := treeOf(t, data)
		gate, _ := initGate(t, properties)
		if code, r := harness.RunScenarios(t, gate, target); code != 0 {
			t.Errorf("run = exit %d, want 0: %+v", code, r)
		}
		if after := treeOf(t, data); !maps.Equal(before, after) {
			t.Errorf("the directory has %v, want it unchanged", slices.Collect(maps.Keys(after)))
		}
	})
}

func TestADirectoryOfSetIsUsedAlthoughTheConfigFileHasItToo(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	gate, _ := initGate(t, "log.dirs="+data)
	code, r := harness.RunScenarios(t, gate, "--set", "log.dirs="+data)
	if _, err := os.Stat(filepath.Join(data, "meta.properties")); code != 0 || err != nil {
		t.Errorf("run = exit %d, %v, want 0 and data in the directory: %+v", code, err, r)
	}
}

func TestAControllerListenerUnderConfigIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		lab := harness.WriteFile(t, t.TempDir(), "s.yaml", harness.OneTopic+harness.PlainSubnet+
			"nodes: {b: {kind: broker, config: {listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093', controller.listener.names: CONTROLLER,\n"+
			"  listener.security.protocol.map: 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT'}}}\n"+
			"clients: {a: {count: 1, app: java-producer, topic: t}}\n"+untilWorking)
		if code, r := harness.RunScenarios(t, lab, target); code != 0 {
			t.Errorf("run = exit %d, want 0: %+v", code, r)
		}
	})
}

func TestTheLabsDefaultsGiveNoAccessUnderAConfigFile(t *testing.T) {
	t.Parallel()
	anonymous := besideProperties(t, onlySSL+authorizerProperty, nodeWithFile+"acls: ["+harness.AliceWrites+"]\n"+
		"clients: {a: {count: 1, behaviour: produce, "+harness.AsAlice+"}}\n"+
		"steps: [{connect: a, until: {responses: '> 0'}, timeout: 2m, assert: {denied: 0}}]\n")
	if code, r := harness.RunScenarios(t, anonymous); code != 1 || !strings.Contains(r.Scenarios[0].Message, "User:ANONYMOUS") {
		t.Errorf("run without ssl.client.auth = exit %d, want 1 for User:ANONYMOUS: %+v", code, r)
	}
	for superUsers, want := range map[string]int{"": 2, "super.users=User:admin": 0} {
		admin := besideProperties(t, "listeners=SASL_SSL://:9093,PLAINTEXT://:9092\nsasl.enabled.mechanisms=PLAIN\n"+authorizerProperty+superUsers,
			nodeWithFile+"acls: ["+brokersMayAct+"]\nclients: {a: {count: 1, app: java-producer, topic: t, user: admin}}\n"+untilWorking)
		if code, r := harness.RunScenarios(t, admin); code != want || len(r.Scenarios[0].Unchecked) != want/2 {
			t.Errorf("run as admin with %q = exit %d, want %d: %+v", superUsers, code, want, r)
		}
	}
}

func TestAReadableStoreStaysUntilItsKeyIsEmptied(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		pki, err := kit.NewPKI(t.TempDir(), "Example")
		if err != nil {
			t.Fatal(err)
		}
		properties := onlySSL + "ssl.keystore.type=PEM\nssl.keystore.location=" + pki.Server
		code, r := harness.RunScenarios(t, target, besideProperties(t, properties, nodeWithFile+"clients: {a: {count: 1}}\n"+
			"steps: [{connect: a, until: {failed: '> 0'}, timeout: 2m, assert: {connected: 1}}]\n"))
		harness.ExpectOnlyCause(t, code, r, harness.Cause{Kind: "certificate", By: "ssl.keystore.location", Step: 0})
		gate, _ := initGate(t, properties)
		if code, r = harness.RunScenarios(t, gate, target); code != 0 {
			t.Errorf("run of the gate = exit %d, want 0: %+v", code, r)
		}
	})
}

func TestCheckLogsInOnlyOnTheListenersOfTheConfigFile(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		for properties, want := range map[string]int{productionProperties: 0, onlySSL + authorizerProperty: 2} {
			lab := besideProperties(t, properties, "name: "+harness.LabName("own")+"\n"+harness.PlainSubnet+"topics: {t: {}}\nacls: ["+harness.AliceWrites+"]\n"+
				"nodes: {b: {kind: broker, config-file: server.properties}}\n"+
				`expect: [{principal: "User:alice", from: 10.1.0.1, resource: "Topic:t", operations: {WRITE: allow, READ: deny}}]`)
			if got := harness.Brokerlab(t, "check", lab, target); got.Code != want {
				t.Errorf("check = %+v, want exit %d", got, want)
			}
		}
	})
}
