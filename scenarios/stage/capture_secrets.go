package stage

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// sizeBytes is the length of the size that precedes each request and each bare SASL token.
const sizeBytes = 4

// cutBeforeSecret returns the part of an Ethernet frame that a capture may keep. If the frame begins a request that can
// hold a password, that part ends with the request's correlation ID. Of a bare SASL token, it has only the size.
func cutBeforeSecret(frame []byte) []byte {
	const headerSize = 12 // size, API key, version and correlation ID
	start := tcpPayloadOffset(frame)
	if start > 0 && start < len(frame) && isBareToken(frame[start:]) {
		return frame[:start+sizeBytes]
	}
	if start == 0 || len(frame) <= start+headerSize {
		return frame
	}
	secretKeys := []kmsg.Key{
		kmsg.SASLAuthenticate, kmsg.AlterUserSCRAMCredentials, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	}
	if key := kmsg.Key(binary.BigEndian.Uint16(frame[start+sizeBytes:])); slices.Contains(secretKeys, key) {
		return frame[:start+headerSize]
	}
	return frame
}

// isBareToken reports whether the data of a TCP segment is a whole SASL token without a request around it, as clients
// send after version 0 of SaslHandshake. Such a token is text. A request's header alone has more zero bytes.
func isBareToken(data []byte) bool {
	const plainSeparators = 2 // the zero bytes before PLAIN's user and password
	if len(data) <= sizeBytes {
		return false
	}
	token := data[sizeBytes:]
	isWhole := int(binary.BigEndian.Uint32(data)) == len(token)
	return isWhole && utf8.Valid(token) && bytes.Count(token, []byte{0}) <= plainSeparators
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
