package gates

import (
	"fmt"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// This file tests the causes that lie outside a broker's config.

const outsideLab = "name: s\nsubnets: {dc: {cidr: [10.1.0.0/24, 'fd00:1::/64']}}\ntopics: {t: {}}\n"

// balancer is HAProxy in front of one broker.
type balancer struct {
	timeout, bind, server string
	clients, steps        string
}

const endsTLS = `ssl crt "$BROKERLAB_LAB_DIR/tls/node-b.pem"`

func (b *balancer) run(t *testing.T) (int, harness.ScenarioRun) {
	t.Helper()
	harness.NeedProgram(t, "haproxy")
	dir := t.TempDir()
	harness.WriteFile(t, dir, "lb.cfg", fmt.Sprintf("defaults\n mode tcp\n timeout connect 1m\n timeout client %s\n"+
		" timeout server %[1]s\nlisten kafka\n bind :::9092 v4v6 %s\n server b b:9092 %s\n", b.timeout, b.bind, b.server))
	return harness.RunScenarios(t, harness.WriteFile(t, dir, "s.yaml", outsideLab+`nodes:
  b: {kind: broker, config: {advertised.listeners: "PLAINTEXT://lb:9092"}}
  lb: {kind: exec, cmd: [haproxy, -db, -f, lb.cfg], ports: [9092]}
clients: {a: {count: 4, to: lb, `+b.clients+"}}\nsteps: ["+b.steps+"]\n"))
}

func TestABalancerIsTheCauseOfWhatItDoesToClients(t *testing.T) {
	t.Parallel()
	const neverConnect = "{connect: a, until: {connected: 100%}, timeout: 5s}"
	dropped := "{connect: a, until: {responses: '> 0'}, timeout: 2m}, " + failsOn("name: wait", "dropped")
	const quiet = "behaviour: metadata, every: 5s, reconnect: java"
	for name, b := range map[string]balancer{
		"an idle timeout":           {timeout: "3s", clients: quiet, steps: dropped},
		"an idle timeout, with TLS": {timeout: "3s", bind: endsTLS, clients: quiet + ", protocol: SSL", steps: dropped},
		"a limit":                   {timeout: "5m", bind: "maxconn 2", clients: quiet, steps: neverConnect},
		"the PROXY protocol":        {timeout: "5m", server: "send-proxy", clients: quiet, steps: neverConnect},
		"TLS that is passed on":     {timeout: "5m", clients: quiet + ", protocol: SSL", steps: neverConnect},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, r := b.run(t)
			harness.ExpectOnlyCause(t, code, r, harness.Cause{Kind: "node", By: "lb"})
		})
	}
}

func TestApplicationsWorkBehindABalancerThatEndsTLS(t *testing.T) {
	t.Parallel()
	for _, app := range []string{"java-producer", "java-producer, real: true", "librdkafka-producer, real: true"} {
		t.Run(app, func(t *testing.T) {
			t.Parallel()
			if app != "java-producer" {
				kit.Long(t, "it runs a library")
				harness.NeedRealLibraries(t)
			}
			b := balancer{timeout: "5m", bind: endsTLS, clients: "protocol: SSL, topic: t, app: " + app}
			b.steps = "{connect: a, until: {working: 100%}, timeout: 2m}"
			if code, r := b.run(t); code != 0 {
				t.Errorf("run = exit %d, want 0:\n%s", code, r.Scenarios[0].Message)
			}
		})
	}
}

func TestACountThatIsTooHighNamesItsGroupFirst(t *testing.T) {
	t.Parallel()
	const head = outsideLab + "nodes: {b: {kind: broker}}\n"
	for by, scenario := range map[string]string{
		"reconnect": `clients: {calm: {count: 5, reconnect: java}, a: {count: 5, reconnect: {backoff: 10ms, max: 10ms}}}
steps: [{connect: [calm, a], until: {connected: 100%}, timeout: 2m},
  {stop: b, until: {attempts: '> 300'}, timeout: 2m, assert: {attempts: '< 200'}}]`,
		"count": `clients: {a: {count: 30}, few: {count: 2}}
steps: [{connect: [a, few], until: {connected: 100%}, timeout: 2m, assert: {broker.connections: '< 10'}}]`,
	} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", head+scenario))
			s := r.Scenarios[0]
			causes := s.Steps[len(s.Steps)-1].CauseDetails
			if code != 1 || len(causes) == 0 || causes[0] != (harness.Cause{Kind: "client", By: by}) {
				t.Errorf("run = exit %d with the causes %+v, want exit 1 and first the clients' %s:\n%s", code, causes, by, s.Message)
			}
		})
	}
}

func TestLongKafkasFailuresThatTheFileShowsHaveTheirCause(t *testing.T) {
	kit.Long(t, "it starts Kafka")
	harness.NeedKafka(t, "4.4.0")
	t.Parallel()
	const neverConnect = "\nsteps: [{connect: a, until: {connected: 100%}, timeout: 5s}]"
	for want, scenario := range map[harness.Cause]string{
		{Kind: "address", By: "KAFKA_OPTS"}: `nodes: {b: {kind: kafka, env: {KAFKA_OPTS: -Djava.net.preferIPv4Stack=true}}}
clients: {a: {count: 2, from: 'fd00:1::/64'}}` + neverConnect,
		{Kind: "certificate", By: "ssl.cipher.suites"}: `tls: {key-type: rsa-2048}
nodes: {b: {kind: kafka, config: {ssl.enabled.protocols: TLSv1.2, ssl.cipher.suites: TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA384}}}
clients: {a: {count: 2, listener: SSL}}` + neverConnect,
		{Kind: "client", By: "token-lifetime"}: `nodes: {b: {kind: kafka, config: {sasl.enabled.mechanisms: 'PLAIN,OAUTHBEARER'}}}
clients: {a: {` + withoutReauth + `, mechanism: OAUTHBEARER, token-lifetime: 8s}}
steps: [` + afterStart + failsOn("name: wait", "dropped") + "]",
	} {
		t.Run(want.By, func(t *testing.T) {
			t.Parallel()
			harness.HoldJVMSlot(t)
			code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", outsideLab+scenario))
			harness.ExpectOnlyCause(t, code, r, want)
		})
	}
}

func TestAModelDecidesAnUpperBoundOnAttemptsThatItMeets(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", outsideLab+`nodes: {b: {kind: broker}}
clients: {a: {count: 2, app: java-producer, topic: t, properties: {reconnect.backoff.ms: 500}}}
steps: [`+afterWork+"{stop: b, for: 2s, assert: {attempts: '< 10000', dc.kernel.attempts: '< 10000'}}, {until: {working: 0}}]"))
	if s := r.Scenarios[0]; code != 0 || s.Repeated != nil {
		t.Errorf("run = exit %d, repeated for %v, want a pass of the model:\n%s", code, s.Repeated, s.Message)
	}
}

func TestLongTheLibraryCountsTheAttemptsOfAShortJavaBackoff(t *testing.T) {
	kit.Long(t, "it runs a library")
	harness.NeedRealLibraries(t)
	t.Parallel()
	for _, metric := range []string{"attempts", "dc.kernel.attempts"} {
		t.Run(metric, func(t *testing.T) {
			t.Parallel()
			harness.HoldJVMSlot(t)
			// The model makes about 1,000 attempts in that time.
			code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", outsideLab+`nodes: {b: {kind: broker}}
clients: {a: {count: 5, app: java-producer, topic: t, properties: {reconnect.backoff.ms: 50}}}
steps: [`+afterWork+"{stop: b, for: 10s, assert: {"+metric+": '< 600'}}, {until: {working: 0}}]"))
			if s := r.Scenarios[0]; code != 0 || s.Repeated == nil {
				t.Errorf("run = exit %d, repeated for %v, want a pass with the library:\n%s", code, s.Repeated, s.Message)
			}
		})
	}
}
