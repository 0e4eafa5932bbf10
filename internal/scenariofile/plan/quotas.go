package plan

import (
	"cmp"
	"strconv"
	"strings"
	"time"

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

// NewQuotaWindow returns the time over which the broker measures the quota that a step has just set for a group; 0 if it has set none.
func (p *Plan) NewQuotaWindow(step *Step, c *topology.Clients) time.Duration {
	if len(step.Quota.Set) == 0 {
		return 0
	}
	q, _, ok := p.ByteRateQuota(step.After, c)
	if _, set := step.Quota.Set[q.Name]; !ok || !set || q != quotaOf(&step.Quota, q.Name) {
		return 0
	}
	number := func(key string, unset int) int {
		n, _ := strconv.Atoi(strings.TrimSpace(step.After.Node(c.Broker).Config(key))) // 0 if it is not set
		return cmp.Or(n, unset)
	}
	return time.Duration(number("quota.window.num", 11)*number("quota.window.size.seconds", 1)) * time.Second
}
