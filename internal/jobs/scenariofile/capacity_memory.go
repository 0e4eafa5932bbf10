package scenariofile

import (
	"fmt"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// These are the parts of a run's peak memory. Their sum is above the peaks that were measured with mutual TLS.
const (
	// connectionBytes is an idle connection in its client, its broker and the kernel, which has about half of it.
	connectionBytes = 18 << 10
	// garbageBytes is what both processes may hold for a connection until their next collection. They keep only a few
	// seconds of garbage, so the CPUs bound its total.
	garbageBytes       = 11 << 10
	garbageBytesPerCPU = 512 << 20
	// recordCopies is how often a record is in memory while it is sent: as its value, and in the request.
	recordCopies = 2
	subnetBytes  = 512 << 10
	runnerBytes  = 128 << 20 // with the lab's owner and the eBPF maps
)

// checkMemory refuses a scenario that needs more memory than is available. The workers must have been counted.
func (s *Scenario) checkMemory(limits machine.Limits) error {
	for _, d := range s.demands() {
		if need := s.memoryFor(&d, limits.CPUs); need > limits.Memory {
			return fmt.Errorf("%s: %d clients and their lab need about %d MiB of memory, and %d MiB are available: "+
				"use fewer clients or smaller records, or connect fewer at a time with parallel",
				d.largest.At, d.total, need>>20, limits.Memory>>20)
		}
	}
	return nil
}

// memoryFor estimates the peak of a demand in bytes. It leaves out stored records, storms of reconnects, JVMs and the
// user's programs.
func (s *Scenario) memoryFor(d *demand, cpus float64) int64 {
	connections := int64(d.total)
	garbage := min(connections*garbageBytes, int64(cpus*garbageBytesPerCPU))
	lab := int64(len(s.lab.Nodes)+s.workers)*fleet.ProcessBytes + int64(len(s.lab.Subnets))*subnetBytes + runnerBytes
	return connections*connectionBytes + garbage + int64(d.handshakes)*fleet.HandshakeBytes + d.records*recordCopies + lab
}
