package cluster

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// franzClients holds three franz-go producers and two franz-go consumers, which run in this process.
type franzClients struct {
	journal       *journal
	producers     []*kgo.Client
	consumers     []*kgo.Client
	producing     sync.WaitGroup
	consuming     sync.WaitGroup
	stopProducing context.CancelFunc
	stopConsuming context.CancelFunc
}

// startFranzClients starts producers on the SASL_SSL, SSL and SASL_PLAINTEXT listeners, and two consumers in one group.
func startFranzClients(ctx context.Context, s *stage.Stage, j *journal) *franzClients {
	GinkgoHelper()
	f := &franzClients{journal: j}
	produceCtx, stopProducing := context.WithCancel(context.WithoutCancel(ctx))
	consumeCtx, stopConsuming := context.WithCancel(context.WithoutCancel(ctx))
	f.stopProducing, f.stopConsuming = stopProducing, stopConsuming
	for i, listener := range []string{"SASL_SSL", "SSL", "SASL_PLAINTEXT"} {
		options := append(failoverOptions(),
			kgo.DefaultProduceTopic(topic), kgo.RequiredAcks(kgo.AllISRAcks()),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(10_000),
			// Do not compress, because the Java consumer would extract a native library to decompress the batches, and
			// leave that file in /tmp.
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		producer := s.Client(clientNet, fmt.Sprintf("10.1.0.%d", 10+i), listener, "alice", options...)
		f.producers = append(f.producers, producer)
		f.producing.Go(func() { f.produce(produceCtx, producer, i) })
	}
	for i, listener := range []string{"SSL", "SASL_SSL"} {
		options := append(failoverOptions(),
			kgo.ConsumeTopics(topic), kgo.ConsumerGroup(franzGo.group()),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.SessionTimeout(10*time.Second), kgo.RebalanceTimeout(10*time.Second))
		consumer := s.Client(clientNet, fmt.Sprintf("10.1.0.%d", 20+i), listener, "bob", options...)
		f.consumers = append(f.consumers, consumer)
		f.consuming.Go(func() { f.consume(consumeCtx, consumer) })
	}
	return f
}

// failoverOptions returns options for a franz-go client. They make it retry quickly when brokers stop and restart, and
// they send its log to GinkgoWriter.
func failoverOptions() []kgo.Opt {
	const backoff = 250 * time.Millisecond
	return []kgo.Opt{
		kgo.RetryBackoffFn(func(int) time.Duration { return backoff }), kgo.RetryTimeout(timeout),
		kgo.MetadataMinAge(backoff), kgo.DialTimeout(2 * time.Second),
		kgo.WithLogger(kgo.BasicLogger(GinkgoWriter, kgo.LogLevelInfo, func() string {
			return time.Now().Format("15:04:05.000 ")
		})),
	}
}

// produce sends one record per [produceInterval], cycling through the partitions, and adds each result to the journal.
// When ctx ends, it waits for the records in flight and returns.
func (f *franzClients) produce(ctx context.Context, producer *kgo.Client, producerID int) {
	tick := time.NewTicker(produceInterval)
	defer tick.Stop()
	var inFlight sync.WaitGroup
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			inFlight.Wait()
			return
		case <-tick.C:
		}
		value := strconv.Itoa(producerID) + "-" + strconv.Itoa(n)
		inFlight.Add(1)
		record := &kgo.Record{Partition: int32(n % partitions), Value: []byte(value)}
		producer.TryProduce(context.WithoutCancel(ctx), record, func(r *kgo.Record, err error) {
			defer inFlight.Done()
			key := stream{library: franzGo, partition: r.Partition}
			if err != nil {
				f.journal.recordFailure(key, err.Error())
			} else {
				f.journal.recordAck(key, value, r.Offset)
			}
		})
	}
}

// consume adds each consumed record to the journal until ctx ends.
func (f *franzClients) consume(ctx context.Context, c *kgo.Client) {
	for ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { f.journal.recordConsumed(franzGo, string(r.Value)) })
	}
}

// flush stops producing, and waits until each record has been acknowledged or has failed.
func (f *franzClients) flush(ctx context.Context) error {
	f.stopProducing()
	for _, p := range f.producers {
		if err := p.Flush(ctx); err != nil {
			return fmt.Errorf("wait for acknowledgements: %w", err)
		}
	}
	return nil
}

// stop closes the clients. Records that are still unacknowledged fail.
func (f *franzClients) stop(context.Context) {
	f.stopProducing()
	for _, p := range f.producers {
		p.Close()
	}
	f.producing.Wait()
	f.stopConsuming()
	f.consuming.Wait()
	for _, c := range f.consumers {
		c.Close()
	}
}
