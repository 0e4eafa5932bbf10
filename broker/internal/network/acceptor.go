package network

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/nonblock"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

const (
	// descriptorPollInterval is how often a paused acceptor checks for free file descriptors.
	descriptorPollInterval = 100 * time.Millisecond
	// pauseLogInterval is the minimum time between two warnings about a pause. It keeps a broker that stays near its
	// descriptor limit from filling the log.
	pauseLogInterval = time.Minute
)

// listener is a listening socket with its acceptor, its loops and its counters. Apart from throttled sockets, the
// acceptor holds at most one accepted socket: the one that waits for a slot or for room in a loop's queue.
type listener struct {
	Listener
	server    *Server
	boundAddr netip.AddrPort
	socket    *os.File
	raw       syscall.RawConn
	loops     atomic.Pointer[[]*loop] // the loops that take new connections; the slice is immutable
	// throttled holds the sockets of addresses that exceed their connection rate quota.
	throttled throttledSockets
	ctx       context.Context // the acceptor outlives the call that starts it
	cancel    context.CancelFunc
	// removed is set by Server.Remove. The listener is then missing from Server.Counts and from Options.Limits.
	removed atomic.Bool

	mu sync.Mutex // guards retiringLoops, retiredBytesIn and retiredBytesOut
	// loops that Resize has taken out of use; they keep their connections until they are stopped
	retiringLoops []*loop
	// total bytes read and written by the retiring loops that have stopped
	retiredBytesIn, retiredBytesOut uint64

	established, handshaking, queued, held      atomic.Int64
	accepted, admitted, ended, descriptorPauses atomic.Uint64
	handshakes, handshakeFailures               atomic.Uint64
	refused, closed                             [reasonCount]atomic.Uint64
	logLimiters                                 [reasonCount]LogLimiter
	// Only the acceptor's goroutine uses the fields below.
	nextLoop     int // round-robin counter, used modulo the number of loops
	lastPauseLog time.Time
}

// bind creates the socket and binds it, but does not listen yet. A listener for all addresses falls back to IPv4 if the
// kernel has no IPv6.
func (l *listener) bind() error {
	fd, err := l.newSocket(l.IPv4Only)
	if errors.Is(err, unix.EAFNOSUPPORT) {
		fd, err = l.newSocket(true)
	}
	if err != nil {
		return err
	}
	l.socket = os.NewFile(uintptr(fd), "listen")
	if l.raw, err = l.socket.SyscallConn(); err == nil {
		l.boundAddr, err = socketName(fd)
	}
	if err != nil {
		_ = l.socket.Close()
		return fmt.Errorf("read bound address: %w", err)
	}
	return nil
}

// newSocket returns a socket that is bound to the listener's host, for the families that the host serves.
func (l *listener) newSocket(ipv4Only bool) (fd int, err error) {
	addr, err := resolveHost(l.Host)
	if err != nil {
		return -1, err
	}
	ipv4, ipv6 := serverconfig.Families(addr.String(), ipv4Only)
	if !ipv4 && !ipv6 {
		return -1, fmt.Errorf("bind %v: IPv6 is off, in the kernel or by %s", addr, serverconfig.IPv4OnlyOption)
	}
	dualStack := ipv4 && ipv6
	if dualStack {
		addr = netip.IPv6Unspecified()
	}
	return newBoundSocket(netip.AddrPortFrom(addr, uint16(l.Port)), dualStack)
}

// listen calls listen(2). From then on, the kernel completes TCP handshakes and queues the connections.
func (l *listener) listen() error {
	var err error
	if controlErr := l.raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), l.Backlog) }); controlErr != nil {
		err = controlErr
	}
	if err != nil {
		return fmt.Errorf("listen on %v: %w", l.boundAddr, err)
	}
	return nil
}

// runAcceptor accepts and admits connections until the listener stops, and pauses while descriptors or kernel memory
// are short. On exit it closes the throttled sockets, and those that are queued at stopping loops. It runs on its own
// goroutine.
func (l *listener) runAcceptor(ctx context.Context) {
	defer l.server.running.Done()
	defer l.drainStoppedLoops()
	defer l.throttled.closeAll()
	defer l.server.options.Panics.Stop()
	for {
		fd, peer, err := l.acceptSocket()
		switch {
		case err == nil:
			l.held.Store(1)
			l.admit(ctx, fd, unmapped(peer))
			l.held.Store(0)
			l.throttled.closeDue()
			// The kernel assigns the lowest free number, so a high descriptor means that all lower ones were in use.
			if fd >= l.server.options.MaxFiles {
				l.pauseAccepting(ctx, nil)
			}
		case ctx.Err() != nil:
			return
		case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE), errors.Is(err, unix.ENOBUFS),
			errors.Is(err, unix.ENOMEM):
			l.pauseAccepting(ctx, err)
		case errors.Is(err, os.ErrClosed):
			return
		default:
			// The error concerns only one connection, so keep accepting. For example, the client went away before it
			// was accepted (ECONNABORTED).
			l.server.log.DebugContext(ctx, "accept", slog.String("listener", l.Name), slog.String("error", err.Error()))
		}
	}
}

// drainStoppedLoops closes the sockets that are still queued at stopping loops.
func (l *listener) drainStoppedLoops() {
	for _, lp := range *l.loops.Load() {
		lp.discardQueuedIfStopping()
	}
}

// stopReason returns the close reason for connections that end because their listener or loop stops.
func (l *listener) stopReason() Reason {
	if l.server.ctx.Err() != nil {
		return ReasonShutdown
	}
	return ReasonListenerChanged
}

// acceptSocket blocks until a connection arrives, and accepts it. The callback of RawConn.Read returns false to wait
// until the listening socket is readable.
func (l *listener) acceptSocket() (fd int, peer netip.AddrPort, err error) {
	waitErr := l.raw.Read(func(listenFD uintptr) bool {
		for {
			fd, peer, err = nonblock.Accept(int(listenFD))
			if !errors.Is(err, unix.EINTR) {
				return !errors.Is(err, unix.EAGAIN)
			}
		}
	})
	if waitErr != nil {
		return -1, peer, waitErr
	}
	return fd, peer, err
}

// pauseAccepting logs a warning, at most once per pauseLogInterval, and blocks until file descriptors are free again or
// ctx ends. The cause parameter is the error from accept(2), or nil if the process has reached Options.MaxFiles.
func (l *listener) pauseAccepting(ctx context.Context, cause error) {
	l.descriptorPauses.Add(1)
	defer l.waitForDescriptors(ctx)
	now := time.Now()
	if now.Sub(l.lastPauseLog) < pauseLogInterval {
		return
	}
	l.lastPauseLog = now
	attrs := []slog.Attr{slog.String("listener", l.Name), slog.Int("max_files", l.server.options.MaxFiles)}
	if cause != nil {
		attrs = append(attrs, slog.String("error", cause.Error()))
	}
	l.server.log.LogAttrs(ctx, slog.LevelWarn, "accepting is paused: too few file descriptors are left", attrs...)
}

// waitForDescriptors blocks until file descriptors are free again, or ctx ends.
func (l *listener) waitForDescriptors(ctx context.Context) {
	ticker := time.NewTicker(descriptorPollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if l.server.hasFreeDescriptors() {
			return
		}
	}
}

// localAddr returns the local address of an accepted socket. It asks the kernel only if the listener is bound to a
// wildcard address, and falls back to that address on an error.
func (l *listener) localAddr(fd int) netip.AddrPort {
	if !l.boundAddr.Addr().IsUnspecified() {
		return unmapped(l.boundAddr)
	}
	local, err := socketName(fd)
	if err != nil {
		return l.boundAddr
	}
	return unmapped(local)
}

// resolveHost returns the address of a listener's host, preferring IPv4 for a host name.
func resolveHost(host string) (netip.Addr, error) {
	if host == "" {
		return netip.IPv4Unspecified(), nil
	}
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.Unmap(), nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("resolve listener host: %w", err)
	}
	for _, a := range addrs {
		if a.Unmap().Is4() {
			return a.Unmap(), nil
		}
	}
	return addrs[0], nil
}

// newBoundSocket creates a non-blocking TCP socket and binds it. If dualStack is true, an IPv6 socket also serves IPv4.
// Accepted sockets inherit the socket's options.
func newBoundSocket(addr netip.AddrPort, dualStack bool) (fd int, err error) {
	family := unix.AF_INET
	if addr.Addr().Is6() {
		family = unix.AF_INET6
	}
	fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	if err != nil {
		return -1, fmt.Errorf("create socket: %w", err)
	}
	if err = configureAndBind(fd, family, addr, dualStack); err != nil {
		_ = unix.Close(fd)
		return -1, err
	}
	return fd, nil
}

// configureAndBind sets a socket's options and binds the socket. If dualStack is true, an IPv6 socket also serves IPv4.
func configureAndBind(fd, family int, addr netip.AddrPort, dualStack bool) error {
	type option struct{ level, name, value int }
	options := []option{
		{unix.SOL_SOCKET, unix.SO_REUSEADDR, 1},
		{unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		{unix.IPPROTO_TCP, unix.TCP_NODELAY, 1},
	}
	if family == unix.AF_INET6 {
		v6Only := option{unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1}
		if dualStack {
			v6Only.value = 0
		}
		options = append(options, v6Only)
	}
	for _, o := range options {
		if err := unix.SetsockoptInt(fd, o.level, o.name, o.value); err != nil {
			return fmt.Errorf("set socket option %d: %w", o.name, err)
		}
	}
	sa, err := sockaddr(addr)
	if err != nil {
		return err
	}
	if err := unix.Bind(fd, sa); err != nil {
		return fmt.Errorf("bind %v: %w", addr, err)
	}
	return nil
}

// sockaddr converts addr to a socket address. An IPv6 zone may be the index or the name of a network interface.
func sockaddr(addr netip.AddrPort) (unix.Sockaddr, error) {
	if addr.Addr().Is4() {
		return &unix.SockaddrInet4{Port: int(addr.Port()), Addr: addr.Addr().As4()}, nil
	}
	sa := &unix.SockaddrInet6{Port: int(addr.Port()), Addr: addr.Addr().As16()}
	if zone := addr.Addr().Zone(); zone != "" {
		if index, err := strconv.ParseUint(zone, 10, 32); err == nil {
			sa.ZoneId = uint32(index)
			return sa, nil
		}
		link, err := net.InterfaceByName(zone)
		if err != nil {
			return nil, fmt.Errorf("zone of %v: %w", addr, err)
		}
		sa.ZoneId = uint32(link.Index)
	}
	return sa, nil
}

// socketName returns the local address of a socket.
func socketName(fd int) (netip.AddrPort, error) {
	sa, err := unix.Getsockname(fd)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("get socket name: %w", err)
	}
	return addrPort(sa), nil
}

// addrPort converts a socket address. An IPv6 zone stays numeric, as Java prints it.
func addrPort(sa unix.Sockaddr) netip.AddrPort {
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port))
	case *unix.SockaddrInet6:
		addr := netip.AddrFrom16(sa.Addr)
		if sa.ZoneId != 0 {
			addr = addr.WithZone(strconv.FormatUint(uint64(sa.ZoneId), 10))
		}
		return netip.AddrPortFrom(addr, uint16(sa.Port))
	default:
		return netip.AddrPort{}
	}
}
