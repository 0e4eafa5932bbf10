// Package record builds the record batch that test clients produce, and reads a topic to show whose records it has.
package record

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Batch returns an encoded, uncompressed record batch with one record for each value. The records have the current time
// as their timestamp.
func Batch(values ...[]byte) []byte {
	now := time.Now()
	batch := kmsg.NewRecordBatch()
	batch.PartitionLeaderEpoch = -1 // the broker sets it
	batch.Magic = 2                 // the version of the record format
	batch.FirstTimestamp, batch.MaxTimestamp = now.UnixMilli(), now.UnixMilli()
	batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = -1, -1, -1 // not idempotent
	batch.NumRecords, batch.LastOffsetDelta = int32(len(values)), int32(len(values)-1)
	for i, value := range values {
		r := kmsg.Record{OffsetDelta: int32(i), Value: value}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // Length excludes its own varint, which is one byte while it is 0
		batch.Records = r.AppendTo(batch.Records)
	}
	raw := batch.AppendTo(nil)
	// The length and the CRC each cover all bytes after their own field.
	const lengthOffset, crcOffset, fieldSize = 8, 17, 4
	binary.BigEndian.PutUint32(raw[lengthOffset:], uint32(len(raw)-lengthOffset-fieldSize))
	crc := crc32.Checksum(raw[crcOffset+fieldSize:], crc32.MakeTable(crc32.Castagnoli))
	binary.BigEndian.PutUint32(raw[crcOffset:], crc)
	return raw
}
