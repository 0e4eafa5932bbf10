package engine

import (
	"encoding/hex"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

const assignmentsFile = "engine.assignments.json"

// replicaAssignments stores the replica lists that clients chose on an engine with several nodes. kfake keeps only a
// topic's replication factor, and reports the leader and the following nodes as replicas. The first replica of a list
// is the leader. The others exist in name only, because there is only one copy of the records. The zero value is empty
// and has no file. A replicaAssignments is safe for concurrent use.
type replicaAssignments struct {
	path string

	mu     sync.RWMutex
	topics map[string]replicaLists // keyed by the topic ID in hexadecimal; a stored replicaLists is never modified
}

// replicaLists maps a partition to its replicas.
type replicaLists map[int32][]int32

// replicaListsByTopic holds the replica lists that one request has chosen, by topic name.
type replicaListsByTopic map[string]replicaLists

// set stores a copy of a partition's replica list.
func (lists replicaListsByTopic) set(topic string, partition int32, replicas []int32) {
	if lists[topic] == nil {
		lists[topic] = replicaLists{}
	}
	lists[topic][partition] = slices.Clone(replicas)
}

// chosenReplicas returns the replicas that a client chose for a partition. It returns nil if no client chose any, if
// the engine has a single node, or if one of the chosen nodes no longer exists after a restart.
func (e *Engine) chosenReplicas(topicID [16]byte, partition int32) []int32 {
	if len(e.nodes) == 1 {
		return nil
	}
	e.assignments.mu.RLock()
	defer e.assignments.mu.RUnlock()
	replicas := e.assignments.topics[hex.EncodeToString(topicID[:])][partition]
	if slices.ContainsFunc(replicas, func(node int32) bool { return !slices.Contains(e.nodes, node) }) {
		return nil
	}
	return replicas
}

// saveAssignments adds the chosen replica lists to the stored ones, and writes the file. It does nothing if chosen is
// empty or the engine has a single node.
func (e *Engine) saveAssignments(chosen replicaListsByTopic) error {
	if len(e.nodes) == 1 || len(chosen) == 0 {
		return nil
	}
	assignments := &e.assignments
	assignments.mu.Lock()
	defer assignments.mu.Unlock()
	if assignments.topics == nil {
		assignments.topics = map[string]replicaLists{}
	}
	for name, changed := range chosen {
		id, exists := e.topics.id(name)
		if !exists {
			continue
		}
		key := hex.EncodeToString(id[:])
		lists := replicaLists{}
		maps.Copy(lists, assignments.topics[key])
		maps.Copy(lists, changed)
		assignments.topics[key] = lists
	}
	if err := e.stopIfWriteFailed(datadir.WriteJSON(assignments.path, assignments.topics)); err != nil {
		return fmt.Errorf("save replica assignments: %w", err)
	}
	return nil
}

// loadAssignments reads the replica lists from a data directory, without those of deleted topics.
func (e *Engine) loadAssignments(dir string) error {
	e.assignments.path = filepath.Join(dir, assignmentsFile)
	var stored map[string]replicaLists
	if err := datadir.ReadJSON(e.assignments.path, &stored); err != nil {
		return fmt.Errorf("read replica assignments: %w", err)
	}
	e.assignments.topics = map[string]replicaLists{}
	for _, name := range e.topics.allNames() {
		id, _ := e.topics.id(name)
		if key := hex.EncodeToString(id[:]); stored[key] != nil {
			e.assignments.topics[key] = stored[key]
		}
	}
	return nil
}

// forget drops the lists of a deleted topic. They leave the file at its next write.
func (a *replicaAssignments) forget(topicID [16]byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.topics, hex.EncodeToString(topicID[:]))
}

// replicationFactor returns the number of replicas of an existing partition. With several nodes it may block on a call
// to kfake.
func (e *Engine) replicationFactor(topic string, partition int32) int {
	if len(e.nodes) == 1 {
		return 1
	}
	id, _ := e.topics.id(topic)
	if replicas := e.chosenReplicas(id, partition); replicas != nil {
		return len(replicas)
	}
	if info, err := e.topicInfo(topic); err == nil && info != nil {
		return min(info.NumReplicas, len(e.nodes))
	}
	return 1
}

// checkAssignment validates the manual replica assignment of a new topic, if it has one.
func (e *Engine) checkAssignment(t *kmsg.CreateTopicsRequestTopic) rejection {
	switch {
	case len(t.ReplicaAssignment) == 0:
		return rejection{}
	case t.ReplicationFactor != -1: // -1 means that the request does not set the field
		return rejection{
			kerr.InvalidRequest,
			"A manual partition assignment was specified, but replication factor was not set to -1.",
		}
	case t.NumPartitions != -1:
		return rejection{
			kerr.InvalidRequest, "A manual partition assignment was specified, but numPartitions was not set to -1.",
		}
	}
	assignedPartitions := map[int32]bool{}
	for _, a := range t.ReplicaAssignment {
		if assignedPartitions[a.Partition] {
			return rejection{
				kerr.InvalidReplicaAssignment,
				fmt.Sprint("Found multiple manual partition assignments for partition ", a.Partition),
			}
		}
		factor := len(t.ReplicaAssignment[0].Replicas) // all partitions must have as many replicas as the first
		if rejected := e.checkReplicas(a.Replicas, factor); rejected.err != nil {
			return rejected
		}
		assignedPartitions[a.Partition] = true
	}
	for p := range int32(len(t.ReplicaAssignment)) {
		if !assignedPartitions[p] {
			return rejection{
				kerr.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence",
			}
		}
	}
	return rejection{}
}

// checkAddedPartitions validates the manual replica assignment of a CreatePartitions request, if it has one.
// currentCount is the topic's partition count before the request.
func (e *Engine) checkAddedPartitions(t *kmsg.CreatePartitionsRequestTopic, currentCount int) rejection {
	if t.Assignment == nil {
		return rejection{}
	}
	if added := int(t.Count) - currentCount; len(t.Assignment) != added {
		return rejection{kerr.InvalidReplicaAssignment, fmt.Sprintf(
			"Attempted to add %d additional partition(s), but only %d assignment(s) were specified.",
			added, len(t.Assignment))}
	}
	factor := e.replicationFactor(t.Topic, 0) // new partitions must have as many replicas as partition 0
	for _, a := range t.Assignment {
		if rejected := e.checkReplicas(a.Replicas, factor); rejected.err != nil {
			return rejected
		}
	}
	return rejection{}
}

// checkReplicas validates a replica list: it must not be empty, must name only existing nodes and none of them twice,
// and must have replicationFactor entries.
func (e *Engine) checkReplicas(replicas []int32, replicationFactor int) rejection {
	if len(replicas) == 0 {
		return rejection{
			kerr.InvalidReplicaAssignment, "The manual partition assignment includes an empty replica list.",
		}
	}
	for i, r := range replicas {
		switch {
		case !slices.Contains(e.nodes, r):
			return rejection{
				kerr.InvalidReplicaAssignment,
				fmt.Sprintf("The manual partition assignment includes broker %d, but no such broker is registered.", r),
			}
		case slices.Contains(replicas[:i], r):
			return rejection{
				kerr.InvalidReplicaAssignment,
				fmt.Sprintf("The manual partition assignment includes the broker %d more than once.", r),
			}
		}
	}
	if len(replicas) != replicationFactor {
		return rejection{kerr.InvalidReplicaAssignment, fmt.Sprintf("The manual partition assignment includes a partition with %d replica(s), "+
			"but this is not consistent with previous partitions, which have %d replica(s).", len(replicas),
			replicationFactor)}
	}
	return rejection{}
}

// saveCreatedAssignments saves the replicas that a CreateTopics request chose for the topics that it created.
func (e *Engine) saveCreatedAssignments(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) error {
	created := map[string]bool{}
	for i := range resp.Topics {
		created[resp.Topics[i].Topic] = resp.Topics[i].ErrorCode == 0 && !req.ValidateOnly
	}
	chosen := replicaListsByTopic{}
	for i := range req.Topics {
		if t := &req.Topics[i]; created[t.Topic] {
			for _, a := range t.ReplicaAssignment {
				chosen.set(t.Topic, a.Partition, a.Replicas)
			}
		}
	}
	return e.saveAssignments(chosen)
}

// recordAddedPartitions updates the topic index after a CreatePartitions request, and saves the replicas that the
// request chose.
func (e *Engine) recordAddedPartitions(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) error {
	succeeded := map[string]bool{}
	for i := range resp.Topics {
		succeeded[resp.Topics[i].Topic] = resp.Topics[i].ErrorCode == 0 && !req.ValidateOnly
	}
	chosen := replicaListsByTopic{}
	for i := range req.Topics {
		t := &req.Topics[i]
		if !succeeded[t.Topic] {
			continue
		}
		e.topics.setPartitionCount(t.Topic, int(t.Count))
		firstNewPartition := t.Count - int32(len(t.Assignment))
		for j, a := range t.Assignment {
			chosen.set(t.Topic, firstNewPartition+int32(j), a.Replicas)
		}
	}
	return e.saveAssignments(chosen)
}

// planAlterPartitionAssignments handles reassignments without kfake, which would acknowledge and forget them. A
// reassignment that keeps the leader as the first replica completes immediately. A reassignment that would move the
// leader is rejected: a move raises the leader epoch, a kill could undo that, and clients ignore a leader whose epoch
// has decreased.
func planAlterPartitionAssignments(e *Engine, req *kmsg.AlterPartitionAssignmentsRequest) (requestPlan, error) {
	resp, _ := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	mayChangeFactor := req.Version == 0 || req.AllowReplicationFactorChange
	chosen := replicaListsByTopic{}
	for _, t := range req.Topics {
		topic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			rejected := e.checkReassignment(t.Topic, p.Partition, p.Replicas, mayChangeFactor)
			if rejected.err == nil {
				chosen.set(t.Topic, p.Partition, p.Replicas)
			}
			partition := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			partition.Partition = p.Partition
			partition.ErrorCode, partition.ErrorMessage = rejected.codeAndMessage()
			topic.Partitions = append(topic.Partitions, partition)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return requestPlan{response: resp}, e.saveAssignments(chosen)
}

// checkReassignment validates the new replicas of one partition. A nil list asks to cancel a reassignment, which always
// fails because none is ever in progress.
func (e *Engine) checkReassignment(topic string, partition int32, replicas []int32, mayChangeFactor bool) rejection {
	id, exists := e.topics.id(topic)
	switch {
	case !exists:
		return rejection{kerr.UnknownTopicOrPartition, "Unable to find a topic named " + topic + "."}
	case !e.hasPartition(topic, partition):
		return rejection{kerr.UnknownTopicOrPartition, fmt.Sprintf("Unable to find partition %s:%d.", topic, partition)}
	case replicas == nil:
		return rejection{kerr.NoReassignmentInProgress, ""}
	}
	// Pass the list's own length, because the replication factor is checked below.
	if rejected := e.checkReplicas(replicas, len(replicas)); rejected.err != nil {
		return rejected
	}
	if !mayChangeFactor {
		if current := e.replicationFactor(topic, partition); current != len(replicas) {
			return rejection{
				kerr.InvalidReplicationFactor,
				fmt.Sprintf("The replication factor is changed from %d to %d", current, len(replicas)),
			}
		}
	}
	if leader := e.intendedLeader(id, partition); replicas[0] != leader {
		return rejection{kerr.InvalidReplicaAssignment, fmt.Sprintf(
			"brokerlab engine cannot move the leader of %s-%d: the replica list must begin with broker %d.",
			topic, partition, leader)}
	}
	return rejection{}
}

// codeAndMessage returns the error code and the message for a response. An empty message becomes nil.
func (r rejection) codeAndMessage() (code int16, message *string) {
	if r.err != nil {
		code = r.err.Code
	}
	if r.message != "" {
		message = &r.message
	}
	return code, message
}
