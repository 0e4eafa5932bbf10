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

	windows map[int64]*Window // by producer ID
	open    map[int64]int64   // the first offset of each open transaction, by producer ID
	commits map[int64]marker  // the last commit marker, by producer ID
}

// marker identifies the transaction that a commit marker ended.
type marker struct {
	epoch  int16
	millis int64
}

// scan reads all batches of a partition. It cuts a segment at its first damaged batch, as kfake would, and completes its index.
func (p *partition) scan(r *bufio.Reader, log *slog.Logger) (*scanner, error) {
	s := &scanner{partition: p, windows: map[int64]*Window{}, open: map[int64]int64{}, commits: map[int64]marker{}}
	p.scanned, p.state.HighWatermark, p.state.LastStableOffset, p.state.AbortedTxns = true, 0, 0, nil
	all := p.segments
	p.segments = nil
	for _, seg := range all {
		file := p.file(seg, segmentSuffix)
		whole, err := s.scanSegment(r, seg)
		if err == nil && whole < seg.Size {
			log.Warn("truncating a segment at an incomplete or corrupt batch", slog.String("file", file), slog.Int64("bytes_cut", seg.Size-whole))
			err = os.Truncate(file, whole)
		}
		if err != nil {
			return nil, err
		}
		p.add(segment{seg.Base, whole})
	}
	return s, nil
}

// scanSegment returns the size of the intact batches at the beginning of a segment.
func (s *scanner) scanSegment(r *bufio.Reader, seg segment) (whole int64, err error) {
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
	for seg.Size-whole >= batch.HeaderSize {
		header, err := r.Peek(batch.HeaderSize)
		if err != nil {
			return 0, err
		}
		size := batch.Size(header)
		if size < batch.HeaderSize || size > seg.Size-whole {
			break
		}
		b = slices.Grow(b[:0], int(size))[:size]
		if _, err := io.ReadFull(r, b); err != nil {
			return 0, err
		}
		if !batch.Intact(b) {
			break
		}
		whole += size
		s.note(b)
		index.note(b)
	}
	return whole, index.complete()
}

// note follows one batch.
func (s *scanner) note(b []byte) {
	var h kmsg.RecordBatch
	_ = h.ReadFrom(b) // its length was checked
	s.state.HighWatermark = batch.End(b)
	s.state.LastStableOffset = s.state.HighWatermark // every transaction is ended before the snapshot is saved
	s.state.Epoch = max(s.state.Epoch, h.PartitionLeaderEpoch)
	pid := h.ProducerID
	first, open := s.open[pid]
	switch {
	case pid < 0:
		return
	case h.Attributes&batch.AttrControl != 0:
		if batch.Commits(&h) {
			s.commits[pid] = marker{h.ProducerEpoch, h.MaxTimestamp}
		} else if open {
			s.state.AbortedTxns = append(s.state.AbortedTxns, abortedTxn{pid, first, h.FirstOffset})
		}
		delete(s.open, pid)
		return
	case h.Attributes&batch.AttrTransactional != 0 && !open:
		s.open[pid] = h.FirstOffset
	}
	if s.windows[pid] == nil {
		s.windows[pid] = &Window{PID: pid, Topic: s.topic, Part: s.id.Partition}
	}
	s.windows[pid].Push(h.ProducerEpoch, h.FirstSequence, h.NumRecords, h.FirstOffset)
}

// end appends the marker that ends a producer's open transaction.
func (s *scanner) end(pid int64, epoch int16, commit bool) error {
	b := batch.Marker(s.state.HighWatermark, s.state.Epoch, pid, epoch, commit)
	last := &s.segments[len(s.segments)-1]
	if err := write(s.file(*last, segmentSuffix), os.O_APPEND, b, true); err != nil {
		return err
	}
	last.Size += int64(len(b))
	s.note(b)
	return write(s.file(*last, indexSuffix), os.O_APPEND, indexEntry(b), false)
}
