package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// Retention is done here, because kfake's cleaner deletes records that have not expired. Only a prefix of a log is deleted: whole
// batches, up to the first that must stay, and none of an open transaction. Compacted topics are not compacted.

const (
	checkIntervalConfig = "log.retention.check.interval.ms"
	backoffConfig       = "log.cleaner.backoff.ms"
	// retentionRead is how much one Fetch reads once the first batch of a log was found to have expired.
	retentionRead = 1 << 20
)

// retention is the state of the goroutine that applies retention.
type retention struct {
	e       *Engine
	log     *slog.Logger
	warned  map[[16]byte]bool                  // the compacted topics that were logged
	written map[datadir.PartitionID]appendMark // from the last check
}

// appendMark says that all offsets below end were appended before a time. It dates batches whose timestamps cannot be used.
type appendMark struct {
	end    int64
	millis int64
}

// limits are a topic's retention.ms and retention.bytes; a negative one is no limit.
type limits struct {
	millis, bytes int64
	appendTime    bool // the topic has message.timestamp.type=LogAppendTime, so producers' timestamps do not count
}

// checkInterval is log.retention.check.interval.ms. If only log.cleaner.backoff.ms is set, that is used, as in earlier releases.
func checkInterval(values map[string]string) time.Duration {
	const byDefault, longest = 5 * time.Minute, math.MaxInt64 / int64(time.Millisecond)
	ms, err := strconv.ParseInt(strings.TrimSpace(cmp.Or(values[checkIntervalConfig], values[backoffConfig])), 10, 64)
	if err != nil {
		return byDefault
	}
	return time.Duration(min(max(ms, 1), longest)) * time.Millisecond
}

// startRetention starts the periodic check and returns the function that stops it.
func (e *Engine) startRetention(ctx context.Context, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r := &retention{e: e, log: log}
	tick := time.NewTicker(checkInterval(e.configs.get().Whole()))
	var running sync.WaitGroup
	running.Go(func() {
		defer e.panics.Stop()
		for ctx.Err() == nil {
			var err error
			select {
			case <-ctx.Done():
			case <-e.policies.changed:
				err = r.warnOfCompaction(ctx)
			case now := <-tick.C:
				err = r.check(ctx, now)
			}
			if err != nil && ctx.Err() == nil {
				log.Warn("retention failed; the records are kept until the next check", slog.Any("error", err))
			}
		}
	})
	return func() {
		tick.Stop()
		cancel()
		running.Wait()
	}
}

// warnOfCompaction logs each compacted topic once.
func (r *retention) warnOfCompaction(ctx context.Context) error {
	topics := r.e.topics.all()
	if question, since := r.e.policies.question(topics); question != nil {
		resp, err := r.e.ask(ctx, question)
		if err != nil {
			return err
		}
		described, _ := resp.(*kmsg.DescribeConfigsResponse)
		r.e.policies.learn(since, described)
	}
	warned := map[[16]byte]bool{}
	for _, topic := range topics {
		id, _ := r.e.topics.id(topic)
		if r.warned[id] {
			warned[id] = true
		} else if r.e.policies.compacted(topic) {
			warned[id] = true
			r.log.Warn("brokerlab does not compact topics: all records of a key are kept", slog.String("topic", topic))
		}
	}
	r.warned = warned
	return nil
}

// check deletes what has expired by now in all topics. An error in one topic does not stop the others.
func (r *retention) check(ctx context.Context, now time.Time) error {
	var (
		starts []datadir.Start
		errs   []error
	)
	written := map[datadir.PartitionID]appendMark{}
	for _, topic := range r.e.topics.all() {
		expired, err := r.checkTopic(ctx, topic, now.UnixMilli(), written)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("topic %s: %w", topic, err))
		}
		starts = append(starts, expired...)
	}
	r.written = written
	return errors.Join(append(errs, r.e.raiseStarts(starts))...)
}

// checkTopic returns the new log start offsets of a topic, and adds its marks for the next check to written.
func (r *retention) checkTopic(ctx context.Context, topic string, now int64, written map[datadir.PartitionID]appendMark) ([]datadir.Start, error) {
	id, _ := r.e.topics.id(topic)
	l, err := r.limitsOf(ctx, topic)
	if err != nil || l.millis < 0 && l.bytes < 0 {
		return nil, err
	}
	var infos []*kfake.PartitionInfo
	plane, _ := r.e.plane.(*kfakePlane)
	if err := plane.call(func(c *kfake.Cluster) error { infos = c.PartitionInfos(topic); return nil }); err != nil {
		return nil, err
	}
	fresh := time.Now().UnixMilli() // after the end offsets were read
	var starts []datadir.Start
	for _, info := range infos {
		start := datadir.Start{PartitionID: datadir.PartitionID{Topic: id, Partition: info.Partition}, Offset: info.LogStartOffset, Epoch: info.Epoch}
		p := prefix{limits: l, now: now, mark: r.written[start.PartitionID], stable: info.LastStableOffset, size: info.NumBytes}
		if err := r.advance(ctx, &start, &p, info.Leader); err != nil {
			return starts, err
		}
		if start.Offset > info.LogStartOffset {
			starts = append(starts, start)
		}
		// A mark is kept until it has expired, so such batches stay for one to two retention periods.
		if p.mark.end <= start.Offset || p.expired(p.mark.millis) {
			p.mark = appendMark{info.HighWatermark, fresh}
		}
		written[start.PartitionID] = p.mark
	}
	return starts, nil
}

// limitsOf returns the limits in force for a topic: none if it is gone, or its cleanup.policy lacks delete.
func (r *retention) limitsOf(ctx context.Context, topic string) (limits, error) {
	const millis, bytes, timestamps = "retention.ms", "retention.bytes", "message.timestamp.type"
	none := limits{millis: -1, bytes: -1}
	resp, err := r.e.Request(ctx, describeTopics([]string{topic}, policyConfig, millis, bytes, timestamps))
	if err != nil {
		return none, err
	}
	described, _ := resp.(*kmsg.DescribeConfigsResponse)
	values := map[string]string{}
	for _, c := range described.Resources[0].Configs {
		values[c.Name] = strings.TrimSpace(link.Deref(c.Value))
	}
	if !strings.Contains(values[policyConfig], "delete") {
		return none, nil
	}
	l := limits{appendTime: values[timestamps] == "LogAppendTime"}
	if l.millis, err = strconv.ParseInt(values[millis], 10, 64); err != nil {
		return none, err
	}
	l.bytes, err = strconv.ParseInt(values[bytes], 10, 64)
	return l, err
}

// advance reads a log from start, and moves start behind each batch that p drops.
func (r *retention) advance(ctx context.Context, start *datadir.Start, p *prefix, leader int32) error {
	for limit := int32(0); start.Offset < p.stable; limit = retentionRead { // a limit of 0 reads one batch
		records, err := r.read(ctx, start, limit, leader)
		if err != nil || len(records) == 0 {
			return err
		}
		for b := range batch.All(records) {
			end, dropped := p.drop(b)
			if !dropped {
				return nil
			}
			start.Offset = end
		}
	}
	return nil
}

// read fetches the batches at an offset. There are none if the topic was deleted, or the records were, in the meantime.
func (r *retention) read(ctx context.Context, at *datadir.Start, limit, leader int32) ([]byte, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.Partition, at.Offset, limit
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MaxBytes = link.FirstFetchByID, -1, limit
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: at.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	node := cmp.Or(r.e.hosted[leader], &r.e.leases)
	resp, err := askOver(ctx, func() (link.Conn, error) { return node.open(false) }, req)
	if err != nil {
		return nil, err
	}
	fetched, _ := resp.(*kmsg.FetchResponse)
	return fetched.Topics[0].Partitions[0].RecordBatches, nil
}

// prefix decides, batch by batch from the start of a log, what retention drops.
type prefix struct {
	limits

	now    int64
	mark   appendMark
	stable int64 // the last stable offset
	size   int64 // of the batches not dropped so far
}

func (p *prefix) expired(timestamp int64) bool { return p.millis >= 0 && p.now-timestamp > p.millis }

// drop reports whether the next batch goes, and returns the offset after it. As in Kafka, retention.bytes never leaves less
// than that many bytes.
func (p *prefix) drop(b []byte) (end int64, dropped bool) {
	var h kmsg.RecordBatch
	_ = h.ReadFrom(b) // it is whole
	end = batch.End(b)
	old := p.expired(h.MaxTimestamp)
	if p.appendTime || h.MaxTimestamp < max(h.FirstTimestamp, 0) { // some producers leave MaxTimestamp unset
		old = end <= p.mark.end && p.expired(p.mark.millis)
	}
	excess := p.bytes >= 0 && p.size-int64(len(b)) >= p.bytes
	if end > p.stable || !old && !excess {
		return end, false
	}
	p.size -= int64(len(b))
	return end, true
}
