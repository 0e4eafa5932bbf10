package datadir

import (
	"encoding/json"
	"sync"
	"time"
)

// DeletedGroups records when each group was deleted since the start, because kfake saves that only at a clean stop. It
// is safe for concurrent use.
type DeletedGroups struct {
	mu     sync.Mutex
	log    mapLog
	millis map[string]int64 // by group ID
}

// Add records that kfake has deleted the groups. A commit that begins after Add has returned has a later time.
func (g *DeletedGroups) Add(groups []string) error {
	now := time.Now().UnixMilli()
	nextMillisecond := time.After(time.Millisecond)
	g.mu.Lock()
	defer g.mu.Unlock()
	changed := map[string]int64{}
	for _, group := range groups {
		g.millis[group] = max(g.millis[group], now)
		changed[group] = g.millis[group]
	}
	err := g.log.save(changed, g.millis)
	<-nextMillisecond
	return err
}

// deleteOffsetsOfDeletedGroups appends a deletion to groups.log for each offset that was committed before its group was
// deleted. Such a group is then empty, and expires.
func (d *Dir) deleteOffsetsOfDeletedGroups() error {
	var deletedAt map[string]int64
	log := mapLog{path: d.file(deletedGroupsFile)}
	if err := log.read(&deletedAt); err != nil || len(deletedAt) == 0 {
		return err
	}
	entries, _, err := readStateLog(d.file(groupsFile))
	if err != nil {
		return err
	}
	committedAt := map[Offset]int64{} // the keys have only a group, a topic and a partition
	for _, data := range entries {
		var entry commitEntry
		if json.Unmarshal(data, &entry) == nil && entry.Type == "commit" {
			committedAt[Offset{Group: entry.Group, Topic: entry.Topic, Partition: entry.Partition}] = entry.At
		}
	}
	var deletions []any
	for key, millis := range committedAt {
		if deleted, ok := deletedAt[key.Group]; ok && millis <= deleted {
			deletions = append(deletions, commitEntry{Offset: key, Type: "delete"})
		}
	}
	return appendEntries(d.file(groupsFile), deletions)
}
