package network

import (
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// quotaMutex returns the mutex under which q acquires and releases slots. The field is unexported, so it is reached by
// reflection.
func quotaMutex(q *quota.Connections) *sync.Mutex {
	return (*sync.Mutex)(reflect.ValueOf(q).Elem().FieldByName("mu").Addr().UnsafePointer())
}

// establishedOn returns the peer addresses of the established sockets on a local port, in this network namespace.
func establishedOn(port uint16) (peers []string, err error) {
	table, err := os.ReadFile("/proc/self/net/tcp")
	if err != nil {
		return nil, err
	}
	portSuffix := ":" + strings.ToUpper(hex.EncodeToString([]byte{byte(port >> 8), byte(port)}))
	for line := range strings.Lines(string(table)) {
		const localColumn, peerColumn, stateColumn = 1, 2, 3
		const established = "01"
		fields := strings.Fields(line)
		if len(fields) <= stateColumn {
			continue
		}
		if strings.HasSuffix(fields[localColumn], portSuffix) && fields[stateColumn] == established {
			peers = append(peers, fields[peerColumn])
		}
	}
	return peers, nil
}

// While the test holds the quota mutex, no slot can be released, but the socket must still get closed. If the server
// released the slot first, it would block on the mutex and leave the socket open.
func TestSlotIsReleasedAfterTheKernelHasClosedTheSocket(t *testing.T) {
	keys := newPKI(t)
	for _, l := range []Listener{{Protocol: Plaintext}, keys.tlsListener()} {
		t.Run(l.Protocol.String(), func(t *testing.T) {
			l.IdleTimeout = 2 * time.Second
			s := startServer(t, &echoHandler{}, l, withLimits(noLimits()))
			lock := quotaMutex(s.limits)
			for _, ending := range []struct {
				name string
				end  func(net.Conn)
			}{
				{"FIN", func(conn net.Conn) { _ = conn.Close() }},
				{"RST", func(conn net.Conn) { _ = netConn(conn).SetLinger(0); _ = conn.Close() }},
				{"killed", func(net.Conn) { s.Close(s.firstConn().ID()) }},
				{"frame", func(conn net.Conn) { _, _ = conn.Write([]byte{0xff, 0xff, 0xff, 0xff}) }},
				{"idleness", func(net.Conn) {}},
			} {
				var conn net.Conn = s.dial(t)
				if l.Protocol.TLS() {
					conn = tls.Client(conn, keys.clientConfig())
				}
				roundTrip(t, conn, []byte("served"))
				lock.Lock()
				ending.end(conn)
				testenv.Eventually(t, fmt.Sprintf("the kernel to close the socket after %s, its slot being taken", ending.name), func() bool {
					open, err := establishedOn(s.addr.Port())
					return err == nil && len(open) == 0
				})
				lock.Unlock()
				s.wantSlots(t, 0, 0)
				_ = conn.Close()
			}
		})
	}
}

func netConn(conn net.Conn) *net.TCPConn {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	return conn.(*net.TCPConn)
}
