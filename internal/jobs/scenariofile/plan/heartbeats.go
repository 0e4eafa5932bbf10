package plan

import (
	"slices"
	"strconv"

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

// spaceHeartbeats lengthens the heartbeat interval and the session of a brokerlab broker in proportion to the number of
// brokers. They share this machine's CPUs and one engine, which syncs each heartbeat to disk, so dozens of busy brokers
// would fence themselves. The defaults stay if the file could depend on them: if a step or a program may take a node
// away, or if a node sets one of the two configs.
func (p *Plan) spaceHeartbeats(n *topology.Node) {
	factor := DivideUp(len(p.File.ClientBrokers()), brokersAtDefaultHeartbeat)
	if factor == 1 || n.Kind != topology.Broker {
		return
	}
	runsProgram := p.anyStep(func(s *Step) bool { return s.Does.Runs })
	hasOwnSettings := slices.ContainsFunc(p.File.Nodes, func(other topology.Node) bool {
		return other.Config[heartbeatKey] != "" || other.Config[sessionKey] != ""
	})
	if p.MayFence(p.Steps) || runsProgram || hasOwnSettings {
		return
	}
	n.Config[heartbeatKey] = strconv.Itoa(factor * defaultHeartbeat)
	n.Config[sessionKey] = strconv.Itoa(factor * defaultSession)
}
