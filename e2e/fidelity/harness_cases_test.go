package fidelity

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This test checks the harness itself: every protocol and SASL mechanism works on both brokers.
func TestClientsConnectOverEveryProtocol(t *testing.T) {
	b := sharedPair(t)
	b.compare(t, "harness/protocols", func(t *testing.T, p *brokerProcess) any {
		p.createSCRAMUsers(t, "sam")
		observed := map[string]any{}
		for name, opts := range map[string]struct {
			listener string
			how      dialOptions
		}{
			"plaintext": {"PLAINTEXT", dialOptions{}}, "ssl": {"SSL", dialOptions{}}, "mutual": {"SSL", dialOptions{clientCert: true}},
			"plain": {"SASL_PLAINTEXT", dialOptions{user: "alice"}}, "plain over TLS": {"SASL_SSL", dialOptions{user: "alice"}},
			"scram 256": {"SASL_SSL", dialOptions{user: "sam", mechanism: "SCRAM-SHA-256"}},
			"scram 512": {"SASL_PLAINTEXT", dialOptions{user: "sam", mechanism: "SCRAM-SHA-512"}},
		} {
			req := kmsg.NewPtrDescribeClusterRequest()
			req.Version = 1
			observed[name] = p.view(p.dial(t, opts.listener, opts.how).mustExchange(t, req))
		}
		return observed
	})
}
