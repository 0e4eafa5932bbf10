//go:build linux

package authorization

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

const (
	root      = "root"     // a super user
	observer  = "observer" // a user whose requests test whether the controller has applied an ACL
	password  = "secret"
	userCount = 1000 // the users u0, u1 and so on; each set of ACLs gets its own user
)

func userName(i int) string { return fmt.Sprintf("u%d", i) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// commonProperties returns the properties that every node has. Nodes and the proxy connect to each other over plaintext
// listeners, as the super user ANONYMOUS.
func commonProperties() []string {
	var logins strings.Builder
	fmt.Fprintf(&logins, "user_%s=%q", root, password)
	fmt.Fprintf(&logins, " user_%s=%q", observer, password)
	for i := range userCount {
		fmt.Fprintf(&logins, " user_%s=%q", userName(i), password)
	}
	return []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS;User:" + root,
		"transaction.max.timeout.ms=7200000",
		"connections.max.idle.ms=7200000",
		"sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " + logins.String() + ";",
	}
}

// startBrokerlab runs a broker until the test ends, and returns its address.
func startBrokerlab(t *testing.T, properties ...string) string {
	t.Helper()
	properties = append(properties, "node.id=1", "listeners=SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name=SASL_PLAINTEXT")
	overrides := append(commonProperties(), properties...)
	config, err := broker.LoadConfig("", overrides, false) // no properties file, and not strict
	must(t, err)
	b, err := broker.New(config, broker.WithLog(slog.New(slog.DiscardHandler)))
	must(t, err)
	ended := make(chan error, 1)
	go func() { ended <- b.Serve(t.Context()) }()
	select {
	case err := <-ended:
		t.Fatalf("Serve = %v before the broker was ready", err)
	case <-b.Ready():
	}
	t.Cleanup(func() { must(t, <-ended) })
	return b.Addr("SASL_PLAINTEXT").String()
}

// kafkaCluster is a Kafka broker and a controller. They are separate processes, so that their logs show which of them
// performs an authorization check.
type kafkaCluster struct {
	clientAddr, internalAddr string // the SASL_PLAINTEXT and the PLAINTEXT listener
	brokerLog, controllerLog *os.File
}

// startKafka starts a controller and a broker of this Kafka version, and waits until the broker is up. It skips the
// test if that version or Java is not installed.
func startKafka(t *testing.T, version string) *kafkaCluster {
	t.Helper()
	addresses := testkafka.FreeAddresses(t, testkafka.Host, 3)
	k := &kafkaCluster{clientAddr: addresses[0], internalAddr: addresses[1]}
	controllerAddr := addresses[2]
	sharedProperties := strings.Join(commonProperties(), "\n") + `
controller.quorum.voters=2@` + controllerAddr + `
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
controller.quorum.append.linger.ms=0
broker.session.timeout.ms=120000
delegation.token.secret.key=secret
group.coordinator.append.linger.ms=0
log.cleaner.enable=false
num.io.threads=2
group.consumer.max.session.timeout.ms=7200000
group.consumer.session.timeout.ms=7200000
group.share.max.session.timeout.ms=7200000
group.share.session.timeout.ms=7200000
group.streams.max.session.timeout.ms=7200000
group.streams.session.timeout.ms=7200000
num.network.threads=1
log.index.size.max.bytes=4096
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
`
	if kafkahome.Before(version, 4, 0) {
		sharedProperties += "group.coordinator.rebalance.protocols=classic,consumer\n"
	}
	k.controllerLog = startNode(t, version, sharedProperties+"node.id=2\nprocess.roles=controller\nlisteners=CONTROLLER://"+controllerAddr)
	k.brokerLog = startNode(t, version, sharedProperties+"node.id=1\nprocess.roles=broker\nlisteners=SASL_PLAINTEXT://"+k.clientAddr+",PLAINTEXT://"+k.internalAddr)
	testenv.Eventually(t, "Kafka has started", func() bool {
		text, err := os.ReadFile(k.brokerLog.Name())
		must(t, err)
		return bytes.Contains(text, []byte("Kafka Server started"))
	})
	return k
}

// startNode runs a Kafka process until the test ends, and returns its log, open for reading.
func startNode(t *testing.T, version, properties string) *os.File {
	t.Helper()
	node := testkafka.New(t, version)
	node.DebugLoggers = []string{"authorizer"}
	node.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	node.Start(properties)
	log, err := os.Open(node.LogFile)
	must(t, err)
	t.Cleanup(func() {
		defer log.Close()
		select {
		case <-node.Exited:
			t.Error("Kafka exited by itself")
		default:
		}
	})
	return log
}

// readNewLogLines returns the authorizer's log lines that a node has written since the last call. It keeps only the
// lines about the generated users u0, u1 and so on.
func readNewLogLines(t *testing.T, file *os.File) string {
	t.Helper()
	text, err := io.ReadAll(file)
	must(t, err)
	return linesWith(string(text), "Principal = User:u")
}

// linesWith returns the lines of text that contain part.
func linesWith(text, part string) string {
	var lines strings.Builder
	for line := range strings.Lines(text) {
		if strings.Contains(line, part) {
			lines.WriteString(line)
		}
	}
	return lines.String()
}

// parseLogLines parses lines of Kafka's authorizer log, and fails the test if a line is not understood.
func parseLogLines(t *testing.T, entries string) *kafkalog.Log {
	t.Helper()
	if entries == "" {
		return &kafkalog.Log{}
	}
	stdinOnly := []string{"-"}
	log, err := kafkalog.Read(t.Context(), stdinOnly, strings.NewReader(entries), kafkalog.Options{})
	must(t, err)
	if log.NotUnderstood > 0 {
		t.Fatalf("log lines were not understood: %q", log.Examples)
	}
	return log
}
