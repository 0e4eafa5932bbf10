package plan

import (
	"cmp"
	"math"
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

// newQuotaWindow returns the time over which the broker measures the quota that a step has changed for a group, or 0 if
// it has changed none. Removing a quota changes it too, if a less specific one then applies.
func (p *Plan) newQuotaWindow(step *Step, c *topology.Clients) time.Duration {
	oldQuota, oldRate, _ := p.ByteRateQuota(step.Before, c)
	newQuota, newRate, isSet := p.ByteRateQuota(step.After, c)
	hasNewByteRate := movesRecords(c) && isSet && (newQuota != oldQuota || newRate != oldRate)
	_, limitsRequests := step.Quota.Set["request_percentage"]
	if hasNewByteRate || limitsRequests && sendsRequests(c) {
		samples, size := step.After.Node(c.Broker).quotaWindow()
		return time.Duration(samples) * size
	}
	return 0
}

// quotaWindow returns the number and the length of the samples over which a broker measures rates. Kafka's defaults are
// 11 samples of 1 second.
func (n Node) quotaWindow() (samples int, size time.Duration) {
	return cmp.Or(n.number("quota.window.num"), 11), time.Duration(cmp.Or(n.number("quota.window.size.seconds"), 1)) * time.Second
}

// number returns the value of a numeric config, or 0 if it is not set.
func (n Node) number(key string) int {
	value, _ := strconv.Atoi(strings.TrimSpace(n.Config(key)))
	return value
}

// ConnectionBurst returns how many new connections the lowest connection rate that may apply to a group admits without
// delay. It is +Inf if there is no such rate.
func (p *Plan) ConnectionBurst(s *State, c *topology.Clients) float64 {
	const key = "max.connection.creation.rate"
	lowest := math.Inf(1)
	for q, rate := range s.Quotas() {
		if q.IP != "" {
			lowest = min(lowest, rate)
		}
	}
	for _, name := range p.brokersOf(c) {
		for _, key := range []string{key, "listener.name." + strings.ToLower(c.Listener.Name) + "." + key} {
			if rate := s.Node(name).number(key); rate > 0 {
				lowest = min(lowest, float64(rate))
			}
		}
	}
	samples, size := s.Node(c.Broker).quotaWindow()
	return lowest * float64(max(samples-1, 1)) * size.Seconds()
}
