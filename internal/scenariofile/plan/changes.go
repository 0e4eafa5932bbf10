package plan

import (
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/action"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Trial describes what a client group must do before a step's change takes effect for the group. The zero value means
// that the change takes effect immediately, as the stop of a broker does.
type Trial struct {
	// Window is how long the group must run under a new quota. A broker throttles nobody before its window has filled.
	Window time.Duration
	// Reconnects is set if open connections hide the change, so that all clients must connect again.
	Reconnects bool
	// Brokers are the nodes that apply such a change. Once all of them have ended, the clients have to connect again.
	// It is empty if only a new start of the applications makes them load the change.
	Brokers []string
}

// TrialOf returns what a group must do before a step's change takes effect for the group. ok is false if the step
// changes nothing for the group.
func (p *Plan) TrialOf(s *Step, c *topology.Clients) (_ Trial, ok bool) {
	brokers := p.brokersOf(c)
	switch {
	case s.Does.KeepsResponses, len(s.Programs) > 0:
		return Trial{}, false
	case s.Does.ChangesCredentials && !slices.Contains(s.Affected, c.Name):
		return Trial{}, false
	case c.App != nil && s.changesOwnCredentials(c.Name):
		return Trial{Reconnects: true}, true
	case s.Quota.Entity != nil && s.Quota.Entity["ip"] == "":
		window := p.newQuotaWindow(s, c)
		return Trial{Window: window}, window > 0
	case s.Does.Administers == action.NamedBrokers && slices.ContainsFunc(p.File.ClientBrokers(), s.IsAbout):
		named := slices.DeleteFunc(slices.Clone(brokers), func(name string) bool { return !s.IsAbout(name) })
		return Trial{Reconnects: true, Brokers: named}, len(named) > 0
	case s.Does.Administers != action.NoBroker, s.Does.ChangesCredentials:
		return Trial{Reconnects: true, Brokers: brokers}, true
	case s.Does.Disturbs: // a client that sends nothing cannot notice that its path is lost
		return Trial{Reconnects: !sendsRequests(c), Brokers: brokers}, s.Disturbs(c, p.File)
	}
	return Trial{}, true
}

// brokersOf returns the brokers that a group's clients can reach: the group's targets, and the whole cluster if
// Metadata or an exec node directs the clients to other brokers.
func (p *Plan) brokersOf(c *topology.Clients) []string {
	cluster := p.File.NodeNamed(c.Broker).ClusterName()
	isRedirected := c.Topic != "" || p.Pinned(c)
	return slices.DeleteFunc(p.File.ClientBrokers(), func(name string) bool {
		isTarget := slices.ContainsFunc(c.To, func(to topology.Endpoint) bool { return to.Node == name })
		isReachable := isTarget || isRedirected && p.File.NodeNamed(name).ClusterName() == cluster
		return !isReachable
	})
}

func sendsRequests(c *topology.Clients) bool {
	return fleet.Behaviour(c.Behaviour) == fleet.Metadata || movesRecords(c)
}

func movesRecords(c *topology.Clients) bool {
	return slices.Contains([]fleet.Behaviour{fleet.Produce, fleet.Consume}, fleet.Behaviour(c.Behaviour))
}
