package bench

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// benchKind is a kind of connection limit. Its two functions set a limit of that kind.
type benchKind struct {
	name    string
	binding func(*benchDraw) // so low that it holds the clients back
	spare   func(*benchDraw) // so high that it cannot, given the limit that binds
}

// benchKinds are taken in turn by the seeds. Kafka lacks the last one.
var benchKinds = []benchKind{
	{"broker-limit", (*benchDraw).bindBrokerLimit, (*benchDraw).spareBrokerLimit},
	{"broker-rate", (*benchDraw).bindBrokerRate, (*benchDraw).spareBrokerRate},
	{"ip-limit", (*benchDraw).bindIPLimit, (*benchDraw).spareIPLimit},
	{"listener-limit", (*benchDraw).bindListenerLimit, (*benchDraw).spareListenerLimit},
	{"listener-rate", (*benchDraw).bindListenerRate, (*benchDraw).spareListenerRate},
	{"ip-override", (*benchDraw).bindIPOverride, (*benchDraw).spareIPOverride},
	{"ip-rate", (*benchDraw).bindIPRate, (*benchDraw).spareIPRate},
	{"ssl-limit", (*benchDraw).bindSSLLimit, (*benchDraw).spareSSLLimit},
}

const (
	benchKafkaEvery = 4 // every fourth seed runs on Kafka

	// Upper bounds of the connections that are not the clients'.
	benchControlConnections = 4  // of the benchmark itself, from the first address of its subnet
	benchSetupConnections   = 20 // also those that wait for a lab and set its quotas

	benchTargetAddresses = 65534      // --target connects from 10.1.0.0/16
	benchUnusedAddress   = "10.3.0.9" // no client has it
)

// benchDraw is a benchmark in which exactly one limit binds. The generator knows which, because it chose the values.
type benchDraw struct {
	seed    uint64
	rand    *rand.Rand
	kind    string
	onKafka bool
	want    string // the limit that binds, as the key of the verdict

	listener  string
	windows   int    // quota.window.num
	subnet    string // of the clients in a lab file; without one, the run uses --target
	addresses int    // how many the clients connect from, in turn
	configs   map[string]string
	ipRates   map[string]int // connection_creation_rate by address, or for "default"

	clients  int // at the last step
	mostOpen int // the most clients that can hold a slot at one time
	mostSeen int // the most clients that the broker can accept, including those that it closes
	warmUp   int // at most
	load     []string
}

// newBenchDraw generates the benchmark of a seed.
func newBenchDraw(seed uint64) *benchDraw {
	d := &benchDraw{
		seed:      seed,
		rand:      rand.New(rand.NewPCG(seed, 0)),
		onKafka:   seed%benchKafkaEvery == 0,
		addresses: benchTargetAddresses,
		configs:   map[string]string{},
		ipRates:   map[string]int{},
	}
	kinds := benchKinds
	turn := seed - seed/benchKafkaEvery - 1
	if d.onKafka {
		kinds = kinds[:len(kinds)-1]
		turn = seed/benchKafkaEvery - 1
	}
	binding := kinds[turn%uint64(len(kinds))]
	d.kind = binding.name
	d.listener = harness.Pick(d.rand, "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
	d.windows = harness.Pick(d.rand, 11, 11, 11, 5, 3)
	if d.windows != 11 {
		d.set("quota.window.num", d.windows)
	}
	if d.oneIn(4) {
		d.useLab(harness.Pick(d.rand, 1, 6, 254))
	}
	binding.binding(d)
	d.drawLoad()
	for _, i := range d.rand.Perm(len(kinds))[:2+d.rand.IntN(len(kinds)-1)] {
		if kinds[i].name != binding.name {
			kinds[i].spare(d)
		}
	}
	if d.oneIn(3) {
		d.limitOtherClients()
	}
	return d
}

func (d *benchDraw) oneIn(n int) bool          { return d.rand.IntN(n) == 0 }
func (d *benchDraw) set(key string, value int) { d.configs[key] = strconv.Itoa(value) }
func (d *benchDraw) usesTLS() bool             { return strings.HasSuffix(d.listener, "SSL") }

// onInterBrokerListener reports whether the clients use the listener that is exempt from the broker-wide limits. It
// inherits them as its own, unless it has others. Kafka has a separate listener for this.
func (d *benchDraw) onInterBrokerListener() bool { return !d.onKafka && d.listener == "PLAINTEXT" }

func benchListenerKey(listener, key string) string {
	return "listener.name." + strings.ToLower(listener) + "." + key
}

// useLab makes the clients connect from the first addresses of 10.1.0.0, in a lab of their own.
func (d *benchDraw) useLab(addresses int) {
	subnets := map[int]string{1: "10.1.0.1/32", 2: "10.1.0.0/30", 6: "10.1.0.0/29", 254: "10.1.0.0/24"}
	d.subnet = subnets[addresses]
	d.addresses = addresses
}

// drawAddress returns one of the first six addresses of the clients.
func (d *benchDraw) drawAddress() string {
	return fmt.Sprintf("10.1.0.%d", 1+d.rand.IntN(min(d.addresses, 6)))
}

// addOverride adds an entry to max.connections.per.ip.overrides.
func (d *benchDraw) addOverride(address string, limit int) {
	const key = "max.connections.per.ip.overrides"
	d.configs[key] = strings.TrimPrefix(fmt.Sprintf("%s,%s:%d", d.configs[key], address, limit), ",")
}

// drawLoad draws the flags that shape the load. A new JVM needs longer timeouts for its first handshakes.
func (d *benchDraw) drawLoad() {
	add := func(flag, value string) {
		if value != "" {
			d.load = append(d.load, flag, value)
		}
	}
	switch d.rand.IntN(3) {
	case 0:
		add("--max", strconv.Itoa(d.clients))
	case 1:
		add("--steps", fmt.Sprintf("%d,%d", 1+d.rand.IntN(d.clients-1), d.clients))
	default:
		add("--steps", fmt.Sprintf("%d,%d,%d", d.clients/4, d.clients/2, d.clients))
	}
	add("--parallel", harness.Pick(d.rand, "", "", "", "1", "4", "16", "100"))
	if d.onKafka {
		add("--timeout", harness.Pick(d.rand, "", "5s", "8s"))
	} else {
		add("--timeout", harness.Pick(d.rand, "", "2s", "2s", "3s", "5s"))
	}
	d.warmUp = d.clients / 10
	if d.oneIn(2) {
		d.warmUp = min(harness.Pick(d.rand, 0, 0, 5, 30), d.clients)
		add("--warm-up", strconv.Itoa(d.warmUp))
	}
}

// args returns the arguments of the benchmark. lab is the name of the running lab, if the draw has a subnet.
func (d *benchDraw) args(lab string) []string {
	args := []string{"bench", "connections"}
	switch {
	case d.subnet != "":
		args = append(args, "--lab", lab, "--subnet", "clients")
	case d.onKafka:
		args = append(args, "--target", "kafka")
	default:
		args = append(args, "--target", "brokerlab")
	}
	if d.subnet == "" {
		for _, key := range slices.Sorted(maps.Keys(d.configs)) {
			args = append(args, "--set", key+"="+d.configs[key])
		}
	}
	args = append(args, "--listener", d.listener)
	return slices.Concat(args, d.load, []string{"--settle", "0", "--format", "json"})
}

// nodeKind returns the kind of the broker in a lab file.
func (d *benchDraw) nodeKind() string {
	if d.onKafka {
		return "kafka"
	}
	return "broker"
}

// labFile returns the lab of a draw that has a subnet, without its name. Quotas are set from the subnet office.
func (d *benchDraw) labFile() string {
	var configs []string
	for _, key := range slices.Sorted(maps.Keys(d.configs)) {
		configs = append(configs, fmt.Sprintf("%s: %q", key, d.configs[key]))
	}
	return fmt.Sprintf("nodes: {broker: {kind: %s, config: {%s}}}\n", d.nodeKind(), strings.Join(configs, ", ")) +
		fmt.Sprintf("subnets: {clients: {cidr: %s}, office: {cidr: 10.2.0.0/24}}\n", d.subnet)
}
