package netlab

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestKafkaNodeGetsTheBrokerDefaults(t *testing.T) {
	t.Parallel()
	got := prepareFirstNode(t, "nodes: {k: {kind: kafka, expose: [29092]}}\nusers: {eve: {}}", "/k.sock")
	want := map[string]string{
		"process.roles":                    "broker,controller",
		"node.id":                          "1",
		"controller.quorum.voters":         "1@localhost:9990",
		"controller.listener.names":        "LAB_CONTROLLERS",
		"inter.broker.listener.name":       "LAB_BROKERS",
		"listeners":                        "PLAINTEXT://:9092,SSL://:9093,SASL_PLAINTEXT://:9094,SASL_SSL://:9095,EXPOSED_29092://:29092,LAB_BROKERS://localhost:9991,LAB_CONTROLLERS://localhost:9990",
		"advertised.listeners":             "PLAINTEXT://k:9092,SSL://k:9093,SASL_PLAINTEXT://k:9094,SASL_SSL://k:9095,EXPOSED_29092://127.0.0.1:29092,LAB_BROKERS://localhost:9991",
		"listener.security.protocol.map":   "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,EXPOSED_29092:PLAINTEXT,LAB_BROKERS:SSL,LAB_CONTROLLERS:SSL",
		"super.users":                      "User:admin;User:CN=k",
		"max.connections.per.ip.overrides": "127.0.0.1:2147483647",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_eve="eve-secret";`,
		"ssl.keystore.location":                               "HOME/tls/node-k.pem",
	}
	for key, value := range want {
		if got[key] != value {
			t.Errorf("%s = %q, want %q", key, got[key], value)
		}
	}
	if value, there := got["kernel.accounting"]; there {
		t.Errorf("kernel.accounting = %q: Kafka has no such config", value)
	}
}

func TestKafkaNodesOfAClusterAreItsQuorumVoters(t *testing.T) {
	t.Parallel()
	got := prepareFirstNode(t, `
nodes:
  a: {kind: kafka, cluster: c, addresses: [10.0.0.1, "fd00::1"], listeners: PLAINTEXT://:9990, config: {super.users: User:root, max.connections.per.ip.overrides: "10.0.0.1:7"}}
  b: {kind: kafka, cluster: c, addresses: 10.0.0.2}
  other: {kind: kafka}
`, "")
	want := map[string]string{
		"controller.quorum.voters":         "1@a:9991,2@b:9990",
		"listeners":                        "PLAINTEXT://:9990,LAB_BROKERS://:9992,LAB_CONTROLLERS://:9991",
		"advertised.listeners":             "PLAINTEXT://a:9990,LAB_BROKERS://a:9992",
		"super.users":                      "User:root;User:CN=a;User:CN=b",
		"max.connections.per.ip.overrides": "10.0.0.1:7,FD00::1:2147483647,10.0.0.2:2147483647",
		"offsets.topic.replication.factor": "2",
	}
	for key, value := range want {
		if got[strings.ToLower(key)] != value {
			t.Errorf("%s = %q, want %q", key, got[key], value)
		}
	}
}

func TestClientPropertiesListServersOfOnlyOneCluster(t *testing.T) {
	t.Parallel()
	lab, err := topology.Parse("lab.yaml", []byte("name: x\nusers: {eve: {}}\nnodes: {a: {kind: kafka, cluster: c}, b: {kind: broker}, c: {kind: kafka, cluster: c}, d: {kind: kafka}}"))
	if err != nil {
		t.Fatal(err)
	}
	dir := labDir(t.TempDir())
	if err := dir.writeClientProperties(lab); err != nil {
		t.Fatal(err)
	}
	if got := string(readFile(t, dir.propertiesPath("SSL", "eve"))); !strings.HasPrefix(got, "bootstrap.servers=a:9093,c:9093\n") {
		t.Errorf("eve.properties = %s, want the servers of the first node's cluster alone", got)
	}
}

func TestKafkaNodeUsesItsOwnJavaHome(t *testing.T) {
	java, folder := t.TempDir(), t.TempDir()
	if err := os.MkdirAll(filepath.Join(folder, "libs"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(folder, "libs", "kafka_2.13-"+kafkahome.Default+".jar"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	lab := parseLab(t, "\nnodes: {kafka1: {kind: kafka, home: "+folder+", env: {JAVA_HOME: "+java+"}}}\n")
	dir, state := labDir(t.TempDir()), &labState{Lab: lab}
	if err := (kafkaKind{}).prepare(dir, state, &lab.Nodes[0], ""); err != nil {
		t.Fatal(err)
	}
	p, err := kafkaKind{}.command(dir, state, &lab.Nodes[0])
	if err != nil || p.args[0] != filepath.Join(java, "bin", "java") {
		t.Fatalf("command = %v, %v, want the java of the node's JAVA_HOME", p.args, err)
	}
	first, err := p.setupCommands()
	if err != nil || len(first) != 1 || first[0][0] != p.args[0] {
		t.Errorf("before = %v, %v, want the same java", first, err)
	}
	if _, err := withKafkaHomes(t.Context(), lab); err == nil || !strings.Contains(err.Error(), java) {
		t.Errorf("withKafkaHomes = %v, want that there is no java in %s", err, java)
	}
}

// needKafka returns the home of a Kafka version. It skips the test if root, Java or that version is missing.
func needKafka(t *testing.T, version string) kafkahome.Home {
	t.Helper()
	testenv.NeedRoot(t)
	return testkafka.Need(t, version)
}

// javaContext returns a context whose timeout is long enough for a JVM on a busy machine.
func javaContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func TestApacheKafkaServesALabsUsersAndKeepsItsData(t *testing.T) {
	testenv.Long(t, "it starts and restarts Apache Kafka")
	for _, version := range []string{kafkahome.Default, "3.9.1", "3.8.1", "3.7.2"} {
		t.Run(version, func(t *testing.T) {
			needKafka(t, version)
			checkKafkaServesUsersAndKeepsData(t, version)
		})
	}
}

// checkKafkaServesUsersAndKeepsData runs this Kafka version in a lab. It checks that clients can produce and consume
// with PLAIN, SCRAM and a client certificate, that the records survive a kill and restart, and that the node's log
// shows both starts and no credentials.
func checkKafkaServesUsersAndKeepsData(t *testing.T, version string) {
	t.Helper()
	lab, err := Up(javaContext(t), parseLab(t, `
nodes:
  kafka1:
    kind: kafka
    version: `+version+`
    env: {KAFKA_HEAP_OPTS: -Xmx256m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer, max.connections.per.ip: 10}
subnets: {office: {cidr: [10.1.0.0/24, "fd00:1::/64"]}}
`), Options{})
	if err != nil {
		t.Fatalf("Up = %v, want nil", err)
	}
	defer takeDown(t, lab)
	node := lab.Nodes()[0]
	roots := x509.NewCertPool()
	pem, err := os.ReadFile(lab.CAFile())
	if err != nil || !roots.AppendCertsFromPEM(pem) {
		t.Fatalf("read the CA: %v", err)
	}
	cert, err := tls.LoadX509KeyPair(lab.UserPEM("admin"), lab.UserPEM("admin"))
	if err != nil {
		t.Fatal(err)
	}
	plainAuth := kgo.SASL(plain.Auth{User: "admin", Pass: "admin-secret"}.AsMechanism())
	scramAuth := kgo.SASL(scram.Auth{User: "admin", Pass: "admin-secret"}.AsSha512Mechanism())
	clientOptions := func(listener, source string, tlsConfig *tls.Config, login ...kgo.Opt) []kgo.Opt {
		port, portErr := node.Port(listener)
		if portErr != nil {
			t.Fatal(portErr)
		}
		dial := lab.Subnets()[0].Dialer(netip.MustParseAddr(source))
		dialer := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			c, dialErr := dial(ctx, network, address)
			if dialErr != nil || tlsConfig == nil {
				return c, dialErr
			}
			return tls.Client(c, tlsConfig), nil
		})
		return append(login,
			kgo.SeedBrokers("kafka1:"+itoa(int(port))), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(),
			kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), dialer)
	}
	tlsConfig := &tls.Config{RootCAs: roots, ServerName: "kafka1", MinVersion: tls.VersionTLS12}
	mutualTLS := tlsConfig.Clone()
	mutualTLS.Certificates = []tls.Certificate{cert}
	// Each call adds one record. The number is the total that the topic should then hold.
	produceAndConsume(t, 1, clientOptions("SASL_PLAINTEXT", "10.1.0.7", nil, plainAuth))
	produceAndConsume(t, 2, clientOptions("SASL_PLAINTEXT", "fd00:1::8", nil, scramAuth))
	produceAndConsume(t, 3, clientOptions("SSL", "fd00:1::9", mutualTLS))
	produceAndConsume(t, 4, clientOptions("SASL_SSL", "10.1.0.10", tlsConfig, scramAuth))
	if err = errors.Join(node.Kill(javaContext(t)), node.Start(javaContext(t))); err != nil {
		t.Fatal(err)
	}
	produceAndConsume(t, 5, clientOptions("SASL_PLAINTEXT", "10.1.0.7", nil, plainAuth))
	log, err := os.ReadFile(node.LogPath())
	if err != nil || strings.Count(string(log), kafkaReadyMessage) != 2 || strings.Contains(string(log), "storedKey") ||
		strings.Contains(string(log), "Config values:") {
		t.Errorf("the log, %v, does not have %q twice, or has credentials or all configs", err, kafkaReadyMessage)
	}
	status, err := node.Status(javaContext(t))
	if err != nil || status.Version != version {
		t.Errorf("version = %q, %v, want %s", status.Version, err, version)
	}
	// Kill the owner. The deferred takeDown checks that no process is left behind.
	st, err := lab.Inspect(javaContext(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(st.OwnerPID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

func TestThreeNodesOfKafka3KeepTheirDataWhenOneIsUpgradedToKafka4(t *testing.T) {
	testenv.Long(t, "it starts three nodes of Apache Kafka")
	needKafka(t, "3.9.1")
	newer := needKafka(t, kafkahome.Default)
	lab, err := Up(javaContext(t), parseLab(t, `
defaults:
  kafka:
    version: 3.9.1
    env: {KAFKA_HEAP_OPTS: -Xmx256m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1}
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
nodes: {kafka1: {kind: kafka, cluster: c}, kafka2: {kind: kafka, cluster: c}, kafka3: {kind: kafka, cluster: c}}
subnets: {office: {cidr: 10.1.0.0/24}}
`), Options{})
	if err != nil {
		t.Fatalf("Up = %v, want nil", err)
	}
	defer takeDown(t, lab)
	options := []kgo.Opt{
		kgo.SeedBrokers("kafka1:9094"), kgo.Dialer(lab.Subnets()[0].Dialer(netip.Addr{})),
		kgo.SASL(scram.Auth{User: "admin", Pass: "admin-secret"}.AsSha256Mechanism()),
		kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	}
	produceAndConsume(t, 1, options)
	// The restart returns once the node has logged its start, so each version has found its logging configuration.
	if err := lab.Nodes()[0].RestartKafka(javaContext(t), newer); err != nil {
		t.Fatal(err)
	}
	produceAndConsume(t, 2, options)
}

// produceAndConsume produces one record, and then consumes from the start until it has read total records.
func produceAndConsume(t *testing.T, total int, options []kgo.Opt) {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.DisableClientMetrics())...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx := javaContext(t)
	if err := client.ProduceSync(ctx, kgo.StringRecord("hello")).FirstErr(); err != nil {
		t.Fatalf("produce record %d: %v", total, err)
	}
	for n := 0; n < total; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			t.Fatalf("consume %d records: %v", total, err)
		}
		n += fetches.NumRecords()
	}
}
