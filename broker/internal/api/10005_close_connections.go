package api

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// closeTimeout is how long CloseConnections waits for the connections to close. A network loop closes them almost
// immediately unless it is busy.
const closeTimeout = time.Second

// closeConnections closes the connections that match the filters and frees their slots.
//
// Versions: 0.
// Needs: ALTER on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED; INVALID_REQUEST for an address filter that is not an IP address or CIDR range,
// a negative number of connections, or a request with no filter, no ID and All unset. ErrorMessage gives the cause.
// Differs from Kafka: Kafka has no such API.
func closeConnections(
	ctx context.Context, c *call, req *protocol.CloseConnectionsRequest,
) (*protocol.CloseConnectionsResponse, error) {
	resp := protocol.NewPtrCloseConnectionsResponse()
	resp.NodeID = c.server.opts.NodeID
	filter, errMsg := parseFilter(connFilter{principal: req.PrincipalFilter, software: req.SoftwareFilter},
		req.AddressFilter, req.ListenerFilter, req.ProtocolFilter)
	switch {
	case req.Most < 0:
		errMsg = "the number of connections must not be negative"
	case filter == connFilter{} && len(req.ConnectionIDs) == 0 && !req.All && errMsg == "":
		errMsg = "no filter or connection ID: set All to close every connection"
	}
	if errMsg != "" {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, &errMsg
		return resp, nil
	}
	selected := c.selectConnections(req, resp, &filter)
	now := time.Now()
	for _, conn := range selected {
		resp.Connections = append(resp.Connections, closingConnectionRow(conn, now))
	}
	if !req.ValidateOnly {
		c.closeSelected(ctx, req, resp, selected)
	}
	resp.Time = time.Now().UnixMilli()
	return resp, nil
}

// selectConnections returns the connections that req selects, and sets Matched, NotFound and Spared in resp. The
// caller's own connection is selected only if req names its ID. req.Most is the maximum number of connections, or 0 for
// no limit. If more match, the connections that have been idle the longest are returned.
func (c *call) selectConnections(
	req *protocol.CloseConnectionsRequest, resp *protocol.CloseConnectionsResponse, filter *connFilter,
) []*network.Conn {
	unmatchedIDs := make(map[string]bool, len(req.ConnectionIDs))
	for _, id := range req.ConnectionIDs {
		unmatchedIDs[id] = true
	}
	var selected []*network.Conn
	for conn := range c.server.opts.Connections() {
		if !filter.matches(conn) {
			continue
		}
		if len(req.ConnectionIDs) > 0 {
			id := conn.ID()
			if !unmatchedIDs[id] {
				continue
			}
			delete(unmatchedIDs, id)
		} else if conn == c.conn {
			resp.Spared = true
			continue
		}
		selected = append(selected, conn)
	}
	for _, id := range req.ConnectionIDs {
		if unmatchedIDs[id] {
			delete(unmatchedIDs, id)
			resp.NotFound = append(resp.NotFound, id)
		}
	}
	resp.Matched = int64(len(selected))
	if limit := int(req.Most); limit > 0 && len(selected) > limit {
		// Sort by a snapshot of the times, because active connections update them during the sort.
		lastActive := make(map[*network.Conn]time.Time, len(selected))
		for _, conn := range selected {
			lastActive[conn] = conn.LastActive()
		}
		slices.SortFunc(selected, func(a, b *network.Conn) int {
			return cmp.Or(lastActive[a].Compare(lastActive[b]), cmp.Compare(a.Slot(), b.Slot()))
		})
		selected = selected[:limit]
	}
	return selected
}

// closingConnectionRow returns the CloseConnections row of a connection. Most fields are copied from the connection's
// ListClientConnections row.
func closingConnectionRow(conn *network.Conn, now time.Time) protocol.CloseConnectionsResponseConnection {
	listed := new(rowBuffer).fill(conn)
	row := protocol.CloseConnectionsResponseConnection{
		ConnectionID: listed.ConnectionID, Principal: listed.Principal, PrincipalType: listed.PrincipalType,
		ClientAddress: listed.ClientAddress, ClientPort: listed.ClientPort, ListenerName: listed.ListenerName,
		SecurityProtocol: listed.SecurityProtocol,
		SoftwareName:     listed.SoftwareName, SoftwareVersion: listed.SoftwareVersion,
		ConnectedSince: listed.ConnectedSince,
		IdleMillis:     max(now.Sub(conn.LastActive()).Milliseconds(), 0),
	}
	if id := conn.Identity(); id != nil {
		row.ClientID = nonEmpty(id.ClientID)
	}
	return row
}

// closeSelected closes the selected connections, records and logs which client sent the request, and waits up to
// closeTimeout for the connections to end. If the caller's own connection is selected, it is closed after the response.
// resp.Pending counts the connections that are still open.
func (c *call) closeSelected(
	ctx context.Context, req *protocol.CloseConnectionsRequest, resp *protocol.CloseConnectionsResponse,
	selected []*network.Conn,
) {
	requester := formatPrincipal(c.conn.Identity()) + " from " + network.JavaAddr(c.conn.Remote().Addr())
	pending := make(map[*network.Conn]bool, len(selected))
	for i, conn := range selected {
		c.server.closeRequesters.add(resp.Connections[i].ConnectionID, requester)
		if conn == c.conn {
			c.closing, c.closeReason = true, network.ReasonKilled
			c.session.closing.Store(true)
			resp.Pending++
			continue
		}
		pending[conn] = true
		conn.Close(network.ReasonKilled)
	}
	c.logClosedConnections(req, resp)
	resp.Pending += int64(c.server.waitUntilClosed(ctx, pending))
}

// waitUntilClosed polls until the pending connections are closed, closeTimeout passes or ctx ends. It returns the
// number that are still open.
func (s *Server) waitUntilClosed(ctx context.Context, pending map[*network.Conn]bool) int {
	deadline := time.NewTimer(closeTimeout)
	defer deadline.Stop()
	for pause := time.Millisecond; len(pending) > 0; pause *= 2 {
		select {
		case <-ctx.Done():
			return len(pending)
		case <-deadline.C:
			return len(pending)
		case <-time.After(pause):
		}
		open := make(map[*network.Conn]bool, len(pending))
		for conn := range s.opts.Connections() {
			if pending[conn] {
				open[conn] = true
			}
		}
		pending = open
	}
	return 0
}

// logClosedConnections logs which client closed connections, with its filters and the first connection IDs.
func (c *call) logClosedConnections(req *protocol.CloseConnectionsRequest, resp *protocol.CloseConnectionsResponse) {
	const maxLoggedIDs = 20
	ids := make([]string, 0, maxLoggedIDs)
	for i := range resp.Connections[:min(len(resp.Connections), maxLoggedIDs)] {
		ids = append(ids, resp.Connections[i].ConnectionID)
	}
	attrs := []slog.Attr{
		slog.String("principal", formatPrincipal(c.conn.Identity())),
		slog.String("host", network.JavaAddr(c.conn.Remote().Addr())),
		slog.String("request", c.api.name), slog.Int("closed", len(resp.Connections)),
		slog.Int64("matched", resp.Matched),
	}
	fixedAttrCount := len(attrs)
	filters := map[string]*string{
		"principal_filter": req.PrincipalFilter,
		"address_filter":   req.AddressFilter,
		"listener_filter":  req.ListenerFilter,
		"protocol_filter":  req.ProtocolFilter,
		"software_filter":  req.SoftwareFilter,
	}
	for name, text := range filters {
		if text != nil {
			attrs = append(attrs, slog.String(name, *text))
		}
	}
	if len(req.ConnectionIDs) > 0 {
		attrs = append(attrs, slog.Int("ids", len(req.ConnectionIDs)))
	}
	// Sort the optional attributes, because map order is random.
	slices.SortStableFunc(attrs[fixedAttrCount:], func(a, b slog.Attr) int { return cmp.Compare(a.Key, b.Key) })
	attrs = append(attrs, slog.Any("connections", ids))
	if len(resp.Connections) > maxLoggedIDs {
		attrs = append(attrs, slog.Int("not_named", len(resp.Connections)-maxLoggedIDs))
	}
	c.server.opts.Log.LogAttrs(c.server.ctx, slog.LevelWarn, "closed connections on request", attrs...)
}

// closeRequesters records which client requested the close of each connection. It keeps as many entries as the network
// layer keeps closed connections. The zero value is empty. It is safe for concurrent use.
type closeRequesters struct {
	mu             sync.Mutex        // guards the fields below
	byConnectionID map[string]string // the requester's principal and address
	ids            []string          // the keys of byConnectionID in insertion order; a ring buffer once it is full
	oldest         int               // index in ids of the entry to replace next, once ids is full
}

// add records that requester closed the connection with this ID. If the history is full, it drops the oldest entry.
func (r *closeRequesters) add(id, requester string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byConnectionID == nil {
		r.byConnectionID = map[string]string{}
	}
	if _, duplicate := r.byConnectionID[id]; duplicate {
		return // keep the first requester
	}
	r.byConnectionID[id] = requester
	if len(r.ids) < network.ClosedHistorySize {
		r.ids = append(r.ids, id)
		return
	}
	delete(r.byConnectionID, r.ids[r.oldest])
	r.ids[r.oldest] = id
	r.oldest = (r.oldest + 1) % len(r.ids)
}

// lookup returns the client that requested the close of a connection, or "" if it is unknown.
func (r *closeRequesters) lookup(id string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byConnectionID[id]
}
