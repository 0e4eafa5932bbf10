package scenariofile

import (
	"context"
	"maps"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/cause"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// kafkaMargin allows for the files that Apache Kafka opens and closes while it is at its descriptor limit.
const kafkaMargin = 8

// countDescriptors notes a broker that has paused, or has too many descriptors open to accept a client. It is cheap.
func (bc *brokerCounters) countDescriptors(name string, pid int, paused bool) {
	open, limit, err := proc.PID(pid).Files()
	if err != nil || !slices.Contains(bc.lab.ClientBrokers(), name) {
		return // inspect reports a process that has ended
	}
	margin := serverconfig.DescriptorReserve(limit)
	if bc.lab.NodeNamed(name).Kind == topology.Kafka {
		margin = kafkaMargin
	}
	if paused || open >= limit-margin {
		bc.exhausted[name] = limit
	}
}

// noteEnd notes a broker that has ended for lack of descriptors. Apache Kafka can do so before it is seen at its limit.
func (bc *brokerCounters) noteEnd(name, logFile string) {
	isBroker := slices.Contains(bc.lab.ClientBrokers(), name)
	if !isBroker || !templab.LogMentions(logFile, unix.EMFILE) {
		return
	}
	if inherited, err := machine.ReadLimits(); err == nil {
		bc.exhausted[name] = int(inherited.Descriptors)
	}
}

// descriptorsAtSetup names the brokers that are out of descriptors when the setup has failed.
func (bc *brokerCounters) descriptorsAtSetup(ctx context.Context) []string {
	for name, pid := range bc.nodes.brokerPIDs(ctx) {
		bc.countDescriptors(name, pid, false)
	}
	var notes []string
	for _, name := range slices.Sorted(maps.Keys(bc.exhausted)) {
		notes = append(notes, cause.DescriptorNote(bc.lab.NodeNamed(name), bc.exhausted[name]))
	}
	return notes
}

// reachedDescriptorLimit returns a broker's limit of file descriptors if it has reached it in the step, or else 0.
func (bc *brokerCounters) reachedDescriptorLimit(name string) int { return bc.exhausted[name] }
