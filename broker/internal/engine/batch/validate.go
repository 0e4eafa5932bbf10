package batch

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Offsets of the header fields of a record batch (magic 2).
const (
	LengthAt         = 8
	LeaderEpochAt    = 12
	MagicAt          = 16
	CRCAt            = 17
	AttributesAt     = 21
	LastDeltaAt      = 23
	firstTimestampAt = 27
	maxTimestampAt   = 35
	ProducerIDAt     = 43
	EpochAt          = 51
	SequenceAt       = 53
	CountAt          = 57
	HeaderSize       = 61
	LogOverhead      = 12 // size of the base offset and length fields, which the length does not include
)

// Bits of the attributes field.
const (
	AttrCodec         = 0x07
	AttrLogAppendTime = 0x08
	AttrTransactional = 0x10
	AttrControl       = 0x20
)

// rejection holds the error code and message with which a batch is rejected. The zero value means that the batch is
// valid.
type rejection struct {
	err     *kerr.Error
	message string
}

// Validator validates record batches. The zero value is ready to use, and it is safe for concurrent use.
type Validator struct {
	decompressors decompressors
}

// check validates the records of one partition of a Produce request, as Kafka's ProduceRequest and LogValidator do.
// *budget is the number of bytes that the request may still decompress, and check reduces it.
func (v *Validator) check(batch []byte, version int16, budget *int64) rejection {
	if rejected := checkBatchFrame(batch); rejected.err != nil {
		return rejected
	}
	attributes := Attributes(batch)
	if !HasValidCRC(batch) {
		return rejection{kerr.CorruptMessage, "Record is corrupt: the checksum does not match."}
	}
	count := int32(binary.BigEndian.Uint32(batch[CountAt:]))
	lastOffsetDelta := int32(binary.BigEndian.Uint32(batch[LastDeltaAt:]))
	producerID := ProducerID(batch)
	epoch := int16(binary.BigEndian.Uint16(batch[EpochAt:]))
	sequence := int32(binary.BigEndian.Uint32(batch[SequenceAt:]))
	codec := attributes & AttrCodec
	const firstProduceWithZstd = 7
	switch {
	case codec > codecZstd:
		return rejection{kerr.CorruptMessage, "Unknown compression type."}
	case codec == codecZstd && version < firstProduceWithZstd:
		return rejection{kerr.UnsupportedCompressionType, "Produce requests with this version may not use zstd."}
	case attributes&AttrControl != 0:
		return rejection{kerr.InvalidRecord, "Clients are not allowed to write control records."}
	// With LogAppendTime set, kfake would change the timestamps and store the batch with a wrong checksum.
	case attributes&(AttrLogAppendTime|attrStoredAppendTime) != 0:
		return rejection{kerr.InvalidTimestamp, "Producer should not set timestamp type to LogAppendTime."}
	case count <= 0:
		return rejection{kerr.InvalidRecord, "Invalid reported count for record batch."}
	case int64(lastOffsetDelta) != int64(count)-1:
		return rejection{kerr.InvalidRecord, "Inconsistent batch offset range."}
	case binary.BigEndian.Uint64(batch) != 0:
		return rejection{kerr.InvalidRecord, "The base offset of a produced batch should be 0."}
	case producerID >= 0 && (sequence < 0 || epoch < 0):
		return rejection{kerr.InvalidRecord, "Invalid sequence number or epoch in a record batch with a producer id."}
	case producerID < 0 && attributes&AttrTransactional != 0:
		return rejection{kerr.InvalidRecord, "A transactional record batch has no producer id."}
	}
	if codec != codecNone {
		return v.decompressors.check(batch[HeaderSize:], codec, count, budget, isWellFormedRecord)
	}
	if !checkRecords(batch[HeaderSize:], count, isWellFormedRecord) {
		return rejection{kerr.InvalidRecord, "The records do not match the batch that holds them."}
	}
	return rejection{}
}

// checkBatchFrame checks that b holds exactly one complete batch with magic 2.
func checkBatchFrame(b []byte) rejection {
	if len(b) == 0 {
		return rejection{kerr.InvalidRecord, "Produce requests must have exactly one record batch per partition."}
	}
	if len(b) <= MagicAt {
		return rejection{kerr.CorruptMessage, "Record batch is cut off."}
	}
	if b[MagicAt] != 2 {
		return rejection{
			kerr.InvalidRecord, "Produce requests are only allowed to contain record batches with magic version 2.",
		}
	}
	size := Size(b)
	switch {
	case size < HeaderSize, size > int64(len(b)):
		return rejection{kerr.CorruptMessage, "Record batch length is wrong."}
	case size < int64(len(b)):
		return rejection{kerr.InvalidRecord, "Produce requests must have exactly one record batch per partition."}
	}
	return rejection{}
}

// recordCheck reports whether a record, given without its length field, is valid. offsetDelta is its position in the
// batch.
type recordCheck func(record []byte, offsetDelta int32) bool

// allRecords reports whether every record of a batch passes isValid. The batch must have passed [Validator.check].
func (v *Validator) allRecords(b []byte, isValid recordCheck) bool {
	codec := Attributes(b) & AttrCodec
	count := int32(binary.BigEndian.Uint32(b[CountAt:]))
	if codec == codecNone {
		return checkRecords(b[HeaderSize:], count, isValid)
	}
	budget := int64(MaxDecompressedRequest)
	return v.decompressors.check(b[HeaderSize:], codec, count, &budget, isValid).err == nil
}

// hasKey is the [recordCheck] that reports whether a well-formed record has a key that is not null.
func hasKey(record []byte, _ int32) bool {
	r := recordReader{buf: record[1:]} // skip the attributes
	r.readVarint()                     // skip the timestamp delta
	// skip the offset delta; the key's length follows, and is negative for a null key
	r.readVarint()
	return r.readVarint() >= 0
}

// checkRecords reports whether b holds exactly count records, each of which passes isValid.
func checkRecords(b []byte, count int32, isValid recordCheck) bool {
	for i := range count {
		length, n := binary.Varint(b)
		if n <= 0 || length < 0 || length > int64(len(b)-n) {
			return false
		}
		if !isValid(b[n:n+int(length)], i) {
			return false
		}
		b = b[n+int(length):]
	}
	return len(b) == 0
}

// isWellFormedRecord reports whether b is exactly one complete record with the given offset delta.
func isWellFormedRecord(b []byte, offsetDelta int32) bool {
	if len(b) == 0 {
		return false
	}
	r := recordReader{buf: b[1:]} // skip the attributes, which are unused
	r.readVarint()                // skip the timestamp delta
	if r.readVarint() != int64(offsetDelta) {
		return false
	}
	r.skip(r.readVarint()) // skip the key, whose length is negative if it is null
	r.skip(r.readVarint()) // skip the value
	headerCount := r.readVarint()
	if headerCount < 0 || headerCount > int64(len(r.buf)) {
		return false
	}
	for range headerCount {
		keyLength := r.readVarint()
		if keyLength < 0 {
			return false
		}
		r.skip(keyLength)
		r.skip(r.readVarint())
		if r.failed {
			return false
		}
	}
	return !r.failed && len(r.buf) == 0
}

// recordReader reads the varint-encoded fields of a record. The first error sets its failed flag, and all later reads
// return 0.
type recordReader struct {
	buf    []byte
	failed bool
}

func (r *recordReader) readVarint() int64 {
	v, n := binary.Varint(r.buf)
	if n <= 0 {
		r.failed = true
		r.buf = nil
		return 0
	}
	r.buf = r.buf[n:]
	return v
}

// skip skips n bytes. It sets r.failed if fewer are left.
func (r *recordReader) skip(n int64) {
	switch {
	case n <= 0: // a null or empty field has no bytes to skip
	case n > int64(len(r.buf)):
		r.failed = true
		r.buf = nil
	default:
		r.buf = r.buf[n:]
	}
}
