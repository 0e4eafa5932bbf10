package engine

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka's controller assigns the partitions of a new topic to the brokers in turn (StripedReplicaPlacer), and a
// restarted broker leads the same partitions again. kfake picks leaders at random, and picks again at every start. The
// functions in this file move each leader to a node that is computed from the topic ID and the partition number, and so
// stays the same. A partition with [replicaAssignments] goes to its first replica instead.

// placeAllLeaders loads the replica assignments at startup, and moves every partition to its [Engine.intendedLeader].
// It moves a partition even if kfake picked the right node, so that the leader epoch always rises by the same amount.
// Otherwise the epoch could end up lower than in the previous run, and clients would ignore the leader.
func (e *Engine) placeAllLeaders(dir string) error {
	if dir != "" {
		if err := e.loadAssignments(dir); err != nil {
			return err
		}
	}
	backend, _ := e.backend.(*kfakeBackend)
	return backend.call(func(c *kfake.Cluster) error {
		for _, topic := range e.topics.allNames() {
			id, _ := e.topics.id(topic)
			for partition := range int32(e.topics.partitionCount(topic)) {
				// The move cannot fail: clients are not served yet, so the topic cannot have been deleted.
				_ = c.MoveTopicPartition(topic, partition, e.intendedLeader(id, partition))
			}
		}
		return nil
	})
}

// placeNewLeaders moves the partitions of the topics in a CreateTopics or CreatePartitions response to their intended
// leaders. It ignores other responses.
func (e *Engine) placeNewLeaders(resp kmsg.Response) error {
	var errs []error
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		for i := range r.Topics {
			errs = append(errs, e.placeTopicLeaders(r.Topics[i].Topic, r.Topics[i].ErrorCode))
		}
	case *kmsg.CreatePartitionsResponse:
		for i := range r.Topics {
			errs = append(errs, e.placeTopicLeaders(r.Topics[i].Topic, r.Topics[i].ErrorCode))
		}
	}
	return errors.Join(errs...)
}

// placeTopicLeaders moves each partition of a topic to its intended leader. code is the topic's error code in the
// response, and nothing is moved unless it is 0.
func (e *Engine) placeTopicLeaders(topic string, code int16) error {
	id, exists := e.topics.id(topic)
	if code != 0 || !exists {
		return nil
	}
	backend, _ := e.backend.(*kfakeBackend)
	return backend.call(func(c *kfake.Cluster) error {
		for partition := range int32(e.topics.partitionCount(topic)) {
			leader := e.intendedLeader(id, partition)
			if c.LeaderFor(topic, partition) != leader {
				// The error is ignored: it means that the topic was deleted in the meantime.
				_ = c.MoveTopicPartition(topic, partition, leader)
			}
		}
		return nil
	})
}

// intendedLeader returns the node that should lead a partition. That is the first replica if a client chose the
// replicas. Otherwise a topic's partitions go to the nodes in round-robin order, and the first byte of the topic ID
// selects the starting node.
func (e *Engine) intendedLeader(topicID [16]byte, partition int32) int32 {
	if replicas := e.chosenReplicas(topicID, partition); replicas != nil {
		return replicas[0]
	}
	return e.nodes[(int(topicID[0])+int(partition))%len(e.nodes)]
}
