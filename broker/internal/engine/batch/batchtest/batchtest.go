// Package batchtest builds record batches for tests.
package batchtest

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Sizes and offsets in a batch header.
const (
	headerSize   = 61
	logOverhead  = 12
	crcAt        = 17
	attributesAt = 21
)

// Plain returns an uncompressed batch of n records without a producer ID.
func Plain(n int32) []byte { return Make(n, -1, -1, -1) }

// Make returns an uncompressed batch of n records with the given producer ID, epoch and first sequence number.
func Make(n int32, producerID int64, epoch int16, sequence int32) []byte {
	var records []byte
	for i := range n {
		r := kmsg.NewRecord()
		r.OffsetDelta = i
		r.Key, r.Value = []byte("key"), []byte("value")
		r.Headers = []kmsg.Header{{Key: "h", Value: []byte("v")}}
		body := r.AppendTo(nil)[1:] // skip the length field, which takes one byte while it is 0
		r.Length = int32(len(body))
		records = r.AppendTo(records)
	}
	b := kmsg.NewRecordBatch()
	b.Magic, b.PartitionLeaderEpoch = 2, -1
	b.LastOffsetDelta, b.NumRecords = n-1, n
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = producerID, epoch, sequence
	b.Records = records
	b.Length = int32(headerSize - logOverhead + len(records))
	return UpdateCRC(b.AppendTo(nil))
}

// UpdateCRC recomputes the checksum of a batch in place, and returns the batch.
func UpdateCRC(b []byte) []byte {
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// Compressed returns a batch that holds n encoded records, compressed with codec as kgo does it.
func Compressed(tb testing.TB, codec int, records []byte, n int32) []byte {
	tb.Helper()
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
		kgo.ZstdCompression(),
	}
	compressor, err := kgo.DefaultCompressor(codecs[codec])
	if err != nil {
		tb.Fatal(err)
	}
	var dst bytes.Buffer
	compressed, usedCodec := compressor.Compress(&dst, records)
	if int(usedCodec) != codec {
		tb.Fatalf("Compress used codec %d, want %d", usedCodec, codec)
	}
	b := kmsg.NewRecordBatch()
	b.Magic, b.PartitionLeaderEpoch, b.Attributes = 2, -1, int16(codec)
	b.LastOffsetDelta, b.NumRecords = n-1, n
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = -1, -1, -1
	b.Records = compressed
	b.Length = int32(headerSize - logOverhead + len(compressed))
	return UpdateCRC(b.AppendTo(nil))
}

// Keyless returns a valid batch of one record without a key.
func Keyless() []byte {
	r := kmsg.NewRecord()
	r.Value = []byte("value")
	body := r.AppendTo(nil)[1:] // skip the length field, which takes one byte while it is 0
	r.Length = int32(len(body))
	b := kmsg.NewRecordBatch()
	b.Magic, b.PartitionLeaderEpoch, b.NumRecords = 2, -1, 1
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = -1, -1, -1
	b.Records = r.AppendTo(nil)
	b.Length = int32(headerSize - logOverhead + len(b.Records))
	return UpdateCRC(b.AppendTo(nil))
}
