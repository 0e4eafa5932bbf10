package gatefile_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

const (
	withoutController = "listeners=INTERNAL://:9092,CLIENTS://:9094\n"
	brokerOnly        = withoutController + "process.roles=broker\ncontroller.quorum.voters=9@controller.invalid:9093\n"
	shortMap          = "listener.security.protocol.map=INTERNAL:PLAINTEXT,CLIENTS:SASL_SSL\n"
	offsetsKey        = "offsets.topic.replication.factor"
)

// mistakes are edits of the healthy file with which Kafka does not work, and the key that each is reported at.
var mistakes = []struct{ name, edit, key string }{
	{"0.0.0.0 is advertised", "listeners=INTERNAL://0.0.0.0:9092,CONTROLLER://:9093,CLIENTS://:9094\nadvertised.listeners", "advertised.listeners"},
	{"nothing is advertised", "advertised.listeners=", "advertised.listeners"},
	{"a listener without a protocol", "listeners=INTERNAL://:9092,CONTROLLER://:9093,CLIENTS://:9094,SSL://:9095", "listener.security.protocol.map"},
	{"the inter-broker listener is not advertised", "advertised.listeners=CLIENTS://kafka1.invalid:9094", "inter.broker.listener.name"},
	{"a lockout", authorizer + "\nsuper.users=User:admin", "super.users"},
	{"a comma in super.users", authorizer + "\nsuper.users=User:admin,User:ANONYMOUS", "super.users"},
	{"a ZooKeeper authorizer", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nallow.everyone.if.no.acl.found=true", "authorizer.class.name"},
	{"an empty limit", "max.connections=", "max.connections"},
	{"an empty number that only Kafka reads", "num.replica.fetchers=", "num.replica.fetchers"},
	{"no directory", "log.dirs=", "log.dirs"},
	{"a comma after the directory", "log.dirs=/nowhere,", "log.dirs"},
	{"no replica", offsetsKey + "=0", offsetsKey},
	{"too many replicas", offsetsKey + "=3", offsetsKey},
	{"too many replicas by default", offsetsKey, offsetsKey},
	{"a short session", "group.consumer.session.timeout.ms=30000", "group.consumer.session.timeout.ms"},
	{"a short heartbeat", "group.consumer.heartbeat.interval.ms=3000", "group.consumer.heartbeat.interval.ms"},
	{"a long replica fetch", "replica.fetch.wait.max.ms=40000", "replica.fetch.wait.max.ms"},
	{"a small dedupe buffer", "log.cleaner.dedupe.buffer.size=3000000\nlog.cleaner.threads=3", "log.cleaner.dedupe.buffer.size"},
	{"a dedupe buffer of 1 MiB", "log.cleaner.dedupe.buffer.size=1048576\nlog.cleaner.threads=1", "log.cleaner.dedupe.buffer.size"},
	{"a controller without its listener", withoutController, "listeners"},
	{"an unknown early listener", "early.start.listeners=OTHER", "early.start.listeners"},
	{"a broker with a controller listener", "process.roles=broker\ncontroller.quorum.voters=9@controller.invalid:9093", "listeners"},
	{"a broker as a voter", withoutController + "process.roles=broker", "controller.quorum.voters"},
	{"a controller listener without a protocol", brokerOnly + shortMap, "listener.security.protocol.map"},
	{"a controller that is no voter", "node.id=2", "controller.quorum.voters"},
	{"two IDs", "broker.id=2", "broker.id"},
	{"a voter without an ID", "controller.quorum.voters=kafka1.invalid:9093", "controller.quorum.voters"},
	{"a misspelled role", "process.roles=broker,controler", "process.roles"},
}

// gateWithMistake returns a gate that has accepted an edit of the healthy file.
func gateWithMistake(t *testing.T, edit string) *gate {
	t.Helper()
	if strings.Contains(edit, authorizer) { // its clients need ACLs
		return newGate(t, edited(healthy, edit))
	}
	g := newGate(t, healthy)
	g.write("config", edited(healthy, edit))
	g.accept(g.plan().Untested.Differences.Edits())
	return g
}

// clearEachMistake checks that only its override clears each mistake, and runs that on the targets.
func clearEachMistake(t *testing.T, targets ...string) {
	t.Helper()
	for _, c := range mistakes {
		t.Run(c.name, func(t *testing.T) {
			g := gateWithMistake(t, c.edit)
			p := g.plan()
			if len(p.Mistakes) != 1 || p.Mistakes[0].Key != c.key || !slices.Contains(p.Unchecked, p.Mistakes[0].String()) {
				t.Fatalf("mistakes = %v, unchecked = %q, want one of %s in both", p.Mistakes, p.Unchecked, c.key)
			}
			_, config, _ := strings.Cut(p.Mistakes[0].String(), " config: ")
			g.replace("    accepted:", "    config: "+config+"\n    accepted:")
			for _, idle := range g.plan().IdleListeners { // the edit has added a listener
				g.replace("accepted:\n", "accepted:\n"+idle.Waiver)
			}
			g.expectNothingUnchecked()
			for _, target := range targets {
				g.run(0, "--target", target)
			}
		})
	}
}

func TestAnAcceptedMistakeIsUncheckedUntilItHasItsOverride(t *testing.T) {
	clearEachMistake(t)
}

func TestLongBrokerlabRunsWithTheOverrideOfEachMistake(t *testing.T) {
	testenv.Long(t, "it builds a lab for each mistake")
	clearEachMistake(t, "brokerlab")
}

func TestLongKafkaRunsWithTheOverrideOfEachMistake(t *testing.T) {
	needKafka(t)
	clearEachMistake(t, "kafka")
}

func TestAMistakeIsUncheckedAlsoWithoutARecord(t *testing.T) {
	t.Parallel()
	g := newGate(t, edited(healthy, offsetsKey+"=3"))
	g.removeAccepted()
	if p := g.plan(); len(g.Warnings) != 1 || !slices.Equal(p.Unchecked, g.Warnings) {
		t.Errorf("unchecked = %q, and the warnings of lab init %q, want the same one", p.Unchecked, g.Warnings)
	}
}

func TestTheRecordDoesNotClearAMistakeThatTheLabsValuesHide(t *testing.T) {
	t.Parallel()
	for _, edit := range []string{
		"advertised.listeners=INTERNAL://kafka1.invalid:9092",
		"listeners=INTERNAL://:9092,CONTROLLER://:9092,CLIENTS://:9094",
		"inter.broker.listener.name",
		"inter.broker.listener.name=CLIENTS",
		plainKey + "=" + strings.Replace(plainModule, "user_app", "user_other", 1),
	} {
		if p := gateWithMistake(t, edit).plan(); len(p.Unchecked) != 1 || len(p.Untested.Differences) > 0 {
			t.Errorf("unchecked after %s = %q, want one line that is no difference", edit, p.Unchecked)
		}
	}
}

// Kafka does not start after any of these edits. An image or a script could supply what they take away.
func TestTheRecordStopsEditsThatAreNoMistakeOfTheFileAlone(t *testing.T) {
	t.Parallel()
	for _, edit := range []string{
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
		plainKey + "\nlistener.name.client.plain.sasl.jaas.config=" + plainModule,
		plainKey + "\nsasl.jaas.config=" + plainModule,
		"listener.security.protocol.map=INTERNAL:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,CLIENTS:SASL_SSL",
		"controller.listener.names", "node.id", "controller.quorum.voters", "process.roles",
		"ssl.keystore.password", "ssl.keystore.type=P12", "ssl.keystore.type=PEM", "ssl.truststore.password=x",
	} {
		g := newGate(t, healthy)
		g.write("config", edited(healthy, edit))
		if p := g.plan(); len(p.Unchecked) == 0 || len(p.Mistakes) > 0 {
			t.Errorf("after %s: unchecked = %q, mistakes = %v, want only differences", edit, p.Unchecked, p.Mistakes)
		}
	}
}

func TestFilesThatMayWorkHaveNoMistake(t *testing.T) {
	noReplicas := edited(healthy, offsetsKey)
	compose := "services:\n" + service("kafka1", noReplicas)
	files := map[string]string{
		"a fragment":            "max.connections=100\nadvertised.listeners=SSL://kafka1.invalid:9093\n",
		"ZooKeeper":             "zookeeper.connect=z:2181\nauthorizer.class.name=kafka.security.authorizer.AclAuthorizer\n",
		"a broker of a cluster": edited(noReplicas, brokerOnly),
		"a remote controller":   edited(healthy, brokerOnly, authorizer, "super.users=User:b\ninter.broker.listener.name=CLIENTS\nsasl.mechanism.inter.broker.protocol=PLAIN"),
		"placeholders":          edited(noReplicas, "node.id=${ID}\nadvertised.listeners=${ADVERTISED}"),
		"Kerberos by default":   edited(healthy, "sasl.enabled.mechanisms"),
		"plugins":               edited(healthy, "authorizer.class.name=com.example.A\nprincipal.builder.class=com.example.B\ndelegation.token.secret.key=k"),
		"a repeated entry":      edited(healthy, "early.start.listeners=CONTROLLER,CONTROLLER\nprocess.roles=broker,controller,broker"),
		"a lower minimum":       edited(healthy, "group.consumer.session.timeout.ms=30000\ngroup.consumer.min.session.timeout.ms=30000"),
		"Bitnami's default":     strings.NewReplacer("apache/", "bitnami/", "KAFKA_", "KAFKA_CFG_").Replace(compose),
		"confluent-local":       strings.Replace(compose, "apache/kafka", "confluentinc/confluent-local", 1),
		"a command":             "services:\n" + service("kafka1", noReplicas, "command: /start.sh"),
		"three services":        compose + service("kafka2", noReplicas) + service("kafka3", noReplicas),
		"the host's network":    strings.ReplaceAll(compose+service("kafka2", edited(noReplicas, "process.roles=broker"), "scale: 2"), "@kafka1.invalid", "@localhost"),
		"three containers":      "services:\n" + service("kafka1", noReplicas, "scale: 3"),
		"one host of three": "services:\n" + service("kafka1", edited(noReplicas, "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093")) +
			"  ui: {image: ui}\n  exporter: {image: exporter}\n",
		"voters from a variable": "services:\n" + service("kafka1", edited(noReplicas, "controller.quorum.voters=${VOTERS}")),
		"each node of a swarm":   strings.NewReplacer("ports: ", "deploy: {mode: global}\n    ports: ", "FACTOR: 1", "FACTOR: 3").Replace(withZooKeeper),
		"a host from a command":  edited(healthy, "advertised.listeners=INTERNAL://:9092,CLIENTS://_{HOSTNAME_COMMAND}:9094"),
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		t.Run(name, func(t *testing.T) { newGate(t, files[name]).expectNothingUnchecked() })
	}
}

func TestTheBrokersOfAnotherClusterHoldNoReplicas(t *testing.T) {
	t.Parallel()
	alone := edited(healthy, "controller.quorum.voters=1@localhost:9093", offsetsKey+"=2")
	p := newGate(t, "services:\n"+service("kafka1", alone)+service("other", alone)).plan()
	if len(p.Mistakes) != 1 || !slices.Equal(p.Untested.UnreadBrokers, []string{"other"}) {
		t.Errorf("mistakes = %v, unread = %q, want one of each", p.Mistakes, p.Untested.UnreadBrokers)
	}
}

func TestTheGatesACLsCanClearALockout(t *testing.T) {
	t.Parallel()
	g := newGate(t, edited(healthy, authorizer))
	g.replace("acls:\n", "acls:\n  - {principal: 'User:ANONYMOUS', operation: ALL, resource: Cluster}\n")
	g.expectNothingUnchecked()
}
