package api

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// usualRow is a size that few rows of a listing exceed, in bytes.
const usualRow = 256

// manyRows is how long a listing is worth a warning: nothing bounds a response of version 0.
const manyRows = 50_000

// listClientConnections lists this broker's open connections (KIP-1329), including the caller's.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED. An invalid address filter matches nothing.
// Differs from Kafka: Kafka has no such API. Where the KIP is silent: addresses match in any notation, listener names
// ignore case, the software fields are empty until the client sends them, and ConnectedSince is always set.
func listClientConnections(_ context.Context, q *call, req *protocol.ListClientConnectionsRequest) (*listing, error) {
	f := filter{principal: req.PrincipalFilter, listener: upper(req.ListenerFilter)}
	if req.ClientAddressFilter != nil {
		only, ok := address(*req.ClientAddressFilter)
		f.address, f.nowhere = &only, !ok
	}
	resp := &listing{ListClientConnectionsResponse: protocol.NewPtrListClientConnectionsResponse()}
	for c := range q.server.o.Connections() {
		if f.passes(c) {
			resp.connections = append(resp.connections, c)
		}
	}
	q.size = len(resp.connections) * usualRow
	q.audit("ListClientConnections", len(resp.connections))
	return resp, nil
}

// listing is a response whose rows are made while it is written: 100,000 of them exist once, as bytes.
type listing struct {
	*protocol.ListClientConnectionsResponse
	connections []*network.Conn
}

// AppendTo writes the response's body.
func (l *listing) AppendTo(dst []byte) []byte {
	return l.AppendRows(dst, len(l.connections), func(yield func(*protocol.ListClientConnectionsResponseConnection) bool) {
		var r listedRow
		for _, c := range l.connections {
			if !yield(r.set(c)) {
				return
			}
		}
	})
}

// listedRow is the memory that all rows of a listing use in turn, so that none allocates.
type listedRow struct {
	row  protocol.ListClientConnectionsResponseConnection
	text []byte // the bytes of row's ConnectionID, ClientAddress and Principal
}

// set returns the row of c. The row and its strings are valid only until the next call.
func (r *listedRow) set(c *network.Conn) *protocol.ListClientConnectionsResponseConnection {
	id := c.Identity()
	kind, name := principalParts(c, id)
	text := c.AppendID(r.text[:0])
	addressAt := len(text)
	text = acl.AppendHostText(text, c.Remote().Addr())
	principalAt := len(text)
	if kind != "" {
		text = append(append(append(text, kind...), ':'), name...)
	}
	r.text = text

	row, all := &r.row, kbin.UnsafeString(text)
	row.ConnectionID, row.ClientAddress, row.Principal = all[:addressAt], all[addressAt:principalAt], all[principalAt:]
	row.PrincipalType = kind
	row.ClientPort = int32(c.Remote().Port())
	row.ListenerName, row.SecurityProtocol = c.Listener().Name, c.Listener().Protocol.String()
	row.SoftwareName, row.SoftwareVersion = id.Software, id.SoftwareVersion
	row.ConnectedSince = c.Since().UnixMilli()
	return row
}

// audit notes who looked at the connections of others.
func (q *call) audit(api string, rows int) {
	level := slog.LevelInfo
	if rows > manyRows {
		level = slog.LevelWarn
	}
	q.server.o.Log.Log(q.server.ctx, level, "listed connections", slog.String("principal", principal(q.conn.Identity())),
		slog.String("host", network.JavaAddr(q.conn.Remote().Addr())), slog.String("request", api), slog.Int("rows", rows))
}
