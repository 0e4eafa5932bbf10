package broker

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// kernelAdapter converts the results of a [KernelSource] to the protocol messages that the API server returns.
type kernelAdapter struct {
	source        KernelSource
	listenerNames func() map[netip.AddrPort]string // returns the listeners' names, keyed by bound address
}

// Report returns the response to a DescribeKernel request.
func (k kernelAdapter) Report(ctx context.Context) (*protocol.DescribeKernelResponse, error) {
	r, err := k.namedReport(ctx)
	if err != nil {
		return nil, err
	}
	return r.Message(), nil
}

// Message converts the report to a DescribeKernel response.
func (r *KernelReport) Message() *protocol.DescribeKernelResponse {
	resp := protocol.NewPtrDescribeKernelResponse()
	resp.Mode, resp.Exactness, resp.Why = r.Mode, r.Exactness, r.Why
	group := &r.Group
	resp.Group = protocol.DescribeKernelResponseGauge{
		Established: group.Established, TLS: group.TLS, Plaintext: group.Plaintext, Undecided: group.Undecided,
		Unknown: group.Unknown,
		Opened:  group.Opened, Closed: group.Closed,
		Served: group.Served, ServedMax: group.ServedMax, ServedTLS: group.ServedTLS, ServedTLSMax: group.ServedTLSMax,
		ServedTotal: group.ServedTotal,
	}
	for i := range r.Ports {
		p := &r.Ports[i]
		port := protocol.DescribeKernelResponsePort{
			Port: int32(p.Port), ListenerName: p.Listener, Seeded: p.Seeded, BytesIn: p.BytesIn, BytesOut: p.BytesOut,
			AcceptQueue: p.AcceptQueue, Closing: p.Closing, Backlog: p.Backlog, Overflows: p.Overflows,
			Gauge: protocol.DescribeKernelResponseGauge{
				Established: p.Established, TLS: p.TLS, Plaintext: p.Plaintext, Undecided: p.Undecided,
				Unknown: p.Unknown,
				Opened:  p.Opened, Closed: p.Closed,
				Served: p.Served, ServedMax: p.ServedMax, ServedTLS: p.ServedTLS, ServedTLSMax: p.ServedTLSMax,
				ServedTotal: p.ServedTotal,
			},
		}
		if p.Address.IsValid() {
			port.Address = network.JavaAddr(p.Address)
		}
		for _, s := range p.Sources {
			port.Sources = append(port.Sources, protocol.DescribeKernelResponseSource{
				Address: network.JavaAddr(s.Addr), Count: s.Count,
			})
		}
		resp.Ports = append(resp.Ports, port)
	}
	for _, cause := range slices.Sorted(maps.Keys(r.Lost)) {
		resp.Lost = append(resp.Lost, protocol.DescribeKernelResponseLost{Cause: cause, Count: r.Lost[cause]})
	}
	return resp
}

// namedReport returns the source's report, with the listener's name filled in for each port. The port of a removed
// listener is left out once it has no established connections.
func (k kernelAdapter) namedReport(ctx context.Context) (KernelReport, error) {
	report, err := k.source.Report(ctx)
	if err != nil {
		return KernelReport{}, err
	}
	names := k.listenerNames()
	ports := make([]KernelPort, 0, len(report.Ports))
	for i := range report.Ports {
		port := report.Ports[i]
		name, known := findListenerName(names, &port)
		if !known && port.Established == 0 {
			continue // the listener was removed, and its last connection has ended
		}
		port.Listener = cmp.Or(port.Listener, name)
		isUnnamedOnSamePort := func(earlier KernelPort) bool {
			return earlier.Port == port.Port && earlier.Listener == ""
		}
		if port.Listener == "" && slices.ContainsFunc(ports, isUnnamedOnSamePort) {
			// A second removed listener on this port is named by its address, so that their metrics get distinct
			// labels.
			port.Listener = port.Address.String()
		}
		ports = append(ports, port)
	}
	report.Ports = ports
	return report, nil
}

// findListenerName returns the name of the listener whose connections the counts describe. If they cover a whole port
// with several listeners, it returns the name that sorts first. The known result is false if no current listener
// matches.
func findListenerName(names map[netip.AddrPort]string, counts *KernelPort) (name string, known bool) {
	for bound, candidate := range names {
		coversWholePort := !counts.Address.IsValid()
		matches := bound.Port() == counts.Port && (coversWholePort || counts.Address == bound.Addr())
		if matches && (!known || candidate < name) {
			name, known = candidate, true
		}
	}
	return name, known
}

// Sockets returns the established sockets of one port, keyed by socket cookie.
func (k kernelAdapter) Sockets(
	ctx context.Context, port uint16,
) (map[uint64]*protocol.DescribeConnectionsResponseKernel, error) {
	sockets, err := k.source.Sockets(ctx, port)
	if err != nil {
		return nil, err
	}
	byCookie := make(map[uint64]*protocol.DescribeConnectionsResponseKernel, len(sockets))
	for i := range sockets {
		s := &sockets[i]
		byCookie[s.Cookie] = &protocol.DescribeConnectionsResponseKernel{
			State: s.State, Protocol: s.Protocol, RTTMicros: int64(s.RTTMicros), BytesIn: s.BytesIn,
			BytesOut: s.BytesOut,
		}
	}
	return byCookie, nil
}

// Established returns the time at which each socket of a port was established, keyed by socket cookie. It omits sockets
// for which that time was not observed.
func (k kernelAdapter) Established(ctx context.Context, port uint16) (map[uint64]time.Time, error) {
	sockets, err := k.source.Sockets(ctx, port)
	if err != nil {
		return nil, err
	}
	byCookie := make(map[uint64]time.Time, len(sockets))
	for i := range sockets {
		if s := &sockets[i]; !s.Since.IsZero() {
			byCookie[s.Cookie] = s.Since
		}
	}
	return byCookie, nil
}

// Source returns the kernel counting mode, and the reason why the counts are not exact, if any. If the source fails, it
// returns [KernelModeOff] and the error's text.
func (k kernelAdapter) Source(ctx context.Context) (mode, reason string) {
	r, err := k.source.Report(ctx)
	if err != nil {
		return KernelModeOff, err.Error()
	}
	return r.Mode, r.Why
}
