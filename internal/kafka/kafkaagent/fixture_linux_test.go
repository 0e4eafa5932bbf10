package kafkaagent

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

const nobody = 65534

// The listeners of a test's Kafka. Those named CUSTOM have a custom principal builder.
var protocols = map[string]string{
	"PLAIN": "PLAINTEXT", "TLS": "SSL", "SASL": "SASL_SSL", "CONTROLLER": "PLAINTEXT", "CUSTOMTLS": "SSL", "CUSTOMSASL": "SASL_PLAINTEXT",
}

const properties = `
node.id=7
process.roles=broker,controller
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAIN
log.cleaner.enable=false
ssl.keystore.type=PEM
ssl.keystore.location=server.pem
ssl.truststore.type=PEM
ssl.truststore.location=trusted.pem
ssl.client.auth=requested
ssl.principal.mapping.rules=RULE:^CN=(.*),O=Test$/$1/L
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,OAUTHBEARER
connections.max.reauth.ms=3600000
listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="secret";
listener.name.sasl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.sasl.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
  unsecuredLoginStringClaim_sub="broker";
listener.name.customsasl.sasl.enabled.mechanisms=PLAIN
listener.name.customsasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="secret";
listener.name.customsasl.principal.builder.class=Builder
listener.name.customtls.principal.builder.class=Builder
log4j.rootLogger=INFO,out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.SimpleLayout
`

// kafka is a test fixture: an Apache Kafka process that is both broker and controller.
type kafka struct {
	version, java string   // the Kafka version and the java executable
	options       []string // JVM options
	isolated      bool     // run Kafka as the user "nobody", in its own mount, PID and network namespaces

	pid          int
	dir          string
	addresses    map[string]netip.AddrPort
	certificates map[string]tls.Certificate
}

func kafkaDir() string { return cmp.Or(os.Getenv("BROKERLAB_KAFKA_DIR"), "../../../build/kafka") }

// javas maps a major version to its java: the one in PATH and those in /usr/lib/jvm.
func javas() map[int]string {
	found := map[int]string{}
	programs := must(filepath.Glob("/usr/lib/jvm/*/bin/java"))
	if java, err := exec.LookPath("java"); err == nil {
		programs = append(programs, must(filepath.EvalSymlinks(java)))
	}
	for _, java := range programs {
		release, _ := os.ReadFile(filepath.Join(filepath.Dir(java), "..", "release"))
		_, value, _ := strings.Cut(string(release), `JAVA_VERSION="`)
		var major int
		if _, err := fmt.Sscanf(value, "%d", &major); err == nil && major >= 11 {
			found[major] = java
		}
	}
	return found
}

// startKafka formats the storage of an Apache Kafka process, starts it, and waits until it is ready. The process is
// killed when the test ends.
func startKafka(t *testing.T, k kafka) *kafka {
	t.Helper()
	testenv.Long(t, "starts Apache Kafka")
	k.version = cmp.Or(k.version, "4.4.0")
	k.java = cmp.Or(k.java, "java")
	testenv.NeedPrograms(t, k.java, "javac")
	libs := must(filepath.Abs(filepath.Join(kafkaDir(), k.version, "libs")))
	if _, err := os.Stat(libs); err != nil {
		t.Skip("missing dependency: Apache Kafka " + k.version)
	}
	k.dir = must(os.MkdirTemp(shared, "kafka")) //nolint:usetesting // t.TempDir is not accessible to the other user that Kafka may run as
	k.configure(t)
	run(t, "javac", "-proc:none", "--release", "11", "-cp", libs+"/*", "-d", k.dir, "testdata/Builder.java")
	java := []string{k.java, "-Xmx256m", "-XX:+UseG1GC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Dlog4j2.level=INFO"}
	if strings.HasPrefix(k.version, "3.") {
		java = append(java, "-Dlog4j.configuration=file:server.properties")
	}
	format := exec.Command(k.java, "-XX:TieredStopAtLevel=1", "-cp", libs+"/*:.", "kafka.tools.StorageTool", "format", "-c", "server.properties",
		"-t", "MkU3OEVBNTcwNTJENDM2Qk", "--add-scram", "SCRAM-SHA-256=[name=carol,password=secret]")
	format.Dir = k.dir
	if out, err := format.CombinedOutput(); err != nil {
		t.Fatalf("format: %v\n%s", err, out)
	}
	command := slices.Concat(java, k.options, []string{"-cp", libs + "/*:.", "kafka.Kafka", "server.properties"})
	if k.isolated {
		command = k.isolate(t, libs, slices.Concat(java, k.options, []string{"-cp", "libs/*:.", "kafka.Kafka", "server.properties"}))
	}
	cmd := exec.Command(command[0], command[1:]...)
	log := must(os.Create(filepath.Join(k.dir, "log")))
	defer log.Close()
	cmd.Dir = k.dir
	cmd.Stdout, cmd.Stderr = log, log
	check(t, cmd.Start())
	k.pid = cmd.Process.Pid
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if !k.isolated {
			_ = os.Remove(fmt.Sprintf("/tmp/.java_pid%d", k.pid))
		}
		const tailBytes = 3000
		output := k.log()
		if t.Failed() {
			t.Log(output[max(0, len(output)-tailBytes):])
		}
	})
	for _, step := range []string{"Starting controller", "Kafka Server started"} {
		testenv.Eventually(t, step, func() bool { return strings.Contains(k.log(), step) })
	}
	if k.isolated {
		// k.pid is the wrapper that creates the namespaces. The JVM is its only child.
		children := must(os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", k.pid)))
		k.pid = must(strconv.Atoi(strings.TrimSpace(string(children))))
	}
	return &k
}

// isolate wraps a command so that it runs as in a container, with a small /tmp of its own.
func (k *kafka) isolate(t *testing.T, libs string, command []string) []string {
	t.Helper()
	run(t, "chown", "-R", strconv.Itoa(nobody), k.dir)
	const script = `set -e; mkdir libs; mount --bind "$0" libs; mount --rbind . /mnt; cd /mnt; mount -t tmpfs -o size=5m tmpfs /tmp
		ip link set lo up; exec setpriv --reuid 65534 --regid 65534 --clear-groups --pdeathsig KILL "$@"`
	return append([]string{"unshare", "--mount", "--pid", "--net", "--mount-proc", "--kill-child", "sh", "-c", script, libs}, command...)
}

func (k *kafka) log() string { return string(must(os.ReadFile(filepath.Join(k.dir, "log")))) }

// configure picks a free port for each listener, creates self-signed certificates, and writes server.properties and the
// PEM files to k.dir.
func (k *kafka) configure(t *testing.T) {
	t.Helper()
	k.addresses = map[string]netip.AddrPort{}
	k.certificates = map[string]tls.Certificate{}
	// Derive a loopback address from the PID, so that other test processes do not take the chosen ports.
	host := netip.AddrFrom4([4]byte{127, 28, byte(os.Getpid() >> 8), byte(os.Getpid()) | 1})
	var listeners, protocolMap []string
	for name, protocol := range protocols {
		l := must(net.Listen("tcp", host.String()+":0"))
		defer l.Close() //nolint:gocritic // all listeners stay open until the function returns, so that their ports differ
		k.addresses[name] = netip.MustParseAddrPort(l.Addr().String())
		listeners = append(listeners, name+"://"+l.Addr().String())
		protocolMap = append(protocolMap, name+":"+protocol)
	}
	var trustedPEM, serverPEM []byte
	for name, organization := range map[string]string{"server": "Test", "Alice": "Test", "unmapped": "Other"} {
		c := testenv.Certificate(t, &x509.Certificate{
			SerialNumber: big.NewInt(4660), NotAfter: notAfter,
			Subject: pkix.Name{CommonName: name, Organization: []string{organization}},
		}, nil)
		k.certificates[name] = c
		trustedPEM = append(trustedPEM, testenv.CertificatePEM(c.Leaf)...)
		if name == "server" {
			serverPEM = []byte(testenv.KeyPEM(t, c) + testenv.CertificatePEM(c.Leaf))
		}
	}
	config := fmt.Appendf(nil, "%slog.dirs=data\nlisteners=%s\nlistener.security.protocol.map=%s\ncontroller.quorum.voters=7@%s\n",
		properties, strings.Join(listeners, ","), strings.Join(protocolMap, ","), k.addresses["CONTROLLER"])
	for name, content := range map[string][]byte{"server.properties": config, "server.pem": serverPEM, "trusted.pem": trustedPEM} {
		check(t, os.WriteFile(filepath.Join(k.dir, name), content, 0o600))
	}
}

var notAfter = time.Now().Add(24 * time.Hour).Truncate(time.Second)

// client is one connection to a test's Kafka.
type client struct {
	net.Conn
	t *testing.T
}

func (k *kafka) dial(t *testing.T, listener string) client {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}} // once bound, no two connections share a client port
	conn := must(dialer.Dial("tcp", k.addresses[listener].String()))
	t.Cleanup(func() { conn.Close() })
	return client{conn, t}
}

func (c client) address() netip.AddrPort { return netip.MustParseAddrPort(c.LocalAddr().String()) }

func (c client) tls(certificates ...tls.Certificate) client {
	conn := tls.Client(c.Conn, &tls.Config{ServerName: "kafka.test", InsecureSkipVerify: true, Certificates: certificates})
	check(c.t, conn.Handshake())
	return client{conn, c.t}
}

func (c client) request(req kmsg.Request) kmsg.Response {
	check(c.t, c.SetDeadline(time.Now().Add(testenv.Timeout)))
	must(c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)))
	var size int32
	check(c.t, binary.Read(c, binary.BigEndian, &size))
	var body bytes.Buffer
	_, err := io.CopyN(&body, c, int64(size))
	resp := req.ResponseKind()
	check(c.t, errors.Join(err, resp.ReadFrom(body.Bytes()[4:])))
	return resp
}

func (c client) software(name string) client {
	c.request(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: name, ClientSoftwareVersion: "1.2"})
	return c
}

func (c client) saslHandshake(mechanism string) client {
	c.request(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism})
	return c
}

func (c client) sasl(mechanism sasl.Mechanism) client {
	c.saslHandshake(mechanism.Name())
	session, token, err := mechanism.Authenticate(c.t.Context(), "")
	for done := false; !done && err == nil; {
		resp, _ := c.request(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: token}).(*kmsg.SASLAuthenticateResponse)
		if resp.ErrorCode != 0 {
			c.t.Fatalf("SASL: error %d", resp.ErrorCode)
		}
		done, token, err = session.Challenge(resp.SASLAuthBytes)
	}
	check(c.t, err)
	return c
}
