package kernelsource

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker"
)

// callTimeout is the timeout of a call whose context has no deadline.
const callTimeout = 30 * time.Second

// Client requests the kernel's counts for one network namespace from a lab's owner process. It is safe for concurrent
// use, and calls are serialized. If the owner restarts, the next call reconnects and watches the same ports again.
type Client struct {
	socket string

	mu      sync.Mutex
	netns   *os.File
	conn    *net.UnixConn // nil while disconnected
	watches []request     // watch requests to resend after a reconnect
	closed  bool
}

// Dial connects to the lab owner that listens on the Unix socket. The client reports on the network namespace that file
// refers to, or on this process's namespace if file is nil. The caller may close file afterwards.
func Dial(socket string, file *os.File) (*Client, error) {
	netns, err := duplicateNetns(file)
	if err != nil {
		return nil, fmt.Errorf("kernel counts: open the network namespace: %w", err)
	}
	c := &Client{socket: socket, netns: netns}
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if err := c.connect(ctx); err != nil {
		return nil, errors.Join(err, netns.Close())
	}
	return c, nil
}

// duplicateNetns duplicates the descriptor of a network namespace. If file is nil, it opens this process's namespace.
func duplicateNetns(file *os.File) (*os.File, error) {
	if file == nil {
		return os.Open("/proc/self/ns/net")
	}
	fd, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), file.Name()), nil
}

// connect dials the owner, sends the hello request and resends all earlier watch requests.
func (c *Client) connect(ctx context.Context) error {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", c.socket)
	if err != nil {
		return fmt.Errorf("kernel counts of the lab: %w", err)
	}
	c.conn, _ = conn.(*net.UnixConn)
	c.setDeadline(ctx)
	if err = c.sendHello(); err != nil {
		return c.dropConn(err)
	}
	for i := range c.watches {
		if _, err := c.exchange(&c.watches[i]); err != nil {
			return err
		}
	}
	return nil
}

// sendHello sends the first request, with the namespace's descriptor attached, and reads the response.
func (c *Client) sendHello() error {
	var frame frameBuffer
	if err := writeFrame(&frame, request{Version: protocolVersion, Op: opHello}); err != nil {
		return err
	}
	if _, _, err := c.conn.WriteMsgUnix(frame, unix.UnixRights(int(c.netns.Fd())), nil); err != nil {
		return err
	}
	return c.readResponse(&response{})
}

// frameBuffer is an [io.Writer] that appends to a byte slice.
type frameBuffer []byte

func (b *frameBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p...)
	return len(p), nil
}

// setDeadline gives the connection the deadline of ctx or, if ctx has none, a deadline callTimeout from now.
func (c *Client) setDeadline(ctx context.Context) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(callTimeout)
	}
	_ = c.conn.SetDeadline(deadline)
}

// dropConn closes the connection, so that the next call reconnects. It returns err with context added.
func (c *Client) dropConn(err error) error {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
	return fmt.Errorf("kernel counts of the lab: %w", err)
}

// ownerError is an error that the lab's owner process returned in a response. The connection is still usable.
type ownerError string

func (e ownerError) Error() string { return string(e) }

// readResponse reads one frame into resp. It fails if the protocol versions differ, and returns an [ownerError] if the
// response reports an error.
func (c *Client) readResponse(resp *response) error {
	if err := readFrame(c.conn, maxResponse, resp); err != nil {
		return err
	}
	if resp.Version != protocolVersion {
		return fmt.Errorf("version %d of the protocol, want %d: broker and lab owner are different releases", resp.Version, protocolVersion)
	}
	if resp.Error != "" {
		return ownerError(resp.Error)
	}
	return nil
}

// exchange sends one request and reads its response. Any error other than an ownerError drops the connection.
func (c *Client) exchange(req *request) (*response, error) {
	req.Version = protocolVersion
	if err := writeFrame(c.conn, req); err != nil {
		return nil, c.dropConn(err)
	}
	resp := &response{}
	if err := c.readResponse(resp); err != nil {
		if _, isOwnerError := errors.AsType[ownerError](err); isOwnerError {
			return nil, fmt.Errorf("kernel counts of the lab: %w", err)
		}
		return nil, c.dropConn(err)
	}
	return resp, nil
}

// call sends one request, and connects first if there is no connection. If an existing connection fails, it retries
// once on a new one. The caller holds c.mu, unless c is not shared.
func (c *Client) call(ctx context.Context, req *request) (*response, error) {
	if c.closed {
		return nil, errClosed
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	isNewConn := c.conn == nil
	if isNewConn {
		if err := c.connect(ctx); err != nil {
			return nil, err
		}
	}
	c.setDeadline(ctx)
	resp, err := c.exchange(req)
	if err == nil || isNewConn || c.conn != nil || ctx.Err() != nil {
		return resp, err
	}
	// An existing connection failed, perhaps because the owner restarted. Retry once on a new connection.
	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	return c.exchange(req)
}

// Watch starts counting the connections on these ports, including those that are already open.
func (c *Client) Watch(ports []uint16) error {
	return c.watch(request{Op: opWatch, Ports: slices.Clone(ports)})
}

// WatchListener counts the listener that is bound to one address and port.
func (c *Client) WatchListener(bound netip.AddrPort) error {
	return c.watch(request{Op: opWatch, Address: bound.Addr(), Ports: []uint16{bound.Port()}})
}

// watch sends a watch request. If the request succeeds, it is kept for resending after a reconnect.
func (c *Client) watch(req request) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if _, err := c.call(ctx, &req); err != nil {
		return err
	}
	c.watches = append(c.watches, req)
	return nil
}

// Report returns the counts of the watched ports.
func (c *Client) Report(ctx context.Context) (broker.KernelReport, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	resp, err := c.call(ctx, &request{Op: opReport})
	if err != nil {
		return broker.KernelReport{}, err
	}
	if resp.Report == nil {
		return broker.KernelReport{}, c.dropConn(errors.New("response without a report"))
	}
	return *resp.Report, nil
}

// Sockets lists the connections of one watched port.
func (c *Client) Sockets(ctx context.Context, port uint16) ([]broker.KernelSocket, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	resp, err := c.call(ctx, &request{Op: opSockets, Port: port})
	if err != nil {
		return nil, err
	}
	return resp.Sockets, nil
}

// Close closes the connection to the owner. The owner stops counting a port once it has no watchers and no connections.
// Close may be called more than once.
func (c *Client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.closed = true
	err := c.netns.Close()
	if c.conn != nil {
		err = errors.Join(err, c.conn.Close())
		c.conn = nil
	}
	return err
}
