package fidelity

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

const (
	bulkPartitions      = 4
	bulkRecordsPerBurst = 400
	bulkRecordBytes     = 16 << 10
	bulkTimeout         = time.Minute // for one burst, or to consume all records
)

// withoutIdempotence makes a producer pipeline batches that have no sequence numbers.
var withoutIdempotence = []kgo.Opt{
	kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.MaxProduceRequestsInflightPerBroker(5),
}

// bulkClient writes large, numbered records to the partitions of a topic in turn, and reads them back.
type bulkClient struct {
	client  *kgo.Client
	topic   string
	written int64        // acknowledged records
	sent    atomic.Int64 // records in Produce requests, including retries
}

// newBulkClient creates the topic and its client, which the caller must close.
func newBulkClient(t *testing.T, broker *brokerProcess, topic string, opts ...kgo.Opt) *bulkClient {
	t.Helper()
	broker.createTopics(t, bulkPartitions, topic)
	bulk := &bulkClient{topic: topic}
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(broker.address("SASL_PLAINTEXT")), kgo.SASL(plain.Auth{User: "root", Pass: "root"}.AsMechanism()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.WithHooks(bulk),
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	bulk.client = client
	return bulk
}

// OnBrokerWrite counts the records of a Produce request by its size. All its headers together are smaller than a record.
func (b *bulkClient) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, size int, _, _ time.Duration, _ error) {
	if key == kmsg.Produce.Int16() {
		b.sent.Add(int64(size / bulkRecordBytes))
	}
}

// resent returns how often a record was sent again.
func (b *bulkClient) resent() int64 { return b.sent.Load() - b.written }

func bulkValue(number int64) []byte {
	return bytes.Repeat(binary.BigEndian.AppendUint64(nil, uint64(number)), bulkRecordBytes/8)
}

// produceBurst writes several batches to each partition, and waits until they are acknowledged.
func (b *bulkClient) produceBurst(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), bulkTimeout)
	defer cancel()
	records := make([]*kgo.Record, bulkRecordsPerBurst)
	for i := range records {
		number := b.written + int64(i)
		records[i] = &kgo.Record{Topic: b.topic, Partition: int32(number % bulkPartitions), Value: bulkValue(number)}
	}
	if err := b.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	b.written += bulkRecordsPerBurst
}

// consumeAll fails t if a record is missing or damaged. It returns how many records were not at the offset that follows
// from their number.
func (b *bulkClient) consumeAll(t *testing.T) (misplaced int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), bulkTimeout)
	defer cancel()
	b.client.AddConsumeTopics(b.topic)
	seen := map[int64]bool{}
	for int64(len(seen)) < b.written {
		fetches := b.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("read %d of %d records of %s: %v", len(seen), b.written, b.topic, err)
		}
		for r := range fetches.RecordsAll() {
			number, isValid := b.numberOf(r)
			if !isValid {
				t.Fatalf("%s-%d has %.8x at offset %d, want a record that was written to it", b.topic, r.Partition, r.Value, r.Offset)
			}
			seen[number] = true
			if number != r.Offset*bulkPartitions+int64(r.Partition) {
				misplaced++
			}
		}
	}
	return misplaced
}

// numberOf returns a record's number, and whether the client wrote that record to its partition.
func (b *bulkClient) numberOf(r *kgo.Record) (number int64, isValid bool) {
	if len(r.Value) != bulkRecordBytes {
		return 0, false
	}
	number = int64(binary.BigEndian.Uint64(r.Value))
	wasWritten := number >= 0 && number < b.written
	isInItsPartition := number%bulkPartitions == int64(r.Partition)
	return number, wasWritten && isInItsPartition && bytes.Equal(r.Value, bulkValue(number))
}
