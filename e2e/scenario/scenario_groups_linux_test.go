package scenario

import (
	"fmt"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// passesWith runs a scenario once for each list of arguments.
func passesWith(t *testing.T, text string, variants ...[]string) {
	t.Helper()
	file := harness.WriteFile(t, t.TempDir(), "scenario.yaml", text)
	for _, args := range variants {
		t.Run(fmt.Sprint(args), func(t *testing.T) {
			t.Parallel()
			if code, r := harness.RunScenarios(t, append([]string{file}, args...)...); code != 0 {
				t.Errorf("run = exit %d, want 0: %+v", code, r)
			}
		})
	}
}

func TestAPasswordChangesOnEveryBrokerAndNotInTheGroups(t *testing.T) {
	kit.Long(t, "it starts three brokers")
	t.Parallel()
	passesWith(t, `name: multi
nodes:
  e: {kind: engine, cluster: m}
  b1: {kind: broker, cluster: m}
  b2: {kind: broker, cluster: m}
  solo: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}
subnets: {dc: {cidr: 10.1.0.0/16}}
users: {alice: {}}
clients:
  a: {count: 6, listener: SASL_PLAINTEXT, user: alice, mechanism: SCRAM-SHA-256, reconnect: java, lifetime: 1s}
  old: {count: 6, listener: SASL_PLAINTEXT, user: alice, mechanism: SCRAM-SHA-256}
  new: {count: 6, listener: SASL_PLAINTEXT, user: alice, mechanism: SCRAM-SHA-512, password: other}
steps:
  - {connect: a, until: {connected: 6}, assert: {failed: 0}}
  - {password: {alice: other}}
  - {connect: [old, new], until: {old.failed: 6, new.connected: 6, a.connected: 0}}
  - {use-password: {a: other}, until: {a.connected: 6}}
`, nil)
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestModelsAndLibrariesPresentTheCertificateThatTheyHadAtConnect(t *testing.T) {
	kit.Long(t, "it starts real libraries")
	harness.NeedRealLibraries(t)
	passesWith(t, `name: cert
nodes: {b: {kind: broker, config: {listener.name.ssl.ssl.client.auth: requested, listener.name.sasl_ssl.ssl.client.auth: required}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
users: {alice: {}, bob: {}, carol: {}}
topics: {t: {partitions: 1}}
clients:
  # optional client authentication: an unlisted CA means anonymous; an expired certificate is refused
  uj: {count: 1, app: java-producer, topic: t, listener: SSL, user: alice}
  ur: {count: 1, app: librdkafka-producer, topic: t, listener: SSL, user: alice}
  ej: {count: 1, app: java-producer, topic: t, listener: SSL, user: bob}
  er: {count: 1, app: librdkafka-producer, topic: t, listener: SSL, user: bob}
  rr: {count: 1, app: librdkafka-producer, topic: t, listener: SASL_SSL, user: alice}
  late: {count: 2, rate: 0.25, app: librdkafka-producer, topic: t, listener: SASL_SSL, user: carol}
steps:
  - certificate: {user: alice, ca: other}
  - certificate: {user: bob, valid-for: 1s}
    for: 2s
  - connect: late
  - certificate: {user: carol, ca: other}
  - connect: [uj, ur, ej, er, rr]
    until: {uj.working: 1, ur.working: 1, late.working: 2, ej.attempts: ">= 4", er.attempts: ">= 4", rr.attempts: ">= 4"}
    timeout: 2m
    assert: {ej.records: 0, er.records: 0, rr.records: 0}
  - disconnect: late
  - {connect: late, for: 6s, assert: {late.working: 0, ej.working: 0, er.working: 0, rr.working: 0}}
`, nil, []string{"--real"})
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestModelsAndLibrariesOutliveTheirTokens(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka and real libraries")
	harness.NeedRealLibraries(t)
	passesWith(t, `name: oauth
nodes:
  b: {kind: kafka, config: {listener.name.sasl_ssl.sasl.enabled.mechanisms: OAUTHBEARER, connections.max.reauth.ms: 3600000}}
subnets: {dc: {cidr: 10.1.0.0/24}}
users: {alice: {}}
topics: {t: {partitions: 1}}
clients:
  jp: {count: 2, app: java-producer, topic: t, listener: SASL_SSL, user: alice, token-lifetime: 5s}
  jc: {count: 1, app: java-consumer, topic: t, listener: SASL_SSL, user: alice, token-lifetime: 5s}
  rp: {count: 2, app: librdkafka-producer, topic: t, listener: SASL_SSL, user: alice, token-lifetime: 5s}
  rc: {count: 1, app: librdkafka-consumer, topic: t, listener: SASL_SSL, user: alice, token-lifetime: 5s}
steps:
  - {connect: [jp, jc, rp, rc], until: {working: 6}, timeout: 90s}
  - {for: 11s, assert: {working: 6, errors: 0}}
`, nil, []string{"--real"})
}

func TestAUserWhosePasswordAStepChangesHasAFirstCredential(t *testing.T) {
	kit.Long(t, "it starts a real library")
	t.Parallel()
	harness.NeedRealLibraries(t)
	passesWith(t, `name: first
nodes: {b: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {partitions: 1}}
clients:
  a: {count: 1, app: librdkafka-producer, real: true, topic: t, listener: SASL_SSL, user: alice, properties: {sasl.mechanism: SCRAM-SHA-512}}
steps:
  - {connect: a, until: {working: 1}, timeout: 2m}
  - password: {alice: other}
  - disconnect: a
  - {connect: a, until: {errors: "> 0", working: 0}, timeout: 2m}
`, nil)
}
