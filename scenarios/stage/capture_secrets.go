package stage

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// cutBeforeSecret returns the part of an Ethernet frame that a capture may keep. If the frame begins a request that can
// hold a password, that part ends with the request's correlation ID.
func cutBeforeSecret(frame []byte) []byte {
	const (
		keyOffset  = 4  // after the size
		headerSize = 12 // size, API key, version and correlation ID
	)
	start := tcpPayloadOffset(frame)
	if start == 0 || len(frame) <= start+headerSize {
		return frame
	}
	secretKeys := []kmsg.Key{
		kmsg.SASLAuthenticate, kmsg.AlterUserSCRAMCredentials, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	}
	if key := kmsg.Key(binary.BigEndian.Uint16(frame[start+keyOffset:])); slices.Contains(secretKeys, key) {
		return frame[:start+headerSize]
	}
	return frame
}

// tcpPayloadOffset returns where the data of a TCP segment begins in an Ethernet frame, or 0 for any other frame.
func tcpPayloadOffset(frame []byte) int {
	const (
		etherType     = 12 // offsets in the frame
		ip            = 14
		ipv4Protocol  = ip + 9
		ipv6Protocol  = ip + 6
		ipv6Size      = 40
		tcpDataOffset = 12 // in the TCP header
	)
	if len(frame) < ip+ipv6Size {
		return 0
	}
	var tcp int
	switch kind := binary.BigEndian.Uint16(frame[etherType:]); {
	case kind == unix.ETH_P_IP && frame[ipv4Protocol] == unix.IPPROTO_TCP:
		tcp = ip + 4*int(frame[ip]&0x0f)
	case kind == unix.ETH_P_IPV6 && frame[ipv6Protocol] == unix.IPPROTO_TCP:
		tcp = ip + ipv6Size
	default:
		return 0
	}
	if len(frame) <= tcp+tcpDataOffset {
		return 0
	}
	return tcp + 4*int(frame[tcp+tcpDataOffset]>>4)
}
