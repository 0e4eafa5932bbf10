package hostile

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// encodeBatch encodes a record batch with a correct length and checksum.
func encodeBatch(attributes int16, count int32, records []byte) []byte {
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, Attributes: attributes, LastOffsetDelta: count - 1,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: count, Records: records,
	}
	const offsetAndLengthSize = 12 // The length excludes the base offset and the length field itself.
	batch.Length = int32(len(batch.AppendTo(nil)) - offsetAndLengthSize)
	raw := batch.AppendTo(nil)
	const checksumStart = 21 // The checksum covers the bytes after the CRC field.
	batch.CRC = int32(crc32.Checksum(raw[checksumStart:], crc32.MakeTable(crc32.Castagnoli)))
	return batch.AppendTo(nil)
}

// batchWithFalseLength returns a batch that claims to be 2 GiB long and to have 2^31-1 records.
func batchWithFalseLength() []byte {
	b := encodeBatch(0, 0x7fffffff, []byte{1, 2, 3, 4})
	binary.BigEndian.PutUint32(b[8:], 0x7fffffff) // The length field follows the 8-byte base offset.
	return b
}

const (
	bombValueSize = 10 * mebibyte
	// bombGrowth is the memory that validating gzip bombs may take. Each of the broker's 8 I/O threads holds one record.
	// Its buffer grows in steps, which together allocate up to 6 times the record's size.
	bombGrowth = 8 * 6 * bombValueSize
)

// gzipBomb returns a batch with one record of zeros, which is about a thousand times the size of its gzip data. The
// record is valid, so a broker has to decompress all of it.
func gzipBomb() []byte {
	record := kmsg.Record{Value: make([]byte, bombValueSize)}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // The length excludes its own field, which is one byte for 0.
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, _ = w.Write(record.AppendTo(nil)) // writing to memory cannot fail
	_ = w.Close()
	const gzipCodec = 1
	return encodeBatch(gzipCodec, 1, compressed.Bytes())
}
