package clients

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// loginAttempt is a client's security settings, and the port at which it tries them.
type loginAttempt struct {
	name      string
	port      int
	tls       *tls.Config
	mechanism sasl.Mechanism
	cause     string // a part of the reported cause
	remedy    string // a part of the reported remedy
}

// failedLogin is an element of failedLogins in the JSON of connections clients.
type failedLogin struct {
	Address, Cause, Remedy string
	Port, Count            int
}

func TestLongFailedLoginsAreCountedByAddressPortAndCause(t *testing.T) {
	kit.Long(t, "it starts several releases of Apache Kafka")
	for _, version := range []string{kafkaVersion, "3.9.1", "3.7.2"} {
		t.Run(version, func(t *testing.T) {
			k, mistakes := startKafkaForLogins(t, version)
			var want []failedLogin
			for i, mistake := range mistakes {
				want = append(want, mistake.mustFail(t, k, fmt.Sprint("127.0.0.", 11+i)))
			}
			t.Run("default level", func(t *testing.T) {
				log := saveLog(t, "logins-"+version, k.logged(), "kafka.authorizer.logger")
				checkFailedLogins(t, k.env, log, want)
			})
			t.Run("authorizer at DEBUG", func(t *testing.T) {
				checkFailedLogins(t, k.env, saveLog(t, "logins-debug-"+version, k.logged()), want)
			})
		})
	}
}

// startKafkaForLogins starts a node with a listener for each protocol, and returns the usual mistakes of its clients.
func startKafkaForLogins(t *testing.T, version string) (*auditedKafka, []loginAttempt) {
	t.Helper()
	env := buildAll(t)
	plaintext := kafkaListener{protocol: "PLAINTEXT", port: kit.FreePort()}
	ssl := kafkaListener{protocol: "SSL", port: kit.FreePort(), settings: []string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + env.pki.Server,
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + env.pki.CA, "ssl.client.auth=required",
	}}
	saslSSL := kafkaListener{protocol: "SASL_SSL", port: kit.FreePort(), settings: []string{
		"listener.name.sasl_ssl.sasl.enabled.mechanisms=SCRAM-SHA-256",
		"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	}}
	k := startAuditedKafka(t, env, version, []string{"alice"}, plaintext, ssl, saslSSL)
	saslPort := int(netip.MustParseAddrPort(k.address).Port())

	credential := kadm.UpsertSCRAM{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}
	altered, err := k.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{credential})
	must(t, err)
	must(t, altered.Error())
	k.resetTopics(t, "orders", 1, "orders") // a broker that has this topic has the earlier credential too

	trusted := trusting(t, env.pki.CA)
	right := scram.Auth{User: "alice", Pass: password}
	correct := loginAttempt{port: saslSSL.port, tls: trusted, mechanism: right.AsSha256Mechanism()}
	_, err = correct.try(t, "127.0.0.1")
	must(t, err)

	wrongPlain := plain.Auth{User: "alice", Pass: "wrong"}.AsMechanism()
	wrongSCRAM := scram.Auth{User: "alice", Pass: "wrong"}.AsSha256Mechanism()
	return k, []loginAttempt{
		{name: "wrong PLAIN password", port: saslPort, mechanism: wrongPlain, cause: "password", remedy: "password"},
		{name: "wrong SCRAM password", port: saslSSL.port, tls: trusted, mechanism: wrongSCRAM, cause: "credentials", remedy: "password"},
		{name: "unknown mechanism", port: saslPort, mechanism: right.AsSha512Mechanism(), cause: "SCRAM-SHA-512", remedy: "sasl.mechanism"},
		{name: "no SASL on a SASL port", port: saslPort, cause: "during SASL handshake", remedy: "security.protocol"},
		{name: "plaintext on a TLS port", port: ssl.port, cause: "handshake", remedy: "TLS"},
		{name: "TLS on a PLAINTEXT port", port: plaintext.port, tls: trusted, cause: "receive", remedy: "TLS"},
		{name: "TLS on a SASL_PLAINTEXT port", port: saslPort, tls: trusted, cause: "receive", remedy: "TLS"},
		{name: "unknown CA", port: ssl.port, tls: trusting(t, env.pki.UntrustedCA), cause: "handshake", remedy: "CA"},
		{name: "no client certificate", port: ssl.port, tls: trusted, cause: "handshake", remedy: "certificate"},
	}
}

func trusting(t *testing.T, authority string) *tls.Config {
	t.Helper()
	certificate, err := os.ReadFile(authority)
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	return &tls.Config{RootCAs: roots, ServerName: "localhost"}
}

// try sends a Metadata request from an address, and returns how many connections the client opened for it.
func (a *loginAttempt) try(t *testing.T, address string) (int, error) {
	t.Helper()
	var opened atomic.Int32
	dial := func(ctx context.Context, network, host string) (net.Conn, error) {
		opened.Add(1)
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
		if a.tls == nil {
			return dialer.DialContext(ctx, network, host)
		}
		secure := tls.Dialer{NetDialer: dialer, Config: a.tls}
		return secure.DialContext(ctx, network, host)
	}
	options := []kgo.Opt{kgo.SeedBrokers(fmt.Sprint("127.0.0.1:", a.port)), kgo.Dialer(dial), kgo.DisableClientMetrics()}
	if a.mechanism != nil {
		options = append(options, kgo.SASL(a.mechanism))
	}
	c, err := kgo.NewClient(options...)
	must(t, err)
	defer c.Close()
	err = c.Ping(t.Context())
	return int(opened.Load()), err
}

// mustFail tries twice, waits until Kafka has logged each connection, and returns what brokerlab must report.
func (a *loginAttempt) mustFail(t *testing.T, k *auditedKafka, address string) failedLogin {
	t.Helper()
	want := failedLogin{Address: address, Port: a.port, Cause: a.cause, Remedy: a.remedy}
	for range 2 {
		opened, err := a.try(t, address)
		if err == nil {
			t.Fatalf("%s: the request succeeded", a.name)
		}
		want.Count += opened
	}
	t.Logf("%s: %d connections from %s", a.name, want.Count, address)
	kit.Eventually(t, "Kafka logs each failure: "+a.name, func() bool {
		return strings.Count(k.logged(), "/"+address+" (channelId=") >= want.Count
	})
	return want
}

// checkFailedLogins runs "brokerlab connections clients" on a log file, and checks that it reports the failed logins in
// want. The want slice must be sorted by address.
func checkFailedLogins(t *testing.T, env *buildEnv, logFile string, want []failedLogin) {
	t.Helper()
	out, _ := env.brokerlab(t, 0, "connections", "clients", "--log", logFile, "--format", "json")
	var report struct{ FailedLogins []failedLogin }
	must(t, json.Unmarshal([]byte(out), &report))
	if len(report.FailedLogins) != len(want) {
		t.Fatalf("failedLogins = %+v, want %+v", report.FailedLogins, want)
	}
	slices.SortFunc(report.FailedLogins, func(a, b failedLogin) int { return strings.Compare(a.Address, b.Address) })
	for i, got := range report.FailedLogins {
		counted := got.Address == want[i].Address && got.Port == want[i].Port && got.Count == want[i].Count
		explained := strings.Contains(got.Cause, want[i].Cause) && strings.Contains(got.Remedy, want[i].Remedy)
		if !counted || !explained {
			t.Errorf("failed login = %+v, want %+v", got, want[i])
		}
	}
}
