package api

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// typicalListedRowSize is the estimated size in bytes of a row of a ListClientConnections response. Few rows are
// larger.
const typicalListedRowSize = 256

// largeListingRows is the number of rows above which a listing is logged as a warning. ListClientConnections v0 has no
// limit on its response.
const largeListingRows = 50_000

// listClientConnections lists this broker's open connections (KIP-1329), including the caller's.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED. An invalid address filter matches nothing.
// Differs from Kafka: Kafka has no such API. Where the KIP is silent: addresses match in any notation, listener names
// ignore case, the software fields are empty until the client sends them, and ConnectedSince is always set.
func listClientConnections(
	_ context.Context, c *call, req *protocol.ListClientConnectionsRequest,
) (*listingResponse, error) {
	filter := connFilter{principal: req.PrincipalFilter, listener: upperOrNil(req.ListenerFilter)}
	if req.ClientAddressFilter != nil {
		addressRange, ok := parseAddress(*req.ClientAddressFilter)
		filter.address, filter.invalidAddress = &addressRange, !ok
	}
	resp := &listingResponse{ListClientConnectionsResponse: protocol.NewPtrListClientConnectionsResponse()}
	for conn := range c.server.opts.Connections() {
		if filter.matches(conn) {
			resp.connections = append(resp.connections, conn)
		}
	}
	c.sizeHint = len(resp.connections) * typicalListedRowSize
	c.logListing("ListClientConnections", len(resp.connections))
	return resp, nil
}

// listingResponse is a ListClientConnections response that builds each row while it is encoded. A large listing is then
// in memory only once, as bytes.
type listingResponse struct {
	*protocol.ListClientConnectionsResponse
	connections []*network.Conn
}

// AppendTo appends the encoded response body to dst.
func (l *listingResponse) AppendTo(dst []byte) []byte {
	rows := func(yield func(*protocol.ListClientConnectionsResponseConnection) bool) {
		var r rowBuffer
		for _, conn := range l.connections {
			if !yield(r.fill(conn)) {
				return
			}
		}
	}
	return l.AppendRows(dst, len(l.connections), rows)
}

// rowBuffer is reused for every row of a listing, to avoid an allocation per row.
type rowBuffer struct {
	row  protocol.ListClientConnectionsResponseConnection
	text []byte // the bytes of row's ConnectionID, ClientAddress and Principal
}

// fill returns the row for conn. The row and its strings are valid only until the next call.
func (r *rowBuffer) fill(conn *network.Conn) *protocol.ListClientConnectionsResponseConnection {
	id := conn.Identity()
	kind, name := principalParts(conn, id)
	text := conn.AppendID(r.text[:0])
	addressOffset := len(text)
	text = acl.AppendHostText(text, conn.Remote().Addr())
	principalOffset := len(text)
	if kind != "" {
		text = append(text, kind...)
		text = append(text, ':')
		text = append(text, name...)
	}
	r.text = text

	row := &r.row
	joined := kbin.UnsafeString(text) // shares its memory with r.text
	row.ConnectionID = joined[:addressOffset]
	row.ClientAddress = joined[addressOffset:principalOffset]
	row.Principal = wire.Shorten(joined[principalOffset:])
	row.PrincipalType = kind
	row.ClientPort = int32(conn.Remote().Port())
	row.ListenerName, row.SecurityProtocol = conn.Listener().Name, conn.Listener().Protocol.String()
	row.SoftwareName, row.SoftwareVersion = id.Software, id.SoftwareVersion
	row.ConnectedSince = conn.Since().UnixMilli()
	return row
}

// logListing logs which client has sent a listing request, and how many rows it received. A listing of more than
// largeListingRows rows is logged as a warning.
func (c *call) logListing(api string, rows int) {
	level := slog.LevelInfo
	if rows > largeListingRows {
		level = slog.LevelWarn
	}
	c.server.opts.Log.Log(c.server.ctx, level, "listed connections",
		slog.String("principal", formatPrincipal(c.conn.Identity())),
		slog.String("host", network.JavaAddr(c.conn.Remote().Addr())), slog.String("request", api),
		slog.Int("rows", rows))
}
