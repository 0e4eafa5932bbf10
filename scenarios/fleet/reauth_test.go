package fleet_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// plainJAASConfig returns a sasl.jaas.config for PLAIN with the one user alice.
func plainJAASConfig(password string) string {
	return fmt.Sprintf("org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=%q;", password)
}

// startBrokerWithReauth starts a brokerlab broker whose SASL sessions expire after lifetime. It returns the broker and
// an admin client.
func startBrokerWithReauth(t *testing.T, lifetime time.Duration) (*broker.Broker, *kadm.Client) {
	t.Helper()
	g := NewWithT(t)
	pki := newTestPKI(t)
	key, err := x509.MarshalPKCS8PrivateKey(pki.server.PrivateKey)
	g.Expect(err).NotTo(HaveOccurred())
	keystorePath := filepath.Join(t.TempDir(), "server.pem")
	keyAndCertPEM := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pki.server.Certificate[0]})...)
	g.Expect(os.WriteFile(keystorePath, keyAndCertPEM, 0o600)).To(Succeed())
	b := admintest.Real(t, []string{
		"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0", "log.dirs=" + t.TempDir(),
		"metrics.listener=127.0.0.1:0", "ssl.keystore.type=PEM", "ssl.keystore.location=" + keystorePath,
		fmt.Sprint("connections.max.reauth.ms=", lifetime.Milliseconds()), "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=" + plainJAASConfig("a"),
		"listener.name.sasl_ssl.plain.sasl.jaas.config=" + plainJAASConfig("a"),
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()))
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(cl.Close)
	return b, kadm.NewClient(cl)
}

// metricByListener returns the positive values of b's metric with that name, by listener.
func metricByListener(t *testing.T, b *broker.Broker, name string) map[string]int64 {
	t.Helper()
	g := NewWithT(t)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.MetricsAddr().String()+"/metrics", http.NoBody)
	g.Expect(err).NotTo(HaveOccurred())
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	g.Expect(err).NotTo(HaveOccurred())
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	g.Expect(err).NotTo(HaveOccurred())
	values := map[string]int64{}
	for line := range strings.Lines(string(body)) {
		afterPrefix, ok := strings.CutPrefix(line, name+`{listener="`)
		listener, value, hasValue := strings.Cut(afterPrefix, `"} `)
		if !ok || !hasValue {
			continue
		}
		if n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64); err == nil && n > 0 {
			values[listener] = n
		}
	}
	return values
}

func TestClientsReauthenticateWhileTheyAreUp(t *testing.T) {
	// Clients re-authenticate at 95 % of the lifetime at the latest, which leaves 400 ms. A request that takes longer
	// may arrive after the session has expired.
	const lifetime, minReauths = 8 * time.Second, 2
	g := NewWithT(t)
	b, adm := startBrokerWithReauth(t, lifetime)
	setSCRAMPassword := func(password string, m kadm.ScramMechanism, users ...string) {
		var upserts []kadm.UpsertSCRAM
		for _, user := range users {
			upserts = append(upserts, kadm.UpsertSCRAM{User: user, Mechanism: m, Iterations: 4096, Password: password})
		}
		responses, err := adm.AlterUserSCRAMs(t.Context(), nil, upserts)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(responses.Error()).NotTo(HaveOccurred())
	}
	setSCRAMPassword("s", kadm.ScramSha256, "bob", "dave")
	setSCRAMPassword("s", kadm.ScramSha512, "carol")
	_, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t")
	g.Expect(err).NotTo(HaveOccurred())

	group := func(name string, count int, p fleet.Protocol, mechanism, user, password string) fleet.Group {
		return fleet.Group{
			Name: name, Count: count, Target: b.Addr(string(p)), Protocol: p, Listener: string(p),
			Mechanism: mechanism, Username: user, Password: password, Topic: "t", Every: 200 * time.Millisecond,
		}
	}
	busy := func(behaviour fleet.Behaviour, g fleet.Group) fleet.Group {
		g.Behaviour = behaviour
		return g
	}
	withoutReauth := busy(fleet.Metadata, group("old", 5, fleet.SASLPlaintext, fleet.ScramSHA256, "dave", "s"))
	withoutReauth.NoReauth = true
	began := time.Now()
	f := openFleet(t, fleet.Plan{Rate: 400, Groups: []fleet.Group{
		group("plain, idle", 100, fleet.SASLPlaintext, fleet.Plain, "alice", "a"),
		group("scram 256, idle", 100, fleet.SASLSSL, fleet.ScramSHA256, "bob", "s"),
		group("scram 512, idle", 50, fleet.SASLSSL, fleet.ScramSHA512, "carol", "s"),
		busy(fleet.Metadata, group("plain, busy", 20, fleet.SASLSSL, fleet.Plain, "alice", "a")),
		busy(fleet.Produce, group("scram 256, busy", 20, fleet.SASLPlaintext, fleet.ScramSHA256, "dave", "s")),
	}})
	g.Expect(f.FirstError()).NotTo(HaveOccurred())
	g.Expect(f.Add(t.Context(), fleet.Plan{Groups: []fleet.Group{withoutReauth}})).To(Succeed())

	g.Eventually(func() bool {
		for _, r := range f.Records() {
			if r.Outcome == fleet.Up && r.Reauths < minReauths {
				return false
			}
		}
		return true
	}, time.Minute, 10*time.Millisecond).Should(BeTrue())
	maxReauths := int64(time.Since(began)/(lifetime*85/100)) + 1
	for _, r := range f.Records() {
		switch {
		case r.Group == withoutReauth.Name && (r.Outcome != fleet.ClosedByBroker && r.Outcome != fleet.Reset || r.Reauths != 0):
			t.Errorf("%s client %d = %s, %d re-authentications; want ended by the broker, none", r.Group, r.Index, r.Outcome, r.Reauths)
		case r.Group != withoutReauth.Name && (r.Outcome != fleet.Up || r.Failures != 0 || r.Reauths > maxReauths):
			t.Errorf("%s client %d = %s (%s), %d failures, %d re-authentications; want up, 0, at most %d", r.Group, r.Index, r.Outcome, r.Error, r.Failures, r.Reauths, maxReauths)
		}
	}

	// After two passwords are changed, exactly the clients that use the old ones fail their next re-authentication.
	alterBrokerConfig(t, adm, "listener.name.sasl_plaintext.plain.sasl.jaas.config", plainJAASConfig("other"))
	setSCRAMPassword("other", kadm.ScramSha256, "bob")
	g.Eventually(f.UpCount, time.Minute, 10*time.Millisecond).Should(Equal(90))
	for _, r := range f.Records() {
		passwordChanged := r.Group == "plain, idle" || r.Group == "scram 256, idle"
		if passwordChanged && (r.Outcome != fleet.ReauthFailed || r.Phase != fleet.Reauthenticating || !strings.Contains(r.Error, "error code 58")) {
			t.Errorf("%s client %d = %s (%s): %s; want %s: error code 58", r.Group, r.Index, r.Outcome, r.Phase, r.Error, fleet.ReauthFailed)
		}
	}
	g.Expect(f.Stats().Outcomes).To(And(HaveKeyWithValue(fleet.ReauthFailed, 200), HaveKeyWithValue(fleet.Up, 90)))
	g.Expect(metricByListener(t, b, "kafka_server_socket_server_metrics_failed_reauthentication_total")).To(Equal(map[string]int64{"SASL_PLAINTEXT": 100, "SASL_SSL": 100}))

	// The broker and the clients count the same successes. Their counts stand still only when no client is up.
	alterBrokerConfig(t, adm, "listener.name.sasl_ssl.plain.sasl.jaas.config", plainJAASConfig("other"))
	setSCRAMPassword("other", kadm.ScramSha256, "dave")
	setSCRAMPassword("other", kadm.ScramSha512, "carol")
	g.Eventually(f.UpCount, time.Minute, 10*time.Millisecond).Should(BeZero())
	reauthsByListener := map[string]int64{}
	for _, r := range f.Records() {
		reauthsByListener[r.Listener] += r.Reauths
	}
	g.Expect(metricByListener(t, b, "kafka_server_socket_server_metrics_successful_reauthentication_total")).To(Equal(reauthsByListener))
	g.Expect(f.Latencies()[fleet.ReauthLatency].TotalCount()).To(BeEquivalentTo(f.Stats().Reauths))
}

// alterBrokerConfig sets a dynamic config of broker 1.
func alterBrokerConfig(t *testing.T, adm *kadm.Client, key, value string) {
	t.Helper()
	responses, err := adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}}, 1)
	if err != nil || responses[0].Err != nil {
		t.Fatalf("alter %s = %+v, %v", key, responses, err)
	}
}
