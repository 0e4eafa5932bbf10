package gatefile_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// The generator knows from these tables which changes need a review. It does not ask the product.

// choice is a key with two working values. If both are the same, only its presence is recorded.
type choice struct{ key, first, second string }

var (
	recordedEverywhere = []choice{
		{"max.connections", "10000", "100"},
		{"max.connections.per.ip", "500", "50"},
		{"max.connection.creation.rate", "330", "33"},
		{"max.connections.per.ip.overrides", "nat.invalid:90,10.9.0.1:80", "nat.invalid:9,10.9.0.1:80"},
		{"connections.max.idle.ms", "540000", "54000"},
		{"connections.max.reauth.ms", "3600000", "360000"},
		{"auto.create.topics.enable", "true", "false"},
		{"allow.everyone.if.no.acl.found", "false", "true"},
		{"min.insync.replicas", "2", "3"},
		{"default.replication.factor", "1", "1"},
		{"transaction.state.log.min.isr", "1", "2"},
		{"compression.type", "lz4", "zstd"},
		{"message.max.bytes", "1048588", "1024"},
		{"group.max.session.timeout.ms", "1800000", "10000"},
		{"group.initial.rebalance.delay.ms", "3000", "30000"},
		{"delete.topic.enable", "false", "false"},
		{"create.topic.policy.class.name", "com.example.Old", "com.example.New"},
		{"replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector", "org.apache.kafka.Other"},
		{"opa.authorizer.allow.on.error", "false", "true"},
		{"ldap.user.search.base", "ou=a", "ou=b"},
		{"log.retention.hours", "168", "1"},
		{"log.retention.ms", "604800000", "604800"},
		{"log.retention.bytes", "-1", "1000000000"},
		{"offsets.retention.minutes", "10080", "10"},
		{"log.cleanup.policy", "delete", "delete"},
		{"num.io.threads", "8", "16"},
		{"num.network.threads", "3", "6"},
		{"num.replica.fetchers", "2", "4"},
		{"num.recovery.threads.per.data.dir", "1", "4"},
		{"background.threads", "10", "20"},
		{"log.cleaner.threads", "1", "2"},
		{"group.coordinator.threads", "4", "2"},
		{"num.replica.alter.log.dirs.threads", "1", "2"},
		{"socket.send.buffer.bytes", "1048576", "4096"},
		{"socket.receive.buffer.bytes", "1048576", "4096"},
		{"replica.socket.receive.buffer.bytes", "1048576", "4096"},
		{"queued.max.requests", "500", "16"},
		{"replica.fetch.max.bytes", "1048576", "2097152"},
		{"inter.broker.protocol.version", "3.8", "3.9"},
	}
	recordedOutsideStrimzi = []choice{
		{"advertised.listeners", "INTERNAL://k.invalid:9092,CLIENTS://k.invalid:9094", "INTERNAL://k.invalid:9092,CLIENTS://localhost:9094"},
		{"controller.quorum.voters", "1@a.invalid:9093", "1@a.invalid:9039"},
		{"listener.name.clients.max.connections", "900", "90"},
		{"listener.name.clients.ssl.client.auth", "none", "requested"},
		{"super.users", "User:CN=a,OU=b", "User:CN=a, OU=b"},
		{"ssl.principal.mapping.rules", "RULE:^CN=(.*),O=x$/$1/,DEFAULT", "RULE:^CN=(.*), O=x$/$1/,DEFAULT"},
		{"ssl.keystore.type", "JKS", "PKCS12"},
		{"ssl.truststore.location", "/nowhere/t", "/nowhere/u"},
		{"ssl.key.password", "MARKER", "MARKER"},
		{"delegation.token.secret.key", "MARKER", "MARKER"},
		{"sasl.oauthbearer.clock.skew.seconds", "30", "1"},
		{"sasl.kerberos.service.name", "kafka", "kafka"},
		{"log.dirs", "/nowhere/a", "/nowhere/b"},
		{"metadata.log.dir", "/nowhere/c", "/nowhere/d"},
	}
)

// drawnConfig is a broker's configuration in any of the formats.
type drawnConfig struct {
	format                       string
	properties, comment          string
	heap, nofile, brokers, quota int
	port                         int // of Strimzi's listener
	hasPool                      bool
	fields                       []drawnField
	laterListener                string // the authentication of a further listener; "" for no such listener
}

func (c drawnConfig) String() string {
	switch c.format {
	case "compose":
		text := c.comment + "services:\n"
		fields := append(c.fieldsIn("service"), fmt.Sprintf("ulimits: {nofile: %d}", c.nofile))
		text += service("kafka1", edited(c.properties, fmt.Sprintf("heap.opts=-Xmx%dm", c.heap)), fields...)
		if c.brokers > 1 {
			text += service("kafka2", edited(c.properties, "node.id=2\nprocess.roles=broker"), fmt.Sprint("scale: ", c.brokers-1))
		}
		return text
	case "strimzi":
		return c.comment + c.strimzi()
	}
	return c.comment + c.properties
}

func (c drawnConfig) strimzi() string {
	const version = "apiVersion: kafka.strimzi.io/v1beta2\n"
	var text strings.Builder
	fmt.Fprintf(&text, version+"kind: Kafka\nmetadata: {name: c}\nspec:\n  kafka:\n    jvmOptions: {-Xmx: %dm}\n"+
		"    quotas: {type: kafka, producerByteRate: %d}\n", c.heap, c.quota)
	text.WriteString(c.strimziSections() + "    config:\n")
	for line := range strings.Lines(c.properties) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		fmt.Fprintf(&text, "      %s: %q\n", key, value)
	}
	if c.hasPool {
		text.WriteString("---\n" + version + "kind: KafkaNodePool\nmetadata: {labels: {strimzi.io/cluster: c}}\nspec:\n    roles: [broker]\n")
	}
	fmt.Fprintf(&text, "    replicas: %d\n", c.brokers)
	return text.String()
}

func (c drawnConfig) recorded() []choice {
	if c.format == "strimzi" {
		return recordedEverywhere
	}
	return slices.Concat(recordedEverywhere, recordedOutsideStrimzi)
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func drawConfig(r *rand.Rand, format string) drawnConfig {
	c := drawnConfig{
		format: format, properties: healthy, heap: pick(r, 768, 6144), nofile: 65536, brokers: pick(r, 1, 2), quota: 1000000,
		port: 9093, hasPool: pick(r, true, false),
	}
	if format == "strimzi" {
		c.properties = offsetsKey + "=1\n"
	}
	for _, option := range c.recorded() {
		if r.IntN(2) == 0 {
			c.properties = edited(c.properties, option.key+"="+option.first)
		}
	}
	c.fields = drawFields(r, format)
	return c
}

// isKafkasDefault reports whether Kafka has a value if its key is not set.
func isKafkasDefault(key, value string) bool {
	config, _ := kafkaconfig.Lookup(key)
	return config.Default != nil && *config.Default == value
}

// withOtherValue adds, changes or removes one of the keys, but neither adds nor removes a default.
func withOtherValue(r *rand.Rand, c drawnConfig, options []choice) drawnConfig {
	option := pick(r, options...)
	edit := option.key + "=" + option.second
	isSet := edited(c.properties, option.key) != c.properties
	mayBeRemoved := edited(healthy, option.key) == healthy
	if isSet && mayBeRemoved && (option.first == option.second || r.IntN(3) == 0) {
		edit = option.key
	}
	removesDefault := edit == option.key && isKafkasDefault(option.key, option.first)
	addsDefault := !isSet && isKafkasDefault(option.key, option.second)
	if removesDefault || addsDefault {
		return withOtherValue(r, c, options)
	}
	c.properties = edited(c.properties, edit)
	return c
}

func withDifference(r *rand.Rand, c drawnConfig) drawnConfig {
	if len(c.fields) > 0 && r.IntN(2) == 0 {
		return withOtherField(r, c, false)
	}
	numbers := map[string][]*int{"compose": {&c.heap, &c.nofile, &c.brokers}, "strimzi": {&c.heap, &c.brokers, &c.quota, &c.port}}[c.format]
	if len(numbers) == 0 || r.IntN(3) > 0 {
		return withOtherValue(r, c, c.recorded())
	}
	*pick(r, numbers...)++
	return c
}

func withHarmlessChange(r *rand.Rand, c drawnConfig) drawnConfig {
	if len(c.fields) > 0 && r.IntN(3) == 0 {
		return withOtherField(r, c, true)
	}
	lines := slices.Collect(strings.Lines(c.properties))
	switch r.IntN(5) {
	case 0:
		c.comment = "# max.connections=1\n\n"
	case 1:
		r.Shuffle(len(lines), func(i, k int) { lines[i], lines[k] = lines[k], lines[i] })
		c.properties = strings.Join(lines, "")
	case 2:
		c.properties = strings.NewReplacer(",C", " , C", ",10.", ", 10.", ",DEFAULT", ", DEFAULT", ",controller", ", controller").Replace(c.properties)
	default:
		// Kafka's default, of a key that no other draw sets
		c.properties = edited(c.properties, pick(r, "log.index.interval.bytes=4096", "queued.max.request.bytes=-1", "auto.leader.rebalance.enable=true"))
	}
	return c
}

func withMistake(r *rand.Rand, c drawnConfig) drawnConfig {
	for {
		m := pick(r, mistakes...)
		subject, _, _ := strings.Cut(m.key, ".")
		isAllowedByStrimzi := slices.Contains([]string{"max", "num", "offsets", "group", "replica"}, subject) || strings.Contains(m.key, "cleaner")
		if c.format != "strimzi" || isAllowedByStrimzi {
			c.properties = edited(c.properties, "allow.everyone.if.no.acl.found", m.edit)
			return c
		}
	}
}

// checkDraw tests one change to the gate of one config. The nine seeds in a row cover each format and kind of change.
func checkDraw(t *testing.T, seed uint64, usesLab bool) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	before := drawConfig(r, []string{"properties", "compose", "strimzi"}[seed%3])
	kind := []struct {
		apply                func(*rand.Rand, drawnConfig) drawnConfig
		status, onceAccepted int
	}{{withHarmlessChange, 0, 0}, {withDifference, 2, 0}, {withMistake, 2, 2}}[seed/3%3]
	after := kind.apply(r, before)
	g := newGate(t, before.String())
	g.expectNothingUnchecked()
	g.write("config", after.String())
	defer func() {
		if t.Failed() {
			t.Logf("BROKERLAB_SEED=%d changed\n%v\nto\n%v", seed, before, after)
		}
	}()
	p, err := g.tryPlan()
	if isStopped := err != nil || len(p.Unchecked) > 0; isStopped != (kind.status != 0) {
		t.Fatalf("stopped = %v (%v), want exit %d", isStopped, err, kind.status)
	}
	g.expectNoMarker(p, err)
	if after.port != before.port { // Strimzi names a listener after its port, so the gate's groups have lost theirs
		return
	}
	output := ""
	if usesLab && !strings.Contains(after.properties, authorizer) { // without ACLs, the clients would wait for their timeout
		output = g.runWithoutMarker(kind.status)
	}
	g.accept(cmp.Or(output, g.plan().Untested.Differences.Edits()))
	p = g.plan()
	if isStopped := len(p.Unchecked) > 0; len(p.Untested.Differences) > 0 || isStopped != (kind.onceAccepted != 0) {
		t.Errorf("unchecked after pasting = %q, want no difference and exit %d", p.Unchecked, kind.onceAccepted)
	}
}

func forEachSeed(t *testing.T, cases, inLab uint64, check func(t *testing.T, seed uint64, usesLab bool)) {
	t.Helper()
	first := testenv.PositiveFromEnv(t, "BROKERLAB_SEED", 1)
	for i := range testenv.PositiveFromEnv(t, "BROKERLAB_CASES", cases) {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) { check(t, first+i, i < inLab) })
	}
}

func TestAGateStopsExactlyTheGeneratedChangesThatNeedAReview(t *testing.T) {
	forEachSeed(t, 90, 9, checkDraw)
}

func TestLongAGateStopsExactlyTheGeneratedChangesThatNeedAReview(t *testing.T) {
	testenv.Long(t, "it draws many configs")
	forEachSeed(t, 900, 27, checkDraw)
}
