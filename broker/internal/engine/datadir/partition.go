package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// snapshot is the content of kfake's snapshot.json. kfake uses a snapshot only if the partition has segment files and
// the snapshot lists exactly those files.
type snapshot struct {
	Version          int          `json:"version"`
	HighWatermark    int64        `json:"high_watermark"`
	LastStableOffset int64        `json:"last_stable_offset"`
	LogStartOffset   int64        `json:"log_start_offset"`
	Epoch            int32        `json:"epoch"`
	LeaderNode       int32        `json:"leader_node"`
	CreatedAt        time.Time    `json:"created_at"`
	AbortedTxns      []abortedTxn `json:"aborted_txns,omitempty"`
	Segments         []segment    `json:"segments"`
}

type abortedTxn struct {
	ProducerID  int64 `json:"producer_id"`
	FirstOffset int64 `json:"first_offset"`
	LastOffset  int64 `json:"last_offset"` // the offset of the abort marker
}

type segment struct {
	Base int64 `json:"base_offset"`
	Size int64 `json:"size"`
}

// partition holds the snapshot and the segment list of one partition's directory.
type partition struct {
	id            PartitionID
	topic         string
	dir           string
	state         snapshot  // the snapshot as read from disk; the scan method updates it
	segments      []segment // the segment files that hold batches, ordered by base offset
	emptySegments []segment // the segment files of size 0
	scanned       bool
}

// readPartitions reads the snapshots and lists the segments of all partitions in topics.json.
func readPartitions(dir string) ([]*partition, error) {
	var saved struct {
		Topics []struct {
			Name       string  `json:"name"`
			ID         topicID `json:"id"`
			Partitions int32   `json:"partitions"`
		} `json:"topics"`
	}
	if err := ReadJSON(filepath.Join(dir, topicsFile), &saved); err != nil {
		return nil, err
	}
	var partitions []*partition
	for _, t := range saved.Topics {
		for index := range t.Partitions {
			name := fmt.Sprintf("%s-%d", url.PathEscape(t.Name), index)
			p := &partition{id: PartitionID{t.ID, index}, topic: t.Name, dir: filepath.Join(dir, "partitions", name)}
			if err := p.read(); err != nil {
				return nil, err
			}
			partitions = append(partitions, p)
		}
	}
	return partitions, nil
}

// read loads the partition's snapshot and lists its segment files. A missing directory counts as empty.
func (p *partition) read() error {
	if ReadJSON(filepath.Join(p.dir, snapshotFile), &p.state) != nil {
		// a corrupt snapshot is ignored: a scan of the segments recovers everything except the latest leader epoch
		p.state = snapshot{}
	}
	files, err := os.ReadDir(p.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, f := range files {
		name, isSegment := strings.CutSuffix(f.Name(), segmentSuffix)
		base, err := strconv.ParseInt(name, 10, 64)
		if !isSegment || err != nil {
			continue
		}
		info, err := f.Info()
		if err != nil {
			return err
		}
		p.addSegment(segment{base, info.Size()})
	}
	slices.SortFunc(p.segments, func(a, b segment) int { return cmp.Compare(a.Base, b.Base) })
	return nil
}

// addSegment adds s to p.emptySegments if its size is 0, and otherwise to p.segments.
func (p *partition) addSegment(s segment) {
	if s.Size == 0 {
		p.emptySegments = append(p.emptySegments, s)
	} else {
		p.segments = append(p.segments, s)
	}
}

// file returns the path of a segment's data or index file, depending on suffix.
func (p *partition) file(s segment, suffix string) string {
	return filepath.Join(p.dir, strconv.FormatInt(s.Base, 10)+suffix)
}

// changedSinceSnapshot reports whether batches were written or deleted since the snapshot.
func (p *partition) changedSinceSnapshot() bool {
	listed := slices.DeleteFunc(slices.Clone(p.state.Segments), func(s segment) bool { return s.Size == 0 })
	return !slices.Equal(listed, p.segments)
}

// save writes the snapshot from which kfake loads the partition, unless the snapshot is up to date or not needed. start
// is the partition's saved log start offset. save also removes empty segment files, and all segments if the log ends
// before start.Offset.
//
// The snapshot says that the log starts at the first segment, because kfake miscounts the size of a log that it loads
// with a later start offset. The engine deletes the records before start.Offset once kfake has loaded the log.
func (p *partition) save(start Start, log *slog.Logger) error {
	obsolete := p.emptySegments
	if len(p.segments) > 0 && p.state.HighWatermark < start.Offset {
		log.Warn("the end of a log was lost before it reached the disk; the log continues at its start offset",
			slog.String("topic", p.topic), slog.Int("partition", int(p.id.Partition)), slog.Int64("offset",
				start.Offset))
		obsolete = slices.Concat(p.emptySegments, p.segments)
		p.segments = nil
	}
	for _, seg := range obsolete {
		indexErr := removeIfExists(p.file(seg, indexSuffix))
		segmentErr := removeIfExists(p.file(seg, segmentSuffix))
		if err := errors.Join(indexErr, segmentErr); err != nil {
			return err
		}
	}
	updated := p.state
	updated.Version = formatVersion
	updated.Epoch = max(updated.Epoch, start.Epoch)
	updated.Segments = p.segments
	switch {
	case len(p.segments) > 0:
		updated.LogStartOffset = p.segments[0].Base
		if !p.scanned && updated.LogStartOffset == p.state.LogStartOffset {
			return nil
		}
	case start.Offset == 0: // an empty log that starts at 0 needs no snapshot
		return nil
	default: // the log is empty but starts above 0: create an empty segment, or kfake would begin again at offset 0
		updated.LogStartOffset, updated.LastStableOffset, updated.HighWatermark = start.Offset, start.Offset, start.Offset
		updated.Segments, updated.AbortedTxns = []segment{{Base: start.Offset}}, nil
		if err := os.MkdirAll(p.dir, 0o750); err != nil {
			return err
		}
		if err := writeInPlace(p.file(updated.Segments[0], segmentSuffix), os.O_TRUNC, nil, false); err != nil {
			return err
		}
	}
	raw, err := json.Marshal(updated)
	if err != nil {
		return err
	}
	// [WriteFile] is not used here because it syncs, which is slow for thousands of snapshots. A snapshot that a power
	// failure loses is rebuilt by the repair.
	file := filepath.Join(p.dir, snapshotFile)
	if err := writeInPlace(file+".tmp", os.O_TRUNC, raw, false); err != nil {
		return err
	}
	return os.Rename(file+".tmp", file)
}
