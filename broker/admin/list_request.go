package admin

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// listRequest is a ListClientConnections request whose response decodes directly into [ClientConnection] rows.
type listRequest struct {
	*protocol.ListClientConnectionsRequest
	node int32
}

// ResponseKind returns the empty [listResponse] that kgo decodes the response into.
func (r listRequest) ResponseKind() kmsg.Response {
	resp, _ := r.ListClientConnectionsRequest.ResponseKind().(*protocol.ListClientConnectionsResponse)
	return &listResponse{ListClientConnectionsResponse: resp, node: r.node}
}

// listResponse is a ListClientConnections response that decodes the connections into rows and leaves Connections empty.
type listResponse struct {
	*protocol.ListClientConnectionsResponse
	node int32
	rows []ClientConnection
}

// ReadFrom decodes the connections in src into r.rows, and sets the broker's node ID in each row.
func (r *listResponse) ReadFrom(src []byte) (err error) {
	initRow := func(c *ClientConnection) *protocol.ListClientConnectionsResponseConnection {
		c.NodeID = r.node
		return &c.ListClientConnectionsResponseConnection
	}
	r.rows, err = protocol.ReadRows(r.ListClientConnectionsResponse, src, initRow)
	return err
}
