// Package sockacct counts the server side of TCP connections in the kernel, with eBPF. For each port it counts the
// established connections, their client addresses, those that use TLS (detected from the payload, not from the
// listener's configuration), and those that the server is serving ([Gauge]).
//
// A [Counter] is loaded once and attached to the root of the cgroup2 hierarchy, where its programs see every network
// namespace. In a container, that root may be inaccessible: see [Counter.Cgroup]. Nothing is counted until a [Listener]
// or a whole port of a namespace is watched. Other sockets cost a few map lookups and no memory, and outgoing sockets
// are not counted. A port that is watched before its server listens is counted from the first connection.
// [Counter.Seed] adds connections that already existed, which are then called seeded. Nothing is pinned, so
// [Counter.Close] or the exit of the process removes all programs and maps.
//
// The package does not modify packets, namespaces or the TCP behaviour of sockets. It only counts, and leaves checking
// the counts to its callers. [Counter.Lost] reports when counts may be too low.
package sockacct

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"sync"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"
)

// The default map sizes for [Options].
const (
	DefaultMaxPorts   = 4096
	DefaultMaxSources = 1 << 18
	DefaultMaxEarly   = 1 << 14
)

var (
	// ErrNotWatched is returned for a port that is not watched in that network namespace.
	ErrNotWatched = errors.New("port is not watched")
	// ErrBusy is returned when forgetting a port that still has counted connections.
	ErrBusy = errors.New("port has connections")
	// ErrDisabled is returned for a feature that [Options] disabled.
	ErrDisabled = errors.New("switched off")
)

// Options configure [Load]. The zero value loads all programs.
type Options struct {
	// Cgroup is the cgroup2 directory to attach to. The programs see the sockets that processes in it or below it
	// create. The default is the root of the hierarchy, from [Cgroup2].
	Cgroup string

	// NoSeeding omits the program for [Counter.Seed], which counts existing connections and needs Linux 6.12.
	NoSeeding bool
	// NoListing omits the program for [Counter.Sockets], which lists individual connections.
	NoListing bool
	// CountOpens enables [Counter.Opens]. Each client address then permanently uses one of the MaxSources map entries
	// for each listener that it has connected to.
	CountOpens bool

	// MaxPorts, MaxSources and MaxEarly are the capacities for watched ports, for client addresses, and for connections
	// whose first bytes arrive during the TCP handshake. 0 selects the default.
	MaxPorts, MaxSources, MaxEarly int
}

// Counter holds the attached eBPF programs and their maps. It is safe for concurrent use.
type Counter struct {
	maps  sockacctMaps
	progs sockacctPrograms
	links []link.Link

	cgroup     string
	countOpens bool // Options.CountOpens

	seedingErr, listingErr error // why each optional program is unavailable; nil if it is loaded

	mu sync.Mutex // mu serializes this process's insertions and deletions in the "ports", "groups" and "sources" maps.
}

// Load loads the programs and attaches them. The counting programs are required. If the seeding or listing program
// cannot be loaded, Load still succeeds, and [Counter.Seeding] or [Counter.Listing] returns the reason.
func Load(o Options) (*Counter, error) {
	if o.Cgroup == "" {
		dir, err := Cgroup2()
		if err != nil {
			return nil, err
		}
		o.Cgroup = dir
	}
	// Kernels before 5.11 charge BPF memory to RLIMIT_MEMLOCK. Later ones do not need the call, so its error is
	// ignored.
	_ = rlimit.RemoveMemlock()

	spec, err := loadSpec(o)
	if err != nil {
		return nil, err
	}
	c := &Counter{cgroup: o.Cgroup, countOpens: o.CountOpens}
	if err := c.load(spec, o); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	// Attach on_state last. It starts tracking connections, so the programs that update those connections must already
	// be in place.
	for _, p := range []struct {
		prog   *ebpf.Program
		attach ebpf.AttachType
		name   string
	}{
		{c.progs.OnEgress, ebpf.AttachCGroupInetEgress, "egress"},
		{c.progs.OnIngress, ebpf.AttachCGroupInetIngress, "ingress"},
		{c.progs.OnState, ebpf.AttachCGroupSockOps, "socket states"},
	} {
		l, err := link.AttachCgroup(link.CgroupOptions{Path: o.Cgroup, Attach: p.attach, Program: p.prog})
		if errors.Is(err, unix.E2BIG) {
			err = fmt.Errorf("the cgroup already has the kernel's maximum number of programs: %w", err)
		}
		if err != nil {
			err = fmt.Errorf("attach the program for %s to cgroup %s: %w", p.name, o.Cgroup, err)
			return nil, errors.Join(err, c.Close())
		}
		c.links = append(c.links, l)
	}
	return c, nil
}

// loadSpec reads the embedded eBPF object and sets its map sizes from o.
func loadSpec(o Options) (*ebpf.CollectionSpec, error) {
	spec, err := loadSockacct()
	if err != nil {
		return nil, err
	}
	for name, size := range map[string]struct{ configured, fallback int }{
		sockacctMapPorts:   {o.MaxPorts, DefaultMaxPorts},
		sockacctMapGroups:  {o.MaxPorts, DefaultMaxPorts},
		sockacctMapSources: {o.MaxSources, DefaultMaxSources},
		sockacctMapEarly:   {o.MaxEarly, DefaultMaxEarly},
	} {
		entries := size.configured
		if entries <= 0 {
			entries = size.fallback
		}
		spec.Maps[name].MaxEntries = uint32(entries)
	}
	return spec, nil
}

// load creates the maps and loads the programs. It first tries to load all programs in one call, which fails as a whole
// if the kernel refuses any of them. If that call fails, or if o disables an optional program, load loads the required
// programs and then each enabled optional program separately. The error of an optional program is stored in c and is
// not returned.
func (c *Counter) load(spec *ebpf.CollectionSpec, o Options) error {
	if err := spec.LoadAndAssign(&c.maps, nil); err != nil {
		return fmt.Errorf("create BPF maps: %w", err)
	}
	sharedMaps := ebpf.CollectionOptions{MapReplacements: map[string]*ebpf.Map{
		sockacctMapConns: c.maps.Conns, sockacctMapEarly: c.maps.Early, sockacctMapGroups: c.maps.Groups,
		sockacctMapHints: c.maps.Hints,
		sockacctMapLost:  c.maps.Lost, sockacctMapPorts: c.maps.Ports, sockacctMapSources: c.maps.Sources,
	}}
	// Try to load all programs together first, because each load reads the kernel's BTF again.
	if !o.NoSeeding && !o.NoListing {
		if err := spec.LoadAndAssign(&c.progs, &sharedMaps); err == nil {
			return nil
		}
	}
	var required struct {
		OnEgress    *ebpf.Program `ebpf:"on_egress"`
		OnIngress   *ebpf.Program `ebpf:"on_ingress"`
		OnState     *ebpf.Program `ebpf:"on_state"`
		ResetMarks  *ebpf.Program `ebpf:"reset_marks"`
		SweepSource *ebpf.Program `ebpf:"sweep_source"`
	}
	if err := spec.LoadAndAssign(&required, &sharedMaps); err != nil {
		return fmt.Errorf("load BPF programs: %w", err)
	}
	c.progs = sockacctPrograms{
		OnEgress: required.OnEgress, OnIngress: required.OnIngress, OnState: required.OnState,
		ResetMarks: required.ResetMarks, SweepSource: required.SweepSource,
	}
	c.seedingErr, c.listingErr = ErrDisabled, ErrDisabled
	if !o.NoSeeding {
		var p struct {
			Seed *ebpf.Program `ebpf:"seed"`
		}
		c.seedingErr = spec.LoadAndAssign(&p, &sharedMaps)
		c.progs.Seed = p.Seed
	}
	if !o.NoListing {
		var p struct {
			List *ebpf.Program `ebpf:"list"`
		}
		c.listingErr = spec.LoadAndAssign(&p, &sharedMaps)
		c.progs.List = p.List
	}
	return nil
}

// Close detaches the programs and closes the programs and maps. It may be called more than once.
func (c *Counter) Close() error {
	var errs []error
	for _, l := range c.links {
		errs = append(errs, l.Close())
	}
	c.links = nil
	// Closing a nil program or map is not an error.
	for _, p := range []*ebpf.Program{
		c.progs.List, c.progs.OnEgress, c.progs.OnIngress, c.progs.OnState,
		c.progs.ResetMarks, c.progs.Seed, c.progs.SweepSource,
	} {
		errs = append(errs, p.Close())
	}
	for _, m := range []*ebpf.Map{
		c.maps.Conns, c.maps.Early, c.maps.Groups, c.maps.Hints, c.maps.Lost, c.maps.Ports, c.maps.Sources,
	} {
		errs = append(errs, m.Close())
	}
	return errors.Join(errs...)
}

// Cgroup returns the directory that the programs are attached to. If that directory is not the root of the hierarchy
// ([IsRootCgroup]), the programs miss the connections of listeners that were created outside the directory.
// [Counter.Seed] does count such connections, but they are then never counted as closed.
func (c *Counter) Cgroup() string { return c.cgroup }

// Seeding returns nil if [Counter.Seed] is available, and otherwise the reason why it is not.
func (c *Counter) Seeding() error { return c.seedingErr }

// Listing returns nil if [Counter.Sockets] is available, and otherwise the reason why it is not.
func (c *Counter) Listing() error { return c.listingErr }

// Listener identifies the listening sockets that are bound to one address and port in one network namespace. There can
// be several with SO_REUSEPORT, or none if the server is not listening.
type Listener struct {
	Netns uint64 // the network namespace's cookie (SO_NETNS_COOKIE)
	// Addr is the address given to bind(2), so 0.0.0.0 and :: are two listeners. An IPv4-mapped address is the same as
	// its IPv4 address, except that a socket bound to ::ffff:0.0.0.0 is counted only if its whole port is watched. The
	// zero Addr stands for the whole port: all of its listeners that are not watched by address.
	Addr netip.Addr
	Port uint16
}

// key returns the listener's key in the "ports" map. ByListener is 1 if the key has an address, and 0 for a whole port.
func (l Listener) key() sockacctPortKey {
	key := sockacctPortKey{Netns: l.Netns, Port: l.Port}
	if l.Addr.IsValid() {
		key.Listener, key.ByListener = l.Addr.As16(), 1
	}
	return key
}

// listener returns the listener, or the whole port, that a key of the "ports" map identifies.
func (k sockacctPortKey) listener() Listener {
	l := Listener{Netns: k.Netns, Port: k.Port}
	if k.ByListener != 0 {
		l.Addr = netip.AddrFrom16(k.Listener).Unmap()
	}
	return l
}

// Watch is like [Counter.WatchListener], for a whole port in the network namespace with this cookie (SO_NETNS_COOKIE).
func (c *Counter) Watch(netns uint64, port uint16, group uint32) error {
	return c.WatchListener(Listener{Netns: netns, Port: port}, group)
}

// WatchListener starts counting the connections of a listener. Listeners with the same non-zero group also share a
// [Gauge]. A listener that is already watched keeps its counts and its group.
func (c *Counter) WatchListener(l Listener, group uint32) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if group != 0 {
		if err := insertIfAbsent(c.maps.Groups, group, sockacctGauge{}); err != nil {
			return fmt.Errorf("create group %d: %w", group, err)
		}
	}
	key := l.key()
	// The programs look a port up only if its hint is set. The index must match has_hint in sockacct.h.
	hintIndex := (uint32(l.Port)*2 + uint32(key.ByListener)) % c.maps.Hints.MaxEntries()
	const hintSet = uint32(1)
	if err := c.maps.Hints.Put(hintIndex, hintSet); err != nil {
		return fmt.Errorf("watch port %d: %w", l.Port, err)
	}
	initial := sockacctPortCount{Group: group, Recorded: c.countOpens} // Recorded enables the counts of Counter.Opens
	if err := insertIfAbsent(c.maps.Ports, key, initial); err != nil {
		return fmt.Errorf("watch port %d: %w", l.Port, err)
	}
	return nil
}

func insertIfAbsent[K, V any](m *ebpf.Map, key K, value V) error {
	err := m.Update(key, value, ebpf.UpdateNoExist)
	if errors.Is(err, ebpf.ErrKeyExist) {
		return nil
	}
	return err
}

// Forget is like [Counter.ForgetListener], for a whole port.
func (c *Counter) Forget(netns uint64, port uint16) error {
	return c.ForgetListener(Listener{Netns: netns, Port: port})
}

// ForgetListener stops counting a listener, and does nothing if it is not watched. The server must have stopped
// listening. If counted connections remain, the error wraps [ErrBusy]: if the listener were forgotten and watched
// again, closing them would decrement a count that never included them.
func (c *Counter) ForgetListener(l Listener) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts, err := c.Listener(l)
	switch {
	case errors.Is(err, ErrNotWatched):
		return nil
	case err != nil:
		return err
	case counts.Established != 0:
		return fmt.Errorf("forget port %d: %w", l.Port, ErrBusy)
	}
	if err := c.maps.Ports.Delete(l.key()); err != nil {
		return fmt.Errorf("forget port %d: %w", l.Port, err)
	}
	return nil
}

// Seed counts the connections that already existed when their ports began to be watched, in one network namespace. The
// inNetns parameter selects the namespace: it must call the function that it receives on a thread in that namespace.
// Seed may be called repeatedly, because a connection that is already counted is skipped.
func (c *Counter) Seed(inNetns func(func() error) error) error {
	if c.seedingErr != nil {
		return fmt.Errorf("seed: %w", c.seedingErr)
	}
	iterator, err := link.AttachIter(link.IterOptions{Program: c.progs.Seed})
	if err != nil {
		return fmt.Errorf("seed: attach iterator: %w", err)
	}
	defer iterator.Close() //nolint:errcheck // the seeding does not depend on a successful detach
	// An iterator visits the network namespace of the thread that opens the iterator. Any thread can then read the
	// output.
	var r io.ReadCloser
	err = inNetns(func() (err error) {
		r, err = iterator.Open()
		return err
	})
	if err != nil {
		return fmt.Errorf("seed: open iterator: %w", err)
	}
	defer r.Close() //nolint:errcheck // the file is only read
	// Reading the iterator runs the program on each socket.
	if _, err := io.Copy(io.Discard, r); err != nil {
		return fmt.Errorf("seed: %w", err)
	}
	return nil
}

// ResetMarks is like [Counter.ResetListenerMarks], for a whole port.
func (c *Counter) ResetMarks(netns uint64, port uint16) error {
	return c.ResetListenerMarks(Listener{Netns: netns, Port: port})
}

// ResetListenerMarks resets the high-water marks of a listener and of its group to the current served counts.
func (c *Counter) ResetListenerMarks(l Listener) error {
	exitCode, err := c.progs.ResetMarks.Run(&ebpf.RunOptions{Context: l.key()})
	if err != nil {
		return fmt.Errorf("reset high-water marks of port %d: %w", l.Port, err)
	}
	if exitCode != 0 { // the program did not find the listener
		return fmt.Errorf("reset high-water marks of port %d: %w", l.Port, ErrNotWatched)
	}
	return nil
}

// NetnsCookie returns the cookie of the calling thread's network namespace. A cookie is an ID that the kernel does not
// reuse until it reboots.
func NetnsCookie() (uint64, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("netns cookie: %w", err)
	}
	defer unix.Close(fd) //nolint:errcheck // the socket was never used, so no data can be lost
	cookie, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
	if err != nil {
		return 0, fmt.Errorf("netns cookie: %w", err)
	}
	return cookie, nil
}

// Verdict is the protocol that was detected from a client's first payload bytes.
type Verdict uint8

// The possible verdicts.
const (
	Undecided = Verdict(sockacctVerdictUNDECIDED) // too few bytes have arrived
	TLS       = Verdict(sockacctVerdictTLS)
	Plaintext = Verdict(sockacctVerdictPLAINTEXT)
	Unknown   = Verdict(sockacctVerdictUNKNOWN) // the programs missed the first bytes
)

func (v Verdict) String() string {
	switch v {
	case Undecided:
		return "undecided"
	case TLS:
		return "tls"
	case Plaintext:
		return "plaintext"
	case Unknown:
		return "unknown"
	}
	return "unknown"
}

// Gauge counts served connections: server sockets that have sent payload and have not begun to close. Suppose that a
// server enforces a connection limit by taking a slot before it sends its first byte, and releasing the slot after
// close(2). Served then never exceeds that limit, whatever the clients do, so a high-water mark above the limit proves
// a violation. A mark within the limit does not rule out a violation, because lost events can make a mark too low.
type Gauge struct {
	Served, ServedTLS, ServedPlaintext          int64
	ServedMax, ServedTLSMax, ServedPlaintextMax int64 // high-water marks since the last reset
	ServedTotal                                 uint64
}

// Port holds the counts of a watched port or listener. They are not read atomically, so they can be inconsistent while
// connections open or close.
type Port struct {
	Netns uint64
	Port  uint16
	Group uint32
	Addr  netip.Addr // the listener's address; the zero Addr for a whole port

	// Established counts connections from the end of the TCP handshake until the state CLOSE, including those in the
	// accept queue. It is the sum of the four verdict counts.
	Established                        int64
	TLS, Plaintext, Undecided, Unknown int64

	// Closing counts the established connections that the server has closed or shut down, but that have not reached the
	// state CLOSE.
	Closing int64

	Opened, Closed, Seeded uint64 // Established = Opened + Seeded - Closed
	Gauge                  Gauge

	// ClosedBytesIn and ClosedBytesOut are the byte counts of closed connections, as ss(8) shows them: a FIN counts as
	// one byte. For open connections, see [Counter.Sockets].
	ClosedBytesIn, ClosedBytesOut uint64
}

// Source is the number of connections from one client address to a watched port or listener.
type Source struct {
	Netns uint64
	Port  uint16
	Addr  netip.Addr // the client's address; IPv4 is unmapped, even on a dual-stack socket
	Count int64

	Listener netip.Addr // the address of the watched listener; the zero Addr for a whole port
}

// Socket is one connection of a watched port.
type Socket struct {
	Netns         uint64
	Cookie        uint64 // the kernel's socket ID (SO_COOKIE)
	Local, Remote netip.AddrPort
	// Since is the time at which the connection was established. For a seeded connection it is the time of seeding, and
	// for an uncounted one the time of the listing.
	Since time.Time
	// Counted is false if the port's counts omit the connection, for example because it was established before the port
	// was watched, and was not seeded.
	Counted bool
	Seeded  bool
	Verdict Verdict
	Served  bool // the server has sent payload and has not begun to close
	// State is the TCP state, with the kernel's numbering (1 is ESTABLISHED).
	State    uint8
	BytesIn  uint64
	BytesOut uint64 // bytes that the client acknowledged
	RTT      time.Duration

	Listener   netip.Addr // the address that the connection's listener is or was bound to
	ByListener bool       // the connection is counted for that listener, not for the whole port
}

// CountedFor returns the listener or whole port whose counts include the socket, if it is counted.
func (s *Socket) CountedFor() Listener {
	l := Listener{Netns: s.Netns, Port: s.Local.Port()}
	if s.ByListener {
		l.Addr = s.Listener
	}
	return l
}
