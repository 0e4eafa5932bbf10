package connbench

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
)

// propose puts the bounds together.
func (s *sizing) propose() error {
	z := s.size
	if err := s.boundMemory(); err != nil {
		return err
	}
	s.boundFiles()
	for _, b := range z.Bounds {
		if b.Ceiling > 0 && (z.Ceiling == 0 || b.Ceiling < z.Ceiling) {
			z.Ceiling = b.Ceiling
			z.RunsOut = b.Name
		}
	}
	lowest := slices.MinFunc(z.Bounds, func(a, b Bound) int { return cmp.Compare(a.Connections, b.Connections) })
	if lowest.Connections == 0 {
		return noProposal("no connection fits beside the idle broker and the reserve (%s: %s)", lowest.Name, lowest.Why)
	}
	z.Proposal = roundDown(lowest.Connections)
	s.unknown("the memory that more partitions, groups, and Produce and Fetch traffic take: raise --reserve for them")
	z.say("the lowest bound is %s (%s), rounded down", number(lowest.Connections), lowest.Name)
	if z.Key != MaxSSLConnections {
		z.say("Apache Kafka has no %s: set this limit for each TLS listener, so that their sum stays within it", MaxSSLConnections)
	}
	return nil
}

func (s *sizing) boundMemory() error {
	if !s.isJava {
		return s.boundResident()
	}
	if err := s.boundHeap(); err != nil || s.size.Memory == 0 {
		return err
	}
	return s.boundJavaMemory()
}

// boundResident bounds a broker that is not a JVM by its resident memory and the kernel's.
func (s *sizing) boundResident() error {
	z := s.size
	worst := z.largest(func(k *KindSize) float64 { return k.Bytes })
	if worst.Bytes <= 0 {
		return noProposal("the broker's memory did not grow with %s connections: raise --connections", number(s.sample))
	}
	allowed := float64(z.Memory)*(1-z.Reserve) - float64(z.Base.Resident)
	if allowed <= 0 {
		return noProposal("the idle broker uses %s, which does not fit into --memory %s with %.0f %% in reserve",
			sizeText(z.Base.Resident), sizeText(z.Memory), 100*z.Reserve)
	}
	z.say("of %s, %.0f %% is in reserve (--reserve) and the idle broker uses %s, which leaves %s for connections",
		sizeText(z.Memory), 100*z.Reserve, sizeText(z.Base.Resident), sizeText(int64(allowed)))
	z.say("the proposal counts each connection as %s, the largest kind: %s bytes%s", worst.Kind, number(int(worst.Bytes)), withKernel(z.kernel()))
	ceiling := 0.0
	if idle := z.Kinds[0].Bytes; idle > 0 {
		ceiling = float64(z.Memory-z.Base.Resident) / (idle + z.kernel())
	}
	cost := worst.Bytes + z.kernel()
	z.bound(Bound{What: "memory", Name: "memory", Why: roomText(allowed, cost)}, ceiling, allowed/cost)
	return nil
}

func (s *sizing) boundFiles() {
	_, limit, err := s.pid.Files()
	if err != nil {
		s.unknown("the target's file descriptor limit: " + err.Error())
		return
	}
	if limit == proc.Unlimited {
		return
	}
	spare := max(256, serverconfig.DescriptorReserve(limit)) // what a broker needs beside connections
	why := fmt.Sprintf("limit of %s, %s in use, %d in reserve", number(limit), number(s.files), spare)
	s.size.bound(Bound{What: "files", Name: "file descriptors", Why: why}, float64(limit-s.files), float64(limit-s.files-spare))
}

// key is the config that limits the target's TLS connections.
func (s *sizing) key(ctx context.Context) string {
	c, ok := s.o.Targets[0].Control.(*Cluster)
	if !ok {
		return MaxSSLConnections
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	switch listeners := s.result.Target.Listeners; {
	case c.isBrokerlab(ctx):
		return MaxSSLConnections
	case len(listeners) == 0:
		return MaxConnections
	default:
		return "listener.name." + strings.ToLower(listeners[0]) + "." + MaxConnections
	}
}

// largest is the kind of connection that costs most.
func (z *Size) largest(cost func(*KindSize) float64) KindSize {
	return slices.MaxFunc(z.Kinds, func(a, b KindSize) int { return cmp.Compare(cost(&a), cost(&b)) })
}

// kernel is 0 if it is not known.
func (z *Size) kernel() float64 {
	if z.KernelBytes == nil {
		return 0
	}
	return *z.KernelBytes
}

func (z *Size) say(format string, args ...any) {
	z.Reasoning = append(z.Reasoning, fmt.Sprintf(format, args...))
}

func (z *Size) bound(b Bound, ceiling, connections float64) {
	whole := func(n float64) int { return int(min(max(0, n), math.MaxInt32-1)) }
	b.Ceiling = whole(ceiling)
	b.Connections = whole(connections)
	z.Bounds = append(z.Bounds, b)
}

// roomText says how a bound was computed.
func roomText(room, cost float64) string {
	return fmt.Sprintf("%s at %s bytes each", sizeText(int64(max(0, room))), number(int(cost)))
}

func withKernel(kernel float64) string {
	if kernel == 0 {
		return "; kernel memory is not known"
	}
	return fmt.Sprintf(", plus %s in the kernel", number(int(kernel)))
}

// roundDown keeps two digits.
func roundDown(n int) int {
	unit := 1
	for n/unit >= 100 {
		unit *= 10
	}
	return n / unit * unit
}

// sizeText is [FormatSize] for whole bytes.
func sizeText(bytes int64) string { return FormatSize(float64(bytes)) }
