package reconcile

import (
	"context"
	"net/netip"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
)

// socketTable is a kernel source with fixed sockets.
type socketTable struct {
	broker.KernelSource

	sockets []broker.KernelSocket
}

func (s socketTable) Sockets(context.Context, uint16) ([]broker.KernelSocket, error) {
	return s.sockets, nil
}

func TestAConnectionMatchesASocketByCookieAndAddress(t *testing.T) {
	for _, tt := range []struct {
		name   string
		cookie uint64
		remote string
		want   bool
	}{
		{"the same socket", 1, "10.1.0.7:9", true},
		{"an IPv4 address on a dual-stack socket", 1, "[::ffff:10.1.0.7]:9", true},
		{"the address used again", 2, "10.1.0.7:9", false},
		{"the same cookie on another machine", 1, "10.1.0.8:9", false},
	} {
		conns := make([]admin.Connection, 1)
		conns[0].SocketCookie, conns[0].ClientAddress, conns[0].ClientPort = 1, "10.1.0.7", 9
		source := socketTable{sockets: []broker.KernelSocket{{Cookie: tt.cookie, Remote: netip.MustParseAddrPort(tt.remote)}}}
		if err := markKnown(t.Context(), source, conns); err != nil || (conns[0].Kernel != nil) != tt.want {
			t.Errorf("%s: matched = %v, %v, want %v", tt.name, conns[0].Kernel != nil, err, tt.want)
		}
	}
}
