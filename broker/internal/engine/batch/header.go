package batch

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
)

// Except for [All], the functions in this file need a batch of at least [HeaderSize] bytes.

// Size returns the total size of the batch at the start of b, according to its header.
func Size(b []byte) int64 { return int64(int32(binary.BigEndian.Uint32(b[LengthAt:]))) + LogOverhead }

// End returns the offset after the last record of a batch.
func End(b []byte) int64 {
	baseOffset := int64(binary.BigEndian.Uint64(b))
	lastOffsetDelta := int64(binary.BigEndian.Uint32(b[LastDeltaAt:]))
	return baseOffset + lastOffsetDelta + 1
}

// Attributes returns the attribute bits of a batch.
func Attributes(b []byte) uint16 { return binary.BigEndian.Uint16(b[AttributesAt:]) }

// HasValidCRC reports whether the checksum of a batch matches.
func HasValidCRC(b []byte) bool { return checksum(b) == binary.BigEndian.Uint32(b[CRCAt:]) }

// checksum computes the CRC-32C of a batch, which covers everything from the attributes on.
func checksum(b []byte) uint32 {
	return crc32.Checksum(b[AttributesAt:], crc32.MakeTable(crc32.Castagnoli))
}

// All yields each complete batch in the records of a Fetch response. It stops at a batch that is truncated or has an
// invalid length.
func All(records []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(records) >= HeaderSize {
			size := Size(records)
			if size < HeaderSize || size > int64(len(records)) || !yield(records[:size]) {
				return
			}
			records = records[size:]
		}
	}
}

// ProducerID returns the producer ID of a batch, which is -1 if the producer is neither idempotent nor transactional.
func ProducerID(b []byte) int64 { return int64(binary.BigEndian.Uint64(b[ProducerIDAt:])) }
