package scenariofile

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/step/action"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// This file generates the labs of TestModelsPassNothingThatTheirLibrariesFail. A lab has ten pairs of groups, a model and its library
// with the same keys, and takes them all through one or two episodes.

const pairsPerLab = 10

func pairApps() []string {
	return []string{"java-producer", "java-consumer", "librdkafka-producer", "librdkafka-consumer"}
}

// pairConditions are checked for each group in each step. One response can come between the start of a step and its action.
func pairConditions() [][2]string {
	return [][2]string{{"working", "100%"}, {"errors", "0"}, {"denied", "0"}, {"responses", `">= 2"`}, {"delay.max", `"< 4s"`}}
}

// propertyValues has values for each property of a model: those that people set, and the libraries' special ones.
func propertyValues() map[string][]string {
	return map[string][]string{
		"reconnect.backoff.ms":               {"0", "500", "2000"},
		"reconnect.backoff.max.ms":           {"200", "3000"},
		"socket.connection.setup.timeout.ms": {"2000", "60000"},
		"connections.max.idle.ms":            {"-1", "0", "2000", "5000", "60000"},
		"metadata.recovery.strategy":         {"none", "rebootstrap"},
		"enable.idempotence":                 {"true", "false"},
		"request.timeout.ms":                 {"1000", "3000", "60000"},
		"socket.timeout.ms":                  {"1000", "3000"},
		"metadata.max.age.ms":                {"0", "1000"},
		"topic.metadata.refresh.interval.ms": {"-1", "1000"},
		"delivery.timeout.ms":                {"3500", "600000"},
		"max.block.ms":                       {"5000", "600000"},
		fleet.PreferIPv6Property:             {"true", "false"},
		"message.timeout.ms":                 {"0", "3000"},
	}
}

// episode is steps without their conditions. BROKER stands for one broker, BROKERS for all, GROUPS for all groups, and SCRAM for the
// keys of those that use it. A step that does not wait is not compared.
type episode struct {
	name   string
	before []string // the first connect
	steps  []string
	// isOfFamilies is set if it treats IPv4 and IPv6 differently, and so needs a dual-stack subnet.
	isOfFamilies bool
	// keepsOneOut is set if the broker does not serve one family, so that draws decide the times of librdkafka.
	keepsOneOut bool
	node        string // keys of the broker, which is then the only one
}

// connectAll waits for no multiple of every. A model's request would otherwise always race with the next action, and its library's never.
const connectAll = "connect: GROUPS, for: 8130ms"

func episodes() []episode {
	deny := func(operation, resource string) episode {
		acl := fmt.Sprintf(`[{principal: "User:*", permission: DENY, operation: %s, resource: %q}]`, operation, resource)
		return episode{name: "deny " + operation + " on " + resource, steps: []string{"acls: {add: " + acl + "}, for: 7s", "acls: {remove: " + acl + "}, for: 9s"}}
	}
	return append([]episode{
		{name: "restart", steps: []string{"restart: BROKERS, for: 9s"}},
		{name: "stop", steps: []string{"stop: BROKER, for: 8s", "start: BROKER, for: 14s"}},
		{name: "kill", steps: []string{"kill: BROKER, for: 8s", "start: BROKER, for: 14s"}},
		{name: "pause", steps: []string{"pause: BROKER, for: 8s", "resume: BROKER, for: 9s"}},
		{name: "cut", steps: []string{"cut: [dc, BROKER], for: 8s", "heal: [dc, BROKER], for: 14s"}},
		{name: "loss", steps: []string{"link: {dc: {loss: 100%}}, for: 8s", "link: {dc: {loss: 0, rtt: 100ms}}, for: 14s"}},
		{name: "idle timeout", steps: []string{"link: {dc: {idle-timeout: 1500ms}}, for: 10s", "link: {dc: {idle-timeout: 0}}"}},
		{name: "no room", steps: []string{
			"config: {BROKER: {max.connections.per.ip.overrides: '10.1.0.254:1', max.connections.per.ip: 0}}", "restart: BROKER, for: 8s",
			"config: {BROKER: {max.connections.per.ip: 100}}, for: 14s",
		}},
		deny("WRITE", "Topic:*"), deny("READ", "Topic:*"), deny("READ", "Group:*"), deny("ALL", "Topic:*"),
		{name: "quota", steps: []string{
			`quota: {client-id: "<default>", producer_byte_rate: 1000, consumer_byte_rate: 1000}, for: 14s`,
			`quota: {client-id: "<default>", producer_byte_rate: none, consumer_byte_rate: none}`,
		}},
		{name: "broker of an unknown CA", steps: []string{
			"certificate: {node: BROKER, ca: new}, for: 5s", "restart: BROKER, for: 8s", "certificate: {node: BROKER, ca: lab}, for: 14s",
		}},
		{name: "client of an unknown CA", steps: []string{
			"certificate: {user: alice, ca: new}", "disconnect: GROUPS", connectAll, "trust: {BROKER: [lab, new]}, for: 14s",
		}},
		{name: "rotated password", steps: []string{"password: {alice: other}, for: 5s", "restart: BROKER, for: 8s", "password: {alice: secret}, for: 14s"}},
		{name: "late password", before: []string{"password: {alice: other}"}, steps: []string{"password: {alice: secret}, for: 14s"}},
		{name: "wrong password", steps: []string{"use-password: {SCRAM}", "disconnect: GROUPS", connectAll}},
		{name: "denied from the start", before: deny("ALL", "Topic:*").steps[:1], steps: deny("ALL", "Topic:*").steps[1:]},
		{name: "move", steps: []string{"restart: BROKER, with: {addresses: [192.0.2.11, 'fd00:9::11']}, for: 9s", "disconnect: GROUPS", connectAll}},
		{name: "program", steps: []string{"exec: {name: job, in: dc, background: true, cmd: [sleep, '2']}", "await: job, for: 3s"}},
	}, familyEpisodes()...)
}

const pairIPv4, pairIPv6 = "10.1.0.0/24", "fd00:1::/64"

// familyEpisodes are the mistakes of a dual-stack network.
func familyEpisodes() []episode {
	onTopics := func(permission, host string) string {
		return fmt.Sprintf(`[{principal: "User:*", permission: %s, host: %q, operation: ALL, resource: "Topic:*"}]`, permission, host)
	}
	deny := func(host string) episode {
		acl := onTopics("DENY", host)
		steps := []string{"acls: {add: " + acl + "}, for: 7s", "acls: {remove: " + acl + "}, for: 9s"}
		return episode{name: "deny " + host, steps: steps, isOfFamilies: true}
	}
	var overrides []string
	for i := range 4 * pairsPerLab {
		overrides = append(overrides, fmt.Sprintf("10.1.0.%d:100", i+1))
	}
	return []episode{
		deny(pairIPv4), deny(pairIPv6),
		{name: "allow only IPv4", isOfFamilies: true, steps: []string{
			"acls: {add: " + onTopics("ALLOW", pairIPv4) + "}", "acls: {remove: " + onTopics("ALLOW", "*") + "}, for: 7s",
			"acls: {add: " + onTopics("ALLOW", "*") + "}, for: 9s",
		}},
		{name: "overrides only for IPv4", isOfFamilies: true, keepsOneOut: true, steps: []string{
			"config: {BROKER: {max.connections.per.ip.overrides: '" + strings.Join(overrides, ",") + "', max.connections.per.ip: 0}}",
			"restart: BROKER, for: 14s", "config: {BROKER: {max.connections.per.ip: 100}}, for: 14s",
		}},
		{
			name: "listeners only for IPv4", isOfFamilies: true, keepsOneOut: true, steps: []string{"for: 9s", "restart: BROKER, for: 14s"},
			node: "listeners: 'PLAINTEXT://broker1:9092,SSL://broker1:9093,SASL_PLAINTEXT://broker1:9094,SASL_SSL://broker1:9095'",
		},
	}
}

// pair holds the settings that a model and its real library share.
type pair struct {
	app, listener, keys string
}

// pairLab is a generated scenario.
type pairLab struct {
	seed     uint64
	kafka    bool
	prefixes []string // of the subnet
	brokers  int
	pairs    []pair
	episodes []episode
}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

// generatePairLab returns the lab of a seed. The seeds take the episodes in turn, and every fifth runs on Kafka.
func generatePairLab(seed uint64) *pairLab {
	random := rand.New(rand.NewPCG(seed, 0))
	all := episodes()
	l := &pairLab{seed: seed, kafka: seed%5 == 0, brokers: oneOf(random, 1, 1, 3), episodes: []episode{all[seed%uint64(len(all))]}}
	if second := oneOf(random, all...); random.IntN(3) == 0 && second.mayFollow(&l.episodes[0]) {
		l.episodes = append(l.episodes, second)
	}
	l.prefixes = oneOf(random, []string{pairIPv4, pairIPv6}, []string{pairIPv6, pairIPv4})
	if !l.episodes[0].isOfFamilies && random.IntN(2) == 0 {
		l.prefixes = []string{pairIPv4}
	}
	if l.episodes[0].node != "" {
		l.brokers = 1
	}
	listeners := []string{"SSL", "SASL_SSL, mechanism: SCRAM-SHA-256", "SASL_PLAINTEXT, mechanism: SCRAM-SHA-512", "SASL_PLAINTEXT", "PLAINTEXT"}
	first := random.IntN(len(pairApps()))
	for i := range pairsPerLab {
		p := pair{app: pairApps()[(first+i)%len(pairApps())], listener: listeners[i%len(listeners)]}
		topic := oneOf(random, "t", "t", "wide") + ", record-size: 2KiB"
		if strings.HasSuffix(p.app, "consumer") {
			topic = fmt.Sprintf("%s, group: g%d", oneOf(random, "t", "t", "empty"), i) // so both have the same coordinator
		}
		p.keys = fmt.Sprintf("app: %s, listener: %s, topic: %s, every: %s, properties: {%s}",
			p.app, p.listener, topic, oneOf(random, "250ms", "250ms", "500ms", "1s", "2s"), generateProperties(random, p.app))
		if p.listener != "PLAINTEXT" {
			p.keys += ", user: alice"
		}
		l.pairs = append(l.pairs, p)
	}
	return l
}

func (e *episode) mayFollow(first *episode) bool {
	return e.before == nil && !e.isOfFamilies && e.name != first.name && first.node == ""
}

// count returns the applications of each group of a pair. If an ACL decides by librdkafka's draw, one would not do.
func (l *pairLab) count(p pair) int {
	if e := &l.episodes[0]; e.isOfFamilies && !e.keepsOneOut && strings.HasPrefix(p.app, "librdkafka") {
		return 10
	}
	return 1
}

// drawsDecideTimes reports whether a pair's model is expected to leave conditions to its library.
func (l *pairLab) drawsDecideTimes(p pair) bool {
	return l.episodes[0].keepsOneOut && strings.HasPrefix(p.app, "librdkafka")
}

// generateProperties returns up to three properties that the model accepts together.
func generateProperties(random *rand.Rand, name string) string {
	app := fleet.App{Name: name, Properties: map[string]string{}}
	var written []string
	for range random.IntN(4) {
		key := oneOf(random, app.PropertyNames()...)
		if app.Properties[key] != "" {
			continue
		}
		app.Properties[key] = oneOf(random, propertyValues()[key]...)
		if app.Validate() != nil {
			delete(app.Properties, key)
			continue
		}
		written = append(written, key+": "+app.Properties[key])
	}
	if strings.HasPrefix(name, "java") && app.Properties[fleet.PreferIPv6Property] == "" && random.IntN(3) == 0 {
		written = append(written, fleet.PreferIPv6Property+": true")
	}
	return strings.Join(written, ", ")
}

func (l *pairLab) title() string {
	var names []string
	for _, e := range l.episodes {
		names = append(names, e.name)
	}
	product := map[bool]string{true: "Kafka", false: "brokerlab"}[l.kafka]
	return fmt.Sprintf("seed %d: %s, on %d of %s, from %v", l.seed, strings.Join(names, ", then "), l.brokers, product, l.prefixes)
}

// file returns the scenario. Pair i is the groups modelI and libraryI.
func (l *pairLab) file() string {
	var groups, clients, scram, conditions, brokers []string
	for i, p := range l.pairs {
		for _, side := range []string{"model", "library"} {
			name := fmt.Sprint(side, i)
			groups = append(groups, name)
			clients = append(clients, fmt.Sprintf("  %s: {count: %d, real: %t, %s}", name, l.count(p), side == "library", p.keys))
			if strings.Contains(p.listener, "SCRAM") {
				scram = append(scram, name+": wrong")
			}
			for _, c := range pairConditions() {
				conditions = append(conditions, fmt.Sprintf("%s.%s: %s", name, c[0], c[1]))
			}
		}
	}
	for i := range l.brokers {
		brokers = append(brokers, fmt.Sprint("broker", i+1))
	}
	assert := ", assert: {" + strings.Join(conditions, ", ") + "}"
	// Kafka takes seconds to create the topic of the offsets, for whichever consumer comes first.
	clients = append(clients, "  first: {count: 1, app: java-consumer, topic: empty}")
	steps := []string{"  - {connect: first, until: {first.working: 1}, timeout: 2m}", "  - {disconnect: first}"}
	for _, step := range l.episodes[0].before {
		step, _, _ = strings.Cut(step, ", for: ")
		steps = append(steps, "  - {"+step+"}")
	}
	all := []string{connectAll}
	for _, e := range l.episodes {
		all = append(all, e.steps...)
	}
	for _, step := range append(all, "for: 5s") {
		if strings.Contains(step, "for: ") {
			step += assert
		}
		steps = append(steps, "  - {"+step+"}")
	}
	names := strings.NewReplacer("BROKERS", "["+strings.Join(brokers, ", ")+"]", "BROKER", brokers[len(brokers)-1],
		"GROUPS", "["+strings.Join(groups, ", ")+"]", "SCRAM", strings.Join(scram, ", "))
	nodes := "brokers: 3"
	if l.brokers == 1 {
		nodes = "nodes: {broker1: {kind: broker, " + l.episodes[0].node + "}}"
	}
	return fmt.Sprintf(`name: pairs
%s
defaults:
  broker:
    config:
      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      listener.name.ssl.ssl.client.auth: required
      quota.window.num: 2
subnets: {dc: {cidr: ['%s'], link: {rtt: 1ms}}}
users: {admin: {}, alice: {password: secret}}
topics: {t: {partitions: 3}, empty: {partitions: 3}, wide: {partitions: 30}}
acls: [{principal: "User:*", operation: ALL, resource: "Topic:*"}, {principal: "User:*", operation: ALL, resource: "Group:*"}]
clients:
%s
steps:
%s
`, nodes, strings.Join(l.prefixes, "', '"), strings.Join(clients, "\n"), names.Replace(strings.Join(steps, "\n")))
}

func TestTheGeneratedPairsCoverEveryActionAndProperty(t *testing.T) {
	testenv.SkipUnderRace(t, "it computes much")
	var actions []string
	var text strings.Builder
	for seed := range uint64(len(episodes())) {
		l := generatePairLab(seed)
		text.WriteString(l.file())
		for _, step := range planPairs(t, l).plan.Steps {
			actions = append(actions, string(step.Action))
		}
	}
	for _, name := range action.Names() {
		if !slices.Contains(actions, name) {
			t.Errorf("no episode has the action %q", name)
		}
	}
	for _, name := range pairApps() {
		for _, key := range (&fleet.App{Name: name}).PropertyNames() {
			if !strings.Contains(text.String(), " "+key+": ") && !strings.Contains(text.String(), "{"+key+": ") {
				t.Errorf("no pair has the property %s", key)
			}
		}
	}
	for _, protocol := range []fleet.Protocol{fleet.Plaintext, fleet.SSL, fleet.SASLPlaintext, fleet.SASLSSL} {
		if !strings.Contains(text.String(), "listener: "+string(protocol)+",") {
			t.Errorf("no pair has the listener %s", protocol)
		}
	}
}

// planPairs plans a lab as Load does, without starting each library an extra time.
func planPairs(t *testing.T, l *pairLab) *Scenario {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pairs.yaml")
	if err := os.WriteFile(path, []byte(l.file()), 0o600); err != nil {
		t.Fatal(err)
	}
	lab, err := topology.Load(path)
	if err != nil {
		t.Fatalf("%s: %v", l.title(), err)
	}
	var o Options
	if l.kafka {
		o.Target = &stage.Product{Kafka: "4.4.0"}
	}
	p, err := newPlan(path, lab, o)
	if err != nil {
		t.Fatalf("%s: %v", l.title(), err)
	}
	return &Scenario{plan: p, lab: p.Lab, Result: Result{File: "pairs.yaml"}}
}
