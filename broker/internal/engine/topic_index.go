package engine

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicIndex holds the name, ID and partition count of each topic. It is filled from the backend at startup, and
// updated by each CreateTopics, CreatePartitions and DeleteTopics request before the client gets the response. With an
// embedded backend, topics cannot change in any other way. With an upstream cluster, Metadata responses update it too.
// The zero value is empty, and it is safe for concurrent use.
type topicIndex struct {
	hidden func(string) bool // reports whether a topic is hidden from clients; may be nil; never changed

	mu              sync.RWMutex
	hiddenIDs       map[[16]byte]struct{}
	recentlyCreated map[string]time.Time // the creation time of topics that the upstream node may not list yet
	names           map[[16]byte]string
	ids             map[string][16]byte
	partitionCounts map[string]int
	totalPartitions int

	changes uint64 // incremented by putLocked and removeLocked whenever they change a visible topic
}

func (t *topicIndex) add(name string, id [16]byte, partitions int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.putLocked(name, id, partitions)
}

// putLocked adds or replaces a topic. For a hidden topic it records only the ID. The caller must hold t.mu.
func (t *topicIndex) putLocked(name string, id [16]byte, partitions int) {
	if t.hidden != nil && t.hidden(name) {
		if t.hiddenIDs == nil {
			t.hiddenIDs = map[[16]byte]struct{}{}
		}
		t.hiddenIDs[id] = struct{}{}
		return
	}
	if t.names == nil {
		t.names, t.ids, t.partitionCounts = map[[16]byte]string{}, map[string][16]byte{}, map[string]int{}
	}
	if old, ok := t.ids[name]; ok {
		delete(t.names, old)
	}
	t.names[id], t.ids[name] = name, id
	t.changes++
	t.totalPartitions += partitions - t.partitionCounts[name]
	t.partitionCounts[name] = partitions
}

// setPartitionCount updates the partition count of a known topic.
func (t *topicIndex) setPartitionCount(name string, partitions int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.partitionCounts[name]; ok {
		t.totalPartitions += partitions - t.partitionCounts[name]
		t.partitionCounts[name] = partitions
	}
}

// hasRoom reports whether the total number of partitions stays within limit if the given number is added. A limit of 0
// means no limit.
func (t *topicIndex) hasRoom(additional, limit int) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return limit == 0 || t.totalPartitions+additional <= limit
}

// partitionCount returns a topic's partition count, or 0 if the topic is unknown.
func (t *topicIndex) partitionCount(name string) int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.partitionCounts[name]
}

// collidingName returns an existing topic whose name differs from name only in dots and underscores, or "" if there is
// none.
func (t *topicIndex) collidingName(name string) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	normalized := strings.ReplaceAll(name, ".", "_")
	for existing := range t.ids {
		if existing != name && strings.ReplaceAll(existing, ".", "_") == normalized {
			return existing
		}
	}
	return ""
}

func (t *topicIndex) remove(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeLocked(name)
}

// removeLocked removes a topic. The caller must hold t.mu.
func (t *topicIndex) removeLocked(name string) {
	if _, exists := t.ids[name]; !exists {
		return
	}
	t.totalPartitions -= t.partitionCounts[name]
	t.changes++
	delete(t.partitionCounts, name)
	delete(t.names, t.ids[name])
	delete(t.ids, name)
}

// name returns the name of the topic with an ID, and whether the topic is known.
func (t *topicIndex) name(id [16]byte) (string, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	name, ok := t.names[id]
	return name, ok
}

func (t *topicIndex) allNames() []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Keys(t.ids))
}

// id returns the ID of the named topic, and whether the topic is known.
func (t *topicIndex) id(name string) ([16]byte, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	id, ok := t.ids[name]
	return id, ok
}

// creationGracePeriod is how long a new topic stays in the index although the upstream node does not list it yet.
const creationGracePeriod = 10 * time.Second

// addCreated adds a topic that was just created on the upstream cluster, and starts its grace period.
func (t *topicIndex) addCreated(name string, id [16]byte, partitions int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recentlyCreated == nil {
		t.recentlyCreated = map[string]time.Time{}
	}
	t.recentlyCreated[name] = time.Now()
	t.putLocked(name, id, partitions)
}

// merge adds or updates the topics of a Metadata response. It removes none.
func (t *topicIndex) merge(r *kmsg.MetadataResponse) {
	t.mu.RLock()
	upToDate := true
	for i := range r.Topics {
		upToDate = upToDate && t.isCurrent(&r.Topics[i])
	}
	t.mu.RUnlock()
	if upToDate {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range r.Topics {
		if topic := &r.Topics[i]; !t.isCurrent(topic) {
			t.putLocked(*topic.Topic, topic.TopicID, len(topic.Partitions))
		}
	}
}

// isHiddenID reports whether id is the ID of a hidden topic.
func (t *topicIndex) isHiddenID(id [16]byte) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	_, hidden := t.hiddenIDs[id]
	return hidden
}

// hasHidden reports whether the ID of any hidden topic is known.
func (t *topicIndex) hasHidden() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.hiddenIDs) > 0
}

// isCurrent reports whether merge can skip a topic of a Metadata response: the index has it with the same ID and at
// least as many partitions, its ID is known to be hidden, or the result has an error, no name or no ID. The caller must
// hold t.mu.
func (t *topicIndex) isCurrent(topic *kmsg.MetadataResponseTopic) bool {
	if topic.Topic == nil || topic.ErrorCode != 0 || topic.TopicID == ([16]byte{}) {
		return true
	}
	if _, hidden := t.hiddenIDs[topic.TopicID]; hidden {
		return true
	}
	id, exists := t.ids[*topic.Topic]
	return exists && id == topic.TopicID && t.partitionCounts[*topic.Topic] >= len(topic.Partitions)
}

// replaceAll updates the index from a Metadata response that lists all topics. It removes the topics that the response
// lacks, unless they were created within the last creationGracePeriod.
func (t *topicIndex) replaceAll(r *kmsg.MetadataResponse) {
	t.merge(r)
	listedTopics := make(map[string]bool, len(r.Topics))
	for i := range r.Topics {
		if r.Topics[i].Topic != nil {
			listedTopics[*r.Topics[i].Topic] = true
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, createdAt := range t.recentlyCreated {
		if listedTopics[name] || time.Since(createdAt) > creationGracePeriod {
			delete(t.recentlyCreated, name)
		}
	}
	for name := range t.ids {
		if _, recent := t.recentlyCreated[name]; !listedTopics[name] && !recent {
			t.removeLocked(name)
		}
	}
}
