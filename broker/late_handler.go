package broker

import (
	"crypto/tls"
	"net"
	"sync/atomic"

	"github.com/brokerlab/brokerlab/broker/internal/api"
	"github.com/brokerlab/brokerlab/broker/internal/network"
)

// lateHandler forwards the network server's callbacks to the API server. The indirection is needed because the API
// server depends on the network server, and is therefore created later. No callback arrives before the network server
// is started, and by then the API server is set.
type lateHandler struct{ server atomic.Pointer[api.Server] }

// Open forwards a new connection to the API server.
func (h *lateHandler) Open(c *network.Conn, state *tls.ConnectionState) {
	h.server.Load().Open(c, state)
}

// Frame forwards a request to the API server.
func (h *lateHandler) Frame(c *network.Conn, frame []byte) { h.server.Load().Frame(c, frame) }

// Ahead forwards a request that was read while the previous request still awaits its response.
func (h *lateHandler) Ahead(c *network.Conn, frame []byte) { h.server.Load().Ahead(c, frame) }

// Closed notifies the API server that a connection has closed.
func (h *lateHandler) Closed(c *network.Conn, reason network.Reason) {
	h.server.Load().Closed(c, reason)
}

// resolver returns the DNS resolver with which the broker checks the machine's host name.
func resolver() *net.Resolver { return net.DefaultResolver }
