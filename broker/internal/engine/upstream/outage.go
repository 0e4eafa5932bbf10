package upstream

import (
	"math"
	"slices"
	"sync"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// topicSnapshot holds all topics of the upstream cluster's latest Metadata response. It is immutable.
type topicSnapshot struct {
	topics      []kmsg.MetadataResponseTopic
	indexByName map[string]int
	indexByID   map[[16]byte]int
}

func newTopicSnapshot(topics []kmsg.MetadataResponseTopic) *topicSnapshot {
	s := &topicSnapshot{
		topics: topics, indexByName: make(map[string]int, len(topics)), indexByID: make(map[[16]byte]int, len(topics)),
	}
	for i := range topics {
		if topics[i].Topic != nil {
			s.indexByName[*topics[i].Topic] = i
		}
		s.indexByID[topics[i].TopicID] = i
	}
	return s
}

// CachedMetadata builds a Metadata response from the cached topics. An unknown topic gets LEADER_NOT_AVAILABLE.
func (cl *Cluster) CachedMetadata(req *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	snapshot := cl.topics.Load()
	resp := kmsg.NewPtrMetadataResponse()
	resp.Version = req.Version
	if req.Topics == nil {
		for i := range snapshot.topics {
			resp.Topics = append(resp.Topics, snapshot.copyTopic(i))
		}
		return resp
	}
	distinct := link.Distinct(req.Topics, func(t *kmsg.MetadataRequestTopic) topicKey {
		return topicKey{link.Deref(t.Topic), t.TopicID}
	})
	for i := range distinct {
		requested := &distinct[i]
		index, known := snapshot.indexByID[requested.TopicID]
		if requested.Topic != nil {
			index, known = snapshot.indexByName[*requested.Topic]
		}
		if known {
			resp.Topics = append(resp.Topics, snapshot.copyTopic(index))
			continue
		}
		t := kmsg.NewMetadataResponseTopic()
		t.Topic, t.TopicID, t.ErrorCode = requested.Topic, requested.TopicID, kerr.LeaderNotAvailable.Code
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// topicKey identifies a topic in a Metadata request, by name or by ID.
type topicKey struct {
	name string
	id   [16]byte
}

// copyTopic returns a copy of a cached topic. The caller may set the fields of its partitions and append to their
// OfflineReplicas, but must not modify the elements of any replica list, which are shared with the cache.
func (s *topicSnapshot) copyTopic(index int) kmsg.MetadataResponseTopic {
	t := s.topics[index]
	t.Partitions = slices.Clone(t.Partitions)
	for i := range t.Partitions {
		t.Partitions[i].OfflineReplicas = slices.Clip(t.Partitions[i].OfflineReplicas)
	}
	return t
}

// coordinatorTopic returns the internal topic for a FindCoordinator key type: 0 is a group, 1 a transaction, and any
// other a share partition. In Kafka, the leaders of that topic's partitions are the coordinators.
func coordinatorTopic(coordinatorType int8) string {
	switch coordinatorType {
	case 0:
		return "__consumer_offsets"
	case 1:
		return "__transaction_state"
	default:
		return "__share_group_state"
	}
}

// CachedCoordinator returns the coordinator of a group, transactional ID or share partition according to the cached
// topics, or -1 if there is none. It is used while the upstream node is unreachable. If the internal topic does not
// exist, as is usual on a brokerlab engine, it picks a node by the key's hash, so that all brokers return the same one.
func (cl *Cluster) CachedCoordinator(coordinatorType int8, key string) int32 {
	snapshot := cl.topics.Load()
	hash := int(javaHash(key) & math.MaxInt32) // without the sign bit
	index, known := snapshot.indexByName[coordinatorTopic(coordinatorType)]
	if !known {
		nodes := cl.lastView.Load().nodeIDs
		if len(nodes) == 0 {
			return -1
		}
		return nodes[hash%len(nodes)]
	}
	partitions := snapshot.topics[index].Partitions
	for i := range partitions {
		if p := &partitions[i]; int(p.Partition) == hash%len(partitions) {
			return p.Leader
		}
	}
	return -1
}

// javaHash computes Java's String.hashCode, which Kafka uses to map a key to a partition of a coordinator's topic.
func javaHash(s string) int32 {
	h := int32(0)
	for _, unit := range utf16.Encode([]rune(s)) {
		h = 31*h + int32(unit)
	}
	return h
}

// waiter is a pending callback of [Cluster.WhenAvailable].
type waiter struct {
	timer *time.Timer
	wake  func()
}

// WhenAvailable calls callback once on a new goroutine, as soon as the node is reachable, the Cluster is closed, or
// timeout has passed.
func (cl *Cluster) WhenAvailable(timeout time.Duration, callback func()) {
	w := &waiter{}
	w.wake = sync.OnceFunc(func() {
		cl.mu.Lock()
		delete(cl.waiters, w)
		cl.mu.Unlock()
		w.timer.Stop()
		callback()
	})
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.view.Load() != nil || cl.closed {
		go callback()
		return
	}
	if cl.waiters == nil {
		cl.waiters = map[*waiter]struct{}{}
	}
	w.timer = time.AfterFunc(timeout, w.wake)
	cl.waiters[w] = struct{}{}
}

// wakeWaiters runs all pending callbacks of [Cluster.WhenAvailable].
func (cl *Cluster) wakeWaiters() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for w := range cl.waiters {
		go w.wake()
	}
	cl.waiters = nil
}
