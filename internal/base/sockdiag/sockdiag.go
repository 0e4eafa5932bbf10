// Package sockdiag lists the kernel's TCP sockets over netlink, as ss(8) does. It needs no privileges.
//
// A [Conn] belongs to the network namespace of the thread that opened it. A dump is not an atomic snapshot: it may or
// may not include a socket that opens or closes during the dump.
package sockdiag

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// State is a TCP state.
type State uint8

// The TCP states, with the kernel's numbers.
const (
	Established State = iota + 1
	SynSent
	SynRecv
	FinWait1
	FinWait2
	TimeWait
	Close
	CloseWait
	LastAck
	Listen
	Closing
	NewSynRecv
)

// String returns the name that ss(8) prints for the state.
func (s State) String() string {
	switch s {
	case Established:
		return "ESTAB"
	case SynSent:
		return "SYN-SENT"
	case SynRecv, NewSynRecv:
		return "SYN-RECV"
	case FinWait1:
		return "FIN-WAIT-1"
	case FinWait2:
		return "FIN-WAIT-2"
	case TimeWait:
		return "TIME-WAIT"
	case Close:
		return "UNCONN"
	case CloseWait:
		return "CLOSE-WAIT"
	case LastAck:
		return "LAST-ACK"
	case Listen:
		return "LISTEN"
	case Closing:
		return "CLOSING"
	}
	return "UNKNOWN"
}

// States is a set of states.
type States uint32

// Set returns the set of these states.
func Set(states ...State) States {
	var set States
	for _, s := range states {
		set |= 1 << s
	}
	return set
}

// Connected returns the states between the end of the handshake and the end of the connection. TIME-WAIT is not
// included.
func Connected() States { return Set(Established, CloseWait, FinWait1, FinWait2, Closing, LastAck) }

// Ending returns the states in which the local side has closed or shut down the socket, but the connection has not
// ended yet.
func Ending() States { return Set(FinWait1, FinWait2, Closing, LastAck) }

// Has reports whether s contains state.
func (s States) Has(state State) bool { return s&Set(state) != 0 }

// Origin is how a connected socket came to be.
type Origin uint8

// Origins.
const (
	UnknownOrigin Origin = iota // it changed while it was read, or data was dropped before it left this machine
	Accepted                    // a listener created it
	Outgoing                    // it called connect(2)
)

// Socket is one TCP socket.
type Socket struct {
	Local, Remote netip.AddrPort // IPv4-mapped addresses of a dual-stack socket are unmapped
	State         State
	Cookie        uint64 // SO_COOKIE
	Inode         uint32 // 0 if the socket has no file, because it is still in an accept queue or has been closed
	IPv6          bool   // the socket's family is AF_INET6, even if its addresses are IPv4
	Origin        Origin
	Cgroup        uint64 // the ID of the socket's cgroup2 directory; 0 before Linux 5.8

	// Queue, Backlog and Drops are set only for a listener. They are the length of its accept queue, the capacity of
	// that queue, and the packets that it dropped because the queue was full or for any other reason.
	Queue, Backlog, Drops uint32

	// BytesIn and BytesOut are counted as in ss(8): a FIN counts as one byte.
	BytesIn, BytesOut uint64
	RTT               time.Duration
	// Idle is the time since payload was last sent or received, or since the handshake if there was no payload.
	Idle time.Duration
}

// Conn is an open netlink socket. It is safe for concurrent use, and dumps are serialized.
type Conn struct {
	mu  sync.Mutex
	fd  int
	seq uint32
}

// responseTimeout is how long a dump waits for the kernel's next message.
const responseTimeout = 10 * time.Second

// Open opens a netlink socket in the network namespace of the calling thread.
func Open() (*Conn, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, fmt.Errorf("open sock_diag: %w", err)
	}
	tv := unix.NsecToTimeval(responseTimeout.Nanoseconds())
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &tv); err != nil {
		return nil, errors.Join(fmt.Errorf("open sock_diag: %w", err), unix.Close(fd))
	}
	return &Conn{fd: fd}, nil
}

// Close closes the netlink socket. It may be called more than once.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fd < 0 {
		return nil
	}
	fd := c.fd
	c.fd = -1
	return unix.Close(fd)
}

// These are the sizes, attribute types and field offsets of the messages; see linux/inet_diag.h and linux/netlink.h.
// The constants that begin with "info" are byte offsets in struct tcp_info.
const (
	requestLen  = unix.SizeofNlMsghdr + 56 // a netlink header and struct inet_diag_req_v2
	responseLen = 72                       // struct inet_diag_msg
	bufferLen   = 1 << 16

	attrInfo    = 2  // INET_DIAG_INFO: struct tcp_info
	attrMemory  = 7  // INET_DIAG_SKMEMINFO: an array of u32
	attrCgroup  = 21 // INET_DIAG_CGROUP_ID
	memoryDrops = 8  // SK_MEMINFO_DROPS, an index into the attrMemory array
	infoUnacked = 24
	infoLastOut = 44
	infoLastIn  = 52
	infoRTT     = 68
	infoAcked   = 120
	infoRecv    = 128
	infoUnsent  = 144
	infoSent    = 200
	infoResent  = 208
)

// Dump returns the sockets that have this local port and are in one of the states. Port 0 matches every port. IPv4
// sockets are dumped first, then IPv6 sockets.
func (c *Conn) Dump(port uint16, states States) ([]Socket, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fd < 0 {
		return nil, fmt.Errorf("dump sockets: %w", unix.EBADF)
	}
	var sockets []Socket
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		var err error
		if sockets, err = c.dump(sockets, family, port, states); err != nil {
			return nil, fmt.Errorf("dump sockets: %w", err)
		}
	}
	return sockets, nil
}

func (c *Conn) dump(sockets []Socket, family uint8, port uint16, states States) ([]Socket, error) {
	c.seq++
	request := make([]byte, requestLen)
	endian := binary.NativeEndian
	endian.PutUint32(request[0:], requestLen)
	endian.PutUint16(request[4:], unix.SOCK_DIAG_BY_FAMILY)
	endian.PutUint16(request[6:], unix.NLM_F_REQUEST|unix.NLM_F_DUMP)
	endian.PutUint32(request[8:], c.seq)
	body := request[unix.SizeofNlMsghdr:]
	body[0], body[1] = family, unix.IPPROTO_TCP
	body[2] = 1<<(attrInfo-1) | 1<<(attrMemory-1)
	endian.PutUint32(body[4:], uint32(states))
	binary.BigEndian.PutUint16(body[8:], port)
	if err := unix.Sendto(c.fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return nil, err
	}
	buf := make([]byte, bufferLen)
	for {
		n, _, err := unix.Recvfrom(c.fd, buf, 0)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return nil, err
		}
		var done bool
		if sockets, done, err = parse(sockets, buf[:n], c.seq); err != nil || done {
			return sockets, err
		}
	}
}

var errTruncated = errors.New("truncated netlink message")

// parse appends the sockets in a batch of netlink messages. done reports whether the batch ends the dump with sequence
// number seq.
func parse(sockets []Socket, batch []byte, seq uint32) (_ []Socket, done bool, _ error) {
	endian := binary.NativeEndian
	for len(batch) >= unix.SizeofNlMsghdr {
		// struct nlmsghdr has the size at offset 0, the type at 4 and the sequence number at 8.
		size := int(endian.Uint32(batch))
		if size < unix.SizeofNlMsghdr || size > len(batch) {
			return sockets, false, errTruncated
		}
		messageType := endian.Uint16(batch[4:])
		body := batch[unix.SizeofNlMsghdr:size]
		// a message with another sequence number belongs to an abandoned dump
		isCurrent := endian.Uint32(batch[8:]) == seq
		batch = batch[min(align(size), len(batch)):]
		if !isCurrent {
			continue
		}
		switch messageType {
		case unix.NLMSG_DONE:
			err := parseStatus(body)
			return sockets, err == nil, err
		case unix.NLMSG_ERROR:
			if err := parseStatus(body); err != nil {
				return sockets, false, err
			}
		case unix.SOCK_DIAG_BY_FAMILY:
			s, isLive, err := parseSocket(body)
			if err != nil {
				return sockets, false, err
			}
			if isLive {
				sockets = append(sockets, s)
			}
		}
	}
	return sockets, false, nil
}

// parseStatus returns the error in the body of NLMSG_DONE or NLMSG_ERROR. Both begin with 0 or a negative errno.
func parseStatus(body []byte) error {
	if len(body) < 4 {
		return errTruncated
	}
	if code := int32(binary.NativeEndian.Uint32(body)); code < 0 {
		return unix.Errno(-code)
	}
	return nil
}

func align(n int) int { return (n + unix.NLMSG_ALIGNTO - 1) &^ (unix.NLMSG_ALIGNTO - 1) }

// parseSocket parses one inet_diag_msg. isLive is false for a timewait entry that the kernel reports in state
// FIN-WAIT-2. Such an entry has no tcp_info, because its full socket is gone.
func parseSocket(msg []byte) (s Socket, isLive bool, _ error) {
	if len(msg) < responseLen {
		return s, false, errTruncated
	}
	endian := binary.NativeEndian
	// The offsets are those of struct inet_diag_msg in linux/inet_diag.h.
	s.State = State(msg[1])
	s.IPv6 = msg[0] == unix.AF_INET6
	s.Local = parseAddrPort(msg[0], msg[8:24], msg[4:6])
	s.Remote = parseAddrPort(msg[0], msg[24:40], msg[6:8])
	s.Cookie = uint64(endian.Uint32(msg[44:])) | uint64(endian.Uint32(msg[48:]))<<32
	s.Queue = endian.Uint32(msg[56:])
	s.Backlog = endian.Uint32(msg[60:])
	s.Inode = endian.Uint32(msg[68:])
	unacked := s.Backlog // for a connection, this field holds the bytes that the peer has not acknowledged
	if s.State != Listen {
		s.Queue, s.Backlog = 0, 0 // for a connection, the kernel puts byte counts in these fields
	}
	// Netlink attributes follow. Each has a 2-byte size, a 2-byte type and a value.
	for msg = msg[responseLen:]; len(msg) >= unix.SizeofNlAttr; {
		size := int(endian.Uint16(msg))
		if size < unix.SizeofNlAttr || size > len(msg) {
			return s, false, errTruncated
		}
		value := msg[unix.SizeofNlAttr:size]
		switch endian.Uint16(msg[2:]) {
		case attrInfo:
			isLive = true
			s.readInfo(value, unacked)
		case attrCgroup:
			if len(value) >= 8 {
				s.Cgroup = endian.Uint64(value)
			}
		case attrMemory:
			if len(value) >= 4*(memoryDrops+1) && s.State == Listen {
				s.Drops = endian.Uint32(value[4*memoryDrops:])
			}
		}
		msg = msg[min(align(size), len(msg)):]
	}
	return s, isLive || s.State != FinWait2, nil
}

// readInfo reads a struct tcp_info. unacked is how many bytes are written and not yet acknowledged.
func (s *Socket) readInfo(info []byte, unacked uint32) {
	endian := binary.NativeEndian
	if len(info) < infoRecv+8 {
		return
	}
	s.RTT = time.Duration(endian.Uint32(info[infoRTT:])) * time.Microsecond
	s.Idle = time.Duration(min(endian.Uint32(info[infoLastOut:]), endian.Uint32(info[infoLastIn:]))) * time.Millisecond
	s.BytesOut, s.BytesIn = endian.Uint64(info[infoAcked:]), endian.Uint64(info[infoRecv:])
	if len(info) < infoResent+8 || !Connected().Has(s.State) {
		return
	}
	// What was sent is acknowledged or in flight. Only an outgoing socket has its SYN in that sum.
	sent, unsent := endian.Uint64(info[infoSent:])-endian.Uint64(info[infoResent:]), endian.Uint32(info[infoUnsent:])
	if Ending().Has(s.State) && unsent == 0 {
		sent++ // the FIN
	}
	sum := s.BytesOut
	if endian.Uint32(info[infoUnacked:]) != 0 {
		sum += uint64(unacked - unsent)
	}
	switch sum {
	case sent:
		s.Origin = Accepted
	case sent + 1:
		s.Origin = Outgoing
	}
}

// parseAddrPort decodes the 16-byte address and the big-endian port of an inet_diag_sockid. An AF_INET address occupies
// the first four bytes. An IPv4-mapped address is returned as IPv4.
func parseAddrPort(family uint8, addr, port []byte) netip.AddrPort {
	ip := netip.AddrFrom16([16]byte(addr)).Unmap()
	if family == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(addr[:4]))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
}
