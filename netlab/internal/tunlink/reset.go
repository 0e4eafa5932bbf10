package tunlink

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"
)

// buildReset returns an IP packet with the RST that the receiver of this TCP segment would send back.
func (h *packetHeader) buildReset() []byte {
	const headerLen, ttl = 20, 64 // A TCP header and an IPv4 header without options both have 20 bytes.
	addresses := slices.Concat(h.to.Addr().AsSlice(), h.from.Addr().AsSlice())
	tcp := make([]byte, headerLen)
	binary.BigEndian.PutUint16(tcp, h.to.Port())
	binary.BigEndian.PutUint16(tcp[2:], h.from.Port())
	// The RST's sequence number must be the one that the segment's sender expects next.
	binary.BigEndian.PutUint32(tcp[4:], h.ackNumber)
	tcp[12] = headerLen / 4 << 4 // the data offset in 32-bit words, in the high four bits
	tcp[13] = flagRST
	pseudoHeader := slices.Concat(addresses, []byte{0, unix.IPPROTO_TCP, 0, headerLen})
	binary.BigEndian.PutUint16(tcp[16:], checksum(slices.Concat(pseudoHeader, tcp)))
	if h.from.Addr().Is6() {
		// The IPv6 header: version and flow label, payload length, next header, hop limit and addresses.
		return slices.Concat([]byte{0x60, 0, 0, 0, 0, headerLen, unix.IPPROTO_TCP, ttl}, addresses, tcp)
	}
	// The IPv4 header: version and header length, TOS, total length, ID, fragment offset, TTL, protocol, checksum and
	// addresses.
	ip := slices.Concat([]byte{0x45, 0, 0, 2 * headerLen, 0, 0, 0, 0, ttl, unix.IPPROTO_TCP, 0, 0}, addresses)
	binary.BigEndian.PutUint16(ip[10:], checksum(ip))
	return slices.Concat(ip, tcp)
}

// checksum returns the Internet checksum (RFC 1071) of data, whose length must be even.
func checksum(data []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(data, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
