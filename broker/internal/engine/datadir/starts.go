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
	Epoch  int32 // the leader epoch when Offset was set, which must not decrease even if no batch is left
}

// Starts holds the log start offsets above 0. The zero value keeps them in memory only. Safe for concurrent use.
type Starts struct {
	file   string
	saving sync.Mutex
	all    atomic.Pointer[map[PartitionID]Start]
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

func readStarts(file string) (*Starts, error) {
	var saved savedStarts
	if err := ReadJSON(file, &saved); err != nil {
		return nil, err
	}
	all := map[PartitionID]Start{}
	for _, s := range saved.Starts {
		id := PartitionID{s.Topic, s.Partition}
		all[id] = Start{id, s.Offset, s.Epoch}
	}
	s := &Starts{file: file}
	s.all.Store(&all)
	return s, nil
}

// All returns the offsets by partition. The map must not be changed.
func (s *Starts) All() map[PartitionID]Start {
	if all := s.all.Load(); all != nil {
		return *all
	}
	return nil
}

// Raise durably records each of starts that is higher than the stored offset, and drops the topics that no longer
// exist.
func (s *Starts) Raise(starts []Start, exists func(topic [16]byte) bool) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	all := map[PartitionID]Start{}
	maps.Copy(all, s.All())
	for _, start := range starts {
		if start.Offset > all[start.PartitionID].Offset {
			all[start.PartitionID] = start
		}
	}
	maps.DeleteFunc(all, func(id PartitionID, _ Start) bool { return !exists(id.Topic) })
	if maps.Equal(all, s.All()) {
		return nil
	}
	saved := savedStarts{Version: version}
	for _, start := range all {
		saved.Starts = append(saved.Starts, savedStart{start.Topic, start.Partition, start.Offset, start.Epoch})
	}
	if err := WriteJSON(s.file, &saved); err != nil {
		return err
	}
	s.all.Store(&all)
	return nil
}
