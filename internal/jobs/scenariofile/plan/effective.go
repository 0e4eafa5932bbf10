package plan

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Configs are the configs of a broker.
type Configs struct{ Static, Dynamic map[string]string }

// Effective returns a node's configs with the runner's additions. Every addition goes through this function.
func (p *Plan) Effective(s *State, node string) Configs {
	state := s.Node(node)
	n := withSettings(state.Static, nil)
	c := Configs{Static: n.Config, Dynamic: map[string]string{}}
	for key, change := range state.Dynamic {
		c.Dynamic[key] = change.Value
	}
	own, isClientBroker := p.Runner.brokers[node]
	if !isClientBroker {
		return c
	}
	own.addStatic(n)
	p.spaceHeartbeats(n)
	c.Static[overridesKey] = p.Runner.exempted(c.Static[overridesKey])
	if overrides, set := c.Dynamic[overridesKey]; set {
		c.Dynamic[overridesKey] = p.Runner.exempted(overrides)
	}
	if p.Runner.Connected {
		addSlot(c, interBrokerLimit(n))
	}
	return c
}

// addStatic adds the static configs that the runner and the steps need.
func (b *brokerAccess) addStatic(n *topology.Node) {
	acceptTokens(n)
	if b.separateStores {
		netlab.SeparateStores(n)
	}
	if b.snapshots {
		n.Config[snapshotBytesKey] = snapshotBytes(n)
	}
	if b.metrics != "" {
		n.Config[MetricsKey] = b.metrics
	}
	if fleet.Protocol(b.listener.Protocol).SASL() {
		labconfig.AdmitSuperUser(n, RunnerListener, RunnerName)
	}
}

// exempted returns a value of max.connections.per.ip.overrides that also has the runner's addresses.
func (r *Runner) exempted(overrides string) string {
	return strings.TrimPrefix(fmt.Sprintf("%s,%s:%[4]d,%[3]s:%[4]d", overrides, r.v4, r.v6, math.MaxInt32), ",")
}

// addSlot raises max.connections by one for the runner, so that the clients get exactly the limit of the file.
//
// The inter-broker listener is exempt from that total, and inherits its value as a limit of its own. It must not inherit the runner's
// slot: with max.connections: 5 it would admit six clients. So unless the file sets its limit, listenerKey gets the file's value.
func addSlot(c Configs, listenerKey string) {
	inherits := listenerKey != "" && c.Static[listenerKey] == ""
	for _, configs := range []map[string]string{c.Static, c.Dynamic} {
		value := configs[limitKey]
		if inherits && value != "" {
			configs[listenerKey] = cmp.Or(configs[listenerKey], value)
		}
		if limit, err := strconv.Atoi(strings.TrimSpace(value)); err == nil && limit < math.MaxInt32 {
			configs[limitKey] = strconv.Itoa(limit + 1)
		}
	}
}

// InterBrokerListener returns the listener that the file makes the inter-broker listener, if clients can use it.
func InterBrokerListener(n *topology.Node) (topology.Listener, bool) {
	i := slices.IndexFunc(n.Listeners, func(l topology.Listener) bool { return strings.EqualFold(l.Name, interBrokerName(n)) })
	if i < 0 {
		return topology.Listener{}, false
	}
	return n.Listeners[i], true
}

func interBrokerName(n *topology.Node) string {
	return cmp.Or(n.Config["inter.broker.listener.name"], n.Config["security.inter.broker.protocol"])
}

// interBrokerLimit returns the name of that listener's own limit, or "" if the file names no inter-broker listener.
func interBrokerLimit(n *topology.Node) string {
	if interBrokerName(n) == "" {
		return ""
	}
	return serverconfig.Prefix(interBrokerName(n)) + limitKey
}

// Changes returns what a step has to send to a node: the keys that it names, and those whose effective value differs after it. ""
// deletes a key.
func (p *Plan) Changes(s *Step, node string) Configs {
	before := p.Effective(s.Before, node)
	after := p.Effective(s.After, node)
	c := Configs{Static: difference(before.Static, after.Static), Dynamic: difference(before.Dynamic, after.Dynamic)}
	for _, named := range s.settings(node) { // a program may have changed it, and setting a store's location reloads the store
		if s.Does.Starts {
			c.Static[named.key] = after.Static[named.key]
		} else {
			c.Dynamic[named.key] = after.Dynamic[named.key]
		}
	}
	return c
}

func difference(before, after map[string]string) map[string]string {
	changed := map[string]string{}
	for _, key := range slices.Concat(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after))) {
		if before[key] != after[key] {
			changed[key] = after[key]
		}
	}
	return changed
}

// AsWritten returns a copy of a broker's actual configs in which the connection limits are those of the state, as reports show them.
func AsWritten(s *State, node string, actual map[string]string) map[string]string {
	written := maps.Clone(actual)
	n := s.Node(node)
	for _, key := range []string{limitKey, overridesKey, interBrokerLimit(n.Static)} {
		delete(written, key)
		if value := n.Config(key); value != "" {
			written[key] = value
		}
	}
	return written
}

// MayLimitClients reports whether a config or quota may at some time keep a broker below so many clients.
func (p *Plan) MayLimitClients(node string, clients int) bool {
	limits := func(key, value string) bool {
		if strings.HasSuffix(key, "max.connection.creation.rate") || key == overridesKey {
			return value != ""
		}
		n, err := strconv.Atoi(strings.TrimSpace(value))
		isLimit := strings.Contains(key, limitKey) || strings.HasSuffix(key, "max.ssl.connections")
		return isLimit && err == nil && n <= clients
	}
	for key, value := range p.File.NodeNamed(node).Config {
		if limits(key, value) {
			return true
		}
	}
	return p.anyStep(func(s *Step) bool {
		setsLimit := slices.ContainsFunc(s.settings(node), func(c setting) bool { return limits(c.key, c.value) })
		return setsLimit || s.Quota.Set["connection_creation_rate"] > 0
	})
}
