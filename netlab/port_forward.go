package netlab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/netns"
)

// portForwarder forwards connections from a port on the host's 127.0.0.1 to a node. The node sees the router's address
// as the client.
type portForwarder struct {
	listener net.Listener
	router   *netns.Handle
	target   netip.AddrPort
	log      *slog.Logger
}

// listenOnHost listens on a port of the host's 127.0.0.1. Connections wait in the accept queue until
// [portForwarder.serve] runs.
func listenOnHost(ctx context.Context, port uint16) (net.Listener, error) {
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp4", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return nil, fmt.Errorf(
			"expose port %d: %w (choose another port under expose:, or find the process that uses it with ss -ltnp)",
			port, err,
		)
	}
	return listener, nil
}

// serve accepts and forwards connections until ctx ends, and returns when the last of them has closed.
func (f *portForwarder) serve(ctx context.Context) {
	var conns sync.WaitGroup
	defer conns.Wait()
	stop := context.AfterFunc(ctx, func() { _ = f.listener.Close() })
	defer stop()
	for {
		client, err := f.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // Probably out of file descriptors: wait for some to be released.
			f.log.Warn("accept on exposed port", slog.Any("error", err))
			select {
			case <-ctx.Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}
		conns.Go(func() { f.forwardConn(ctx, client) })
	}
}

// forwardConn connects to the node from the router's namespace, and copies data both ways until both directions have
// ended or ctx ends. If the node cannot be reached, it resets the client's connection.
func (f *portForwarder) forwardConn(ctx context.Context, client net.Conn) {
	defer client.Close() //nolint:errcheck // forwarding is over
	node, err := dial(ctx, f.router, netip.Addr{}, f.target)
	if err != nil {
		f.log.Debug("exposed port", slog.Any("error", err))
		if tcpConn, ok := client.(*net.TCPConn); ok {
			_ = tcpConn.SetLinger(0) // with a linger time of 0, the deferred Close sends RST
		}
		return
	}
	defer node.Close() //nolint:errcheck // forwarding is over
	stop := context.AfterFunc(ctx, func() {
		_ = client.Close()
		_ = node.Close()
	})
	defer stop()
	var copies sync.WaitGroup
	copies.Go(func() { copyAndClose(node, client) })
	copies.Go(func() { copyAndClose(client, node) })
	copies.Wait()
}

// copyAndClose copies from src to dst. At EOF it sends a FIN on dst. After an error, such as a reset of src, it closes
// both connections, dst with a linger time of 0, which sends RST.
func copyAndClose(dst, src net.Conn) {
	_, err := io.Copy(dst, src)
	tcpDst, ok := dst.(*net.TCPConn)
	if !ok {
		return
	}
	if err != nil {
		_ = tcpDst.SetLinger(0)
		_ = tcpDst.Close()
		_ = src.Close()
		return
	}
	_ = tcpDst.CloseWrite()
}
