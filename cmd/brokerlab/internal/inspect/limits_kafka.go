package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// describe reads the limits of every broker, with the usage of those that run as the processes of --pid.
func (o *limitsOptions) describe(ctx context.Context, cl *admin.Client, f admin.LimitsFilter) ([]*protocol.DescribeLimitsResponse, error) {
	if o.lab.kafkaPIDs != nil {
		return o.describeLab(ctx, cl, f)
	}
	processes := make([]kafkalist.Result, len(o.pids))
	for i, pid := range o.pids {
		var err error
		if processes[i], err = listProcess(ctx, pid); err != nil {
			return nil, fmt.Errorf("--pid: %w", err)
		}
	}
	answers, err := kafkalimits.Describe(ctx, cl, f, processes)
	for i := range processes {
		node := processes[i].NodeID
		if err == nil && len(f.Nodes) == 0 && !slices.ContainsFunc(answers, func(a *protocol.DescribeLimitsResponse) bool { return a.NodeID == node }) {
			return nil, fmt.Errorf("--pid: process %d is node %d, which is not a broker of this cluster", o.pids[i], node)
		}
	}
	return answers, err
}

// describeLab is describe for the Kafka nodes of a lab. The usage of one that is starting or stopping stays unknown.
func (o *limitsOptions) describeLab(ctx context.Context, cl *admin.Client, f admin.LimitsFilter) ([]*protocol.DescribeLimitsResponse, error) {
	pids, err := o.lab.kafkaPIDs(ctx)
	if err != nil {
		return nil, err
	}
	var processes []kafkalist.Result
	for _, pid := range pids {
		if p, err := listProcess(ctx, pid); err == nil {
			processes = append(processes, p)
		}
	}
	return kafkalimits.Describe(ctx, cl, f, processes)
}

func listProcess(ctx context.Context, pid int) (kafkalist.Result, error) {
	lister, err := kafkalist.Open(ctx, pid, kafkalist.Options{})
	if err != nil {
		return kafkalist.Result{}, err
	}
	result, err := lister.List(ctx)
	if err == nil && result.NodeID == kafkalist.UnknownNode {
		err = fmt.Errorf("%v is not a running Apache Kafka broker: it has no log directory with a meta.properties open", lister.Process)
	}
	return result, errors.Join(err, lister.Close())
}

// limitSources says where a broker's numbers come from.
func limitSources(a *protocol.DescribeLimitsResponse) string {
	switch {
	case !kafkalimits.FromConfigs(a):
		return "counted by the broker, exact; accept queues by the kernel"
	case slices.ContainsFunc(a.Listeners, func(l protocol.DescribeLimitsResponseListener) bool { return l.Connections != kafkalimits.Unknown }),
		a.Limits[0].CountedBy == protocol.CountedByKernel:
		return "limits from its configs; usage from the kernel\n" +
			"The kernel counts accepted sockets, including one per listener that may be waiting for a slot."
	}
	return "limits from its configs; for usage, add --pid on its host"
}

// countedBy returns the source and the exactness of a count of connections.
func countedBy(a *protocol.DescribeLimitsResponse, n int64) (by, exactness string) {
	switch {
	case n == kafkalimits.Unknown:
		return kafkalimits.CountedByNobody, protocol.ExactnessUnknown
	case kafkalimits.FromConfigs(a):
		return protocol.CountedByKernel, kafkalimits.ExactnessSockets
	}
	return protocol.CountedByBroker, protocol.ExactnessExact
}

// knownCount is nil for a count that is not known.
func knownCount(n int64) *int64 {
	if n == kafkalimits.Unknown {
		return nil
	}
	return &n
}

func countText(n int64) string {
	if n == kafkalimits.Unknown {
		return textfmt.Unknown
	}
	return strconv.FormatInt(n, 10)
}
