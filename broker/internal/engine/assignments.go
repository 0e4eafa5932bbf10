package engine

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

const assignmentsFile = "engine.assignments.json"

// assignments keeps the replica lists that clients chose on an engine with several nodes. kfake keeps only a topic's replication
// factor, and reports the leader and the nodes after it. The first replica leads; the others are nominal, as there is one copy of the
// records. The zero value is empty and has no file; safe for concurrent use.
type assignments struct {
	path string

	mu     sync.RWMutex
	topics map[string]replicaLists // by topic ID in hexadecimal; a value is replaced, never changed
}

// replicaLists holds replicas by partition.
type replicaLists map[int32][]int32

// chosenLists holds the replica lists of one request by topic name.
type chosenLists map[string]replicaLists

func (c chosenLists) set(topic string, partition int32, replicas []int32) {
	if c[topic] == nil {
		c[topic] = replicaLists{}
	}
	c[topic][partition] = slices.Clone(replicas)
}

// chosenReplicas returns the replicas that a client chose for a partition. It returns nil if there are none, or if the engine was
// restarted without one of those nodes.
func (e *Engine) chosenReplicas(topic [16]byte, partition int32) []int32 {
	if len(e.nodes) == 1 {
		return nil
	}
	e.assignments.mu.RLock()
	defer e.assignments.mu.RUnlock()
	replicas := e.assignments.topics[hex.EncodeToString(topic[:])][partition]
	if slices.ContainsFunc(replicas, func(node int32) bool { return !slices.Contains(e.nodes, node) }) {
		return nil
	}
	return replicas
}

// assign saves replica lists, and drops those of deleted topics.
func (e *Engine) assign(chosen chosenLists) error {
	if len(e.nodes) == 1 || len(chosen) == 0 {
		return nil
	}
	a := &e.assignments
	a.mu.Lock()
	defer a.mu.Unlock()
	next := map[string]replicaLists{}
	for _, name := range e.topics.all() {
		id, _ := e.topics.id(name)
		key, lists := hex.EncodeToString(id[:]), replicaLists{}
		maps.Copy(lists, a.topics[key])
		maps.Copy(lists, chosen[name])
		if len(lists) > 0 {
			next[key] = lists
		}
	}
	if err := datadir.WriteJSON(a.path, next); err != nil {
		return fmt.Errorf("save replica assignments: %w", err)
	}
	a.topics = next
	return nil
}

// replicationFactor is the number of replicas of a partition that exists. With several nodes it waits for kfake.
func (e *Engine) replicationFactor(topic string, partition int32) int {
	if len(e.nodes) == 1 {
		return 1
	}
	id, _ := e.topics.id(topic)
	if replicas := e.chosenReplicas(id, partition); replicas != nil {
		return len(replicas)
	}
	plane, _ := e.plane.(*kfakePlane)
	if info := plane.cluster.TopicInfo(topic); info != nil {
		return min(info.NumReplicas, len(e.nodes))
	}
	return 1
}

// checkAssignment judges the replicas that a new topic brings, if it brings any.
func (e *Engine) checkAssignment(t *kmsg.CreateTopicsRequestTopic) verdict {
	switch {
	case len(t.ReplicaAssignment) == 0:
		return verdict{}
	case t.ReplicationFactor != -1:
		return verdict{kerr.InvalidRequest, "A manual partition assignment was specified, but replication factor was not set to -1."}
	case t.NumPartitions != -1:
		return verdict{kerr.InvalidRequest, "A manual partition assignment was specified, but numPartitions was not set to -1."}
	}
	seen := map[int32]bool{}
	for _, a := range t.ReplicaAssignment {
		if seen[a.Partition] {
			return verdict{kerr.InvalidReplicaAssignment, fmt.Sprint("Found multiple manual partition assignments for partition ", a.Partition)}
		}
		if v := e.checkReplicas(a.Replicas, len(t.ReplicaAssignment[0].Replicas)); v.err != nil {
			return v
		}
		seen[a.Partition] = true
	}
	for p := range int32(len(t.ReplicaAssignment)) {
		if !seen[p] {
			return verdict{kerr.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence"}
		}
	}
	return verdict{}
}

// checkGrowth judges the replicas of the partitions that are added to a topic with now partitions, if the request brings any.
func (e *Engine) checkGrowth(t *kmsg.CreatePartitionsRequestTopic, now int) verdict {
	if t.Assignment == nil {
		return verdict{}
	}
	if more := int(t.Count) - now; len(t.Assignment) != more {
		return verdict{kerr.InvalidReplicaAssignment, fmt.Sprintf(
			"Attempted to add %d additional partition(s), but only %d assignment(s) were specified.", more, len(t.Assignment))}
	}
	factor := e.replicationFactor(t.Topic, 0)
	for _, a := range t.Assignment {
		if v := e.checkReplicas(a.Replicas, factor); v.err != nil {
			return v
		}
	}
	return verdict{}
}

// checkReplicas judges a replica list that must have factor entries.
func (e *Engine) checkReplicas(replicas []int32, factor int) verdict {
	if len(replicas) == 0 {
		return verdict{kerr.InvalidReplicaAssignment, "The manual partition assignment includes an empty replica list."}
	}
	for i, r := range replicas {
		switch {
		case !slices.Contains(e.nodes, r):
			return verdict{kerr.InvalidReplicaAssignment, fmt.Sprintf("The manual partition assignment includes broker %d, but no such broker is registered.", r)}
		case slices.Contains(replicas[:i], r):
			return verdict{kerr.InvalidReplicaAssignment, fmt.Sprintf("The manual partition assignment includes the broker %d more than once.", r)}
		}
	}
	if len(replicas) != factor {
		return verdict{kerr.InvalidReplicaAssignment, fmt.Sprintf("The manual partition assignment includes a partition with %d replica(s), "+
			"but this is not consistent with previous partitions, which have %d replica(s).", len(replicas), factor)}
	}
	return verdict{}
}

// assignCreated saves the replicas that a CreateTopics request chose for the topics that it created.
func (e *Engine) assignCreated(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) error {
	created := map[string]bool{}
	for i := range resp.Topics {
		created[resp.Topics[i].Topic] = resp.Topics[i].ErrorCode == 0 && !req.ValidateOnly
	}
	chosen := chosenLists{}
	for i := range req.Topics {
		if t := &req.Topics[i]; created[t.Topic] {
			for _, a := range t.ReplicaAssignment {
				chosen.set(t.Topic, a.Partition, a.Replicas)
			}
		}
	}
	return e.assign(chosen)
}

// grown follows the topics that a CreatePartitions request has enlarged, and saves the replicas that it chose.
func (e *Engine) grown(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse) error {
	done := map[string]bool{}
	for i := range resp.Topics {
		done[resp.Topics[i].Topic] = resp.Topics[i].ErrorCode == 0 && !req.ValidateOnly
	}
	chosen := chosenLists{}
	for i := range req.Topics {
		t := &req.Topics[i]
		if !done[t.Topic] {
			continue
		}
		e.topics.resize(t.Topic, int(t.Count))
		for j, a := range t.Assignment {
			chosen.set(t.Topic, t.Count-int32(len(t.Assignment)-j), a.Replicas)
		}
	}
	return e.assign(chosen)
}

// admitAlterPartitionAssignments answers reassignments itself, because kfake would acknowledge and forget them. A reassignment that
// keeps the leader first completes at once. One that moves the leader is refused: kfake does not save the higher leader epoch before a
// kill, and clients ignore a leader whose epoch went back.
func admitAlterPartitionAssignments(e *Engine, req *kmsg.AlterPartitionAssignmentsRequest) (passage, error) {
	resp, _ := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	mayResize := req.Version == 0 || req.AllowReplicationFactorChange
	chosen := chosenLists{}
	for _, t := range req.Topics {
		topic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			v := e.checkReassignment(t.Topic, p.Partition, p.Replicas, mayResize)
			if v.err == nil {
				chosen.set(t.Topic, p.Partition, p.Replicas)
			}
			one := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			one.Partition = p.Partition
			one.ErrorCode, one.ErrorMessage = v.fields()
			topic.Partitions = append(topic.Partitions, one)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return passage{answer: resp}, e.assign(chosen)
}

// checkReassignment judges the new replicas of one partition. nil cancels a reassignment.
func (e *Engine) checkReassignment(topic string, partition int32, replicas []int32, mayResize bool) verdict {
	id, there := e.topics.id(topic)
	switch {
	case !there:
		return verdict{kerr.UnknownTopicOrPartition, "Unable to find a topic named " + topic + "."}
	case !e.hasPartition(topic, partition):
		return verdict{kerr.UnknownTopicOrPartition, fmt.Sprintf("Unable to find partition %s:%d.", topic, partition)}
	case replicas == nil:
		return verdict{kerr.NoReassignmentInProgress, ""}
	}
	if v := e.checkReplicas(replicas, len(replicas)); v.err != nil {
		return v
	}
	if !mayResize {
		if now := e.replicationFactor(topic, partition); now != len(replicas) {
			return verdict{kerr.InvalidReplicationFactor, fmt.Sprintf("The replication factor is changed from %d to %d", now, len(replicas))}
		}
	}
	if leader := e.placed(id, partition); replicas[0] != leader {
		return verdict{kerr.InvalidReplicaAssignment, fmt.Sprintf(
			"brokerlab engine cannot move the leader of %s-%d: the replica list must begin with broker %d.", topic, partition, leader)}
	}
	return verdict{}
}

// fields returns the error code and the message for a response; no message is null.
func (v verdict) fields() (code int16, message *string) {
	if v.err != nil {
		code = v.err.Code
	}
	if v.why != "" {
		message = &v.why
	}
	return code, message
}
