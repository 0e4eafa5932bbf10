package scenario

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// drawIdentityConfig returns a server.properties with the listeners L0 to L3, and their protocols. Each setting that
// decides a principal is left out, set for all listeners, or set for some.
func drawIdentityConfig(seed uint64) (properties string, protocols []string) {
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(values ...string) string { return values[r.IntN(len(values))] }
	mechanism := pick("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")
	lines := []string{
		authorizerProperty, "inter.broker.listener.name=L0", "sasl.enabled.mechanisms=" + mechanism, "sasl.mechanism.inter.broker.protocol=" + mechanism,
	}
	prefixes := []string{""}
	var listeners, mapped []string
	for i := range 4 {
		protocols = append(protocols, pick("SSL", "SSL", "SSL", "SASL_SSL", "SASL_PLAINTEXT", "PLAINTEXT"))
		listeners = append(listeners, fmt.Sprintf("L%d://%s:%d", i, pick("", "localhost", "kafka.invalid"), 9092+i))
		mapped = append(mapped, fmt.Sprintf("L%d:%s", i, protocols[i]))
		prefixes = append(prefixes, fmt.Sprintf("listener.name.l%d.", i))
	}
	for _, prefix := range prefixes {
		if r.IntN(2) == 0 {
			lines = append(lines, prefix+"ssl.client.auth="+pick("none", "requested", "required", "required"))
		}
		if r.IntN(3) == 0 {
			lines = append(lines, prefix+"ssl.principal.mapping.rules="+
				pick("DEFAULT", "RULE:^CN=([^,]+).*$/$1/U", "RULE:^.*OU=([^,]+).*$/$1/L,DEFAULT", "RULE:^CN=other$/x/,DEFAULT"))
		}
	}
	lines = append(lines, "listeners="+strings.Join(listeners, ","), "listener.security.protocol.map="+strings.Join(mapped, ","))
	return strings.Join(lines, "\n"), protocols
}

// Each group may write its topic only as the principal that acls explain gives it.
func TestRunAndExplainAgreeOnThePrincipalsOfGeneratedConfigs(t *testing.T) {
	t.Parallel()
	onBothTargets(t, func(t *testing.T, target string) {
		t.Helper()
		const subject = "CN=ann,OU=Billing,O=Example"
		plan := harness.SeedPlan{Short: []uint64{1, 2, 3}, Long: 8, Full: 100}
		seeds, _ := plan.Seeds(t)
		for _, seed := range seeds {
			properties, protocols := drawIdentityConfig(seed)
			dir := t.TempDir()
			file := harness.WriteFile(t, dir, "server.properties", properties)
			var acls, clients strings.Builder
			for i, protocol := range protocols {
				who := map[string]string{"SSL": subject, "PLAINTEXT": "User:ANONYMOUS", "SASL_SSL": "User:ann", "SASL_PLAINTEXT": "User:ann"}[protocol]
				got := harness.Run(t, "[]", harness.BinaryPath(t), "acls", "explain", "-", "--properties", file, "--listener", fmt.Sprint("L", i),
					"--principal", who, "--operation", "Write", "--topic", "t", "--format", "json")
				var explained struct{ Principal string }
				if err := json.Unmarshal([]byte(got.Stdout), &explained); err != nil || explained.Principal == "" {
					t.Fatalf("seed %d: acls explain = %+v, want a principal", seed, got)
				}
				user := ", user: ann"
				if protocol == "PLAINTEXT" {
					user = ""
				}
				fmt.Fprintf(&acls, "  - {principal: %q, operation: WRITE, resource: 'Topic:t%d'}\n", explained.Principal, i)
				fmt.Fprintf(&clients, "  g%d: {count: 1, app: java-producer, topic: t%[1]d, listener: L%[1]d%s}\n", i, user)
			}
			scenario := "name: drawn\nnodes: {b: {kind: broker, config-file: server.properties}}\n" + harness.PlainSubnet +
				"topics: {t0: {}, t1: {}, t2: {}, t3: {}}\nusers: {ann: {dn: '" + subject + "'}}\n" +
				"acls:\n  - " + brokersMayAct + "\n" + acls.String() + "clients:\n" + clients.String() +
				"steps: [{connect: [g0, g1, g2, g3], until: {working: 100%}, timeout: 1m, assert: {denied: 0}}]\n"
			if code, r := harness.RunScenarios(t, harness.WriteFile(t, dir, "s.yaml", scenario), target); code != 0 {
				t.Errorf("seed %d: run = exit %d, want 0: %s\n%s\n%s", seed, code, r.Scenarios[0].Message, properties, scenario)
			}
		}
	})
}
