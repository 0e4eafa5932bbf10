package datadir

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"sync"
)

// ShareStart is the start offset of a share group in a partition: the first record that is not acknowledged.
type ShareStart struct {
	Topic     [16]byte `json:"topic"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
}

// ShareStarts saves the start offsets of share groups, which kfake saves only at a clean stop. Without them, a group
// would begin again at the end of each log after a kill, and skip records. It is safe for concurrent use.
type ShareStarts struct {
	mu      sync.Mutex
	log     mapLog
	byGroup map[string][]ShareStart // as in the file
}

// Update saves the start offsets that the read function returns for a group, if they have changed. Calls of read do not
// overlap, so older offsets never replace newer ones.
func (s *ShareStarts) Update(group string, read func() ([]ShareStart, error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	starts, err := read()
	if err != nil {
		return err
	}
	slices.SortFunc(starts, func(a, b ShareStart) int {
		return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	})
	saved := s.byGroup[group]
	if slices.Equal(starts, saved) {
		return nil
	}
	s.set(group, starts)
	if err = s.log.save(map[string][]ShareStart{group: starts}, s.byGroup); err != nil {
		s.set(group, saved)
	}
	return err
}

// Has reports whether a group has saved start offsets.
func (s *ShareStarts) Has(group string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byGroup[group]) > 0
}

func (s *ShareStarts) set(group string, starts []ShareStart) {
	s.byGroup[group] = starts
	if len(starts) == 0 {
		delete(s.byGroup, group)
	}
}

// shareGroupsKey is the key of the share groups in kfake's session file.
const shareGroupsKey = "shareGroups"

// sessionShareGroup is a share group in kfake's session file, without its members and the states of its records.
type sessionShareGroup struct {
	Partitions map[string]map[int32]sessionSharePartition `json:"partitions"` // by topic and partition
}

type sessionSharePartition struct {
	Start int64 `json:"spso"`
}

// readShareStarts reconciles the saved start offsets with kfake's session file. That file exists from a clean stop until
// kfake has loaded it, and is then the newer one. Otherwise it is written from the saved offsets.
func (d *Dir) readShareStarts(partitions []*partition, durable bool) error {
	s := &ShareStarts{log: mapLog{path: d.file(shareStartsFile), durable: durable}, byGroup: map[string][]ShareStart{}}
	d.ShareStarts = s
	var session map[string]json.RawMessage
	if ReadJSON(d.file(sessionFile), &session) == nil && session != nil {
		return s.adopt(session[shareGroupsKey], partitions)
	}
	err := s.log.read(&s.byGroup)
	maps.DeleteFunc(s.byGroup, func(_ string, starts []ShareStart) bool { return len(starts) == 0 })
	if err != nil || len(s.byGroup) == 0 {
		return err
	}
	return WriteJSON(d.file(sessionFile), map[string]any{shareGroupsKey: s.sessionGroups(partitions)})
}

// adopt replaces the saved start offsets with those of the session file's share groups.
func (s *ShareStarts) adopt(sessionGroups json.RawMessage, partitions []*partition) error {
	var groups map[string]sessionShareGroup
	if json.Unmarshal(sessionGroups, &groups) != nil {
		return removeIfExists(s.log.path) // the session has no share groups
	}
	for name, group := range groups {
		for _, p := range partitions {
			if state, ok := group.Partitions[p.topic][p.id.Partition]; ok {
				s.byGroup[name] = append(s.byGroup[name], ShareStart{p.id.Topic, p.id.Partition, state.Start})
			}
		}
	}
	return s.log.replace(s.byGroup)
}

// sessionGroups returns the saved start offsets in the form of the session file, without those of deleted topics.
func (s *ShareStarts) sessionGroups(partitions []*partition) map[string]sessionShareGroup {
	byID := map[PartitionID]*partition{}
	for _, p := range partitions {
		byID[p.id] = p
	}
	groups := map[string]sessionShareGroup{}
	for name, starts := range s.byGroup {
		topics := map[string]map[int32]sessionSharePartition{}
		for _, start := range starts {
			p := byID[PartitionID{start.Topic, start.Partition}]
			if p == nil {
				continue
			}
			if topics[p.topic] == nil {
				topics[p.topic] = map[int32]sessionSharePartition{}
			}
			offset := start.Offset
			if len(p.segments) > 0 { // a power failure may have cut off the end of the log
				offset = min(offset, p.state.HighWatermark)
			}
			topics[p.topic][start.Partition] = sessionSharePartition{offset}
		}
		if len(topics) > 0 {
			groups[name] = sessionShareGroup{topics}
		}
	}
	return groups
}
