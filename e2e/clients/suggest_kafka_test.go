package clients

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// auditedKafka is an Apache Kafka node that logs every decision of its authorizer. It allows everything until resources get ACLs.
type auditedKafka struct {
	env     *buildEnv
	dir     string
	address string
	log     *kit.Log
	client  *kgo.Client // of the super user
	admin   *kadm.Client
}

func (k *auditedKafka) write(t *testing.T, name string, lines ...string) string {
	t.Helper()
	path := filepath.Join(k.dir, name)
	must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// kafkaListener is a further listener of an auditedKafka. Its name is its protocol.
type kafkaListener struct {
	protocol string
	port     int
	settings []string
}

// startAuditedKafka starts a single-node Apache Kafka that logs its authorizer decisions, and connects an admin client.
// Each of the users can log in with PLAIN. Resources without ACLs are open to everyone.
func startAuditedKafka(t *testing.T, env *buildEnv, version string, users []string, extraListeners ...kafkaListener) *auditedKafka {
	t.Helper()
	kafka := kit.NeedKafka(t, version)
	kafka.Java = kit.JavaForSASL(t, version)
	k := &auditedKafka{env: env, dir: t.TempDir(), address: fmt.Sprint("127.0.0.1:", kit.FreePort())}
	controller := fmt.Sprint("127.0.0.1:", kit.FreePort())
	var accounts strings.Builder
	for _, user := range append(users, "admin") {
		fmt.Fprintf(&accounts, " user_%s=%q", user, password)
	}
	settings := kafkaOnlyProperties()
	listeners := []string{"SASL_PLAINTEXT://" + k.address, "CONTROLLER://" + controller}
	for _, l := range extraListeners {
		listeners = append(listeners, fmt.Sprint(l.protocol, "://127.0.0.1:", l.port))
		settings = append(settings, l.settings...)
	}
	config := k.write(t, "server.properties", append(settings,
		"node.id=1", "controller.quorum.voters=1@"+controller, "listeners="+strings.Join(listeners, ","),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"inter.broker.listener.name=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainModule("admin")+accounts.String()+";",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
		"allow.everyone.if.no.acl.found=true", "group.initial.rebalance.delay.ms=0", "log.cleaner.dedupe.buffer.size=2097152", "log.dirs="+k.dir+"/data")...)
	k.write(t, "admin.properties", loginSettings("", "admin")...)
	const layout = "[%d] %p %m (%c)%n"
	options := append(kit.QuickJVM(), "-Xmx512m",
		"-Dlog4j2.configurationFile="+k.write(t, "log4j2.properties", "appender.out.type=Console", "appender.out.name=out",
			"appender.out.layout.type=PatternLayout", "appender.out.layout.pattern="+layout, "rootLogger.level=info", "rootLogger.appenderRef.out.ref=out",
			"logger.audit.name=kafka.authorizer.logger", "logger.audit.level=debug"))
	if strings.HasPrefix(version, "3.") {
		options = append(options, "-Dlog4j.configuration=file:"+k.write(t, "log4j.properties", "log4j.rootLogger=INFO,out",
			"log4j.appender.out=org.apache.log4j.ConsoleAppender", "log4j.appender.out.layout=org.apache.log4j.PatternLayout",
			"log4j.appender.out.layout.ConversionPattern="+layout, "log4j.logger.kafka.authorizer.logger=DEBUG"))
	}
	_, k.log = kafka.Start(t, config, options)
	var err error
	k.client, err = kgo.NewClient(kgo.SeedBrokers(k.address), kgo.SASL(plain.Auth{User: "admin", Pass: password}.AsMechanism()))
	must(t, err)
	t.Cleanup(k.client.Close)
	k.admin = kadm.NewClient(k.client)
	return k
}

func plainModule(user string) string {
	return fmt.Sprintf("org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q", user, password)
}

// loginSettings returns the properties of a Java client, each with a prefix.
func loginSettings(prefix, user string) []string {
	return []string{
		prefix + "security.protocol=SASL_PLAINTEXT",
		prefix + "sasl.mechanism=PLAIN",
		prefix + "sasl.jaas.config=" + plainModule(user) + ";",
	}
}

// brokerlab runs the brokerlab binary with args and returns its output. It fails t unless the binary exits with the
// given status.
func (env *buildEnv) brokerlab(t *testing.T, wantStatus int, args ...string) (stdout, stderr string) {
	t.Helper()
	var messages bytes.Buffer
	cmd := exec.CommandContext(t.Context(), env.brokerBinary, args...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if got := cmd.ProcessState.ExitCode(); got != wantStatus {
		t.Fatalf("brokerlab %v = status %d (%v), want %d\n%s%s", args, got, err, wantStatus, out, &messages)
	}
	return string(out), messages.String()
}

// acls runs brokerlab acls and returns its standard output.
func (k *auditedKafka) acls(t *testing.T, args ...string) string {
	t.Helper()
	out, _ := k.env.brokerlab(t, 0, append([]string{"acls"}, args...)...)
	return out
}

// logged returns the complete lines of the log.
func (k *auditedKafka) logged() string {
	text := k.log.String()
	return text[:strings.LastIndexByte(text, '\n')+1]
}

// saveLog writes a log, without the lines of some loggers, to a file that go test -artifacts keeps. It returns the value for --log.
func saveLog(t *testing.T, name, text string, without ...string) string {
	t.Helper()
	var kept bytes.Buffer
	for entry := range strings.Lines(text) {
		wrote := func(logger string) bool { return strings.HasSuffix(entry, "("+logger+")\n") }
		if !slices.ContainsFunc(without, wrote) {
			kept.WriteString(entry)
		}
	}
	path := filepath.Join(t.ArtifactDir(), name+".log")
	must(t, os.WriteFile(path, kept.Bytes(), 0o600))
	return "1=" + path
}

const csvHeader = "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host"

func (k *auditedKafka) writeACLs(t *testing.T, name string, rows []string) string {
	t.Helper()
	return k.write(t, name, append([]string{csvHeader}, rows...)...)
}

// setACLs replaces all ACLs by rows of a CSV file, and waits until the broker has them.
func (k *auditedKafka) setACLs(t *testing.T, rows ...string) {
	t.Helper()
	_, err := k.admin.DeleteACLs(t.Context(), everyACL())
	must(t, err)
	k.awaitACLs(t, 0)
	properties := filepath.Join(k.dir, "server.properties") // it shows that no ACL can lock out the super user
	k.acls(t, append([]string{"import", "--yes", "--properties", properties, k.writeACLs(t, "acls.csv", rows)}, k.live()...)...)
	k.awaitACLs(t, len(rows))
}

func (k *auditedKafka) awaitACLs(t *testing.T, want int) {
	t.Helper()
	kit.Eventually(t, fmt.Sprint("the broker has ", want, " ACLs"), func() bool {
		described, err := k.admin.DescribeACLs(t.Context(), everyACL())
		return err == nil && len(described[0].Described) == want
	})
}

func everyACL() *kadm.ACLBuilder {
	return kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations(kadm.OpAny).Allow().AllowHosts().Deny().DenyHosts()
}

func (k *auditedKafka) live() []string {
	return []string{"--bootstrap-server", k.address, "--command-config", filepath.Join(k.dir, "admin.properties")}
}

// resetTopics deletes the topics with a prefix, and with them their committed offsets. It then creates the given ones, and
// writes records to the first.
func (k *auditedKafka) resetTopics(t *testing.T, prefix string, records int, names ...string) {
	t.Helper()
	kit.Eventually(t, "the topics of "+prefix+" are gone", func() bool {
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), k.client)
		must(t, err)
		old := slices.DeleteFunc(metadata.Topics, func(topic kmsg.MetadataResponseTopic) bool { return !strings.HasPrefix(*topic.Topic, prefix) })
		for _, topic := range old {
			_, err = k.admin.DeleteTopics(t.Context(), *topic.Topic)
			must(t, err)
		}
		return len(old) == 0
	})
	if len(names) == 0 {
		return
	}
	created, err := k.admin.CreateTopics(t.Context(), 1, 1, nil, names...)
	must(t, err)
	must(t, created.Error())
	producer, err := kgo.NewClient(append(k.client.Opts(), kgo.UnknownTopicRetries(-1))...) // the old client knows the old topic ID
	must(t, err)
	defer producer.Close()
	for range records {
		must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: names[0], Value: []byte("v")}).FirstErr())
	}
}
