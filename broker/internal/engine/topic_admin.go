package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// planCreateTopics validates the names, counts, assignments and configs that kfake would accept unchecked, and adds the
// created topics to the topic index. The request goes to the controller as version 7, whose response has the new topic
// IDs.
func planCreateTopics(e *Engine, req *kmsg.CreateTopicsRequest) (requestPlan, error) {
	totalPartitions := 0
	newPartitions := 0              // without those of topics that exist
	occurrences := map[string]int{} // how often the request names each topic
	for i := range req.Topics {
		occurrences[req.Topics[i].Topic]++
		totalPartitions += e.requestedPartitions(&req.Topics[i])
		if e.topics.partitionCount(req.Topics[i].Topic) == 0 {
			newPartitions += e.requestedPartitions(&req.Topics[i])
		}
	}
	overLimit := !e.topics.hasRoom(newPartitions, e.maxPartitions)
	forwarded := *req
	forwarded.Version = 7
	forwarded.Topics = make([]kmsg.CreateTopicsRequestTopic, 0, len(req.Topics))
	var refused []kmsg.CreateTopicsResponseTopic
	hasErrorResult := map[string]bool{} // topics that already have an error in the response
	for i := range req.Topics {
		t := &req.Topics[i]
		rejected := e.checkNewTopic(t)
		switch {
		case totalPartitions > maxNewPartitions:
			rejected = rejection{kerr.PolicyViolation, "Excessively large number of partitions per request."}
		case overLimit && rejected.err == nil:
			rejected = e.tooManyPartitions()
		case occurrences[t.Topic] > 1:
			rejected = rejection{kerr.InvalidRequest, "Duplicate topic name."}
		}
		if rejected.err == nil {
			forwarded.Topics = append(forwarded.Topics, withDefaultReplicationFactor(*t))
			continue
		}
		if hasErrorResult[t.Topic] {
			continue
		}
		hasErrorResult[t.Topic] = true
		failure := kmsg.NewCreateTopicsResponseTopic()
		failure.Topic, failure.ErrorCode, failure.ErrorMessage = t.Topic, rejected.err.Code, &rejected.message
		refused = append(refused, failure)
	}
	if len(forwarded.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = refused
		return requestPlan{response: resp}, nil
	}
	return requestPlan{req: &forwarded, toController: true, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.CreateTopicsResponse)
		r.Version = req.Version
		for i := range r.Topics {
			e.recordCreatedTopic(&r.Topics[i], req.ValidateOnly)
		}
		err := e.saveCreatedAssignments(&forwarded, r)
		r.Topics = append(r.Topics, refused...)
		return r, err
	}}, nil
}

// withDefaultReplicationFactor returns t with a replication factor of 1, Kafka's default, if t asks for the default and
// has no manual assignment. kfake's default would be 3.
func withDefaultReplicationFactor(t kmsg.CreateTopicsRequestTopic) kmsg.CreateTopicsRequestTopic {
	if t.ReplicationFactor == -1 && len(t.ReplicaAssignment) == 0 {
		t.ReplicationFactor = 1
	}
	return t
}

// recordCreatedTopic completes kfake's result for one topic of a CreateTopics request. On success it fills in the
// configs and, unless validateOnly is set, adds the topic to the topic index and drops its cached cleanup policy. If
// the topic exists or collides with another name, it sets Kafka's error message.
func (e *Engine) recordCreatedTopic(t *kmsg.CreateTopicsResponseTopic, validateOnly bool) {
	switch t.ErrorCode {
	case 0:
		t.Configs = e.newTopicConfigs(t.Configs)
		if !validateOnly {
			e.settings.invalidate(t.Topic)
			e.topics.add(t.Topic, t.TopicID, int(t.NumPartitions))
			// The first call may have woken the retention goroutine before it could see the topic.
			e.settings.invalidate(t.Topic)
		}
	case kerr.TopicAlreadyExists.Code:
		t.ErrorMessage = new(fmt.Sprintf("Topic '%s' already exists.", t.Topic))
	case kerr.InvalidTopicException.Code:
		if colliding := e.topics.collidingName(t.Topic); colliding != "" {
			t.ErrorMessage = new(fmt.Sprintf("Topic '%s' collides with existing topic: %s", t.Topic, colliding))
		}
	}
}

// requestedPartitions returns the number of partitions that a new topic would have, or 0 if the count is invalid.
func (e *Engine) requestedPartitions(t *kmsg.CreateTopicsRequestTopic) int {
	switch {
	case len(t.ReplicaAssignment) > 0:
		return len(t.ReplicaAssignment)
	case t.NumPartitions == -1: // the request asks for the default
		return e.defaultPartitions
	default:
		return int(max(t.NumPartitions, 0))
	}
}

// tooManyPartitions returns the rejection for a request that would exceed [Options].MaxPartitions.
func (e *Engine) tooManyPartitions() rejection {
	return rejection{kerr.PolicyViolation, fmt.Sprintf(
		"This broker supports at most %d partitions, because each needs two file descriptors.", e.maxPartitions)}
}

// checkNewTopic validates a new topic's name, replication factor, partition count, assignment and configs.
func (e *Engine) checkNewTopic(t *kmsg.CreateTopicsRequestTopic) rejection {
	if message := kafkaconfig.CheckTopicName(t.Topic); message != "" {
		return rejection{kerr.InvalidTopicException, message}
	}
	if t.Topic == ClusterMetadata {
		return rejection{kerr.InvalidRequest, "Creation of internal topic " + ClusterMetadata + " is prohibited."}
	}
	if len(t.ReplicaAssignment) == 0 {
		switch {
		case t.ReplicationFactor < -1 || t.ReplicationFactor == 0:
			return rejection{
				kerr.InvalidReplicationFactor,
				"Replication factor must be larger than 0, or -1 to use the default value.",
			}
		case int(t.ReplicationFactor) > len(e.nodes):
			return rejection{kerr.InvalidReplicationFactor, fmt.Sprintf(
				"Unable to replicate the partition %d time(s): The target replication factor of %d cannot be reached because only %d broker(s) are registered.",
				t.ReplicationFactor, t.ReplicationFactor, len(e.nodes))}
		case t.NumPartitions < -1 || t.NumPartitions == 0:
			return rejection{kerr.InvalidPartitions, "Number of partitions was set to an invalid non-positive value."}
		}
	}
	if rejected := e.checkAssignment(t); rejected.err != nil {
		return rejected
	}
	for _, c := range t.Configs {
		if message := checkTopicConfig(c.Name, c.Value); message != "" {
			return rejection{kerr.InvalidConfig, message}
		}
	}
	return rejection{}
}

// ClusterMetadata is the topic of Kafka's own metadata log. Clients cannot create it.
const ClusterMetadata = "__cluster_metadata"

// planDeleteTopics rejects topics that are named twice, or that do not have exactly one of name and ID. It sends the
// others to the controller, and removes the deleted topics from the topic index.
func planDeleteTopics(e *Engine, req *kmsg.DeleteTopicsRequest) (requestPlan, error) {
	const firstVersionWithIDs = 6
	requested := req.Topics
	if req.Version < firstVersionWithIDs {
		requested = nil
		for i := range req.TopicNames {
			t := kmsg.NewDeleteTopicsRequestTopic()
			t.Topic = &req.TopicNames[i]
			requested = append(requested, t)
		}
	}
	forwarded := *req
	forwarded.TopicNames, forwarded.Topics = nil, nil
	var refused []kmsg.DeleteTopicsResponseTopic
	occurrences := map[string]int{} // how often the request names each topic
	hasErrorResult := map[string]bool{}
	for i := range requested {
		occurrences[e.nameOfTopicToDelete(&requested[i])]++
	}
	for i := range requested {
		t := &requested[i]
		name := e.nameOfTopicToDelete(t)
		message := ""
		switch {
		case t.Topic == nil && t.TopicID == ([16]byte{}):
			message = "Neither topic name nor id were specified."
		case t.Topic != nil && t.TopicID != ([16]byte{}):
			message = "You may not specify both topic name and topic id."
		case name != "" && occurrences[name] > 1:
			message = "Duplicate topic name."
		}
		switch {
		case message == "" && req.Version < firstVersionWithIDs:
			forwarded.TopicNames = append(forwarded.TopicNames, *t.Topic)
		case message == "":
			forwarded.Topics = append(forwarded.Topics, *t)
		case !hasErrorResult[name]:
			hasErrorResult[name] = true
			failure := kmsg.NewDeleteTopicsResponseTopic()
			failure.Topic, failure.TopicID = t.Topic, t.TopicID
			failure.ErrorCode, failure.ErrorMessage = kerr.InvalidRequest.Code, &message
			refused = append(refused, failure)
		}
	}
	if len(refused) > 0 && len(forwarded.TopicNames)+len(forwarded.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
		resp.Topics = refused
		return requestPlan{response: resp}, nil
	}
	return requestPlan{req: &forwarded, toController: true, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DeleteTopicsResponse)
		e.recordDeletedTopics(r.Topics)
		r.Topics = append(r.Topics, refused...)
		return r, nil
	}}, nil
}

// nameOfTopicToDelete returns the name of a topic that a request gives by name or ID, or "" if the ID is unknown.
func (e *Engine) nameOfTopicToDelete(t *kmsg.DeleteTopicsRequestTopic) string {
	if t.Topic != nil {
		return *t.Topic
	}
	name, _ := e.topics.name(t.TopicID)
	return name
}

// recordDeletedTopics forgets the deleted topics, and sets Kafka's error message for unknown topics.
func (e *Engine) recordDeletedTopics(topics []kmsg.DeleteTopicsResponseTopic) {
	for i := range topics {
		t := &topics[i]
		switch t.ErrorCode {
		case 0:
			if t.Topic != nil {
				e.forgetTopic(*t.Topic)
			} else if name, ok := e.topics.name(t.TopicID); ok {
				e.forgetTopic(name)
			}
		case kerr.UnknownTopicOrPartition.Code:
			t.ErrorMessage = new("This server does not host this topic-partition.")
		case kerr.UnknownTopicID.Code:
			t.ErrorMessage = new("This server does not host this topic ID.")
		}
	}
	clearNamesOfUnknownIDs(topics)
}

// forgetTopic drops the engine's state of a deleted topic. The topic index comes first, because the retention goroutine
// and [Engine.saveAssignments] ask it whether the topic exists.
func (e *Engine) forgetTopic(name string) {
	id, _ := e.topics.id(name)
	e.topics.remove(name)
	e.settings.invalidate(name)
	e.assignments.forget(id)
}

// clearNamesOfUnknownIDs gives the results for unknown topic IDs a null name, as Kafka does, instead of an empty one.
func clearNamesOfUnknownIDs(topics []kmsg.DeleteTopicsResponseTopic) {
	for i := range topics {
		if t := &topics[i]; t.ErrorCode == kerr.UnknownTopicID.Code && t.Topic != nil && *t.Topic == "" {
			t.Topic = nil
		}
	}
}

// planCreatePartitions limits the partition count, which kfake does not check, and rejects a count that is not an
// increase and an invalid replica assignment. The valid topics go to the controller, and their new counts are recorded
// in the topic index.
func planCreatePartitions(e *Engine, req *kmsg.CreatePartitionsRequest) (requestPlan, error) {
	totalPartitions, addedPartitions := 0, 0
	for i := range req.Topics {
		count := int(max(req.Topics[i].Count, 0))
		totalPartitions += count
		addedPartitions += max(0, count-e.topics.partitionCount(req.Topics[i].Topic))
	}
	overLimit := !e.topics.hasRoom(addedPartitions, e.maxPartitions)
	forwarded := *req
	forwarded.Topics = make([]kmsg.CreatePartitionsRequestTopic, 0, len(req.Topics))
	var refused []kmsg.CreatePartitionsResponseTopic
	for i := range req.Topics {
		t := &req.Topics[i]
		var rejected rejection
		current := e.topics.partitionCount(t.Topic) // 0 for an unknown topic, which kfake rejects
		switch {
		case totalPartitions > maxNewPartitions:
			rejected = rejection{kerr.PolicyViolation, "Unable to perform excessively large batch operation."}
		case overLimit:
			rejected = e.tooManyPartitions()
		case current > 0 && int(t.Count) == current:
			rejected = rejection{kerr.InvalidPartitions, fmt.Sprintf("Topic already has %d partition(s).", current)}
		case int(t.Count) < current:
			rejected = rejection{kerr.InvalidPartitions, fmt.Sprintf(
				"The topic %s currently has %d partition(s); %d would not be an increase.", t.Topic, current, t.Count)}
		case current > 0:
			rejected = e.checkAddedPartitions(t, current)
		}
		if rejected.err == nil {
			forwarded.Topics = append(forwarded.Topics, *t)
			continue
		}
		failure := kmsg.NewCreatePartitionsResponseTopic()
		failure.Topic, failure.ErrorCode, failure.ErrorMessage = t.Topic, rejected.err.Code, &rejected.message
		refused = append(refused, failure)
	}
	if len(forwarded.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
		resp.Topics = refused
		return requestPlan{response: resp}, nil
	}
	return requestPlan{req: &forwarded, toController: true, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.CreatePartitionsResponse)
		err := e.recordAddedPartitions(&forwarded, r)
		r.Topics = append(r.Topics, refused...)
		return r, err
	}}, nil
}
