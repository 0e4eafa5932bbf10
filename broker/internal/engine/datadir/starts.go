package datadir

import (
	"encoding/base64"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
)

// PartitionID names a partition by its topic's ID, so that a recreated topic inherits nothing.
type PartitionID struct {
	Topic     [16]byte
	Partition int32
}

// Start is the log start offset of a partition.
type Start struct {
	PartitionID

	Offset int64
	// the leader epoch when Offset was set; kept so that the epoch does not decrease after a restart with an empty log
	Epoch int32
}

// Starts holds the log start offsets that are above 0, and saves them to a file. The zero value has no file and keeps
// them in memory only. It is safe for concurrent use.
type Starts struct {
	file        string
	raiseMu     sync.Mutex
	byPartition atomic.Pointer[map[PartitionID]Start]
}

type savedStarts struct {
	Version int          `json:"version"`
	Starts  []savedStart `json:"starts"`
}

type savedStart struct {
	Topic     topicID `json:"topic_id"`
	Partition int32   `json:"partition"`
	Offset    int64   `json:"offset"`
	Epoch     int32   `json:"epoch"`
}

// topicID is a topic ID that is encoded in base64, as in kfake's files.
type topicID [16]byte

func (t *topicID) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, t[:]), nil
}

func (t *topicID) UnmarshalText(text []byte) error {
	raw, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil || len(raw) != len(t) {
		return fmt.Errorf("%q is not a topic ID", text)
	}
	copy(t[:], raw)
	return nil
}

// readStarts loads the log start offsets from a file, to which the result also saves later changes. A missing file
// counts as empty.
func readStarts(file string) (*Starts, error) {
	var saved savedStarts
	if err := ReadJSON(file, &saved); err != nil {
		return nil, err
	}
	byPartition := map[PartitionID]Start{}
	for _, s := range saved.Starts {
		id := PartitionID{s.Topic, s.Partition}
		byPartition[id] = Start{id, s.Offset, s.Epoch}
	}
	s := &Starts{file: file}
	s.byPartition.Store(&byPartition)
	return s, nil
}

// All returns the offsets by partition. The map must not be changed.
func (s *Starts) All() map[PartitionID]Start {
	if all := s.byPartition.Load(); all != nil {
		return *all
	}
	return nil
}

// Raise stores each of the given offsets that is higher than the partition's stored one, and drops the offsets of
// topics for which topicExists returns false. If that changes anything, it first saves the result durably, provided
// that s has a file.
func (s *Starts) Raise(starts []Start, topicExists func(topic [16]byte) bool) error {
	s.raiseMu.Lock()
	defer s.raiseMu.Unlock()
	updated := map[PartitionID]Start{}
	maps.Copy(updated, s.All())
	for _, start := range starts {
		if start.Offset > updated[start.PartitionID].Offset {
			updated[start.PartitionID] = start
		}
	}
	maps.DeleteFunc(updated, func(id PartitionID, _ Start) bool { return !topicExists(id.Topic) })
	if maps.Equal(updated, s.All()) {
		return nil
	}
	saved := savedStarts{Version: formatVersion}
	for _, start := range updated {
		saved.Starts = append(saved.Starts, savedStart{start.Topic, start.Partition, start.Offset, start.Epoch})
	}
	if err := WriteJSON(s.file, &saved); err != nil {
		return err
	}
	s.byPartition.Store(&updated)
	return nil
}
