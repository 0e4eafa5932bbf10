package admin

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// listRequest is ListClientConnections with a response that decodes straight into this package's rows.
type listRequest struct {
	*protocol.ListClientConnectionsRequest
	node int32
}

func (r listRequest) ResponseKind() kmsg.Response {
	resp, _ := r.ListClientConnectionsRequest.ResponseKind().(*protocol.ListClientConnectionsResponse)
	return &listResponse{ListClientConnectionsResponse: resp, node: r.node}
}

// listResponse has rows in the place of Connections.
type listResponse struct {
	*protocol.ListClientConnectionsResponse
	node int32
	rows []ClientConnection
}

func (r *listResponse) ReadFrom(src []byte) (err error) {
	r.rows, err = protocol.ReadRows(r.ListClientConnectionsResponse, src, func(c *ClientConnection) *protocol.ListClientConnectionsResponseConnection {
		c.NodeID = r.node
		return &c.ListClientConnectionsResponseConnection
	})
	return err
}
