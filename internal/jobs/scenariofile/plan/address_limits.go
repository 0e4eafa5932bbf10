package plan

import (
	"math"
	"net/netip"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Overrides returns a broker's limits for single addresses. The only host names in a lab are those of its nodes.
func (p *Plan) Overrides(s *State, broker string) map[netip.Addr]float64 {
	limits := map[netip.Addr]float64{}
	for _, override := range kafkalimits.ParseOverrides(s.Node(broker).Config(kafkalimits.PerIPOverrides)) {
		if address := override.Addr(); address.IsValid() {
			limits[address] = override.Value
		} else if n := p.Lab.NodeNamed(override.Host); n != nil {
			for _, own := range n.Addresses {
				limits[own] = override.Value
			}
		}
	}
	return limits
}

// AddressLimits returns a function for the most connections that a broker accepts from one address; +Inf for no limit.
func (p *Plan) AddressLimits(s *State, broker string) func(netip.Addr) float64 {
	usual, err := strconv.ParseFloat(strings.TrimSpace(s.Node(broker).Config(kafkalimits.MaxPerIP)), 64)
	if err != nil || usual == math.MaxInt32 {
		usual = math.Inf(1)
	}
	overrides := p.Overrides(s, broker)
	return func(address netip.Addr) float64 {
		if limit, found := overrides[address]; found {
			return limit
		}
		return usual
	}
}

// AddressQuotas returns a function for the connection_creation_rate that applies to an address. Without one, the rate is +Inf.
func (s *State) AddressQuotas() func(netip.Addr) (_ Quota, rate float64, isSet bool) {
	rates := s.Quotas()
	own := map[netip.Addr]Quota{}
	for q := range rates {
		if address, err := netip.ParseAddr(q.IP); err == nil {
			own[address.Unmap().WithZone("")] = q
		}
	}
	return func(address netip.Addr) (Quota, float64, bool) {
		quota, hasOwn := own[address]
		if !hasOwn {
			quota = Quota{IP: topology.DefaultEntity, Name: kafkalimits.IPCreationRate}
		}
		if rate, isSet := rates[quota]; isSet {
			return quota, rate, true
		}
		return Quota{}, math.Inf(1), false
	}
}
