package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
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

// The engine applies retention itself, because kfake's cleaner deletes records that have not expired. It deletes only a
// prefix of each log: whole batches, up to the first one that must stay, and none from an open transaction onward. It
// does not compact topics.

const (
	checkIntervalConfig = "log.retention.check.interval.ms"
	backoffConfig       = "log.cleaner.backoff.ms"
	// retentionFetchBytes is the size limit of the Fetch requests with which retention reads on through a log, once it
	// has found that the first batch must be deleted.
	retentionFetchBytes = 1 << 20
)

// retention holds the state of the goroutine that applies retention.
type retention struct {
	engine *Engine
	log    *slog.Logger
	warned map[string][16]byte                // the ID of each compacted topic for which a warning was logged
	marks  map[datadir.PartitionID]appendMark // each partition's appendMark, as the previous check left it

	missedChanges bool // the last look for compacted topics failed, so the next one covers all topics
}

// appendMark records that a partition had reached a certain end offset at a certain time, in Unix milliseconds. Earlier
// batches are at least that old, which retention uses if their timestamps are unusable.
type appendMark struct {
	end    int64
	millis int64
}

// retentionLimits holds a topic's retention.ms and retention.bytes. A negative value means no limit.
type retentionLimits struct {
	maxAgeMillis, maxBytes int64
	// the topic has message.timestamp.type=LogAppendTime, so producers' timestamps do not count
	appendTime bool
}

// checkInterval returns the time between retention checks: log.retention.check.interval.ms, or else 5 minutes.
func checkInterval(values map[string]string) time.Duration {
	const defaultInterval, maxMillis = 5 * time.Minute, math.MaxInt64 / int64(time.Millisecond)
	ms, err := strconv.ParseInt(strings.TrimSpace(values[checkIntervalConfig]), 10, 64)
	if err != nil {
		return defaultInterval
	}
	return time.Duration(min(max(ms, 1), maxMillis)) * time.Millisecond
}

// startRetention starts the goroutine that periodically deletes expired records, and that warns about compacted topics
// after a topic has changed. It returns a function that stops the goroutine and waits for it. The end of ctx does not
// stop it.
func (e *Engine) startRetention(ctx context.Context, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r := &retention{engine: e, log: log, warned: map[string][16]byte{}}
	tick := time.NewTicker(checkInterval(e.configs.get().Merged()))
	var running sync.WaitGroup
	running.Go(func() {
		defer e.panics.Stop()
		for ctx.Err() == nil {
			var err error
			select {
			case <-ctx.Done():
			case <-e.settings.changed:
				err = r.warnAboutCompactedTopics(ctx)
			case now := <-tick.C:
				err = r.deleteExpired(ctx, now)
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

// warnAboutCompactedTopics warns once about each topic with the cleanup policy "compact", because the engine does not
// compact. It looks only at the topics that have changed, and caches their settings.
func (r *retention) warnAboutCompactedTopics(ctx context.Context) error {
	changed, allChanged := r.engine.settings.takeChanges()
	if allChanged || r.missedChanges {
		for _, topic := range r.engine.topics.allNames() {
			changed[topic] = true
		}
	}
	ids := map[string][16]byte{}
	for topic := range changed {
		if id, exists := r.engine.topics.id(topic); exists {
			ids[topic] = id
		} else {
			delete(r.warned, topic)
		}
	}
	topics := slices.Sorted(maps.Keys(ids))
	settings := map[string]topicSettings{}
	if uncached, generation := r.engine.settings.lookUp(topics, settings); len(uncached) > 0 {
		resp, err := r.engine.rawRequest(ctx, newSettingsRequest(uncached))
		if err != nil {
			r.missedChanges = true
			return err
		}
		r.engine.settings.store(generation, resp, settings)
	}
	r.missedChanges = false
	for _, topic := range topics {
		if settings[topic].isCompacted() && r.warned[topic] != ids[topic] {
			r.warned[topic] = ids[topic]
			r.log.Warn("brokerlab does not compact topics: all records of a key are kept", slog.String("topic", topic))
		}
	}
	return nil
}

// deleteExpired deletes the records of all topics that exceed their retention time or size, and updates r.marks. An
// error in one topic does not stop the others.
func (r *retention) deleteExpired(ctx context.Context, now time.Time) error {
	var (
		starts []datadir.Start
		errs   []error
	)
	marks := map[datadir.PartitionID]appendMark{}
	for _, topic := range r.engine.topics.allNames() {
		topicStarts, err := r.newLogStarts(ctx, topic, now.UnixMilli(), marks)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("topic %s: %w", topic, err))
		}
		starts = append(starts, topicStarts...)
	}
	r.marks = marks
	errs = append(errs, r.engine.raiseLogStarts(starts))
	return errors.Join(errs...)
}

// newLogStarts returns the new log start offset of each partition of a topic that has records to delete. It deletes
// nothing itself. It also adds each partition's appendMark for the next check to marks.
func (r *retention) newLogStarts(
	ctx context.Context, topic string, nowMillis int64, marks map[datadir.PartitionID]appendMark,
) ([]datadir.Start, error) {
	id, _ := r.engine.topics.id(topic)
	limits, err := r.topicLimits(ctx, topic)
	unlimited := limits.maxAgeMillis < 0 && limits.maxBytes < 0
	if err != nil || unlimited {
		return nil, err
	}
	var infos []*kfake.PartitionInfo
	backend, _ := r.engine.backend.(*kfakeBackend)
	err = backend.call(func(c *kfake.Cluster) error {
		infos = c.PartitionInfos(topic)
		return nil
	})
	if err != nil {
		return nil, err
	}
	// taken after the end offsets were read, so that everything below them was appended before this time
	markTime := time.Now().UnixMilli()
	var starts []datadir.Start
	for _, info := range infos {
		start := datadir.Start{
			PartitionID: datadir.PartitionID{Topic: id, Partition: info.Partition},
			Offset:      info.LogStartOffset,
			Epoch:       info.Epoch,
		}
		scan := retentionScan{
			retentionLimits: limits,
			nowMillis:       nowMillis,
			mark:            r.marks[start.PartitionID],
			lastStable:      info.LastStableOffset,
			size:            info.NumBytes,
		}
		if err := r.advanceLogStart(ctx, &start, &scan, info.Leader); err != nil {
			return starts, err
		}
		if start.Offset > info.LogStartOffset {
			starts = append(starts, start)
		}
		// Set a new mark only if the previous mark covers no remaining batch or has expired. Batches without usable
		// timestamps therefore stay for one to two retention periods.
		if scan.mark.end <= start.Offset || scan.isExpired(scan.mark.millis) {
			scan.mark = appendMark{info.HighWatermark, markTime}
		}
		marks[start.PartitionID] = scan.mark
	}
	return starts, nil
}

// topicLimits returns a topic's effective retention limits. Both are -1, for unlimited, if the topic no longer exists
// or its cleanup.policy does not include "delete".
func (r *retention) topicLimits(ctx context.Context, topic string) (retentionLimits, error) {
	const millisConfig, bytesConfig = "retention.ms", "retention.bytes"
	unlimited := retentionLimits{maxAgeMillis: -1, maxBytes: -1}
	resp, err := r.engine.Request(ctx,
		newDescribeTopicConfigsRequest([]string{topic}, policyConfig, millisConfig, bytesConfig, timestampTypeConfig))
	if err != nil {
		return unlimited, err
	}
	described, _ := resp.(*kmsg.DescribeConfigsResponse)
	values := map[string]string{}
	for _, c := range described.Resources[0].Configs {
		values[c.Name] = strings.TrimSpace(link.Deref(c.Value))
	}
	if !strings.Contains(values[policyConfig], "delete") {
		return unlimited, nil
	}
	limits := retentionLimits{appendTime: values[timestampTypeConfig] == logAppendTime}
	if limits.maxAgeMillis, err = strconv.ParseInt(values[millisConfig], 10, 64); err != nil {
		return unlimited, err
	}
	limits.maxBytes, err = strconv.ParseInt(values[bytesConfig], 10, 64)
	return limits, err
}

// advanceLogStart reads a log from start.Offset, and raises start.Offset past each batch that scan drops. It stops at
// the first batch that must stay, or at the last stable offset.
func (r *retention) advanceLogStart(
	ctx context.Context, start *datadir.Start, scan *retentionScan, leader int32,
) error {
	// the first Fetch has a limit of 0, which reads just one batch
	for maxBytes := int32(0); start.Offset < scan.lastStable; maxBytes = retentionFetchBytes {
		records, err := r.fetchBatches(ctx, start, maxBytes, leader)
		if err != nil || len(records) == 0 {
			return err
		}
		for b := range batch.All(records) {
			end, dropped := scan.tryDrop(b)
			if !dropped {
				return nil
			}
			start.Offset = end
		}
	}
	return nil
}

// fetchBatches fetches batches from start.Offset on, up to maxBytes but at least one. It returns none if the topic or
// the records were deleted in the meantime.
func (r *retention) fetchBatches(ctx context.Context, start *datadir.Start, maxBytes, leader int32) ([]byte, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = start.Partition, start.Offset, maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MaxBytes = link.FirstFetchByID, consumerReplicaID, maxBytes
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: start.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	pool := cmp.Or(r.engine.nodePools[leader], &r.engine.pool) // only a Host has a pool for each node
	const toController = false
	open := func() (link.Conn, error) { return pool.open(toController) }
	resp, err := requestOnNewConn(ctx, open, req)
	if err != nil {
		return nil, err
	}
	fetched, _ := resp.(*kmsg.FetchResponse)
	return fetched.Topics[0].Partitions[0].RecordBatches, nil
}

// retentionScan decides which batches of one partition to delete. It gets them in order, from the start of the log.
type retentionScan struct {
	retentionLimits

	nowMillis  int64
	mark       appendMark
	lastStable int64 // the last stable offset
	size       int64 // the size of the log in bytes, without the batches that were dropped so far
}

// isExpired reports whether a Unix time is older than the topic's retention.ms. A negative retention.ms means never.
func (s *retentionScan) isExpired(timestampMillis int64) bool {
	return s.maxAgeMillis >= 0 && s.nowMillis-timestampMillis > s.maxAgeMillis
}

// tryDrop decides whether the next batch b should be deleted, and if so subtracts it from s.size. It returns the offset
// after the batch, and the decision. A batch is dropped if it has expired or the log is too large, unless it extends
// beyond the last stable offset. As in Kafka, retention.bytes never shrinks a log below that many bytes.
func (s *retentionScan) tryDrop(b []byte) (end int64, dropped bool) {
	var header kmsg.RecordBatch
	_ = header.ReadFrom(b) // cannot fail, because batch.All yields only complete batches
	end = batch.End(b)
	expired := s.isExpired(header.MaxTimestamp)
	lacksAppendTime := s.appendTime && !batch.HasAppendTime(b)
	isUndated := header.MaxTimestamp < max(header.FirstTimestamp, 0) // some producers leave it unset
	if lacksAppendTime || isUndated {
		expired = end <= s.mark.end && s.isExpired(s.mark.millis)
	}
	overSizeLimit := s.maxBytes >= 0 && s.size-int64(len(b)) >= s.maxBytes
	if end > s.lastStable || !expired && !overSizeLimit {
		return end, false
	}
	s.size -= int64(len(b))
	return end, true
}
