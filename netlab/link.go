package netlab

import (
	"context"
	"fmt"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/netlab/internal/tunlink"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// LinkStatus holds the settings of a subnet's link, and its counters since the lab came up.
type LinkStatus struct {
	Subnet string `json:"subnet"`
	topology.Link

	Seed int64        `json:"seed"` // seeds the random loss and jitter
	Out  LinkCounters `json:"out"`  // packets from the subnet
	In   LinkCounters `json:"in"`   // packets to the subnet
}

// LinkCounters counts the packets of one direction of a link.
type LinkCounters struct {
	Delivered uint64 `json:"delivered"`
	Lost      uint64 `json:"lost"` // dropped by the configured loss
	Idle      uint64 `json:"idle"` // dropped because their connection had exceeded the idle timeout

	// The remaining counters are not caused by the link's settings. If they grow, the link performed worse than
	// configured.

	// NoCPU counts the packets that the kernel dropped because the lab's owner process did not read them in time.
	NoCPU     uint64 `json:"noCpu"`
	QueueFull uint64 `json:"queueFull"` // dropped because the delay queue was full
	Late      uint64 `json:"late"`      // delivered, but more than 10 ms after they were due
}

// Overloaded returns the number of packets, in both directions, that were dropped for lack of CPU time or queue space.
func (s *LinkStatus) Overloaded() uint64 {
	return s.Out.NoCPU + s.Out.QueueFull + s.In.NoCPU + s.In.QueueFull
}

// ProbeLinks returns an error if this machine cannot give subnets a link. It tries to create a TUN device in a
// temporary network namespace.
func ProbeLinks() error {
	return netns.Temporary(func() error {
		d, err := tunlink.Open(uplinkName, firstIndex)
		if err != nil {
			return err
		}
		return d.Close()
	})
}

// SetLink changes the subnet's link immediately, also for packets in flight, and returns its new status. The subnet
// must have started with a link: see [topology.Lab.EnableLink].
func (s *Subnet) SetLink(ctx context.Context, change topology.LinkChange) (LinkStatus, error) {
	st, err := s.lab.dir.call(ctx, controlRequest{Op: opLink, Subnet: s.Name, Link: change}, nil)
	if err != nil {
		return LinkStatus{}, fmt.Errorf("link of subnet %s: %w", s.Name, err)
	}
	return st.Links[0], nil
}

// LinkStatus returns the current settings and counters of the subnet's link.
func (s *Subnet) LinkStatus(ctx context.Context) (LinkStatus, error) {
	return s.SetLink(ctx, topology.LinkChange{})
}

// Links returns the status of each subnet's link, in the order of the lab's subnets. Subnets without a link are left
// out.
func (l *Lab) Links(ctx context.Context) ([]LinkStatus, error) {
	return l.callLinks(ctx, controlRequest{Op: opLink})
}

// SeedLinks reseeds the random loss and jitter of all links. With the same seed, a link loses the same packets, counted
// in order of arrival. A lab starts with seed 1. In a lab without links, SeedLinks does nothing.
func (l *Lab) SeedLinks(ctx context.Context, seed int64) error {
	_, err := l.callLinks(ctx, controlRequest{Op: opLink, Seed: &seed})
	return err
}

// callLinks sends an opLink request to the owner and returns the status of the links. If the lab has no links, it sends
// nothing and returns nil.
func (l *Lab) callLinks(ctx context.Context, req controlRequest) ([]LinkStatus, error) {
	if !hasLinks(l.state.Lab) {
		return nil, nil
	}
	st, err := l.dir.call(ctx, req, nil)
	if err != nil {
		return nil, fmt.Errorf("links of lab %s: %w", l.Name(), err)
	}
	return st.Links, nil
}

// hasLinks reports whether any subnet has a link, that is, an emulated path that can delay and drop packets.
func hasLinks(lab *topology.Lab) bool {
	for i := range lab.Subnets {
		if lab.Subnets[i].Link != nil {
			return true
		}
	}
	return false
}
