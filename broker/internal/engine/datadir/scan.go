package datadir

import (
	"bufio"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
)

// scanner rebuilds the state of one partition from its batches.
type scanner struct {
	*partition

	windows  map[int64]*Window      // by producer ID
	openTxns map[int64]int64        // the first offset of each open transaction, by producer ID
	commits  map[int64]commitMarker // the last commit marker, by producer ID
}

// commitMarker holds the producer epoch and the timestamp of a commit marker, which identify the transaction that it
// ended.
type commitMarker struct {
	epoch  int16
	millis int64
}

// scan reads all batches of a partition, with r as a reusable read buffer, and rebuilds p.state and p.segments. It
// truncates each segment at its first damaged batch, as kfake would, and completes the segment's index.
func (p *partition) scan(r *bufio.Reader, log *slog.Logger) (*scanner, error) {
	s := &scanner{
		partition: p, windows: map[int64]*Window{}, openTxns: map[int64]int64{}, commits: map[int64]commitMarker{},
	}
	p.scanned = true
	p.state.HighWatermark, p.state.LastStableOffset = 0, 0
	p.state.AbortedTxns = nil
	segmentsOnDisk := p.segments
	p.segments = nil
	for _, seg := range segmentsOnDisk {
		file := p.file(seg, segmentSuffix)
		validSize, err := s.scanSegment(r, seg)
		if err == nil && validSize < seg.Size {
			log.Warn("truncating a segment at an incomplete or corrupt batch",
				slog.String("file", file), slog.Int64("bytes_cut", seg.Size-validSize))
			err = os.Truncate(file, validSize)
		}
		if err != nil {
			return nil, err
		}
		p.addSegment(segment{seg.Base, validSize})
	}
	return s, nil
}

// scanSegment applies each intact batch at the beginning of a segment to the scanner's state, and returns their total
// size. It also gives the segment's index exactly one entry for each of these batches.
func (s *scanner) scanSegment(r *bufio.Reader, seg segment) (validSize int64, err error) {
	f, err := os.Open(s.file(seg, segmentSuffix))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	index, err := openIndex(s.file(seg, indexSuffix))
	if err != nil {
		return 0, err
	}
	r.Reset(f)
	var b []byte
	for seg.Size-validSize >= batch.HeaderSize {
		header, err := r.Peek(batch.HeaderSize)
		if err != nil {
			return 0, err
		}
		size := batch.Size(header)
		if size < batch.HeaderSize || size > seg.Size-validSize {
			break
		}
		b = slices.Grow(b[:0], int(size))[:size]
		if _, err := io.ReadFull(r, b); err != nil {
			return 0, err
		}
		if !batch.HasValidCRC(b) {
			break
		}
		validSize += size
		s.applyBatch(b)
		index.addBatch(b)
	}
	return validSize, index.complete()
}

// applyBatch updates the partition's offsets, transactions and producer windows with the next batch.
func (s *scanner) applyBatch(b []byte) {
	var header kmsg.RecordBatch
	_ = header.ReadFrom(b) // cannot fail, because the batch is known to be complete
	s.state.HighWatermark = batch.End(b)
	// This value is valid once the repair has ended every open transaction, which happens before the snapshot is saved.
	s.state.LastStableOffset = s.state.HighWatermark
	s.state.Epoch = max(s.state.Epoch, header.PartitionLeaderEpoch)
	pid := header.ProducerID
	txnFirstOffset, hasOpenTxn := s.openTxns[pid]
	switch {
	case pid < 0:
		return
	case header.Attributes&batch.AttrControl != 0:
		if batch.IsCommitMarker(&header) {
			s.commits[pid] = commitMarker{header.ProducerEpoch, header.MaxTimestamp}
		} else if hasOpenTxn {
			s.state.AbortedTxns = append(s.state.AbortedTxns, abortedTxn{pid, txnFirstOffset, header.FirstOffset})
		}
		delete(s.openTxns, pid)
		return
	case header.Attributes&batch.AttrTransactional != 0 && !hasOpenTxn:
		s.openTxns[pid] = header.FirstOffset
	}
	if s.windows[pid] == nil {
		s.windows[pid] = &Window{PID: pid, Topic: s.topic, Partition: s.id.Partition}
	}
	s.windows[pid].Push(header.ProducerEpoch, header.FirstSequence, header.NumRecords, header.FirstOffset)
}

// appendMarker appends the marker that ends a producer's open transaction to the partition's last segment and its
// index, and updates the scanner's state.
func (s *scanner) appendMarker(pid int64, epoch int16, commit bool) error {
	b := batch.Marker(s.state.HighWatermark, s.state.Epoch, pid, epoch, commit)
	last := &s.segments[len(s.segments)-1]
	const synced, unsynced = true, false // a lost index entry is rebuilt by the next repair
	if err := writeInPlace(s.file(*last, segmentSuffix), os.O_APPEND, b, synced); err != nil {
		return err
	}
	last.Size += int64(len(b))
	s.applyBatch(b)
	return writeInPlace(s.file(*last, indexSuffix), os.O_APPEND, indexEntry(b), unsynced)
}
