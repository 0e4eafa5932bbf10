package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

const kernelOff = "off"

// Kernel provides the kernel's counts of this broker's sockets, as protocol messages.
type Kernel interface {
	// Report returns a DescribeKernel response without the broker's own counts.
	Report(ctx context.Context) (*protocol.DescribeKernelResponse, error)
	// Sockets returns the sockets of one port, keyed by socket cookie.
	Sockets(ctx context.Context, port uint16) (map[uint64]*protocol.DescribeConnectionsResponseKernel, error)
	// Established returns the time at which each socket of one port was established, keyed by socket cookie. It omits
	// sockets for which the eBPF programs have recorded no time.
	Established(ctx context.Context, port uint16) (map[uint64]time.Time, error)
	// Source returns the mode of kernel accounting. If the counts are not exact, errMsg explains why.
	Source(ctx context.Context) (mode, errMsg string)
}

// describeKernel returns the kernel's connection counts and the broker's own.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED; UNKNOWN_SERVER_ERROR if the kernel's counts cannot be read. ErrorMessage gives
// the cause, and the broker's own counts are still returned.
// Differs from Kafka: Kafka has no such API.
func describeKernel(
	ctx context.Context, c *call, req *protocol.DescribeKernelRequest,
) (*protocol.DescribeKernelResponse, error) {
	resp := protocol.NewPtrDescribeKernelResponse()
	resp.Mode, resp.Exactness, resp.Why = kernelOff, "unavailable", "kernel accounting is off"
	if c.server.opts.Kernel != nil {
		report, err := c.server.opts.Kernel.Report(ctx)
		if err != nil {
			message := err.Error()
			resp.ErrorCode, resp.ErrorMessage = kerr.UnknownServerError.Code, &message
			resp.Why = message
		} else {
			resp = report
		}
	}
	resp.NodeID = c.server.opts.NodeID
	c.server.addBrokerCounts(resp)
	if listener := upperOrNil(req.ListenerFilter); listener != nil {
		resp.Ports = slices.DeleteFunc(resp.Ports, func(p protocol.DescribeKernelResponsePort) bool {
			return p.ListenerName != *listener
		})
	}
	if !req.Sources {
		for i := range resp.Ports {
			resp.Ports[i].Sources = nil
		}
	}
	return resp, nil
}

// addBrokerCounts adds the broker's own counts for each listener to the kernel's counts in resp. A listener that the
// kernel does not count gets an entry with only the broker's counts.
func (s *Server) addBrokerCounts(resp *protocol.DescribeKernelResponse) {
	counts := s.opts.Counts()
	for index := range counts {
		count := &counts[index]
		port := int32(count.Bound.Port())
		address := network.JavaAddr(count.Bound.Addr().Unmap().WithZone(""))
		i := slices.IndexFunc(resp.Ports, func(p protocol.DescribeKernelResponsePort) bool {
			return p.Port == port && (p.Address == "" || p.Address == address)
		})
		if i < 0 {
			resp.Ports = append(resp.Ports, protocol.DescribeKernelResponsePort{Port: port})
			i = len(resp.Ports) - 1
		}
		p := &resp.Ports[i]
		p.ListenerName, p.Address = count.Listener.Name, address
		p.Broker = &protocol.DescribeKernelResponseBroker{
			Listed: count.Established, Handshaking: count.Handshaking, Held: count.Held + count.Throttled,
			Queued: count.Queued, Accepted: count.Accepted,
		}
		for _, closed := range count.Closed {
			p.Broker.Closed += closed
		}
	}
}
