package harness

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Broker is a running `brokerlab broker` with a listener for each security protocol on 127.0.0.1.
type Broker struct {
	*Process
	PKI  kit.PKI
	Dir  string
	port map[string]int // the port of each listener, by security protocol
}

// Protocols returns the security protocols of a Broker's listeners.
func Protocols() []string { return []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} }

// StartBroker starts a broker with extraProperties appended to its server.properties, and waits until it accepts
// connections.
func StartBroker(t *testing.T, extraProperties ...string) *Broker {
	t.Helper()
	dir := t.TempDir()
	pki, err := kit.NewPKI(dir, "e2e")
	if err != nil {
		t.Fatal(err)
	}
	b := &Broker{Dir: dir, PKI: pki, port: map[string]int{}}
	var listeners []string
	for _, protocol := range Protocols() {
		b.port[protocol] = kit.FreePort()
		listeners = append(listeners, fmt.Sprintf("%s://127.0.0.1:%d", protocol, b.port[protocol]))
	}
	config := []string{
		"node.id=1",
		"listeners=" + strings.Join(listeners, ","),
		"log.dirs=" + dir + "/data",
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + b.PKI.Server,
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + b.PKI.CA,
		"ssl.client.auth=requested",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret";`,
		`listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret";`,
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"kernel.accounting=auto",
	}
	properties := WriteFile(t, dir, "server.properties", strings.Join(append(config, extraProperties...), "\n")+"\n")
	b.Process = Start(t, "broker", "--properties", properties)
	b.AwaitReady(t)
	return b
}

// AwaitReady waits until b accepts connections. Checking one listener is enough, because the broker binds all listeners
// before it serves any.
func (b *Broker) AwaitReady(t *testing.T) {
	t.Helper()
	kit.Eventually(t, "the broker answers on "+b.Address("SASL_SSL"), func() bool {
		c, err := net.Dial("tcp", b.Address("SASL_SSL"))
		return err == nil && c.Close() == nil
	})
}

// Address returns the host and port of the listener for a security protocol.
func (b *Broker) Address(protocol string) string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(b.port[protocol]))
}

// Restart kills b with SIGKILL, to imitate a crash, and starts it again.
func (b *Broker) Restart(t *testing.T) {
	t.Helper()
	b.Stop(t, syscall.SIGKILL)
	b.Process = Start(t, "broker", "--properties", b.Dir+"/server.properties")
	b.AwaitReady(t)
}

// SCRAMProperties writes a client properties file that logs in over SASL_SSL with SCRAM-SHA-512, and returns its path.
func (b *Broker) SCRAMProperties(t *testing.T, user, password string) string {
	t.Helper()
	return WriteFile(t, b.Dir, user+"-scram.properties", strings.Join([]string{
		"security.protocol=SASL_SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=" + b.PKI.CA, "sasl.mechanism=SCRAM-SHA-512",
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="` + user + `" password="` + password + `";`,
	}, "\n")+"\n")
}

// ClientProperties writes a client properties file for protocol, and returns its path. With SASL, the client logs in as
// alice with PLAIN. If mTLS is set, it presents carol's certificate.
func (b *Broker) ClientProperties(t *testing.T, protocol string, mTLS bool) string {
	t.Helper()
	lines := []string{"security.protocol=" + protocol, "ssl.truststore.type=PEM", "ssl.truststore.location=" + b.PKI.CA}
	if strings.HasPrefix(protocol, "SASL") {
		lines = append(lines, "sasl.mechanism=PLAIN",
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="alice-secret";`)
	}
	if mTLS {
		lines = append(lines, "ssl.keystore.type=PEM", "ssl.keystore.location="+b.PKI.ClientStore)
	}
	return WriteFile(t, b.Dir, strings.ToLower(protocol)+"-client.properties", strings.Join(lines, "\n")+"\n")
}

// KcatArgs returns the arguments with which kcat connects to b over protocol, followed by extraArgs.
func (b *Broker) KcatArgs(protocol string, extraArgs ...string) []string {
	args := []string{"-b", b.Address(protocol), "-X", "security.protocol=" + protocol, "-X", "ssl.ca.location=" + b.PKI.CA}
	if strings.HasPrefix(protocol, "SASL") {
		args = append(args, "-X", "sasl.mechanisms=PLAIN", "-X", "sasl.username=alice", "-X", "sasl.password=alice-secret")
	}
	return append(args, extraArgs...)
}

// AuthorizerProperties returns the properties that turn on the authorizer. The anonymous user is a super user, so a
// plaintext client can manage the ACLs.
func AuthorizerProperties() []string {
	return []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}
}
