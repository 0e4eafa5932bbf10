package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// The default and the maximum number of connections in a DescribeConnectionTimeline response.
const (
	defaultTimelineRows = 10
	maxTimelineRows     = 1_000
)

// describeConnectionTimeline returns the events of open, recently closed and refused connections, starting at the end
// of the TCP handshake.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED; INVALID_REQUEST for an address filter that is not an IP address or CIDR range,
// an invalid port or a negative number of connections. ErrorMessage gives the cause.
// Differs from Kafka: Kafka has no such API.
func describeConnectionTimeline(
	ctx context.Context, c *call, req *protocol.DescribeConnectionTimelineRequest,
) (*protocol.DescribeConnectionTimelineResponse, error) {
	resp := protocol.NewPtrDescribeConnectionTimelineResponse()
	resp.NodeID = c.server.opts.NodeID
	filter, errMsg := parseFilter(connFilter{}, req.AddressFilter, req.ListenerFilter, nil)
	const portCount = 1 << 16
	switch {
	case req.ClientPort < 0 || req.ClientPort >= portCount:
		errMsg = "invalid port (allowed: 1 to 65535, or 0 for any)"
	case req.Most < 0:
		errMsg = "the number of connections must not be negative"
	}
	if errMsg != "" {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, &errMsg
		return resp, nil
	}
	now := time.Now()
	timelines, completeSince := c.server.findTimelines(req, &filter)
	if !completeSince.IsZero() {
		resp.CompleteSince = completeSince.UnixMilli()
	}
	resp.Time, resp.Matched = now.UnixMicro(), int64(len(timelines))
	limit := int(req.Most) // the maximum number of connections that the client wants
	if limit == 0 {
		limit = defaultTimelineRows
	}
	limit = min(limit, maxTimelineRows)
	if len(timelines) > limit {
		timelines = timelines[len(timelines)-limit:] // keep the newest
	}
	resp.KernelWhy = c.server.refineEstablishedTimes(ctx, timelines)
	for i := range timelines {
		resp.Connections = append(resp.Connections, c.server.timelineRow(&timelines[i], now))
	}
	c.logListing("DescribeConnectionTimeline", len(resp.Connections))
	return resp, nil
}

// connTimeline holds an open or closed connection and the times of its stages. Exactly one of open and closed is set.
type connTimeline struct {
	open               *network.Conn
	closed             *network.Closed
	stages             network.Timeline
	establishedIsExact bool // true if stages.Established is the exact time from the eBPF programs
}

// refineEstablishedTimes replaces the rounded establishment time of each open connection, which was read at accept,
// with the exact time from the eBPF programs. If some times stay rounded, the result explains why, provided that the
// cause is known.
func (s *Server) refineEstablishedTimes(ctx context.Context, timelines []connTimeline) (reason string) {
	if s.opts.Kernel == nil {
		return "kernel accounting is off"
	}
	establishedByPort := map[uint16]map[uint64]time.Time{}
	for i := range timelines {
		conn := timelines[i].open
		if conn == nil {
			reason = "the kernel keeps no data on closed connections"
			continue
		}
		port := conn.Local().Port()
		if establishedByPort[port] == nil {
			timesByCookie, err := s.opts.Kernel.Established(ctx, port)
			if err != nil {
				return err.Error()
			}
			establishedByPort[port] = timesByCookie
		}
		if established, known := establishedByPort[port][conn.Cookie()]; known {
			timelines[i].stages.Established, timelines[i].establishedIsExact = established, true
		} else {
			_, reason = s.opts.Kernel.Source(ctx)
		}
	}
	return reason
}

// findTimelines returns the open and recently closed connections that match req and filter, in the order in which they
// were accepted. completeSince is the time since which no closed connection is missing: see [Options.Closed].
func (s *Server) findTimelines(
	req *protocol.DescribeConnectionTimelineRequest, filter *connFilter,
) (timelines []connTimeline, completeSince time.Time) {
	indexByID := map[string]int{} // connection ID to index in timelines
	for conn := range s.opts.Connections() {
		if !filter.matchesAddressAndListener(conn.Remote().Addr(), conn.Listener()) ||
			req.ClientPort != 0 && int32(conn.Remote().Port()) != req.ClientPort {
			continue
		}
		id := conn.ID()
		if req.ConnectionID != nil && id != *req.ConnectionID {
			continue
		}
		indexByID[id] = len(timelines)
		timelines = append(timelines, connTimeline{open: conn, stages: conn.Timeline()})
	}
	closed, _, completeSince := s.opts.Closed(0)
	for i := range closed {
		conn := &closed[i]
		if !filter.matchesAddressAndListener(conn.Remote.Addr(), conn.Listener) ||
			req.ClientPort != 0 && int32(conn.Remote.Port()) != req.ClientPort {
			continue
		}
		if req.ConnectionID != nil && conn.ID() != *req.ConnectionID {
			continue
		}
		closedTimeline := connTimeline{closed: conn, stages: conn.Timeline()}
		// A connection that closed between the two listings appears in both. Keep only its closed entry.
		if index, listedAsOpen := indexByID[conn.ID()]; listedAsOpen {
			timelines[index] = closedTimeline
			continue
		}
		timelines = append(timelines, closedTimeline)
	}
	slices.SortStableFunc(timelines, func(a, b connTimeline) int {
		return a.stages.Accepted.Compare(b.stages.Accepted)
	})
	return timelines, completeSince
}

// timelineRow builds the response row of one connection.
func (s *Server) timelineRow(
	timeline *connTimeline, now time.Time,
) protocol.DescribeConnectionTimelineResponseConnection {
	var row protocol.DescribeConnectionTimelineResponseConnection
	if conn := timeline.open; conn != nil {
		row = protocol.DescribeConnectionTimelineResponseConnection{
			ConnectionID: conn.ID(), ClientAddress: network.JavaAddr(conn.Remote().Addr()),
			ClientPort:   int32(conn.Remote().Port()),
			ListenerName: conn.Listener().Name, SecurityProtocol: conn.Listener().Protocol.String(),
			State: connectionState(conn),
		}
		row.Principal, _ = connectionPrincipal(conn)
		if id := conn.Identity(); id != nil {
			row.SoftwareName = id.Software
			row.SoftwareVersion = id.SoftwareVersion
			row.ClientID = nonEmpty(id.ClientID)
		}
	} else {
		conn := timeline.closed
		row = protocol.DescribeConnectionTimelineResponseConnection{
			ConnectionID: conn.ID(), ClientAddress: network.JavaAddr(conn.Remote.Addr()),
			ClientPort:   int32(conn.Remote.Port()),
			ListenerName: conn.Listener.Name, SecurityProtocol: conn.Listener.Protocol.String(),
			SoftwareName: conn.Software, SoftwareVersion: conn.SoftwareVersion, ClientID: nonEmpty(conn.ClientID),
			State: protocol.StateClosed, Reason: conn.Reason.String(), ClosedBy: closedBy(conn.Reason),
			Failure: conn.Failure,
		}
		row.Principal, _ = closedConnectionPrincipal(conn)
		if conn.Refused {
			row.State = protocol.StateRefused
		}
		if conn.Reason == network.ReasonKilled {
			row.ClosedFor = s.closeRequesters.lookup(row.ConnectionID)
		}
	}
	row.Events = timelineEvents(timeline, now)
	return row
}

// closedBy returns the party that closed a connection: the client, an operator or the broker.
func closedBy(r network.Reason) string {
	switch r {
	case network.ReasonClientClosed, network.ReasonClientReset:
		return protocol.ClosedByClient
	case network.ReasonKilled:
		return protocol.ClosedByOperator
	default:
		return protocol.ClosedByBroker
	}
}

// limitForCloseReason returns the limit that caused a close with reason r, or quota.None.
func limitForCloseReason(r network.Reason) quota.Limit {
	switch r {
	case network.ReasonEvictedConnections:
		return quota.MaxConnections
	case network.ReasonEvictedSSLConnections:
		return quota.MaxSSLConnections
	case network.ReasonPerIPLimit:
		return quota.MaxConnectionsPerIP
	case network.ReasonPerIPRate:
		return quota.IPConnectionRate
	default:
		return quota.None
	}
}

// timelineEvents returns the events of a connection, sorted by time. A stage that the connection has not reached has no
// event. An establishment time that is later than the accept time is replaced by the accept time, in timeline too.
func timelineEvents(timeline *connTimeline, now time.Time) []protocol.DescribeConnectionTimelineResponseEvent {
	var events []protocol.DescribeConnectionTimelineResponseEvent
	add := func(name string, when time.Time, e protocol.DescribeConnectionTimelineResponseEvent) {
		if when.IsZero() {
			return
		}
		e.Name, e.At = name, when.UnixMicro()
		e.CountedBy = cmp.Or(e.CountedBy, protocol.CountedByBroker)
		e.Exactness = cmp.Or(e.Exactness, protocol.ExactnessExact)
		events = append(events, e)
	}
	var noDetails protocol.DescribeConnectionTimelineResponseEvent
	stages := &timeline.stages
	wait := stages.Waited // how long a rate limit (Rate) and then a connection limit (Slot) held the connection
	established := protocol.DescribeConnectionTimelineResponseEvent{
		CountedBy: protocol.CountedByKernel, Exactness: protocol.ExactnessRounded,
	}
	if timeline.establishedIsExact {
		established.Exactness = protocol.ExactnessExact
	}
	// The two times come from different clocks, so they can be out of order.
	if stages.Established.After(stages.Accepted) {
		stages.Established = stages.Accepted
	}
	add(protocol.EventEstablished, stages.Established, established)
	add(protocol.EventAccepted, stages.Accepted, noDetails)
	if wait.Rate > 0 {
		waited := protocol.DescribeConnectionTimelineResponseEvent{
			Micros: wait.Rate.Microseconds(), Limit: quota.ConnectionRate.String(),
		}
		// wait.Limit names the rate limit only if the connection did not also wait for a slot afterwards.
		if wait.Slot == 0 {
			waited.Limit, waited.Scope = limitName(wait.Limit), limitScope(wait.Limit)
		}
		add(protocol.EventWaitedRate, stages.Accepted.Add(wait.Rate), waited)
	}
	if wait.Slot > 0 {
		waited := protocol.DescribeConnectionTimelineResponseEvent{
			Micros: wait.Slot.Microseconds(), Limit: limitName(wait.Limit), Scope: limitScope(wait.Limit),
		}
		add(protocol.EventWaitedSlot, stages.Accepted.Add(wait.Rate+wait.Slot), waited)
	}
	add(protocol.EventAdmitted, stages.Admitted, noDetails)
	add(protocol.EventRegistered, stages.Registered, noDetails)
	add(protocol.EventHandshake, stages.HandshakeDone, noDetails)
	add(protocol.EventAuthenticated, stages.Authenticated, noDetails)
	add(protocol.EventFirstRequest, stages.FirstRequest, noDetails)
	lastActive := protocol.DescribeConnectionTimelineResponseEvent{}
	idleUntil := now
	if timeline.closed != nil {
		idleUntil = timeline.closed.At
	}
	if idle := idleUntil.Sub(stages.LastActive); idle > 0 {
		lastActive.Micros = idle.Microseconds()
	}
	add(protocol.EventLastActive, stages.LastActive, lastActive)
	if timeline.closed != nil {
		add(protocol.EventClosed, stages.Closed, closeEvent(timeline))
	}
	slices.SortStableFunc(events, func(a, b protocol.DescribeConnectionTimelineResponseEvent) int {
		return cmp.Compare(a.At, b.At)
	})
	return events
}

// closeEvent returns the details of a connection's close event. The caller sets its name and time.
func closeEvent(timeline *connTimeline) protocol.DescribeConnectionTimelineResponseEvent {
	cause := limitForCloseReason(timeline.closed.Reason)
	e := protocol.DescribeConnectionTimelineResponseEvent{
		Limit: limitName(cause), Scope: limitScope(cause), Detail: timeline.closed.Reason.String(),
	}
	if cause == quota.IPConnectionRate { // report how long the connection was held before the close
		wait := timeline.stages.Waited
		heldSince := timeline.stages.Accepted.Add(wait.Rate + wait.Slot)
		e.Micros = timeline.stages.Closed.Sub(heldSince).Microseconds()
	}
	return e
}
