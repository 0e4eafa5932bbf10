package metadata

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// A snapshot is an image that is stored in the snapshot topic, as several parts followed by an end marker. Each of them
// is one Kafka record:
//
//	part     = format(0) kind(0) id partIndex recordCount record…
//	end      = format(0) kind(1) id partCount featureEpoch markCount mark… previous bytesSinceSnapshot
//	id       = node incarnation attempt offset
//	mark     = node incarnation sequence
//	previous = offset firstPart bytes
//
// The "id" is a snapshotID, each "mark" is a node's writerMark, and "previous" is the snapshotMark of the snapshot
// before this one. The records of a part are encoded as in a log entry. A snapshot is ignored if its end marker or any
// part is missing.
const (
	snapshotFormat = 0
	snapshotPart   = 0
	snapshotEnd    = 1
)

// A part ends once it has reached partSize bytes. Parts are produced in batches of about batchSize bytes.
const (
	partSize  = 1 << 20
	batchSize = 4 << 20
)

// snapshotThresholds sets how much the log may grow after a snapshot before the next one is taken. Reaching either
// threshold is enough.
type snapshotThresholds struct {
	entries int64
	bytes   int64 // if the last snapshot is larger than this, its size is the threshold instead
}

// snapshotMark describes the last snapshot that was announced in the log.
type snapshotMark struct {
	offset    int64 // offset of the first log entry that the snapshot does not cover
	firstPart int64 // offset of its first part in the snapshot topic
	bytes     int64
}

// snapshotTaken announces in the log that a snapshot is complete. Its writer may then delete older snapshots, and the
// log entries before the previous snapshot. It is therefore rejected unless it is newer than the last announced
// snapshot. Otherwise one broker could delete parts of a snapshot that another relies on.
type snapshotTaken struct {
	Offset, FirstPart, Bytes int64
}

// checkSnapshot rejects the announcement of a snapshot unless, compared with the last announced snapshot, it covers
// more of the log and does not start earlier in the snapshot topic.
func (b *imageBuilder) checkSnapshot(r snapshotTaken) *RejectedError {
	if r.Offset > b.snapshot.offset && r.FirstPart >= b.snapshot.firstPart {
		return nil
	}
	return &RejectedError{
		Record: r, Detail: fmt.Sprintf("a snapshot at entry %d already exists", b.snapshot.offset), Err: ErrInvalid,
	}
}

// putSnapshot records r as the last announced snapshot, and resets the count of log bytes since the last snapshot.
func (b *imageBuilder) putSnapshot(r snapshotTaken) {
	if b.keepUndo {
		snapshot, size := b.snapshot, b.bytesSinceSnapshot
		b.undo = append(b.undo, func() { b.snapshot, b.bytesSinceSnapshot = snapshot, size })
	}
	b.snapshot = snapshotMark{offset: r.Offset, firstPart: r.FirstPart, bytes: r.Bytes}
	b.bytesSinceSnapshot = 0
}

// snapshotID identifies one attempt to write a snapshot.
type snapshotID struct {
	node        int32
	incarnation int64
	attempt     uint64
	offset      int64
}

func (w *writer) snapshotHeader(kind byte, id snapshotID) {
	w.buf = append(w.buf, snapshotFormat, kind)
	w.varint(int64(id.node))
	w.varint(id.incarnation)
	w.uvarint(id.attempt)
	w.varint(id.offset)
}

// maybeSnapshot starts a snapshot in the background if one is due and this broker is responsible for it. It must run on
// the goroutine of applyLoop, so that the image and the ACLs are from the same offset.
func (s *Store) maybeSnapshot() {
	image := s.Image()
	entriesSinceSnapshot := image.offset - image.snapshot.offset
	bytesThreshold := max(s.thresholds.bytes, image.snapshot.bytes)
	if entriesSinceSnapshot < s.thresholds.entries && image.bytesSinceSnapshot < bytesThreshold {
		return
	}
	if !s.isSnapshotWriter(image) || !s.snapshotting.CompareAndSwap(false, true) {
		return
	}
	if time.Now().Before(s.nextSnapshot) {
		s.snapshotting.Store(false)
		return
	}
	s.snapshotNumber++
	id := snapshotID{node: s.node, incarnation: s.incarnation, attempt: s.snapshotNumber, offset: image.offset}
	bindings := s.acls.Select(acl.AnyFilter())
	s.workers.Go(func() {
		defer s.panics.Stop()
		defer s.snapshotting.Store(false)
		start := time.Now()
		err := s.takeSnapshot(s.ctx, id, image, bindings)
		var rejected *RejectedError
		switch {
		case s.ctx.Err() != nil: // the store is stopping
		case errors.As(err, &rejected): // another broker has announced a snapshot that is at least as new
		case err != nil:
			s.nextSnapshot = time.Now().Add(snapshotRetryBackoff)
			s.logger.Warn("snapshot of the metadata log failed",
				slog.Int64("offset", id.offset), slog.Any("error", err))
		default:
			s.logger.Info("took snapshot of the metadata log",
				slog.Int64("offset", id.offset), slog.Duration("took", time.Since(start)))
		}
	})
}

// snapshotRetryBackoff is the minimum wait after a failed snapshot.
const snapshotRetryBackoff = 10 * time.Second

// isSnapshotWriter reports whether this process is responsible for snapshots. They are the job of the unfenced broker
// with the lowest ID (the first in Image.Brokers) or, if no broker is registered, of every store. The incarnation must
// match too: if a second process with the same node ID wrote to the log, the registered broker's later changes would be
// ignored as outdated.
func (s *Store) isSnapshotWriter(image *Image) bool {
	brokers := image.Brokers()
	for _, b := range brokers {
		if !b.Fenced {
			m := s.member.Load()
			return m != nil && b.ID == s.node && b.Incarnation == m.incarnation && !s.Fenced()
		}
	}
	return len(brokers) == 0 // a standalone broker, or no broker has joined yet
}

// takeSnapshot writes a snapshot, announces it in the log, and then truncates the log and the snapshot topic. It is
// safe to interrupt at any point: an incomplete snapshot is ignored, and the next snapshot does the truncation.
func (s *Store) takeSnapshot(ctx context.Context, id snapshotID, image *Image, bindings []acl.Binding) error {
	w := snapshotWriter{ctx: ctx, log: s.log, id: id, firstPart: -1}
	for r := range image.records() {
		w.add(r)
	}
	for _, binding := range bindings {
		w.add(AddACL{Binding: binding})
	}
	w.endPart()
	w.flush()
	s.onSnapshotStage("parts written")
	w.addEndMarker(image)
	w.flush()
	if w.err != nil {
		return w.err
	}
	s.onSnapshotStage("end written")
	if err := s.Append(ctx, snapshotTaken{Offset: id.offset, FirstPart: w.firstPart, Bytes: w.size}); err != nil {
		return err
	}
	s.onSnapshotStage("log told")
	// Keep the entries since the previous snapshot. Brokers that are slightly behind need them, and an empty topic
	// could restart at offset 0, as it does in kfake after a restart.
	if err := s.log.kafka.deleteBefore(ctx, s.log.topic, image.snapshot.offset); err != nil {
		return err
	}
	s.onSnapshotStage("log shortened")
	return s.log.kafka.deleteBefore(ctx, s.log.snapshotTopic(), w.firstPart)
}

// snapshotWriter writes a snapshot part by part. After the first error, which it keeps in err, it produces nothing
// more.
type snapshotWriter struct {
	ctx       context.Context
	log       *topicLog
	id        snapshotID
	firstPart int64 // offset of the first part; -1 until it is written
	size      int64 // bytes written so far
	parts     uint64
	err       error

	body        writer // encoded records of the current part
	count       uint64
	scratch     writer // body of the record that is being encoded
	queued      [][]byte
	queuedBytes int // total size of queued
}

// add encodes a record into the current part, and ends the part once it has reached partSize bytes.
func (w *snapshotWriter) add(r Record) {
	if w.err != nil {
		return
	}
	appendFramedRecord(&w.body, &w.scratch, r)
	w.count++
	if len(w.body.buf) >= partSize {
		w.endPart()
	}
}

// endPart queues the current part, unless it is empty.
func (w *snapshotWriter) endPart() {
	if w.count == 0 {
		return
	}
	var value writer
	const headerRoom = 64
	value.buf = make([]byte, 0, len(w.body.buf)+headerRoom)
	value.snapshotHeader(snapshotPart, w.id)
	value.uvarint(w.parts)
	value.uvarint(w.count)
	value.buf = append(value.buf, w.body.buf...)
	w.parts++
	w.body.buf, w.count = w.body.buf[:0], 0
	w.enqueue(value.buf)
}

// addEndMarker queues the end marker of the snapshot. Besides the number of parts, the marker holds the state of the
// image that no record describes.
func (w *snapshotWriter) addEndMarker(image *Image) {
	var value writer
	value.snapshotHeader(snapshotEnd, w.id)
	value.uvarint(w.parts)
	value.varint(image.featureEpoch)
	value.uvarint(uint64(len(image.writers)))
	for node, mark := range image.writers {
		value.varint(int64(node))
		value.varint(mark.incarnation)
		value.uvarint(mark.sequence)
	}
	value.varint(image.snapshot.offset)
	value.varint(image.snapshot.firstPart)
	value.varint(image.snapshot.bytes)
	value.varint(image.bytesSinceSnapshot)
	w.enqueue(value.buf)
}

// enqueue queues the value of one Kafka record, and flushes the queue once it holds batchSize bytes.
func (w *snapshotWriter) enqueue(value []byte) {
	w.queued = append(w.queued, value)
	w.queuedBytes += len(value)
	if w.queuedBytes >= batchSize {
		w.flush()
	}
}

// flush produces the queued values. For a shared log, which may be unreachable for a while, it retries after retriable
// errors.
func (w *snapshotWriter) flush() {
	for w.err == nil && len(w.queued) > 0 {
		baseOffset, err := w.log.kafka.produce(w.ctx, w.log.snapshotTopic(), w.queued, produceTimeout)
		switch {
		case err == nil:
			if w.firstPart < 0 {
				w.firstPart = baseOffset
			}
			w.size += int64(w.queuedBytes)
			w.queued, w.queuedBytes = w.queued[:0], 0
		case w.ctx.Err() != nil || w.log.remote == nil || !isRetriable(err):
			w.err = err
		default:
			sleep(w.ctx, retryBackoff)
		}
	}
}

// snapshot is a complete snapshot that was read from the snapshot topic.
type snapshot struct {
	snapshotID

	parts              [][]byte // each part holds a record count and the encoded records
	featureEpoch       int64
	writers            map[int32]writerMark
	previous           snapshotMark
	bytesSinceSnapshot int64
}

// snapshotReader finds the newest complete snapshot among the records of the snapshot topic.
type snapshotReader struct {
	pending map[int32]*pendingSnapshot // keyed by node; a node's later attempt replaces its earlier, abandoned one
	newest  *snapshot
}

// pendingSnapshot collects the parts of a snapshot whose end marker has not been read yet.
type pendingSnapshot struct {
	snapshotID

	parts map[uint64][]byte
}

// latestSnapshot returns the newest complete snapshot, or nil if there is none.
func (l *topicLog) latestSnapshot(ctx context.Context) (*snapshot, error) {
	for {
		s, err := l.readSnapshots(ctx)
		if l.remote != nil && errors.Is(err, kerr.OffsetOutOfRange) && ctx.Err() == nil {
			continue // another broker has just taken a snapshot and deleted the records that were being read
		}
		return s, err
	}
}

// readSnapshots reads the whole snapshot topic once, and returns the newest complete snapshot, or nil if there is none.
func (l *topicLog) readSnapshots(ctx context.Context) (*snapshot, error) {
	offset, err := l.kafka.listOffset(ctx, l.snapshotTopic(), earliestOffset)
	if err != nil {
		return nil, err
	}
	end, err := l.kafka.listOffset(ctx, l.snapshotTopic(), latestOffset)
	if err != nil {
		return nil, err
	}
	collector := snapshotReader{pending: map[int32]*pendingSnapshot{}}
	for offset < end {
		records, _, err := l.kafka.fetch(ctx, l.snapshotTopic(), offset, pollWait)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			offset = r.Offset + 1
			if err := collector.add(r.Value); err != nil {
				return nil, permanentError{fmt.Errorf("metadata snapshot record %d: %w", r.Offset, err)}
			}
		}
	}
	return collector.newest, nil
}

// add processes one record of the snapshot topic. It keeps a part until the end marker of its snapshot arrives. At an
// end marker, the snapshot replaces s.newest if it has all its parts and is newer.
func (s *snapshotReader) add(value []byte) error {
	r := reader{buf: value}
	format, kind := r.byte(), r.byte()
	id := snapshotID{node: r.int32(), incarnation: r.varint(), attempt: r.uvarint(), offset: r.varint()}
	switch {
	case r.failed:
		return errMalformed
	case format != snapshotFormat || kind != snapshotPart && kind != snapshotEnd:
		return fmt.Errorf("%w: snapshot format %d, kind %d", ErrUnknownRecord, format, kind)
	}
	pending := s.pending[id.node]
	if pending == nil || pending.snapshotID != id {
		pending = &pendingSnapshot{snapshotID: id, parts: map[uint64][]byte{}}
		s.pending[id.node] = pending
	}
	index := r.uvarint() // a part's index or, in an end marker, the number of parts
	if kind == snapshotPart {
		pending.parts[index] = r.buf
		return nil
	}
	delete(s.pending, id.node)
	incomplete := uint64(len(pending.parts)) != index
	outdated := s.newest != nil && s.newest.offset >= id.offset
	if incomplete || outdated {
		return nil
	}
	found := &snapshot{snapshotID: id, featureEpoch: r.varint(), writers: map[int32]writerMark{}}
	for i := range index {
		part, ok := pending.parts[i]
		if !ok {
			return nil
		}
		found.parts = append(found.parts, part)
	}
	for n := r.uvarint(); n > 0 && !r.failed; n-- {
		node := r.int32()
		found.writers[node] = writerMark{incarnation: r.varint(), sequence: r.uvarint()}
	}
	found.previous = snapshotMark{offset: r.varint(), firstPart: r.varint(), bytes: r.varint()}
	found.bytesSinceSnapshot = r.varint()
	if r.failed || len(r.buf) > 0 {
		return errMalformed
	}
	s.newest = found
	return nil
}

// restore loads a snapshot into an empty builder. It does not modify the ACL index, but passes the ACLs of each part to
// addACLs, which must not keep the slice.
func (b *imageBuilder) restore(s *snapshot, addACLs func([]acl.Binding)) error {
	var bindings []acl.Binding
	var scratch writer
	for n, part := range s.parts {
		records, err := decodeRecords(part)
		if err != nil {
			return permanentError{fmt.Errorf("metadata snapshot of entry %d, part %d: %w", s.offset, n, err)}
		}
		bindings = bindings[:0]
		for _, r := range records {
			switch r := r.(type) {
			case AddACL:
				bindings = append(bindings, r.Binding)
				b.aclDigest.add(recordDigest(&scratch, r))
			case RegisterBroker:
				b.putBroker(r.Broker) // unlike put, this keeps the recorded epoch and fenced state
			default:
				b.put(r)
			}
		}
		addACLs(bindings)
	}
	b.offset = s.offset
	b.featureEpoch = s.featureEpoch
	b.writers = s.writers
	b.snapshot = s.previous
	b.bytesSinceSnapshot = s.bytesSinceSnapshot
	return nil
}

// reload replaces the image with the newest snapshot. It is needed when the log has been truncated past the store's
// next entry.
func (s *Store) reload(ctx context.Context) error {
	nextOffset := s.Image().offset
	snapshot, err := s.log.latestSnapshot(ctx)
	if err != nil {
		return err
	}
	if snapshot == nil || snapshot.offset <= nextOffset {
		return truncatedLogError(nextOffset)
	}
	b := newImageBuilder(emptyImage(), s.acls)
	wanted := map[acl.Binding]struct{}{}
	err = b.restore(snapshot, func(bindings []acl.Binding) {
		for _, binding := range bindings {
			wanted[binding] = struct{}{}
		}
	})
	if err != nil {
		return err
	}
	s.replaceACLs(wanted)
	s.logger.Warn("reloaded metadata from a snapshot because the log was truncated",
		slog.Int64("from", nextOffset), slog.Int64("to", snapshot.offset))
	for identity, q := range s.Image().quotas.all() { // the snapshot may lack these
		b.changedQuotas[identity] = q.Entity
	}
	err = s.publish(b)
	s.failSkippedChanges(b.writers)
	return err
}

// truncatedLogError returns the error for a log that no longer has the entry at the given offset. The error is
// retriable, because another broker may just have taken a snapshot that covers the entry.
func truncatedLogError(from int64) error {
	return fmt.Errorf("metadata log no longer has entry %d, and no snapshot covers it", from)
}

// replaceACLs changes the index to hold exactly the wanted ACLs. Requests are authorized meanwhile, so the order
// matters. DENY ACLs are added first and removed last, so nothing is allowed that neither the old nor the new set
// allows. All additions precede the removals, so a resource that has ACLs in both sets is never without any. Otherwise
// allow.everyone.if.no.acl.found could open it to everyone.
func (s *Store) replaceACLs(wanted map[acl.Binding]struct{}) {
	var addAllow, addDeny, removeAllow, removeDeny []acl.Binding
	for binding := range wanted {
		if binding.Permission == acl.Allow {
			addAllow = append(addAllow, binding)
		} else {
			addDeny = append(addDeny, binding)
		}
	}
	for binding := range s.acls.All() {
		if _, ok := wanted[binding]; ok {
			continue
		}
		if binding.Permission == acl.Allow {
			removeAllow = append(removeAllow, binding)
		} else {
			removeDeny = append(removeDeny, binding)
		}
	}
	s.acls.Add(addDeny...)
	s.acls.Add(addAllow...)
	s.acls.Remove(removeAllow...)
	s.acls.Remove(removeDeny...)
}

// failSkippedChanges completes pending changes with ErrResultLost if the reloaded snapshot covers their entries, which
// this store will never read. lastInSnapshot identifies the last entry of each node that the snapshot covers.
func (s *Store) failSkippedChanges(lastInSnapshot map[int32]writerMark) {
	s.mu.Lock()
	var skipped []uint64
	for sequence, c := range s.pending {
		if e := s.entryHeader(c); lastInSnapshot[e.node].covers(e.incarnation, e.sequence) {
			skipped = append(skipped, sequence)
		}
	}
	s.mu.Unlock()
	for _, sequence := range skipped {
		s.complete(sequence, ErrResultLost)
	}
}
