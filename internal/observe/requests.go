package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// PageSize is how many connections a page of DescribeConnections asks for. Each page costs the broker a look at every socket.
const PageSize = 10_000

// List returns the open connections by KIP-1329's request, or by brokerlab's own if a filter needs that.
func List(ctx context.Context, cl *admin.Client, f admin.DescribeFilter) ([]*Row, error) {
	if f.Protocol != nil || f.Software != nil || f.Address != nil && strings.Contains(*f.Address, "/") {
		return Describe(ctx, cl, f)
	}
	listed, err := cl.ListClientConnections(ctx, admin.ListFilter{Principal: f.Principal, ClientAddress: f.Address, Listener: f.Listener, Nodes: f.Nodes})
	for _, failed := range admin.BrokerErrors(err) {
		if errors.Is(failed, admin.ErrNotOffered) {
			failed.Err = fmt.Errorf("%w; if the broker implements KIP-1329 or sets list.client.connections.api.key, pass its key with --api-key", failed.Err)
		}
	}
	return kafkalist.Rows(listed, kafkalist.Listed), err
}

// Describe returns the open connections with all their fields.
func Describe(ctx context.Context, cl *admin.Client, f admin.DescribeFilter) ([]*Row, error) {
	software := f.Software
	f.PageSize, f.Software = PageSize, withoutVersion(software)
	described, err := cl.DescribeConnections(ctx, f)
	rows := kafkalist.Rows(described, kafkalist.Described)
	return slices.DeleteFunc(rows, func(r *Row) bool { return !kafkalist.IsSoftware(software, r.SoftwareName, r.SoftwareVersion) }), err
}

// DescribeClosed returns the brokers' closed connections.
func DescribeClosed(ctx context.Context, cl *admin.Client, f admin.ClosedFilter) ([]*protocol.DescribeClosedConnectionsResponse, error) {
	software := f.Software
	f.Software = withoutVersion(software)
	all, err := cl.DescribeClosedConnections(ctx, f)
	for _, a := range all {
		a.Connections = slices.DeleteFunc(a.Connections, func(c protocol.DescribeClosedConnectionsResponseConnection) bool {
			return !kafkalist.IsSoftware(software, c.SoftwareName, c.SoftwareVersion)
		})
	}
	return all, err
}

// withoutVersion returns the part of a software filter that brokers apply.
func withoutVersion(filter *string) *string {
	if name, _, versioned := strings.Cut(*cmp.Or(filter, new(string)), "/"); versioned {
		return &name
	}
	return filter
}

// ClosedFilter converts a filter for open connections to a filter for closed connections. It keeps the principal,
// address, listener, protocol, software and nodes, and drops any other criteria.
func ClosedFilter(f admin.DescribeFilter) admin.ClosedFilter {
	return admin.ClosedFilter{
		Principal: f.Principal, Address: f.Address, Listener: f.Listener, Protocol: f.Protocol, Software: f.Software, Nodes: f.Nodes,
	}
}

// ClosedBeside lists the closed connections of the brokers that an earlier error does not name, and adds to that error.
func ClosedBeside(ctx context.Context, cl *admin.Client, f admin.ClosedFilter, earlier error) (
	closed []*protocol.DescribeClosedConnectionsResponse, err error,
) {
	err = target.FollowUp(ctx, cl, f.Nodes, earlier, func(nodes []int32) (failed error) {
		f.Nodes = nodes
		closed, failed = DescribeClosed(ctx, cl, f)
		return failed
	})
	return closed, err
}

// Limits reads the limits of the selected brokers, with the usage of those whose process is selected. The usage of a lab's node that
// is starting or stopping stays unknown.
func Limits(ctx context.Context, cl *admin.Client, s *target.Selection, f admin.LimitsFilter) ([]*protocol.DescribeLimitsResponse, error) {
	var processes []kafkalist.Result
	for _, p := range s.Processes {
		listing, err := p.List(ctx)
		if err == nil && listing.NodeID == kafkalist.UnknownNode {
			p.Close() // it may be starting
			err = fmt.Errorf("%v is not a running Apache Kafka broker: it has no log directory with a meta.properties open", listing.Process)
		}
		if err == nil {
			processes = append(processes, listing.Result)
		} else if s.Lab == "" {
			return nil, fmt.Errorf("--pid: %w", err)
		}
	}
	all, err := kafkalimits.Describe(ctx, cl, f, processes)
	for i, pid := range s.PIDs {
		node := processes[i].NodeID
		if err == nil && len(f.Nodes) == 0 && !slices.ContainsFunc(all, func(a *protocol.DescribeLimitsResponse) bool { return a.NodeID == node }) {
			return nil, fmt.Errorf("--pid: process %d is node %d, which is not a broker of this cluster", pid, node)
		}
	}
	return all, err
}

// only returns the response to a request that went to one broker.
func only[T any](responses []*T, err error) (*T, error) {
	if err != nil || len(responses) == 0 {
		return nil, cmp.Or(withoutBroker(err), errors.New("the broker did not respond"))
	}
	return responses[0], nil
}

// withoutBroker removes the broker's name from its error.
func withoutBroker(err error) error {
	if failed := admin.BrokerErrors(err); len(failed) > 0 {
		return failed[0].Err
	}
	return err
}
