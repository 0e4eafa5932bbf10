package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// describeClosedConnections returns recently closed connections with their close reasons. The history is bounded, so
// there is no paging.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED; INVALID_REQUEST for an address filter that is not an IP address or CIDR range,
// an unknown reason or a negative sequence number. ErrorMessage gives the cause.
// Differs from Kafka: Kafka has no such API.
func describeClosedConnections(
	_ context.Context, c *call, req *protocol.DescribeClosedConnectionsRequest,
) (*protocol.DescribeClosedConnectionsResponse, error) {
	resp := protocol.NewPtrDescribeClosedConnectionsResponse()
	resp.NodeID = c.server.opts.NodeID
	filter, errMsg := parseFilter(connFilter{principal: req.PrincipalFilter, software: req.SoftwareFilter},
		req.AddressFilter, req.ListenerFilter, req.ProtocolFilter)
	closeReason := ""
	if req.ReasonFilter != nil && errMsg == "" {
		closeReason = strings.ToLower(*req.ReasonFilter)
		if !slices.ContainsFunc(network.Reasons(), func(r network.Reason) bool { return r.String() == closeReason }) {
			errMsg = "unknown close reason in the filter: " + *req.ReasonFilter
		}
	}
	if req.AfterSequence < 0 {
		errMsg = "the sequence number must not be negative"
	}
	if errMsg != "" {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, &errMsg
		return resp, nil
	}
	closed, latest, completeSince := c.server.opts.Closed(uint64(req.AfterSequence))
	resp.Incarnation = c.server.incarnation
	resp.Sequence = int64(latest)
	resp.Capacity = network.ClosedHistorySize
	resp.Time = time.Now().UnixMilli()
	if !completeSince.IsZero() {
		resp.CompleteSince = completeSince.UnixMilli()
	}
	for i := range closed {
		conn := &closed[i]
		if filter.matchesClosed(conn) && (closeReason == "" || conn.Reason.String() == closeReason) {
			resp.Connections = append(resp.Connections, closedConnectionRow(conn))
		}
	}
	c.logListing("DescribeClosedConnections", len(resp.Connections))
	return resp, nil
}

// closedConnectionRow returns the DescribeClosedConnections row of a connection.
func closedConnectionRow(conn *network.Closed) protocol.DescribeClosedConnectionsResponseConnection {
	row := protocol.DescribeClosedConnectionsResponseConnection{
		Sequence:         int64(conn.Sequence),
		ConnectionID:     conn.ID(),
		ClientAddress:    network.JavaAddr(conn.Remote.Addr()),
		ClientPort:       int32(conn.Remote.Port()),
		ListenerName:     conn.Listener.Name,
		SecurityProtocol: conn.Listener.Protocol.String(),
		SoftwareName:     conn.Software,
		SoftwareVersion:  conn.SoftwareVersion,
		ClientID:         nonEmpty(conn.ClientID),
		ConnectedSince:   conn.Since.UnixMilli(),
		ClosedAt:         conn.At.UnixMilli(),
		Reason:           conn.Reason.String(),
		BytesIn:          conn.BytesIn,
		BytesOut:         conn.BytesOut,
		Failure:          conn.Failure,
	}
	row.Principal, row.PrincipalType = closedConnectionPrincipal(conn)
	return row
}
