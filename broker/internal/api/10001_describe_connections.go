package api

import (
	"context"
	"crypto/tls"
	"maps"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Page sizes of DescribeConnections, in connections.
const (
	defaultPageSize = 1_000
	maxPageSize     = 10_000
)

// typicalDescribedRowSize is the encoded size of a typical row of a DescribeConnections response, in bytes.
const typicalDescribedRowSize = 320

// describeConnections returns details of open connections, one page at a time.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED; INVALID_REQUEST for an address filter that is not an IP address or CIDR range,
// or a cursor that is invalid or predates a restart. ErrorMessage gives the cause.
// Differs from Kafka: Kafka has no such API.
func describeConnections(
	ctx context.Context, c *call, req *protocol.DescribeConnectionsRequest,
) (*protocol.DescribeConnectionsResponse, error) {
	resp := protocol.NewPtrDescribeConnectionsResponse()
	resp.NodeID = c.server.opts.NodeID
	refuse := func(message string) (*protocol.DescribeConnectionsResponse, error) {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, &message
		return resp, nil
	}
	filter, errMsg := parseFilter(connFilter{principal: req.PrincipalFilter, software: req.SoftwareFilter},
		req.AddressFilter, req.ListenerFilter, req.ProtocolFilter)
	if errMsg != "" {
		return refuse(errMsg)
	}
	var firstSlot uint64
	if req.Cursor != nil {
		cursor, err := protocol.ParseCursor(req.Cursor)
		if err != nil {
			return refuse(err.Error())
		}
		if cursor.Incarnation != c.server.incarnation {
			return refuse("the broker has restarted since the first page: start again")
		}
		firstSlot = cursor.Slot
	}
	pageSize := int(req.PageSize)
	if pageSize <= 0 {
		pageSize = defaultPageSize
	}
	pageSize = min(pageSize, maxPageSize)
	var page []*network.Conn
	for conn := range c.server.opts.Connections() {
		if !filter.matches(conn) {
			continue
		}
		resp.Total++
		slot := uint64(conn.Slot())
		if slot < firstSlot {
			continue
		}
		// The page is full. The first connection after it becomes the cursor, and the rest only count for Total.
		if len(page) == pageSize {
			if resp.NextCursor == nil {
				resp.NextCursor = protocol.Cursor{Incarnation: c.server.incarnation, Slot: slot}.AppendTo(nil)
			}
			continue
		}
		page = append(page, conn)
	}
	now := time.Now()
	resp.Connections = make([]protocol.DescribeConnectionsResponseConnection, len(page))
	for i, conn := range page {
		resp.Connections[i] = describedConnectionRow(conn, now)
	}
	c.sizeHint = len(page) * typicalDescribedRowSize
	c.addKernelSockets(ctx, req, resp)
	c.logListing("DescribeConnections", len(resp.Connections))
	return resp, nil
}

// parseFilter returns filter with the address, listener and security protocol filters of a request added. If the
// address filter is neither an IP address nor a CIDR range, it returns an error message.
func parseFilter(filter connFilter, addressText, listener, securityProtocol *string) (_ connFilter, errMsg string) {
	filter.listener, filter.protocol = upperOrNil(listener), upperOrNil(securityProtocol)
	if addressText == nil {
		return filter, ""
	}
	addressRange, ok := parseAddress(*addressText)
	if !ok {
		prefix, err := netip.ParsePrefix(*addressText)
		if err != nil {
			return connFilter{}, "invalid address filter (expected an IP address or a CIDR range): " + *addressText
		}
		addressRange = prefix.Masked()
	}
	filter.address = &addressRange
	return filter, ""
}

// describedConnectionRow returns the DescribeConnections row of an open connection, without the kernel's details. The
// idle time is measured up to now.
func describedConnectionRow(conn *network.Conn, now time.Time) protocol.DescribeConnectionsResponseConnection {
	row := protocol.DescribeConnectionsResponseConnection{
		ConnectionID:     conn.ID(),
		ClientAddress:    network.JavaAddr(conn.Remote().Addr()),
		ClientPort:       int32(conn.Remote().Port()),
		LocalAddress:     network.JavaAddr(conn.Local().Addr()),
		LocalPort:        int32(conn.Local().Port()),
		ListenerName:     conn.Listener().Name,
		SecurityProtocol: conn.Listener().Protocol.String(),
		State:            connectionState(conn),
		ConnectedSince:   conn.Since().UnixMilli(),
		LastActive:       conn.LastActive().UnixMilli(),
		IdleMillis:       max(now.Sub(conn.LastActive()).Milliseconds(), 0),
		BytesIn:          conn.BytesIn(),
		BytesOut:         conn.BytesOut(),
		SocketCookie:     conn.Cookie(),
	}
	row.Principal, row.PrincipalType = connectionPrincipal(conn)
	id := conn.Identity()
	if id != nil {
		row.SoftwareName, row.SoftwareVersion = id.Software, id.SoftwareVersion
		row.ClientID = nonEmpty(id.ClientID)
	}
	if info := conn.TLS(); info != nil {
		row.TLS = &protocol.DescribeConnectionsResponseTLS{
			ProtocolVersion: tlsVersionName(info.Version), CipherSuite: tls.CipherSuiteName(info.CipherSuite),
			ServerName: info.ServerName, PeerSubject: info.Subject, PeerSerial: info.Serial,
		}
		if !info.NotAfter.IsZero() {
			row.TLS.PeerNotAfter = info.NotAfter.UnixMilli()
		}
	}
	if id != nil && id.Mechanism != "" {
		row.SASL = &protocol.DescribeConnectionsResponseSASL{
			Mechanism: id.Mechanism, AuthenticatedSince: id.AuthenticatedAt.UnixMilli(),
		}
	}
	return row
}

// tlsVersionName returns Java's name for a TLS version.
func tlsVersionName(v uint16) string {
	switch v {
	case tls.VersionTLS12:
		return "TLSv1.2"
	case tls.VersionTLS13:
		return "TLSv1.3"
	}
	return tls.VersionName(v)
}

// connectionState returns the state that responses report for an open connection.
func connectionState(conn *network.Conn) string {
	sess, ok := conn.State().(*session)
	id := conn.Identity()
	switch {
	case !ok:
		return protocol.StateHandshaking
	case sess.closing.Load():
		return protocol.StateClosing
	case sess.sasl == nil:
		return protocol.StateOpen
	case id == nil || id.Type == "":
		return protocol.StateAuthenticating
	case sess.reauthenticating.Load():
		return protocol.StateReauthenticating
	}
	return protocol.StateOpen
}

// addKernelSockets adds the kernel's socket details to the connections in resp. If it cannot, resp.KernelWhy gives the
// reason.
func (c *call) addKernelSockets(
	ctx context.Context, req *protocol.DescribeConnectionsRequest, resp *protocol.DescribeConnectionsResponse,
) {
	resp.KernelSource = kernelOff
	switch {
	case c.server.opts.Kernel == nil:
		resp.KernelWhy = "kernel accounting is off"
		return
	case !req.Kernel:
		resp.KernelWhy = "not asked for"
		return
	}
	resp.KernelSource, resp.KernelWhy = c.server.opts.Kernel.Source(ctx)
	socketsByCookie := map[uint64]*protocol.DescribeConnectionsResponseKernel{}
	queriedPorts := map[int32]bool{}
	for i := range resp.Connections {
		row := &resp.Connections[i]
		if !queriedPorts[row.LocalPort] {
			queriedPorts[row.LocalPort] = true
			sockets, err := c.server.opts.Kernel.Sockets(ctx, uint16(row.LocalPort))
			if err != nil {
				resp.KernelWhy = err.Error()
				return
			}
			maps.Copy(socketsByCookie, sockets)
		}
		row.Kernel = socketsByCookie[row.SocketCookie]
	}
}
