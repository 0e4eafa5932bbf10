package sockacct

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

const batchSize = 1024 // map entries read per system call

// Ports returns the counts of all watched ports and listeners, in no particular order.
func (c *Counter) Ports() ([]Port, error) {
	var ports []Port
	err := forEachEntry(c.maps.Ports, func(key sockacctPortKey, count sockacctPortCount) {
		ports = append(ports, toPort(key, count))
	})
	if err != nil {
		return nil, fmt.Errorf("read ports: %w", err)
	}
	return ports, nil
}

// Port returns the counts of a port that is watched as a whole, or an error that wraps [ErrNotWatched].
func (c *Counter) Port(netns uint64, number uint16) (Port, error) {
	return c.Listener(Listener{Netns: netns, Port: number})
}

// Listener returns the counts of one listener, or an error that wraps [ErrNotWatched].
func (c *Counter) Listener(l Listener) (Port, error) {
	key := l.key()
	var count sockacctPortCount
	err := c.maps.Ports.Lookup(key, &count)
	if errors.Is(err, ebpf.ErrKeyNotExist) {
		err = ErrNotWatched
	}
	if err != nil {
		return Port{}, fmt.Errorf("read port %d: %w", l.Port, err)
	}
	return toPort(key, count), nil
}

// Group returns the gauge that the listeners and ports of a group share.
func (c *Counter) Group(id uint32) (Gauge, error) {
	var g sockacctGauge
	if err := c.maps.Groups.Lookup(id, &g); err != nil {
		return Gauge{}, fmt.Errorf("read group %d: %w", id, err)
	}
	return toGauge(g), nil
}

// toPort converts an entry of the "ports" map.
func toPort(key sockacctPortKey, c sockacctPortCount) Port {
	return Port{
		Netns: key.Netns, Port: key.Port, Group: c.Group, Addr: key.listener().Addr,
		Established: c.Established,
		TLS:         c.Tls, Plaintext: c.Plaintext, Undecided: c.Undecided, Unknown: c.Unknown,
		Closing: c.Closing,
		Opened:  c.Opened, Closed: c.Closed, Seeded: c.Seeded,
		ClosedBytesIn: c.BytesIn, ClosedBytesOut: c.BytesOut,
		Gauge: toGauge(c.Gauge),
	}
}

func toGauge(g sockacctGauge) Gauge {
	return Gauge{
		Served: g.Served, ServedTLS: g.ServedTls, ServedPlaintext: g.ServedPlaintext,
		ServedMax: g.ServedMax, ServedTLSMax: g.ServedTlsMax, ServedPlaintextMax: g.ServedPlaintextMax,
		ServedTotal: g.ServedTotal,
	}
}

// Sources returns the number of open connections per client address and watched listener or port, in no particular
// order.
func (c *Counter) Sources() ([]Source, error) { return c.readSources(allNamespaces, false) }

// SourcesIn is like [Counter.Sources], for the network namespace with this cookie.
func (c *Counter) SourcesIn(netns uint64) ([]Source, error) { return c.readSources(netns, false) }

// Opens returns how many connections each client address has opened so far, including seeded ones. It needs
// [Options.CountOpens].
func (c *Counter) Opens() ([]Source, error) { return c.readSources(allNamespaces, true) }

// allNamespaces selects every network namespace. No namespace has this cookie.
const allNamespaces = 0

// readSources returns one count for each combination of listener and client address. If wantOpens is true, it counts
// all connections opened so far, and otherwise the current connections. The "sources" map can spread a current count
// over several entries, called banks, which readSources sums.
func (c *Counter) readSources(netns uint64, wantOpens bool) ([]Source, error) {
	const opensBank = 255 // OPENS_BANK in sockacct.h
	type client struct {
		listener Listener
		addr     [16]byte
	}
	counts := map[client]int64{}
	err := forEachEntry(c.maps.Sources, func(key sockacctSourceKey, n int64) {
		// Skip an entry whose count is zero (the address has no connections) or negative (Sweep is deleting the entry).
		// Also skip the banks that hold the other kind of count.
		countsOpens := key.Bank == opensBank
		isSelected := netns == allNamespaces || key.Port.Netns == netns
		if isSelected && n > 0 && countsOpens == wantOpens {
			counts[client{key.Port.listener(), key.Addr}] += n
		}
	})
	if err != nil {
		return nil, fmt.Errorf("read sources: %w", err)
	}
	sources := make([]Source, 0, len(counts))
	for k, n := range counts {
		sources = append(sources, Source{
			Netns: k.listener.Netns, Port: k.listener.Port, Listener: k.listener.Addr,
			Addr: netip.AddrFrom16(k.addr).Unmap(), Count: n,
		})
	}
	return sources, nil
}

// Sweep frees space in the "sources" map by deleting the entries of client addresses that have no connections. It
// returns the number of deleted entries. The sweep_source program checks each count again before it deletes the entry,
// so a client that connects during the sweep is still counted.
func (c *Counter) Sweep() (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var unusedKeys []sockacctSourceKey
	err := forEachEntry(c.maps.Sources, func(key sockacctSourceKey, n int64) {
		if n == 0 {
			unusedKeys = append(unusedKeys, key)
		}
	})
	if err != nil {
		return 0, fmt.Errorf("sweep sources: %w", err)
	}
	deleted := 0
	for _, key := range unusedKeys {
		// The program receives the key as a packet. The kernel strips an Ethernet header from the packet first, so the
		// key is preceded by padding of that size.
		const ethernetHeader = 14
		var deletedByProgram uint32 // 1 if the program deleted the entry, and 0 otherwise
		packet, err := binary.Append(make([]byte, ethernetHeader), binary.NativeEndian, key)
		if err == nil {
			deletedByProgram, err = c.progs.SweepSource.Run(&ebpf.RunOptions{Data: packet})
		}
		if err != nil {
			return deleted, fmt.Errorf("sweep sources: %w", err)
		}
		deleted += int(deletedByProgram)
	}
	return deleted, nil
}

// Lost returns the number of events that could not be counted, by cause. It omits causes that never occurred. If the
// result is not empty, the counts are lower bounds.
func (c *Counter) Lost() (map[string]uint64, error) {
	lost := map[string]uint64{}
	for kind, name := range map[sockacctLoss]string{
		sockacctLossLOST_CONN:    "connections",
		sockacctLossLOST_SOURCE:  "sources",
		sockacctLossLOST_VERDICT: "verdicts",
		sockacctLossLOST_MARK:    "marks",
	} {
		var perCPU []uint64
		if err := c.maps.Lost.Lookup(kind, &perCPU); err != nil {
			return nil, fmt.Errorf("read lost %s: %w", name, err)
		}
		for _, n := range perCPU {
			if n > 0 {
				lost[name] += n
			}
		}
	}
	return lost, nil
}

// Sockets lists the connections of watched ports in one network namespace, in no particular order. The inNetns
// parameter selects the namespace: it must call the function that it receives on a thread in that namespace.
func (c *Counter) Sockets(inNetns func(func() error) error) ([]Socket, error) {
	if c.listingErr != nil {
		return nil, fmt.Errorf("list sockets: %w", c.listingErr)
	}
	iterator, err := link.AttachIter(link.IterOptions{Program: c.progs.List})
	if err != nil {
		return nil, fmt.Errorf("list sockets: attach iterator: %w", err)
	}
	defer iterator.Close() //nolint:errcheck // the listing does not depend on a successful detach
	boot, err := bootTime()
	if err != nil {
		return nil, fmt.Errorf("list sockets: %w", err)
	}
	var r io.ReadCloser
	// An iterator lists the network namespace of the thread that opens the iterator. Any thread can then read the
	// output.
	err = inNetns(func() (err error) {
		r, err = iterator.Open()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list sockets: open iterator: %w", err)
	}
	defer r.Close() //nolint:errcheck // the file is only read
	sockets, err := readSockets(r, boot)
	if err != nil {
		return nil, fmt.Errorf("list sockets: %w", err)
	}
	return sockets, nil
}

// readSockets decodes the rows that the "list" iterator wrote to r. The rows' timestamps are relative to boot, the time
// at which the monotonic clock was zero.
func readSockets(r io.Reader, boot time.Time) ([]Socket, error) {
	const bufferBytes = 64 << 10
	buffered := bufio.NewReaderSize(r, bufferBytes)
	raw := make([]byte, binary.Size(sockacctConnRow{}))
	var sockets []Socket
	for {
		_, err := io.ReadFull(buffered, raw)
		if errors.Is(err, io.EOF) {
			return sockets, nil
		}
		if err != nil {
			return nil, err
		}
		var row sockacctConnRow
		if _, err := binary.Decode(raw, binary.NativeEndian, &row); err != nil {
			return nil, err
		}
		sockets = append(sockets, toSocket(&row, boot))
	}
}

// The bits of conn.phase, as defined in sockacct.h.
const (
	phaseVerdict = 0x0ff
	phaseCounted = 0x100
	phaseServed  = 0x200
)

// toSocket converts a row of the "list" iterator. A connection that is not counted has phase 0, and gets the verdict
// Unknown.
func toSocket(row *sockacctConnRow, boot time.Time) Socket {
	conn := &row.Conn
	verdict := Verdict(conn.Phase & phaseVerdict)
	if conn.Phase == 0 {
		verdict = Unknown
	}
	return Socket{
		Netns: conn.Netns, Cookie: conn.Cookie,
		Local:  netip.AddrPortFrom(netip.AddrFrom16(conn.Local).Unmap(), conn.LocalPort),
		Remote: netip.AddrPortFrom(netip.AddrFrom16(conn.Remote).Unmap(), conn.RemotePort),
		Since:  boot.Add(time.Duration(conn.SinceNs)), Seeded: conn.Seeded != 0,
		Counted: conn.Phase&phaseCounted != 0, Verdict: verdict, Served: conn.Phase&phaseServed != 0,
		State: row.State, BytesIn: row.BytesIn, BytesOut: row.BytesOut,
		RTT:      time.Duration(row.RttUs) * time.Microsecond,
		Listener: netip.AddrFrom16(conn.Listener).Unmap(), ByListener: conn.ByListener != 0,
	}
}

// bootTime returns the wall-clock time at which CLOCK_MONOTONIC was zero.
func bootTime() (time.Time, error) {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		return time.Time{}, fmt.Errorf("read the monotonic clock: %w", err)
	}
	return time.Now().Add(-time.Duration(ts.Nano())), nil
}

// Drift reports that a port's Established count differs from the number of its counted sockets that [Counter.Sockets]
// lists.
type Drift struct {
	Netns       uint64
	Port        uint16
	Established int64
	Listed      int64
	Addr        netip.Addr // the listener's address; the zero Addr for a whole port
}

// driftReads is the number of consecutive comparisons that must show the same difference before it is reported as
// drift.
const driftReads = 3

// Drift compares the Established count of each watched port in a network namespace with a listing of its connections,
// and returns the differences that persist over several comparisons. A difference means that an event was missed
// without being recorded in [Counter.Lost], so the port's high-water marks since then are unreliable. Ports whose
// counts change during a comparison are skipped. The inNetns function must run its argument in that namespace.
func (c *Counter) Drift(netns uint64, inNetns func(func() error) error) ([]Drift, error) {
	var persistent map[Drift]bool
	for range driftReads {
		current, err := c.findDifferences(netns, inNetns)
		if err != nil {
			return nil, fmt.Errorf("look for drift: %w", err)
		}
		if persistent == nil {
			persistent = current
		}
		maps.DeleteFunc(persistent, func(d Drift, _ bool) bool { return !current[d] })
		if len(persistent) == 0 {
			break
		}
	}
	return slices.Collect(maps.Keys(persistent)), nil
}

// findDifferences makes one comparison for [Counter.Drift]. It reads each port's counts before and after listing the
// sockets, and skips a port on which a connection was opened, closed or seeded in between.
func (c *Counter) findDifferences(netns uint64, inNetns func(func() error) error) (map[Drift]bool, error) {
	ports, err := c.Ports()
	if err != nil {
		return nil, err
	}
	sockets, err := c.Sockets(inNetns)
	if err != nil {
		return nil, err
	}
	listed := map[Listener]int64{}
	for i := range sockets {
		if sockets[i].Counted {
			listed[sockets[i].CountedFor()]++
		}
	}
	differences := map[Drift]bool{}
	for i := range ports {
		before := &ports[i]
		if before.Netns != netns {
			continue
		}
		listener := Listener{netns, before.Addr, before.Port}
		after, err := c.Listener(listener)
		if errors.Is(err, ErrNotWatched) {
			continue
		}
		if err != nil {
			return nil, err
		}
		unchanged := before.Opened == after.Opened && before.Closed == after.Closed && before.Seeded == after.Seeded
		listedCount := listed[listener]
		if unchanged && listedCount != after.Established {
			drift := Drift{
				Netns: netns, Port: after.Port, Addr: listener.Addr,
				Established: after.Established, Listed: listedCount,
			}
			differences[drift] = true
		}
	}
	return differences, nil
}

// forEachEntry calls visit for each entry of a hash map. It reads in batches, which is about eight times faster than
// key by key. The entries are not an atomic snapshot.
func forEachEntry[K, V any](m *ebpf.Map, visit func(K, V)) error {
	size := batchSize
	keys, values := make([]K, size), make([]V, size)
	var cursor ebpf.MapBatchCursor
	for {
		n, err := m.BatchLookup(&cursor, keys, values, nil)
		for i := range n {
			visit(keys[i], values[i])
		}
		switch {
		case errors.Is(err, ebpf.ErrKeyNotExist): // this was the last batch
			return nil
		case errors.Is(err, unix.ENOSPC): // one hash bucket has more entries than the batch can hold
			size *= 2
			keys, values = make([]K, size), make([]V, size)
		case err != nil:
			return err
		}
	}
}
