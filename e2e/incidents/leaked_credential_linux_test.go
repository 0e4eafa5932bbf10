package incidents

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const leakedCertificate = `name: leaked-certificate
nodes: {broker1: {kind: broker, config: {listener.name.ssl.ssl.client.auth: required}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {orders: {}}
clients:
  shop: {count: 3, app: java-producer, topic: orders, every: 250ms, listener: SSL, user: alice}
  thief: {count: 2, behaviour: metadata, every: 250ms, reconnect: java, listener: SSL, user: alice}
steps:
  - {connect: [shop, thief], until: {shop.working: 3, thief.connected: 2}, timeout: 2m}
  - trust: {broker1: [lab, new]}
  - certificate: {user: alice, ca: new, except: thief}
  - disconnect: shop
  - {connect: shop, until: {shop.working: 3}, timeout: 2m}
  - trust: {broker1: [new]}
  - {until: {thief.responses: ">= 8"}, assert: {thief.connected: 2, thief.dropped: 0}}
  - restart: broker1
  - {until: {thief.connected: 0, thief.failed: "> 0", shop.working: 3}, timeout: 1m}
`

// variant is a scenario with some of its text replaced.
type variant struct {
	text         string
	replacements []string      // pairs of old and new text
	cause        harness.Cause // the zero value if it passes
}

func (v *variant) run(t *testing.T, target string) {
	t.Helper()
	text := v.text
	for i := 0; i < len(v.replacements); i += 2 {
		if !strings.Contains(text, v.replacements[i]) {
			t.Fatalf("the scenario lacks %q", v.replacements[i])
		}
		text = strings.ReplaceAll(text, v.replacements[i], v.replacements[i+1])
	}
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", text), "--target", target)
	if v.cause != (harness.Cause{}) {
		harness.ExpectOnlyCause(t, code, r, v.cause)
	} else if code != 0 {
		t.Errorf("run = exit %d, want 0: %s\n%s", code, r.Scenarios[0].Message, r.Scenarios[0].Unchecked)
	}
}

func TestLongAThiefIsThrownOutOnlyByTheWholeRemedy(t *testing.T) {
	kit.Long(t, "it waits for timeouts, and starts Apache Kafka")
	t.Parallel()
	password := harness.ReadFile(t, "../../examples/incidents/leaked-credential.yaml")
	const (
		restart = "    restart: broker1\n"
		reauth  = "    with: {config: {connections.max.reauth.ms: 5000}}\n"
		// The last step of the certificate's scenario need not wait for its timeout to see the thief.
		waitsForLockout = `{until: {thief.connected: 0, thief.failed: "> 0", shop.working: 3}, timeout: 1m}`
		seesThief       = `{until: {thief.responses: ">= 8"}, timeout: 1m, assert: {thief.connected: 0}}`
	)
	for name, v := range map[string]variant{
		"a password without the restart": {
			text:         password,
			replacements: []string{restart + reauth, "", "timeout: 1m", "timeout: 5s"},
			cause:        harness.Cause{Kind: "config", By: "connections.max.reauth.ms", Step: 3},
		},
		"a password without re-authentication": {
			text:         password,
			replacements: []string{reauth, "", `thief.failed: ">= 2"}`, `thief.failed: ">= 2"}` + "\n    timeout: 10s"},
			cause:        harness.Cause{Kind: "config", By: "connections.max.reauth.ms", Step: 12},
		},
		"a restart without a new password": {
			text:         password,
			replacements: []string{"second-secret", "alice-secret", "timeout: 1m", "timeout: 30s"},
			cause:        harness.Cause{Kind: "allow", By: "password", Step: 3},
		},
		"a restart alone": {
			text: harness.SingleBroker + harness.PlainSubnet + `name: restart
topics: {t: {}}
clients:
  thief: {count: 2, listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-512, behaviour: consume, topic: t, reconnect: java}
  shop: {count: 2, listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-512, app: java-producer, topic: t}
steps:
  - {connect: [thief, shop], until: {working: 100%, thief.connected: 2}, timeout: 1m}
  - {restart: broker1, until: {working: 100%, thief.connected: 0, thief.failed: "> 0"}, timeout: 20s}
`,
			cause: harness.Cause{Kind: "allow", By: "password"},
		},
		"a certificate": {text: leakedCertificate},
		"a certificate that is kept twice, by a group that starts again": {
			text: leakedCertificate,
			replacements: []string{
				"  - disconnect: shop\n  - {connect: shop,",
				"  - {disconnect: [shop, thief]}\n  - {connect: [shop, thief], until: {shop.working: 3}}\n" +
					"  - certificate: {user: alice, ca: new, except: thief}\n  - {disconnect: [shop, thief]}\n  - {connect: [shop, thief],",
			},
		},
		"a later certificate without except": {
			text: leakedCertificate + "  - {certificate: {user: alice, ca: new, except: shop}, until: {thief.connected: 2}}\n",
		},
		"a certificate without the restart": {
			text:         leakedCertificate,
			replacements: []string{"  - restart: broker1\n", "", waitsForLockout, seesThief},
			cause:        harness.Cause{Kind: "certificate", By: "ca:lab", Step: 6},
		},
		"a certificate whose CA stays trusted": {
			text:         leakedCertificate,
			replacements: []string{"  - trust: {broker1: [new]}\n", "", waitsForLockout, seesThief},
			cause:        harness.Cause{Kind: "allow", By: "certificate", Step: 3},
		},
	} {
		for _, target := range []string{"brokerlab", "kafka"} {
			t.Run(target+"/"+name, func(t *testing.T) {
				harness.RunThreeAtOnce(t)
				if target == "kafka" {
					harness.NeedKafka(t, "4.4.0")
				}
				v.run(t, target)
			})
		}
	}
}
