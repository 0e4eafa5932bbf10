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
	{"a quote in super.users", authorizer + "\nsuper.users=User:ANONYMOUS;User:'app'", "super.users"},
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

const (
	// withShop is a healthy Compose file in which the service shop is a client.
	withShop = `services:
  shop:
    image: example/shop
    environment: {BOOTSTRAP: "kafka:9092"}
  kafka:
    image: apache/kafka:4.1.1
    volumes: ["data:/var/lib/kafka/data"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_LOG_DIRS: /var/lib/kafka/data
volumes: {data: {}}
`
	shopsVariable = `environment: {BOOTSTRAP: "kafka:9092"}`
	dataVolume    = `"data:/var/lib/kafka/data"`
	apacheImage   = "image: apache/kafka:4.1.1"
	logDirsLine   = "      KAFKA_LOG_DIRS: /var/lib/kafka/data\n"

	withSuperUser = resource + "    authorization: {type: simple, superUsers: [ANONYMOUS]}\n"
)

var (
	advertisesLoopback = changed(withShop, "PLAINTEXT://kafka:9092", "PLAINTEXT://localhost:9092")
	withHostListener   = changed(withShop, "//:9092", "//:9092,HOST://:9094", "//kafka:9092", "//kafka:9092,HOST://localhost:9094\n"+
		"      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT")
	writesElsewhere = changed(withShop, "DIRS: /var/lib/kafka/data", "DIRS: /opt/logs")
	withoutLogDirs  = changed(withShop, logDirsLine, "")
)

func withBitnami(compose string) string {
	return strings.NewReplacer("apache/kafka:4.1.1", "bitnami/kafka:4.0.0", "KAFKA_", "KAFKA_CFG_",
		dataVolume, `"data:/bitnami/kafka"`).Replace(compose)
}

func TestPastingDoesNotClearAMistakeOfADeployment(t *testing.T) {
	for _, c := range []struct{ name, before, after, key string }{
		{"loopback for another service", withShop, advertisesLoopback, "advertised.listeners"},
		{"the host's listener for another service", withHostListener, changed(withHostListener, `"kafka:9092"`, `"kafka:9094"`), "advertised.listeners"},
		{
			"loopback for a command", withShop,
			changed(advertisesLoopback, shopsVariable, "command: kafka-topics --bootstrap-server kafka:9092 --list"), "advertised.listeners",
		},
		{
			"loopback under an alias", withShop,
			changed(advertisesLoopback, `"kafka:9092"`, `"PLAINTEXT://bus:9092"`, apacheImage, apacheImage+"\n    networks: {default: {aliases: [a, bus]}}"),
			"advertised.listeners",
		},
		{"logs beside the volume", withShop, writesElsewhere, "log.dirs"},
		{"logs in a directory of a similar name", withShop, changed(withShop, "DIRS: /var/lib/kafka/data", "DIRS: /var/lib/kafka/data2"), "log.dirs"},
		{"the default directory of Apache's image", withShop, withoutLogDirs, "log.dirs"},
		{"a mount of the parent", withShop, changed(withoutLogDirs, dataVolume, `"./kafka:/var/lib/kafka/:rw"`), "log.dirs"},
		{"the default of confluent-local", withShop, changed(withoutLogDirs, apacheImage, "image: confluentinc/confluent-local:8.1.0"), "log.dirs"},
		{"logs beside Bitnami's volume", withShop, withBitnami(withShop), "log.dirs"},
		{"Strimzi's super user with a type", withSuperUser, changed(withSuperUser, "[ANONYMOUS]", `["User:ANONYMOUS"]`), "super.users"},
		{"a super user that no listener gives", withSuperUser, changed(withSuperUser, "[ANONYMOUS]", "[ANONYMOUS, admin]"), "super.users"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if fresh := newGate(t, c.after).plan(); len(fresh.Mistakes) != 1 {
				t.Errorf("mistakes of a new gate = %v, want one", fresh.Mistakes)
			}
			g := newGate(t, c.before)
			g.expectNothingUnchecked()
			g.write("config", c.after)
			g.accept(g.plan().Untested.Differences.Edits())
			p := g.plan()
			if len(p.Mistakes) != 1 || p.Mistakes[0].Key != c.key || !slices.Equal(p.Unchecked, p.Mistakes.Lines()) {
				t.Fatalf("mistakes = %v, unchecked = %q, want only one of %s", p.Mistakes, p.Unchecked, c.key)
			}
			g.override(p.Mistakes[0].Override)
			g.expectNothingUnchecked()
		})
	}
}

func TestHealthyServicesAndVolumesHaveNoMistake(t *testing.T) {
	files := map[string]string{
		"loopback for the host":         withHostListener,
		"both listeners in a client":    changed(withHostListener, `"kafka:9092"`, `"kafka:9094,kafka:9092"`),
		"a broker on the host":          changed(advertisesLoopback, apacheImage, apacheImage+"\n    network_mode: host"),
		"a client on the host":          changed(advertisesLoopback, "shop:\n", "shop:\n    network_mode: host\n"),
		"a client in the same network":  changed(advertisesLoopback, "shop:\n", "shop:\n    network_mode: service:kafka\n"),
		"a proxy":                       changed(advertisesLoopback, "shop:\n", "shop:\n    ports: ['9092:1234']\n"),
		"a wait for the port":           changed(advertisesLoopback, "BOOTSTRAP", "WAIT_FOR_KAFKA"),
		"a command that tests the port": changed(advertisesLoopback, shopsVariable, "command: wait-for kafka:9092"),
		"a client of another host":      changed(advertisesLoopback, `"kafka:9092"`, `"other-kafka:9092"`),
		"a client of another port":      changed(advertisesLoopback, `"kafka:9092"`, `"kafka:90921"`),

		"no data volume":              changed(writesElsewhere, dataVolume, `"./secrets:/etc/kafka/secrets"`),
		"an anonymous volume":         changed(writesElsewhere, dataVolume, "/var/lib/kafka/data"),
		"a second volume":             changed(writesElsewhere, dataVolume, dataVolume+`, {type: bind, source: ./logs, target: /opt}`),
		"volumes of another service":  changed(writesElsewhere, apacheImage, apacheImage+"\n    volumes_from: [shop]"),
		"a volume from a variable":    changed(writesElsewhere, dataVolume, dataVolume+`, "${MORE}"`),
		"a directory from a variable": changed(writesElsewhere, "/opt/logs", "/${LOGS}"),
		"one of two directories":      changed(writesElsewhere, "/opt/logs", "/opt/logs,/var/lib/kafka/data/b"),
		"log.dir":                     changed(withShop, "KAFKA_LOG_DIRS", "KAFKA_LOG_DIR"),
		"the default of cp-kafka":     changed(withoutLogDirs, apacheImage, "image: confluentinc/cp-kafka:8.1.0"),
		"the default of Bitnami":      withBitnami(withoutLogDirs),
		"a command":                   changed(writesElsewhere, apacheImage, apacheImage+"\n    command: /start.sh"),
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		t.Run(name, func(t *testing.T) { newGate(t, files[name]).expectNothingUnchecked() })
	}
}

func TestAGateFailsOnceItsClientsAreNoSuperUsers(t *testing.T) {
	t.Parallel()
	g := newGate(t, withSuperUser)
	g.run(0)
	g.write("config", changed(withSuperUser, ", superUsers: [ANONYMOUS]", ""))
	g.accept(g.plan().Untested.Differences.Edits())
	g.replace("100%}\n", "100%}\n    timeout: 3s\n")
	g.run(1)
}

// gateWithPassword returns a gate whose user app states a password, for a JAAS config with these options.
func gateWithPassword(t *testing.T, options string) *gate {
	t.Helper()
	g := newGate(t, composeOf("4.4.0"))
	g.replace("app: {}", "app: {password: first-secret}")
	g.write("config", composeOf("4.4.0", plainKey+"="+changed(plainModule, `user_app="MARKER"`, options)))
	g.accept(g.plan().Untested.Differences.Edits())
	return g
}

func TestAStatedPasswordIsTestedUnlessItsOwnEntryHasAVariable(t *testing.T) {
	t.Parallel()
	for options, status := range map[string]int{
		`user_app="first-secret" user_ops="${OPS}"`: 0,
		`user_app="first-${APP}" user_ops="MARKER"`: 0,
		`user_${NAME}="MARKER"`:                     0,
		`user_app="MARKER" user_ops="${OPS}"`:       1,
		`user_app="MARKER" user_${NAME}=${OPS}`:     1,
		`${OTHERS} ${MORE} user_app="MARKER"`:       1,
		`user_ops="${OPS}"`:                         1,
	} {
		t.Run(strings.ReplaceAll(options, "MARKER", "wrong"), func(t *testing.T) {
			t.Parallel()
			g := gateWithPassword(t, options)
			if status != 0 {
				g.replace("100%}\n", "100%}\n    timeout: 3s\n")
			}
			g.runWithoutMarker(status)
		})
	}
}

func TestLongKafkaTestsAStatedPasswordBesideAVariable(t *testing.T) {
	needKafka(t)
	gateWithPassword(t, `user_app="first-secret" user_ops="${OPS}"`).run(0, "--target=kafka")
	g := gateWithPassword(t, `user_app="MARKER" user_ops="${OPS}"`)
	g.replace("100%}\n", "100%}\n    timeout: 10s\n")
	g.runWithoutMarker(1, "--target=kafka")
}
