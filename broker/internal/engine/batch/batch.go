package batch

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Offsets of the header fields of a record batch (magic 2).
const (
	LengthAt      = 8
	LeaderEpochAt = 12
	MagicAt       = 16
	CRCAt         = 17
	AttributesAt  = 21
	LastDeltaAt   = 23
	PIDAt         = 43
	EpochAt       = 51
	SequenceAt    = 53
	CountAt       = 57
	HeaderSize    = 61
	LogOverhead   = 12 // the bytes up to and with the length, which it does not count
)

// Bits of the attributes field.
const (
	AttrCodec         = 0x07
	AttrLogAppendTime = 0x08
	AttrTransactional = 0x10
	AttrControl       = 0x20
)

// rejection is why a batch is refused, as Kafka words it. The zero rejection is for a good batch.
type rejection struct {
	err *kerr.Error
	why string
}

// Validator judges record batches. The zero value is ready; safe for concurrent use.
type Validator struct {
	inflaters inflaters
}

// check judges the records of one partition of a Produce request, as Kafka's ProduceRequest and LogValidator do.
// budget is how many bytes the request may still become by unpacking.
func (j *Validator) check(b []byte, version int16, budget *int64) rejection {
	if v := checkBatchFrame(b); v.err != nil {
		return v
	}
	attributes := Attributes(b)
	if !Intact(b) {
		return rejection{kerr.CorruptMessage, "Record is corrupt: the checksum does not match."}
	}
	count := int32(binary.BigEndian.Uint32(b[CountAt:]))
	last := int32(binary.BigEndian.Uint32(b[LastDeltaAt:]))
	pid := ProducerID(b)
	epoch := int16(binary.BigEndian.Uint16(b[EpochAt:]))
	sequence := int32(binary.BigEndian.Uint32(b[SequenceAt:]))
	codec := attributes & AttrCodec
	switch {
	case codec > codecZstd:
		return rejection{kerr.CorruptMessage, "Unknown compression type."}
	case codec == codecZstd && version < 7:
		return rejection{kerr.UnsupportedCompressionType, "Produce requests with this version may not use zstd."}
	case attributes&AttrControl != 0:
		return rejection{kerr.InvalidRecord, "Clients are not allowed to write control records."}
	case attributes&AttrLogAppendTime != 0: // kfake would change the timestamps and store the batch with a wrong checksum
		return rejection{kerr.InvalidTimestamp, "Producer should not set timestamp type to LogAppendTime."}
	case count <= 0:
		return rejection{kerr.InvalidRecord, "Invalid reported count for record batch."}
	case int64(last) != int64(count)-1:
		return rejection{kerr.InvalidRecord, "Inconsistent batch offset range."}
	case binary.BigEndian.Uint64(b) != 0:
		return rejection{kerr.InvalidRecord, "The base offset of a produced batch should be 0."}
	case pid >= 0 && (sequence < 0 || epoch < 0):
		return rejection{kerr.InvalidRecord, "Invalid sequence number or epoch in a record batch with a producer id."}
	case pid < 0 && attributes&AttrTransactional != 0:
		return rejection{kerr.InvalidRecord, "A transactional record batch has no producer id."}
	}
	if codec != codecNone {
		return j.inflaters.check(b[HeaderSize:], codec, count, budget, checkRecord)
	}
	if !walkRecords(b[HeaderSize:], count, checkRecord) {
		return rejection{kerr.InvalidRecord, "The records do not match the batch that holds them."}
	}
	return rejection{}
}

// checkBatchFrame judges lengths and magic: whether b is one batch.
func checkBatchFrame(b []byte) rejection {
	if len(b) == 0 {
		return rejection{kerr.InvalidRecord, "Produce requests must have exactly one record batch per partition."}
	}
	if len(b) <= MagicAt {
		return rejection{kerr.CorruptMessage, "Record batch is cut off."}
	}
	if b[MagicAt] != 2 {
		return rejection{kerr.InvalidRecord, "Produce requests are only allowed to contain record batches with magic version 2."}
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

// recordRule judges one record without its length; offset is which of its batch it is.
type recordRule func(record []byte, offset int32) bool

// keyed tells whether all records of a good batch have keys.
func (j *Validator) keyed(b []byte) bool {
	codec := Attributes(b) & AttrCodec
	count := int32(binary.BigEndian.Uint32(b[CountAt:]))
	if codec == codecNone {
		return walkRecords(b[HeaderSize:], count, hasKey)
	}
	budget := int64(MaxInflatedRequest)
	return j.inflaters.check(b[HeaderSize:], codec, count, &budget, hasKey).err == nil
}

func hasKey(record []byte, _ int32) bool {
	r := varints{b: record[1:]}
	r.next() // timestamp delta
	r.next() // offset delta
	return r.next() >= 0
}

// walkRecords tells whether b is count records with the offsets 0, 1, 2 …
func walkRecords(b []byte, count int32, good recordRule) bool {
	for i := range count {
		length, n := binary.Varint(b)
		if n <= 0 || length < 0 || length > int64(len(b)-n) {
			return false
		}
		if !good(b[n:n+int(length)], i) {
			return false
		}
		b = b[n+int(length):]
	}
	return len(b) == 0
}

// checkRecord tells whether b is one whole record with this offset delta.
func checkRecord(b []byte, offset int32) bool {
	if len(b) == 0 {
		return false
	}
	r := varints{b: b[1:]} // attributes are not used
	r.next()               // timestamp delta
	if r.next() != int64(offset) {
		return false
	}
	r.skip(r.next()) // key, null when negative
	r.skip(r.next()) // value
	headers := r.next()
	if headers < 0 || headers > int64(len(r.b)) {
		return false
	}
	for range headers {
		length := r.next()
		if length < 0 {
			return false
		}
		r.skip(length)
		r.skip(r.next())
		if r.bad {
			return false
		}
	}
	return !r.bad && len(r.b) == 0
}

// varints reads the fields of a record; bad stays set after the first failure.
type varints struct {
	b   []byte
	bad bool
}

func (r *varints) next() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.bad = true
		r.b = nil
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *varints) skip(n int64) {
	switch {
	case n <= 0: // null or empty
	case n > int64(len(r.b)):
		r.bad = true
		r.b = nil
	default:
		r.b = r.b[n:]
	}
}
