package engine

import (
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// Kafka's controller assigns the partitions of a new topic to the brokers in turn (StripedReplicaPlacer), and a
// restarted broker leads the same partitions again. kfake picks leaders at random, and picks again at every start. The
// functions in this file move each leader to a node that is computed from the topic ID and the partition number, and so
// stays the same. A partition with [replicaAssignments] goes to its first replica instead.

// placeAllLeaders loads the replica assignments and places every leader at startup. It moves a partition even if kfake
// picked the right node, so that its leader epoch always rises by the same amount. Otherwise the epoch could end up
// lower than in the previous run, and clients would ignore the leader.
func (e *Engine) placeAllLeaders(dir string) error {
	if dir != "" {
		e.assignments.path = filepath.Join(dir, assignmentsFile)
		if err := datadir.ReadJSON(e.assignments.path, &e.assignments.topics); err != nil {
			return fmt.Errorf("read replica assignments: %w", err)
		}
	}
	backend, _ := e.backend.(*kfakeBackend)
	for _, topic := range e.topics.allNames() {
		id, _ := e.topics.id(topic)
		for partition := range int32(e.topics.partitionCount(topic)) {
			// The move cannot fail: no client is served yet, so none can have deleted the topic.
			_ = backend.cluster.MoveTopicPartition(topic, partition, e.intendedLeader(id, partition))
		}
	}
	return nil
}

// placeNewLeaders places the leaders of the topics in a CreateTopics or CreatePartitions response.
func (e *Engine) placeNewLeaders(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for i := range r.Topics {
			e.placeTopicLeaders(r.Topics[i].Topic, r.Topics[i].ErrorCode)
		}
	case *kmsg.CreatePartitionsResponse:
		for i := range r.Topics {
			e.placeTopicLeaders(r.Topics[i].Topic, r.Topics[i].ErrorCode)
		}
	}
}

// placeTopicLeaders moves each partition of a topic to its intended leader. code is the topic's error code in the
// response, and nothing is moved unless it is 0.
func (e *Engine) placeTopicLeaders(topic string, code int16) {
	id, exists := e.topics.id(topic)
	if code != 0 || !exists {
		return
	}
	backend, _ := e.backend.(*kfakeBackend)
	for partition := range int32(e.topics.partitionCount(topic)) {
		if leader := e.intendedLeader(id, partition); backend.cluster.LeaderFor(topic, partition) != leader {
			// The error is ignored: it means that the topic was deleted in the meantime.
			_ = backend.cluster.MoveTopicPartition(topic, partition, leader)
		}
	}
}

// intendedLeader returns the node that should lead a partition: the first replica if a client chose the replicas, and
// otherwise a node in round-robin order, starting at one that depends on the topic ID.
func (e *Engine) intendedLeader(topic [16]byte, partition int32) int32 {
	if replicas := e.chosenReplicas(topic, partition); replicas != nil {
		return replicas[0]
	}
	return e.nodes[(int(topic[0])+int(partition))%len(e.nodes)]
}
