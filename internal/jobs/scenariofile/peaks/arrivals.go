package peaks

import (
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

// Arrival is one sample of the kernel's totals of a broker's new connections.
type Arrival struct {
	At     time.Time
	Ports  []PortTotals
	Source Source
}

// PortTotals counts the connections that were opened to a port, and those of them that the broker has served.
type PortTotals struct {
	Port           uint16
	Opened, Served uint64
}

func (a Arrival) sum(ports []uint16) (opened, served uint64) {
	for _, p := range a.Ports {
		if slices.Contains(ports, p.Port) {
			opened += p.Opened
			served += p.Served
		}
	}
	return opened, served
}

// MostArrivals returns the most connections that a broker served on some ports within a window that ended after since.
// With queued, it counts those in the accept queue and those that were closed without a response too.
func MostArrivals(samples []Arrival, ports []uint16, since time.Time, window time.Duration, queued bool) (most uint64) {
	first := 0
	for _, s := range samples {
		for s.At.Sub(samples[first].At) > window {
			first++
		}
		if s.At.Before(since) {
			continue
		}
		opened, served := s.sum(ports)
		openedBefore, servedBefore := samples[first].sum(ports)
		most = max(most, served-min(served, servedBefore))
		if queued {
			most = max(most, opened-min(opened, openedBefore))
		}
	}
	return most
}

// Window returns the shortest time over which a broker with these configs measures a rate.
func Window(configs map[string]string) time.Duration {
	samples := max(kafkalimits.NumberIn(configs, "quota.window.num", 11)-1, 1)
	return time.Duration(samples*kafkalimits.NumberIn(configs, "quota.window.size.seconds", 1)) * time.Second
}

// RateListeners returns the ports and names of the listeners whose new connections count against a rate.
func RateListeners(
	described *protocol.DescribeLimitsResponse, rate *protocol.DescribeLimitsResponseLimit,
) (ports []uint16, names []string) {
	for i := range described.Listeners {
		l := &described.Listeners[i]
		if l.ListenerName == rate.ListenerName || rate.Scope == protocol.ScopeBroker && !l.Protected {
			ports = append(ports, uint16(l.Port))
			names = append(names, l.ListenerName)
		}
	}
	return ports, names
}
