package metadata

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
)

// Options configures a [Store].
type Options struct {
	// Dir is the directory of a private log. "" keeps the log in memory.
	Dir string
	// Remote is the location of a shared log. If it is nil, the store uses a private log in Dir.
	Remote *Remote
	// Supported is the range of metadata.version that the broker supports. If the log finalizes a level outside it,
	// Open fails or the store stops, with [ErrLevel].
	Supported Levels
	// NodeID is the ID of the broker that uses this store.
	NodeID int32
	// ClusterID is the expected cluster ID. Open refuses a log that belongs to another cluster. "" accepts the ID of an
	// existing log, and generates one for a new log.
	ClusterID string
	// Bootstrap holds the initial records of a new log, normally its feature levels. nil means metadata.version 33
	// (4.4-IV2).
	Bootstrap []Record
	// QuotasChanged, if set, gets an image and the entities whose quotas may differ from the previous image. For the
	// first image, those are all that have a quota. It runs before Append returns for the change, and must not wait for
	// the store.
	QuotasChanged func(*Image, []Entity)
	// Changed, if set, is called with every image, including the first. It runs before Append returns for the change,
	// and must not wait for the store.
	Changed func(*Image)
	// Log receives the store's log lines. It may be nil.
	Log *slog.Logger
	// Panics handles panics of the store's goroutines. If it is nil, a panic ends the process.
	Panics *panics.Handler

	thresholds      snapshotThresholds // the zero value selects the defaults
	onSnapshotStage func(string)       // called after each step of a snapshot, so that tests can kill the process there
}

// Levels is an inclusive range of metadata.version levels. The zero value includes all levels.
type Levels struct{ Min, Max int16 }

// check returns a LevelError if level is outside the range. Level 0 is always accepted.
func (l Levels) check(node int32, level int16) error {
	if l == (Levels{}) || level == 0 || l.Min <= level && level <= l.Max {
		return nil
	}
	return &LevelError{Feature: MetadataVersion, Level: level, Broker: node, Min: l.Min, Max: l.Max}
}

// newClusterLevel is 4.4-IV2, the level that Kafka 4.4 gives to a new cluster.
const newClusterLevel = 33

// maxBatchChanges bounds the number of changes in one batch. batchHeaderReserve is a generous allowance, in bytes, for
// their entry and record headers.
const (
	maxBatchChanges    = 4096
	batchHeaderReserve = maxBatchChanges * 128
)

// Store holds the current metadata image and appends changes to the log. It is safe for concurrent use.
//
// Two goroutines run for as long as the store does. appendLoop writes waiting changes to the log in batches. applyLoop
// reads and applies the log, and delivers the results to the callers of Append. Further goroutines write snapshots and,
// once the broker has joined a cluster, send heartbeats.
type Store struct {
	node            int32
	incarnation     int64
	log             *topicLog
	logger          *slog.Logger
	panics          *panics.Handler
	image           atomic.Pointer[Image]
	newImage        imageNotifier
	onQuotasChanged func(*Image, []Entity)
	onChanged       func(*Image)
	acls            *acl.Index
	supported       Levels
	queue           chan *change
	health          logHealth
	thresholds      snapshotThresholds
	onSnapshotStage func(string)
	member          atomic.Pointer[member] // nil until the broker joins

	// snapshotting is true while a snapshot is in progress. It also acts as the lock for nextSnapshot and
	// snapshotNumber.
	snapshotting   atomic.Bool
	nextSnapshot   time.Time // after a failed snapshot, the earliest time for the next attempt
	snapshotNumber uint64

	mu      sync.Mutex         // guards the fields below
	pending map[uint64]*change // changes that are being written or await their result, keyed by sequence number
	err     error              // why the store has stopped; nil while it runs

	cancel  context.CancelFunc
	ctx     context.Context // cancelled when the store is closed or has failed
	failed  chan struct{}
	workers sync.WaitGroup
	close   func() error // stops the goroutines and closes the log; runs only once
}

// change holds the state of one call of Append.
type change struct {
	ctx     context.Context // the context of the Append call
	encoded []byte          // the encoded records
	result  chan error      // buffered, so that sending the result never blocks

	// configSequence is the entry's sequence number if it is written as [configWriter], and otherwise 0.
	configSequence uint64

	sequence uint64 // assigned by appendLoop
	// entry is the log entry, which appendLoop builds from a header and the encoded records.
	entry []byte
}

// Open opens or creates the log. It returns once the image holds every change that was acknowledged before.
func Open(ctx context.Context, o Options) (*Store, error) {
	if o.QuotasChanged == nil {
		o.QuotasChanged = func(*Image, []Entity) {}
	}
	if o.Changed == nil {
		o.Changed = func(*Image) {}
	}
	if o.onSnapshotStage == nil {
		o.onSnapshotStage = func(string) {}
	}
	if o.thresholds == (snapshotThresholds{}) {
		o.thresholds = snapshotThresholds{entries: 100_000, bytes: 20 << 20}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	began := time.Now()
	var log *topicLog
	var err error
	if o.Remote != nil {
		log, err = openRemote(ctx, o.Remote, o.Log)
	} else {
		log, err = openPrivate(o.Dir, o.Log)
	}
	if err != nil {
		return nil, err
	}
	s := &Store{
		node:            o.NodeID,
		acls:            acl.NewIndex(),
		onQuotasChanged: o.QuotasChanged,
		onChanged:       o.Changed,
		supported:       o.Supported,
		thresholds:      o.thresholds,
		onSnapshotStage: o.onSnapshotStage,
		log:             log,
		logger:          o.Log,
		panics:          o.Panics,
		health:          logHealth{log: o.Log},
		queue:           make(chan *change),
		pending:         map[uint64]*change{},
		failed:          make(chan struct{}),
	}
	if o.Remote != nil {
		s.health.servers = o.Remote.Servers
	}
	s.ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	s.close = sync.OnceValue(func() error {
		s.terminate(ErrClosed)
		if m := s.member.Load(); m != nil {
			m.stop()
		}
		s.workers.Wait()
		return s.log.close()
	})
	if err := s.start(ctx, o); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	image := s.Image()
	o.Log.Info("metadata loaded", slog.Int64("entries", image.offset), slog.String("cluster_id", image.clusterID),
		slog.Duration("took", time.Since(began)))
	return s, nil
}

// start builds the first image from the log, and starts appendLoop and applyLoop. It then initializes the log if that
// is new, and checks the cluster ID.
func (s *Store) start(ctx context.Context, o Options) error {
	replay := s.replay
	if s.log.remote != nil {
		replay = func(ctx context.Context) error { return s.log.retryUntilReachable(ctx, s.logger, s.replay) }
	}
	if err := replay(ctx); err != nil {
		return err
	}
	image := s.Image()
	// The incarnation must exceed all earlier ones, even if the clock has been set back.
	s.incarnation = max(time.Now().UnixNano(), image.writers[s.node].incarnation+1)
	s.workers.Go(s.appendLoop)
	s.workers.Go(s.applyLoop)
	if image.clusterID == "" {
		if err := s.bootstrap(ctx, o); err != nil {
			return err
		}
		image = s.Image()
	}
	if o.ClusterID != "" && o.ClusterID != image.clusterID {
		return fmt.Errorf("metadata log belongs to cluster %s, not to %s", image.clusterID, o.ClusterID)
	}
	return nil
}

// replay builds the first image from the newest snapshot and the log entries after it.
func (s *Store) replay(ctx context.Context) error {
	s.acls.Remove(s.acls.Select(acl.AnyFilter())...) // remove the ACLs that an earlier, failed replay may have loaded
	b := newImageBuilder(emptyImage(), s.acls)
	snapshot, err := s.log.latestSnapshot(ctx)
	if err != nil {
		return err
	}
	if snapshot != nil {
		err = b.restore(snapshot, func(bindings []acl.Binding) { s.acls.Add(bindings...) })
	}
	if err != nil {
		return err
	}
	end, err := s.log.endOffset(ctx)
	if err != nil {
		return err
	}
	for b.offset < end {
		records, _, err := s.log.poll(ctx, b.offset)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			return truncatedLogError(b.offset)
		}
		if err != nil {
			return err
		}
		for _, r := range records {
			if _, _, _, err := b.applyAt(r.Offset, r.Value); err != nil {
				return err
			}
		}
	}
	s.health.recordRead(end)
	return s.publish(b)
}

// bootstrap writes the first entry of a new log. If several stores do so at the same time, the first entry wins, and
// the other stores adopt it.
func (s *Store) bootstrap(ctx context.Context, o Options) error {
	id := o.ClusterID
	if id == "" {
		id = RandomUUID()
	}
	initialRecords := o.Bootstrap
	if initialRecords == nil {
		initialRecords = []Record{SetFeature{Name: MetadataVersion, Level: newClusterLevel}}
	}
	err := s.Append(ctx, append([]Record{setCluster{ID: id}}, initialRecords...)...)
	var rejected *RejectedError
	if errors.As(err, &rejected) && s.Image().clusterID != "" {
		return nil
	}
	if err != nil {
		return fmt.Errorf("initialize metadata log: %w", err)
	}
	return nil
}

// RandomUUID returns a random UUID in Kafka's format: 16 bytes in URL-safe base64, without padding. It never starts
// with a dash, which a command line would take for a flag.
func RandomUUID() string {
	for {
		id := uuid.NewV4()
		if s := base64.RawURLEncoding.EncodeToString(id[:]); s[0] != '-' {
			return s
		}
	}
}

// Image returns the latest image. An image is immutable, but the next call may return a newer one.
func (s *Store) Image() *Image { return s.image.Load() }

// ACLs returns the index of the current ACLs. Unlike an image, the index is modified in place, and is the same object
// for the life of the store. It reflects every change for which Append has returned nil, and may hold part of a change
// that is being applied. Only the store may modify it.
func (s *Store) ACLs() *acl.Index { return s.acls }

// Append writes records as one atomic change, and returns once that is durable and in the image. If a record is
// rejected, it returns a [*RejectedError] and applies nothing. After any other error, the change may still take effect.
func (s *Store) Append(ctx context.Context, records ...Record) error {
	return s.appendChange(ctx, 0, records)
}

// appendChange implements [Store.Append]. configSequence is the field of [change].
func (s *Store) appendChange(ctx context.Context, configSequence uint64, records []Record) error {
	if len(records) == 0 {
		return nil
	}
	for i, r := range records {
		if err := r.validate(); err != nil {
			return &RejectedError{Index: i, Record: r, Detail: err.Error(), Err: ErrInvalid}
		}
	}
	c := &change{
		ctx: ctx, encoded: appendRecords(nil, records), result: make(chan error, 1), configSequence: configSequence,
	}
	if len(c.encoded) > maxEntryBytes {
		return &RejectedError{
			Record: records[0], Err: ErrInvalid,
			Detail: fmt.Sprintf("the change has %d bytes, but the limit is %d", len(c.encoded), maxEntryBytes),
		}
	}
	select {
	case s.queue <- c:
	case <-s.ctx.Done():
		return s.stopErr()
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-c.result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// maxUpdateAttempts bounds the attempts of Update. Each retry follows a rejected change.
const maxUpdateAttempts = 16

// Update catches up with the log ([Store.CatchUp]), calls buildRecords with the image, and appends the resulting
// records. If the change is rejected and another entry came between that image and the change, Update calls
// buildRecords again with the new image, for up to maxUpdateAttempts attempts. An error from buildRecords is returned
// unchanged. If there are no records, nothing is written.
func (s *Store) Update(ctx context.Context, buildRecords func(*Image) ([]Record, error)) error {
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		image := s.Image()
		records, err := buildRecords(image)
		if err != nil {
			return err
		}
		err = s.Append(ctx, records...)
		var rejected *RejectedError
		if !errors.As(err, &rejected) || attempt == maxUpdateAttempts || rejected.offset <= image.offset {
			return err
		}
	}
}

// appendLoop writes waiting changes to the log. Changes that arrive during a write go into the next batch.
func (s *Store) appendLoop() {
	defer s.panics.Stop()
	var sequence uint64
	for {
		var batch []*change
		select {
		case c := <-s.queue:
			batch = s.collectBatch(c)
		case <-s.ctx.Done():
			return
		}
		for _, c := range batch {
			sequence++
			c.sequence = sequence
			header := s.entryHeader(c)
			c.entry = make([]byte, 0, len(c.encoded)+maxHeaderSize)
			c.entry = header.appendHeader(c.entry)
			c.entry = append(c.entry, c.encoded...)
		}
		if !s.addPending(batch) {
			return
		}
		s.writeBatch(batch)
	}
}

// entryHeader returns the log entry of a change, without its records.
func (s *Store) entryHeader(c *change) entry {
	if c.configSequence != 0 {
		return entry{node: configWriter, sequence: c.configSequence}
	}
	return entry{node: s.node, incarnation: s.incarnation, sequence: c.sequence}
}

// writeBatch writes a batch of changes to the log. For a shared log it retries after retriable errors. For a private
// log it retries only if there was no response, for example because the process was suspended. Any other error fails
// all changes of the batch. A retry omits the changes whose callers have given up. It is harmless if a failed attempt
// was in fact written, because duplicate entries are ignored.
func (s *Store) writeBatch(batch []*change) {
	for len(batch) > 0 {
		values := make([][]byte, len(batch))
		for i, c := range batch {
			values[i] = c.entry
		}
		err := s.log.append(s.ctx, values)
		if s.ctx.Err() != nil {
			return
		}
		if err == nil {
			s.health.recordSuccess(opWrite)
			return
		}
		privateLogRefused := s.log.remote == nil && !isUnanswered(err)
		if !isRetriable(err) || privateLogRefused {
			for _, c := range batch {
				s.complete(c.sequence, err)
			}
			return
		}
		s.health.recordFailure(opWrite, err)
		sleep(s.ctx, retryBackoff)
		batch = slices.DeleteFunc(batch, func(c *change) bool {
			if err := c.ctx.Err(); err != nil {
				s.complete(c.sequence, err)
			}
			return !s.isPending(c)
		})
	}
}

// isPending reports whether a change still awaits its result.
func (s *Store) isPending(c *change) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending[c.sequence] == c
}

// collectBatch returns c together with the changes that are already waiting in the queue. It stops at maxBatchChanges,
// or once another change of the maximum size might no longer fit into maxBatchBytes.
func (s *Store) collectBatch(c *change) []*change {
	batch := []*change{c}
	size := len(c.encoded)
	for len(batch) < maxBatchChanges && size < maxBatchBytes-maxEntryBytes-batchHeaderReserve {
		select {
		case c := <-s.queue:
			batch = append(batch, c)
			size += len(c.encoded)
		default:
			return batch
		}
	}
	return batch
}

// addPending adds a batch of changes to s.pending, so that their results can be delivered. If the store has stopped, it
// fails them instead and returns false.
func (s *Store) addPending(batch []*change) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range batch {
		if s.err != nil {
			c.result <- s.err
			continue
		}
		s.pending[c.sequence] = c
	}
	return s.err == nil
}

// complete delivers the result of the pending change with this sequence number, if there is one.
func (s *Store) complete(sequence uint64, result error) {
	s.mu.Lock()
	c := s.pending[sequence]
	delete(s.pending, sequence)
	s.mu.Unlock()
	if c != nil {
		c.result <- result
	}
}

// applyLoop reads and applies the log until the store stops. After each fetch it publishes one new image for all
// fetched entries, starts a snapshot if one is due, and delivers the results of this store's own changes. An error that
// retrying cannot fix stops the store.
func (s *Store) applyLoop() {
	defer s.panics.Stop()
	for {
		records, end, err := s.log.poll(s.ctx, s.Image().offset)
		if s.ctx.Err() != nil {
			return
		}
		if err != nil {
			if err = s.handleReadError(err); err != nil {
				s.fail(err)
				return
			}
			continue
		}
		results, err := s.applyAll(records)
		s.health.recordRead(end)
		s.maybeSnapshot()
		for sequence, result := range results {
			s.complete(sequence, result)
		}
		if err != nil {
			s.fail(err)
			return
		}
	}
}

// handleReadError handles a failed read of the log. If the read should be retried, it returns nil, after a backoff or
// after reloading from a snapshot. Otherwise it returns the error that stops the store.
func (s *Store) handleReadError(err error) error {
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return s.handleOffsetOutOfRange()
	case errors.As(err, new(permanentError)), s.log.remote == nil && !isUnanswered(err):
		return err
	}
	s.health.recordFailure(opRead, err)
	sleep(s.ctx, retryBackoff)
	return nil
}

// handleOffsetOutOfRange handles a log that lacks the store's next entry. If the log was truncated past that entry, it
// reloads from a snapshot. If the log ends before that entry, it returns an error.
func (s *Store) handleOffsetOutOfRange() error {
	next := s.Image().offset
	start, err := s.log.kafka.listOffset(s.ctx, s.log.topic, earliestOffset)
	if err != nil {
		return s.handleReadError(err)
	}
	end, err := s.log.endOffset(s.ctx)
	if err != nil {
		return s.handleReadError(err)
	}
	switch {
	case next > end:
		return fmt.Errorf("metadata log ends at %d, but this broker has applied %d entries: entries were lost, or the log was replaced", end, next)
	case next >= start: // the offset is in range again, so the error was transient
		sleep(s.ctx, retryBackoff)
		return nil
	}
	if err := s.reload(s.ctx); err != nil {
		return s.handleReadError(err)
	}
	return nil
}

// applyAll applies log records and publishes the new image. It returns the results of this store's own changes, keyed
// by sequence number. After an error, the image and the results cover the records before the failed one.
func (s *Store) applyAll(records []*kgo.Record) (results map[uint64]error, err error) {
	if len(records) == 0 {
		return nil, nil
	}
	results = make(map[uint64]error, len(records))
	b := newImageBuilder(s.Image(), s.acls)
	defer func() {
		err = errors.Join(err, s.publish(b))
	}()
	for _, r := range records {
		e, repeated, rejected, err := b.applyAt(r.Offset, r.Value)
		switch {
		case err != nil:
			return results, err
		case e.node == configWriter:
			s.addConfigResults(results, r.Value, repeated, rejected)
		case e.node != s.node || e.incarnation != s.incarnation: // another process wrote the entry
		case repeated:
			// The entry is a duplicate, or a newer process has written with this node's ID. For a duplicate, the result
			// of the first copy counts. If that result was delivered after an earlier fetch, the change is no longer
			// pending, so ErrSuperseded reaches no caller.
			if _, ok := results[e.sequence]; !ok {
				results[e.sequence] = ErrSuperseded
			}
		case rejected != nil:
			results[e.sequence] = rejected
		default:
			results[e.sequence] = nil
		}
	}
	return results, nil
}

// publish makes the builder's state the latest image, and notifies the callbacks and waiters. It returns an error if the
// broker does not support the image's metadata.version.
func (s *Store) publish(b *imageBuilder) error {
	image := b.image()
	s.image.Store(image)
	s.newImage.notify()
	if len(b.changedQuotas) > 0 {
		s.onQuotasChanged(image, slices.Collect(maps.Values(b.changedQuotas)))
	}
	s.onChanged(image)
	if m := s.member.Load(); m != nil {
		m.updateFenced()
	}
	if err := s.supported.check(s.node, image.Feature(MetadataVersion)); err != nil {
		return permanentError{fmt.Errorf("metadata log: %w", err)}
	}
	return nil
}

// applyAt decodes and applies the entry at offset, which must be the builder's next offset. It returns the entry and
// the results of [imageBuilder.apply]. The error is permanent, and means that the offset is wrong or the entry cannot
// be decoded.
func (b *imageBuilder) applyAt(
	offset int64, value []byte,
) (e *entry, repeated bool, rejected *RejectedError, err error) {
	if offset != b.offset {
		return nil, false, nil, permanentError{
			fmt.Errorf("metadata log has no entry %d: the next one is %d", b.offset, offset),
		}
	}
	if e, err = decodeEntry(value); err != nil {
		return nil, false, nil, permanentError{fmt.Errorf("metadata entry %d: %w", offset, err)}
	}
	repeated, rejected = b.apply(e)
	b.offset++
	b.bytesSinceSnapshot += int64(len(value))
	return e, repeated, rejected, nil
}

// fail stops the store because of err, and closes the channel of [Store.Failed].
func (s *Store) fail(err error) {
	s.logger.Error("stopped applying metadata", slog.Any("error", err))
	s.terminate(err)
	close(s.failed)
}

// terminate stops the store, and fails all pending and future changes. The error of the first call is kept.
func (s *Store) terminate(err error) {
	s.mu.Lock()
	if s.err == nil {
		s.err = err
	}
	for sequence, c := range s.pending {
		c.result <- s.err
		delete(s.pending, sequence)
	}
	s.mu.Unlock()
	s.cancel()
}

// stopErr returns the error that stopped the store, or nil while the store is running.
func (s *Store) stopErr() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Failed returns a channel that is closed if the store fails, for example on an unknown record. [Store.Err] then
// returns the cause.
func (s *Store) Failed() <-chan struct{} { return s.failed }

// Err returns the error that stopped the store, or [ErrClosed] after Close. It returns nil while the store is running.
func (s *Store) Err() error { return s.stopErr() }

// Close stops the store. Acknowledged changes are durable even without a call of Close.
func (s *Store) Close() error { return s.close() }
