package tunlink

import (
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// maxFlows limits the size of a [flowTable]. When it is reached, the table forgets the less recently active half of its
// connections, which then no longer time out.
const maxFlows = 500_000

// TCP flags.
const (
	flagFIN = 0x01
	flagSYN = 0x02
	flagRST = 0x04
	flagACK = 0x10
)

// packetHeader holds the fields of an IP packet that a link uses.
type packetHeader struct {
	from, to  netip.AddrPort // the ports are 0 unless isTCP
	isTCP     bool
	flags     byte
	ackNumber uint32
}

// parseHeader parses an IPv4 or IPv6 packet. For anything other than TCP it returns only the addresses. IP fragments
// and packets with IPv6 extension headers do not count as TCP.
func parseHeader(data []byte) (h packetHeader) {
	var from, to netip.Addr
	var segment []byte
	switch {
	case len(data) >= 20 && data[0]>>4 == 4: // IPv4, whose header has at least 20 bytes
		from = netip.AddrFrom4([4]byte(data[12:]))
		to = netip.AddrFrom4([4]byte(data[16:]))
		const fragmentMask = 0x3fff // the More Fragments flag and the fragment offset
		isFragment := binary.BigEndian.Uint16(data[6:])&fragmentMask != 0
		protocol := data[9]
		if protocol == unix.IPPROTO_TCP && !isFragment {
			headerBytes := int(data[0]&0xf) * 4 // the header length is given in 32-bit words
			segment = data[min(headerBytes, len(data)):]
		}
	case len(data) >= 40 && data[0]>>4 == 6: // IPv6, whose header has 40 bytes
		from, to = netip.AddrFrom16([16]byte(data[8:])), netip.AddrFrom16([16]byte(data[24:]))
		if nextHeader := data[6]; nextHeader == unix.IPPROTO_TCP {
			segment = data[40:]
		}
	}
	const minTCPHeaderBytes = 20
	if len(segment) < minTCPHeaderBytes {
		return packetHeader{from: netip.AddrPortFrom(from, 0), to: netip.AddrPortFrom(to, 0)}
	}
	return packetHeader{
		from:      netip.AddrPortFrom(from, binary.BigEndian.Uint16(segment)),
		to:        netip.AddrPortFrom(to, binary.BigEndian.Uint16(segment[2:])),
		isTCP:     true,
		flags:     segment[13],
		ackNumber: binary.BigEndian.Uint32(segment[8:]),
	}
}

// flowKey identifies a TCP connection by its two endpoints. The endpoint in the subnet comes first.
type flowKey [2]netip.AddrPort

// flow is the state of one TCP connection.
type flow struct {
	lastActive time.Duration // the time of the last packet that was admitted
	finSeen    [2]bool       // whether a FIN was seen in each direction
	// if true, the connection stays timed out even if the timeout is later raised or turned off
	expired bool
}

// flowTable holds the open TCP connections of a link. They are tracked even while the link has no idle timeout, so that
// a timeout that is set later applies to them.
type flowTable map[flowKey]flow

// admit reports whether to forward a packet. It refuses only packets of a TCP connection that has been idle for the
// timeout. A timeout of 0 means no limit. admit also tracks each connection, from the SYN until an RST or a FIN in each
// direction. direction is outbound or inbound.
func (t flowTable) admit(h *packetHeader, direction int, now, timeout time.Duration) bool {
	if !h.isTCP {
		return true
	}
	var key flowKey
	key[direction], key[1-direction] = h.from, h.to
	conn, tracked := t[key]
	switch {
	case h.flags&(flagSYN|flagACK) == flagSYN: // a new connection, even if it reuses the ports of one that timed out
		t.evictIfFull()
		conn = flow{}
	case !tracked: // an untracked connection, such as the last packets of one that has closed
		return true
	case conn.isExpired(now, timeout):
		return false
	}
	conn.lastActive = now
	conn.finSeen[direction] = conn.finSeen[direction] || h.flags&flagFIN != 0
	if h.flags&flagRST != 0 || conn.finSeen == [2]bool{true, true} {
		delete(t, key)
	} else {
		t[key] = conn
	}
	return true
}

// isExpired reports whether the connection is marked as expired, or has been idle for timeout. A timeout of 0 means no
// limit.
func (f flow) isExpired(now, timeout time.Duration) bool {
	return f.expired || timeout > 0 && now-f.lastActive >= timeout
}

// markExpired permanently marks the connections that have timed out. Call it with the old timeout before the timeout
// changes.
func (t flowTable) markExpired(now, timeout time.Duration) {
	for key, f := range t {
		f.expired = f.isExpired(now, timeout)
		t[key] = f
	}
}

// evictIfFull forgets the less recently active half of the connections if the table has reached maxFlows.
func (t flowTable) evictIfFull() {
	if len(t) < maxFlows {
		return
	}
	times := make([]time.Duration, 0, len(t))
	for _, f := range t {
		times = append(times, f.lastActive)
	}
	slices.Sort(times)
	median := times[len(times)/2]
	maps.DeleteFunc(t, func(_ flowKey, f flow) bool { return f.lastActive <= median })
}
