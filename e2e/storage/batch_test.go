package storage

import (
	"bytes"
	bin "encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	attrTransactional = 0x10
	attrControl       = 0x20
	// The broker sets a batch's offset and leader epoch. From this position on it stores the producer's bytes.
	producerBytes = 16
)

// record is a record to produce. Its timestamp is in milliseconds since the epoch.
type record struct {
	key, value []byte
	timestamp  int64
}

// batchHeader identifies the producer of a batch.
type batchHeader struct {
	producerID    int64
	epoch         int16
	sequence      int32
	transactional bool
}

// noProducer is the header of a batch that is not idempotent.
var noProducer = batchHeader{producerID: -1, epoch: -1, sequence: -1}

// encodeBatch returns a record batch in the wire format.
func encodeBatch(h batchHeader, codec kgo.CompressionCodec, records []record) []byte {
	b := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(len(records) - 1), NumRecords: int32(len(records)),
		FirstTimestamp: records[0].timestamp, ProducerID: h.producerID, ProducerEpoch: h.epoch, FirstSequence: h.sequence,
	}
	for i, r := range records {
		b.MaxTimestamp = max(b.MaxTimestamp, r.timestamp)
		encoded := kmsg.Record{TimestampDelta64: r.timestamp - b.FirstTimestamp, OffsetDelta: int32(i), Key: r.key, Value: r.value}
		body := encoded.AppendTo(nil)[1:] // without its length of 0
		b.Records = append(bin.AppendVarint(b.Records, int64(len(body))), body...)
	}
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil {
		panic(err)
	}
	if compressor != nil {
		var used kgo.CompressionCodecType
		b.Records, used = compressor.Compress(new(bytes.Buffer), b.Records)
		b.Attributes = int16(used)
	}
	if h.transactional {
		b.Attributes |= attrTransactional
	}
	raw := b.AppendTo(nil)
	bin.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	bin.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

func produceRequest(transactionalID *string, topic string, partition int32, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{
		Version: 12, TransactionID: transactionalID, Acks: -1, TimeoutMillis: 60_000,
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
		}},
	}
}
