package plan

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// The configs of a broker's heartbeats, with Kafka's defaults in milliseconds.
const (
	heartbeatKey     = "broker.heartbeat.interval.ms"
	sessionKey       = "broker.session.timeout.ms"
	defaultHeartbeat = 2000
	defaultSession   = 9000
)

// brokersAtDefaultHeartbeat is the size of the largest cluster that always keeps those defaults.
const brokersAtDefaultHeartbeat = 6

// MayFence reports whether one of the steps ends, pauses or cuts off a broker, a controller or an engine.
func (p *Plan) MayFence(steps []Step) bool {
	isOfCluster := func(name string) bool { return p.File.NodeNamed(name) != nil && !p.IsExec(name) }
	isSubnet := func(name string) bool { return p.File.NodeNamed(name) == nil }
	return slices.ContainsFunc(steps, func(s Step) bool {
		takesAway := s.Does.Ends || s.Does.Disturbs
		isAboutClients := slices.ContainsFunc(s.Names, isSubnet) // no heartbeat passes through a subnet
		return takesAway && !isAboutClients && slices.ContainsFunc(s.Names, isOfCluster)
	})
}

// spacing returns the factor by which periodic requests are spaced out, in proportion to the number of brokers. Each
// heartbeat reaches all brokers, and each Metadata response lists them all, so their cost grows with the square of that
// number. The factor is 1 if the file could depend on the timing: if a step or a program may take a node away, or if a
// node sets a config of its heartbeats.
func (p *Plan) spacing() int {
	runsProgram := p.anyStep(func(s *Step) bool { return s.Does.Runs })
	hasOwnSettings := slices.ContainsFunc(p.File.Nodes, func(n topology.Node) bool {
		return n.Config[heartbeatKey] != "" || n.Config[sessionKey] != ""
	})
	if p.MayFence(p.Steps) || runsProgram || hasOwnSettings {
		return 1
	}
	return DivideUp(len(p.File.ClientBrokers()), brokersAtDefaultHeartbeat)
}

// spaceHeartbeats lengthens the heartbeat interval and the session of a brokerlab broker. The brokers share this
// machine's CPUs and one engine, which syncs each heartbeat to disk, so dozens of busy brokers would fence themselves.
func (p *Plan) spaceHeartbeats(n *topology.Node) {
	factor := p.spacing()
	if factor <= 1 || n.Kind != topology.Broker {
		return
	}
	n.Config[heartbeatKey] = strconv.Itoa(factor * defaultHeartbeat)
	n.Config[sessionKey] = strconv.Itoa(factor * defaultSession)
}

// quickKeepAlive is the shortest interval between the runner's requests to a broker.
const quickKeepAlive = 250 * time.Millisecond

// KeepAlive returns the interval between the requests that keep the runner's connection to a broker from
// becoming idle, and that show whether it still works.
func (p *Plan) KeepAlive(broker string) time.Duration {
	hasShortTimeout := func(s *State) bool {
		ms, err := strconv.ParseInt(strings.TrimSpace(s.Node(broker).Config("connections.max.idle.ms")), 10, 64)
		return err == nil && ms < time.Minute.Milliseconds()
	}
	if slices.ContainsFunc(p.States(), hasShortTimeout) {
		return quickKeepAlive
	}
	const longest = 10 * time.Second
	return min(time.Duration(p.spacing())*quickKeepAlive, longest)
}
