package lab

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestKcatProducesAndConsumesOverEveryProtocol(t *testing.T) {
	t.Parallel()
	harness.NeedKcat(t)
	b := harness.StartBroker(t)
	for _, protocol := range harness.Protocols() {
		t.Run(protocol, func(t *testing.T) {
			topic := "t-" + strings.ToLower(protocol)
			harness.MustRun(t, "one\ntwo\nthree\n", "kcat", b.KcatArgs(protocol, "-P", "-t", topic)...)
			got := harness.MustRun(t, "", "kcat", b.KcatArgs(protocol, "-C", "-t", topic, "-o", "beginning", "-e", "-q")...)
			if want := "one\ntwo\nthree\n"; got != want {
				t.Errorf("consumed %q, want %q", got, want)
			}
		})
	}
}

func TestMetadataAdvertisesTheClientsOwnListener(t *testing.T) {
	t.Parallel()
	harness.NeedKcat(t)
	b := harness.StartBroker(t)
	for _, protocol := range harness.Protocols() {
		got := harness.MustRun(t, "", "kcat", b.KcatArgs(protocol, "-L", "-J")...)
		var resp struct {
			Brokers []struct{ Name string } `json:"brokers"`
		}
		if err := json.Unmarshal([]byte(got), &resp); err != nil {
			t.Fatalf("%s: read kcat's answer: %v", protocol, err)
		}
		if len(resp.Brokers) != 1 || resp.Brokers[0].Name != b.Address(protocol) {
			t.Errorf("%s: brokers = %v, want only %s", protocol, resp.Brokers, b.Address(protocol))
		}
	}
}

func TestRecordsSurviveAKill(t *testing.T) {
	t.Parallel()
	harness.NeedKcat(t)
	b := harness.StartBroker(t)
	harness.MustRun(t, "kept\n", "kcat", b.KcatArgs("PLAINTEXT", "-P", "-t", "kept")...)
	b.Restart(t)
	got := harness.MustRun(t, "", "kcat", b.KcatArgs("PLAINTEXT", "-C", "-t", "kept", "-o", "beginning", "-e", "-q")...)
	if want := "kept\n"; got != want {
		t.Errorf("consumed %q after the kill, want %q", got, want)
	}
}

func TestAWrongPasswordIsRefused(t *testing.T) {
	t.Parallel()
	harness.NeedKcat(t)
	b := harness.StartBroker(t)
	args := b.KcatArgs("SASL_SSL", "-L", "-m", "5")
	args = append(args, "-X", "sasl.password=wrong")
	r := harness.Run(t, "", "kcat", args...)
	if r.Code == 0 || !strings.Contains(r.Stderr, "Invalid username or password") {
		t.Errorf("kcat with a wrong password: exit %d, said %q; want a failure that names the password", r.Code, r.Stderr)
	}
}

func TestAClientCertificateDeterminesThePrincipal(t *testing.T) {
	t.Parallel()
	harness.NeedKcat(t)
	b := harness.StartBroker(t)
	consumer := b.KcatArgs("SSL", "-C", "-t", "held", "-X", "ssl.certificate.location="+b.PKI.Client, "-X", "ssl.key.location="+b.PKI.ClientKey,
		"-X", "client.id=carols-kcat", "-X", "allow.auto.create.topics=true")
	harness.MustRun(t, "x\n", "kcat", b.KcatArgs("PLAINTEXT", "-P", "-t", "held")...)
	runInBackground(t, "kcat", consumer...)
	kit.Eventually(t, "carol's connection is listed with kcat's software name", func() bool {
		r := harness.Brokerlab(t, "connections", "list", "--bootstrap-server", b.Address("PLAINTEXT"), "--format", "json")
		return r.Code == 0 && strings.Contains(r.Stdout, "User:CN=carol,O=e2e") && strings.Contains(r.Stdout, "librdkafka")
	})
}
