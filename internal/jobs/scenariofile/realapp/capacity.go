package realapp

import (
	"fmt"
	"slices"
	"sort" //nolint:depguard // slices cannot search a range of numbers

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Resources are what applications need, or what a machine has left.
type Resources struct {
	Memory, Threads int
	Descriptors     int // in one process
}

// Available returns what this machine has left.
func Available() (Resources, error) {
	limits, err := machine.ReadLimits()
	const mostForOthers = 2000
	threads := limits.Threads - min(mostForOthers, limits.Threads/4)
	return Resources{Memory: int(limits.Memory), Threads: int(threads), Descriptors: int(limits.Descriptors)}, err
}

// needs returns what count of the group's applications need. The figures were measured over TLS with three brokers, and rounded up.
func (s *Spec) needs(count int) Resources {
	const mib = 1 << 20
	brokers := len(s.Lab.ClientBrokers()) + 2 // with the bootstrap connection and the coordinator's
	process, one := Resources{32 * mib, 1, 16}, Resources{mib + brokers*mib/8, 3 + brokers, 4 + 3*brokers}
	if s.App.Java() {
		process, one = Resources{160 * mib, 20, 64}, Resources{2*mib + brokers*mib/8, 2, 3 + brokers}
	}
	haveSameSubnet := func(a, b topology.Origin) bool { return a.Subnet == b.Subnet }
	subnets := max(len(slices.CompactFunc(s.Origins(), haveSameSubnet)), 1)
	processes := min(subnets, count)
	inOneProcess := (count + subnets - 1) / subnets
	return Resources{
		Memory:      processes*process.Memory + count*(one.Memory+2*s.RecordSize),
		Threads:     processes*process.Threads + count*one.Threads,
		Descriptors: process.Descriptors + inOneProcess*one.Descriptors,
	}
}

// lacks returns what is missing for need, or "".
func (r Resources) lacks(need Resources) string {
	switch {
	case need.Descriptors > r.Descriptors:
		return fmt.Sprintf("%d file descriptors in one process, and the limit is %d", need.Descriptors, r.Descriptors)
	case need.Threads > r.Threads:
		return fmt.Sprintf("%d threads, and %d are available", need.Threads, r.Threads)
	case need.Memory > r.Memory:
		return fmt.Sprintf("%d MiB of memory, and %d MiB are available", need.Memory>>20, r.Memory>>20)
	}
	return ""
}

// CheckCapacity refuses groups that cannot run at the same time.
func CheckCapacity(groups []*Spec, left Resources) error {
	for _, s := range groups {
		need := s.needs(s.Count)
		if short := left.lacks(need); short != "" {
			fits := sort.Search(s.Count, func(n int) bool { return left.lacks(s.needs(n+1)) != "" })
			return fmt.Errorf("%s: %d real applications of group %s need %s:\n  the largest count that fits is %d; a model can have more",
				s.At, s.Count, s.Name, short, fits)
		}
		left.Memory, left.Threads = left.Memory-need.Memory, left.Threads-need.Threads
	}
	return nil
}
