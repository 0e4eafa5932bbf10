package engine

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/engine/upstream"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestLargeRecordsPassThroughAProxy(t *testing.T) {
	h := startHost(t, 1)
	b := newTestServer(t, openProxyEngine(t, 1, upstream.Config{Seeds: []string{h.Addr()}}))
	ctx := testContext(t)
	client := b.client(t, kgo.ConsumeTopics("t"), kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, 1, nil, "t"); err != nil {
		t.Fatalf("CreateTopic = %v", err)
	}
	var records []*kgo.Record
	want := map[string]int{}
	for i := range 30 {
		value := strings.Repeat(strconv.Itoa(i), 1+i%3*(8<<10))
		records, want[value] = append(records, kgo.StringRecord(value)), 1
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatalf("ProduceSync = %v", err)
	}
	for len(want) > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("PollFetches = %v, and %d records have not come", err, len(want))
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if want[string(r.Value)] != 1 {
				t.Errorf("a record of %d bytes is none that was written, or came twice", len(r.Value))
			}
			delete(want, string(r.Value))
		})
	}
}

// writeTrackingConn counts the writes of a megabyte or more that are in progress.
type writeTrackingConn struct {
	net.Conn

	largeWrites *atomic.Int64
}

func (w writeTrackingConn) Write(p []byte) (int, error) {
	if len(p) >= 1<<20 {
		w.largeWrites.Add(1)
		defer w.largeWrites.Add(-1)
	}
	return w.Conn.Write(p)
}

// A request is written from the caller's memory, which the caller may reuse as soon as the callback runs.
func TestTheCallbackWaitsUntilTheWriteHasEnded(t *testing.T) {
	h := startHost(t, 1)
	faulty := newFaultyNetwork(t)
	var writers atomic.Int64
	proxy := openProxyEngine(t, 1, upstream.Config{Seeds: []string{h.Addr()}, Dial: func(ctx context.Context, transport, address string) (net.Conn, error) {
		conn, err := faulty.dial(ctx, transport, address)
		return writeTrackingConn{conn, &writers}, err
	}})
	client := proxy.Client(netip.AddrPort{}, "")
	done := make(chan error, 1)
	client.Do(metadataRequest(), func(_ kmsg.Response, err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	faulty.partition() // nothing is read from the connection any more, so the next write blocks
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.Topics = link.FirstProduceByID-1, -1, produceTopics(make([]byte, 1<<20))
	client.Do(req, func(_ kmsg.Response, err error) {
		if n := writers.Load(); n != 0 {
			t.Errorf("%d writes go on when there is an answer", n)
		}
		done <- err
	})
	testenv.Eventually(t, "it is being written", func() bool { return writers.Load() == 1 })
	client.Close()
	if err := <-done; !errors.Is(err, link.ErrClosed) {
		t.Errorf("answer = %v, want ErrClosed", err)
	}
}

// produceTopics returns one topic with a partition for each of records.
func produceTopics(records ...[]byte) []kmsg.ProduceRequestTopic {
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.TopicID = "topic", [16]byte{1, 2, 3}
	for i, r := range records {
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = int32(i), r
		topic.Partitions = append(topic.Partitions, p)
	}
	return []kmsg.ProduceRequestTopic{topic}
}
