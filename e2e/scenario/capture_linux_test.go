package scenario

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestACaptureHasRequestsButNoPassword(t *testing.T) {
	t.Parallel()
	harness.NeedEveryFeature(t)
	const password = "marker-of-a-password"
	for family, cidr := range map[string]string{"IPv4": "10.1.0.0/24", "IPv6": "fd00:1::/64"} {
		t.Run(family, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := harness.WriteFile(t, dir, "s.yaml", "name: capture\n"+harness.SingleBroker+
				"subnets: {dc: {cidr: '"+cidr+"'}}\nusers: {admin: {}, etl: {password: "+password+"}}\n"+
				"clients: {a: {count: 1, listener: SASL_PLAINTEXT, user: etl, client-id: marker-of-a-client}}\n"+
				"steps: [{connect: a, until: {connected: 1}, timeout: 2m}, {exec: {in: dc, cmd: 'false'}}]\n")
			harness.Brokerlab(t, "run", "--wait", "no", "--pcap", "--report", dir, file).Expect(t, 1)
			paths, err := filepath.Glob(filepath.Join(dir, "failed", "*", "broker.pcap"))
			if err != nil || len(paths) != 1 {
				t.Fatalf("captures = %q, %v, want one", paths, err)
			}
			capture := harness.ReadFile(t, paths[0])
			if !strings.Contains(capture, "marker-of-a-client") {
				t.Error("the capture lacks the client's requests")
			}
			if strings.Contains(capture, password) {
				t.Error("the capture has the password")
			}
		})
	}
}
