package broker_test

import (
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Byte offsets of two fields of a record batch. The CRC covers everything from the attributes on.
const (
	batchCRCOffset        = 17
	batchAttributesOffset = 21
)

// batch returns a record batch with one record, from a producer that is not idempotent.
func batch(value string) []byte { return idempotentBatch(value, -1, -1, -1) }

// idempotentBatch returns a record batch with one record and the given producer ID, epoch and sequence number.
func idempotentBatch(value string, producer int64, epoch int16, sequence int32) []byte {
	record := kmsg.NewRecord()
	record.Value = []byte(value)
	body := record.AppendTo(nil)
	record.Length = int32(len(body) - 1) // without the one byte of the length field itself
	body = record.AppendTo(nil)
	b := kmsg.NewRecordBatch()
	b.PartitionLeaderEpoch = -1
	b.Magic = 2
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, epoch, sequence
	b.NumRecords, b.Records = 1, body
	const offsetAndLengthSize = 12 // these first two fields do not count towards the length
	b.Length = int32(len(b.AppendTo(nil)) - offsetAndLengthSize)
	whole := b.AppendTo(nil)
	b.CRC = int32(crc32.Checksum(whole[batchAttributesOffset:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}
