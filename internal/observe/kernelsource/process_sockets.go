package kernelsource

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
)

// ProcessSockets reads the TCP listeners of one process and the connections that it accepted on them. The caller must be root or
// the process's user. Safe for concurrent use.
type ProcessSockets struct {
	pid  int
	diag *sockdiag.Conn // nil: the process's network namespace may not be entered, and /proc/PID/net is read
}

// Accepted is one reading of a process's sockets, in no particular order.
type Accepted struct {
	Listeners   []sockdiag.Socket
	Connections []sockdiag.Socket // without those in an accept queue, which no process holds yet
	// Counters is false if the sockets were read from /proc/PID/net, which has no backlog, cookie, bytes, RTT or idle time.
	Counters bool
}

// OpenSockets returns a reader for the sockets of a process. The reader uses netlink in the process's network
// namespace, or /proc/PID/net if this process may not enter that namespace.
func OpenSockets(pid int) (*ProcessSockets, error) {
	p := &ProcessSockets{pid: pid}
	inNetns, release, err := openProcessNetns(pid)
	if errors.Is(err, os.ErrPermission) {
		return p, nil
	}
	if err != nil {
		return nil, err
	}
	defer release() //nolint:errcheck // release only closes the namespace's descriptor; the netlink socket stays in the namespace
	openDiag := func() (err error) {
		p.diag, err = sockdiag.Open()
		return err
	}
	if err := inNetns(openDiag); err != nil {
		return nil, err
	}
	return p, nil
}

// Read returns the sockets that the process held when the call began and that are still connected.
func (p *ProcessSockets) Read() (Accepted, error) {
	held, err := socketInodes(p.pid)
	if err != nil {
		return Accepted{}, err
	}
	read := Accepted{Counters: p.diag != nil}
	if read.Listeners, err = p.dump(sockdiag.Set(sockdiag.Listen)); err != nil {
		return Accepted{}, err
	}
	read.Listeners = slices.DeleteFunc(read.Listeners, func(s sockdiag.Socket) bool { return !held[s.Inode] })
	listeners := groupByPort(read.Listeners)
	// A walk of the socket table can skip or repeat a socket while its neighbours in a hash bucket change, so there are two.
	for range 2 {
		sockets, err := p.dump(sockdiag.Connected())
		if err != nil {
			return Accepted{}, err
		}
		for i := range sockets {
			if s := &sockets[i]; held[s.Inode] && s.Origin != sockdiag.Outgoing && listeners.acceptingAddr(s).IsValid() {
				delete(held, s.Inode)
				read.Connections = append(read.Connections, *s)
			}
		}
	}
	return read, nil
}

// Held returns the inodes of the sockets that the process has open now.
func (p *ProcessSockets) Held() (map[uint32]bool, error) { return socketInodes(p.pid) }

// Close releases the process's network namespace.
func (p *ProcessSockets) Close() error {
	if p.diag == nil {
		return nil
	}
	return p.diag.Close()
}

// dump returns the sockets of the network namespace in these states. Each dump walks the whole table, so one is for all ports.
func (p *ProcessSockets) dump(states sockdiag.States) ([]sockdiag.Socket, error) {
	if p.diag == nil {
		return procSockets(p.pid, states)
	}
	return p.diag.Dump(0, states)
}

// procSockets returns the TCP sockets in the given states from /proc/PID/net, which needs no privileges.
func procSockets(pid int, states sockdiag.States) ([]sockdiag.Socket, error) {
	fs, err := procfs.NewFS(fmt.Sprintf("/proc/%d", pid))
	if err != nil {
		return nil, err
	}
	endpoint := func(ip net.IP, port uint64) netip.AddrPort {
		addr, _ := netip.AddrFromSlice(ip) // procfs returns 4 or 16 bytes
		return netip.AddrPortFrom(addr.Unmap(), uint16(port))
	}
	var sockets []sockdiag.Socket
	for i, table := range []func() (procfs.NetTCP, error){fs.NetTCP, fs.NetTCP6} { //nolint:staticcheck // the suggested replacement, netlink, needs permission to enter the namespace
		ipv6 := i == 1
		lines, err := table()
		// the IPv6 table does not exist if IPv6 is disabled
		if err != nil && (!ipv6 || !errors.Is(err, os.ErrNotExist)) {
			return nil, fmt.Errorf("read the sockets of process %d: %w", pid, err)
		}
		for _, l := range lines {
			s := sockdiag.Socket{
				Local: endpoint(l.LocalAddr, l.LocalPort), Remote: endpoint(l.RemAddr, l.RemPort),
				State: sockdiag.State(l.St), Inode: uint32(l.Inode), IPv6: ipv6,
			}
			if s.State == sockdiag.Listen {
				s.Queue = uint32(l.RxQueue)
			}
			if states.Has(s.State) {
				sockets = append(sockets, s)
			}
		}
	}
	return sockets, nil
}
