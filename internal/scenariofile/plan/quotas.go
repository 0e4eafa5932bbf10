package plan

import (
	"cmp"
	"strings"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// ByteRateQuota returns the byte rate quota that applies to a group's records in a state. Of several, the broker takes the one whose
// user, and then whose client ID, is the most specific.
func (p *Plan) ByteRateQuota(s *State, c *topology.Clients) (_ Quota, rate float64, ok bool) {
	name := "producer_byte_rate"
	if fleet.Behaviour(c.Behaviour) == fleet.Consume {
		name = "consumer_byte_rate"
	}
	id := identity{Clients: c}
	id.authenticate(netlab.BrokerProperties(p.File, s.Node(c.Broker).inEffect()))
	user := strings.TrimPrefix(cmp.Or(id.principals...), "User:")
	quotas := s.Quotas()
	for _, user := range []string{user, topology.DefaultEntity, ""} {
		for _, clientID := range []string{c.ClientID, topology.DefaultEntity, ""} {
			q := Quota{User: user, ClientID: clientID, Name: name}
			if rate, ok = quotas[q]; ok {
				return q, rate, true
			}
		}
	}
	return Quota{}, 0, false
}

// Entity names the user and the client ID of a quota.
func (q Quota) Entity() string {
	var parts []string
	if q.User != "" {
		parts = append(parts, "user "+q.User)
	}
	if q.ClientID != "" {
		parts = append(parts, "client-id "+q.ClientID)
	}
	return strings.Join(parts, " with ")
}
