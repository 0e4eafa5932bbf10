package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// admitCreateTopics checks what the data plane takes on trust (names, counts, assignments, configs) and follows which
// topics there are. It goes to the controller, in the version whose answer carries the new topic ids.
func admitCreateTopics(e *Engine, req *kmsg.CreateTopicsRequest) (passage, error) {
	total, seen := 0, map[string]int{}
	for i := range req.Topics {
		seen[req.Topics[i].Topic]++
		total += e.newPartitions(&req.Topics[i])
	}
	full := !e.topics.room(total, e.maxPartitions)
	out := *req
	out.Version = 7
	out.Topics = make([]kmsg.CreateTopicsRequestTopic, 0, len(req.Topics))
	var refused []kmsg.CreateTopicsResponseTopic
	twice := map[string]bool{} // answered already
	for i := range req.Topics {
		t := &req.Topics[i]
		v := e.checkNewTopic(t)
		switch {
		case total > maxNewPartitions:
			v = verdict{kerr.PolicyViolation, "Excessively large number of partitions per request."}
		case full && v.err == nil:
			v = e.tooManyPartitions()
		case seen[t.Topic] > 1:
			v = verdict{kerr.InvalidRequest, "Duplicate topic name."}
		}
		if v.err == nil {
			out.Topics = append(out.Topics, withDefaultFactor(*t))
			continue
		}
		if twice[t.Topic] {
			continue
		}
		twice[t.Topic] = true
		no := kmsg.NewCreateTopicsResponseTopic()
		no.Topic, no.ErrorCode, no.ErrorMessage = t.Topic, v.err.Code, &v.why
		refused = append(refused, no)
	}
	if len(out.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = refused
		return passage{answer: resp}, nil
	}
	return passage{req: &out, controller: true, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.CreateTopicsResponse)
		r.Version = req.Version
		for i := range r.Topics {
			e.created(&r.Topics[i], req.ValidateOnly)
		}
		err := e.assignCreated(&out, r)
		r.Topics = append(r.Topics, refused...)
		return r, err
	}}, nil
}

// withDefaultFactor gives a topic that asks for the default replication factor Kafka's, which is 1. kfake's is 3.
func withDefaultFactor(t kmsg.CreateTopicsRequestTopic) kmsg.CreateTopicsRequestTopic {
	if t.ReplicationFactor == -1 && len(t.ReplicaAssignment) == 0 {
		t.ReplicationFactor = 1
	}
	return t
}

// created follows a topic that was made, or says in Kafka's words why it was not.
func (e *Engine) created(t *kmsg.CreateTopicsResponseTopic, validated bool) {
	switch t.ErrorCode {
	case 0:
		t.Configs = e.newTopicConfigs(t.Configs)
		if !validated {
			e.policies.forget(t.Topic)
			e.topics.add(t.Topic, t.TopicID, int(t.NumPartitions))
		}
	case kerr.TopicAlreadyExists.Code:
		t.ErrorMessage = new(fmt.Sprintf("Topic '%s' already exists.", t.Topic))
	case kerr.InvalidTopicException.Code:
		if other := e.topics.colliding(t.Topic); other != "" {
			t.ErrorMessage = new(fmt.Sprintf("Topic '%s' collides with existing topic: %s", t.Topic, other))
		}
	}
}

// newPartitions is how many partitions a new topic is to have; 0 when it says nonsense.
func (e *Engine) newPartitions(t *kmsg.CreateTopicsRequestTopic) int {
	switch {
	case len(t.ReplicaAssignment) > 0:
		return len(t.ReplicaAssignment)
	case t.NumPartitions == -1:
		return e.defaultPartitions
	default:
		return int(max(t.NumPartitions, 0))
	}
}

// tooManyPartitions refuses what the process has no files for.
func (e *Engine) tooManyPartitions() verdict {
	return verdict{kerr.PolicyViolation, fmt.Sprintf(
		"This broker supports at most %d partitions, because each needs two file descriptors.", e.maxPartitions)}
}

func (e *Engine) checkNewTopic(t *kmsg.CreateTopicsRequestTopic) verdict {
	if why := kafkaconfig.CheckTopicName(t.Topic); why != "" {
		return verdict{kerr.InvalidTopicException, why}
	}
	if t.Topic == ClusterMetadata {
		return verdict{kerr.InvalidRequest, "Creation of internal topic " + ClusterMetadata + " is prohibited."}
	}
	if len(t.ReplicaAssignment) == 0 {
		switch {
		case t.ReplicationFactor < -1 || t.ReplicationFactor == 0:
			return verdict{kerr.InvalidReplicationFactor, "Replication factor must be larger than 0, or -1 to use the default value."}
		case int(t.ReplicationFactor) > len(e.nodes):
			return verdict{kerr.InvalidReplicationFactor, fmt.Sprintf(
				"Unable to replicate the partition %d time(s): The target replication factor of %d cannot be reached because only %d broker(s) are registered.",
				t.ReplicationFactor, t.ReplicationFactor, len(e.nodes))}
		case t.NumPartitions < -1 || t.NumPartitions == 0:
			return verdict{kerr.InvalidPartitions, "Number of partitions was set to an invalid non-positive value."}
		}
	}
	if v := e.checkAssignment(t); v.err != nil {
		return v
	}
	for _, c := range t.Configs {
		if why := checkTopicConfig(c.Name, c.Value); why != "" {
			return verdict{kerr.InvalidConfig, why}
		}
	}
	return verdict{}
}

// ClusterMetadata is the topic of Kafka's own log, which nobody can make.
const ClusterMetadata = "__cluster_metadata"

// admitDeleteTopics refuses what names a topic twice, or in no way, and follows which topics there are. It goes to the
// controller.
func admitDeleteTopics(e *Engine, req *kmsg.DeleteTopicsRequest) (passage, error) {
	const namesOrIDsFrom = 6
	asked := req.Topics
	if req.Version < namesOrIDsFrom {
		asked = nil
		for i := range req.TopicNames {
			t := kmsg.NewDeleteTopicsRequestTopic()
			t.Topic = &req.TopicNames[i]
			asked = append(asked, t)
		}
	}
	out := *req
	out.TopicNames, out.Topics = nil, nil
	var refused []kmsg.DeleteTopicsResponseTopic
	seen, answered := map[string]int{}, map[string]bool{}
	for i := range asked {
		seen[e.deletedName(&asked[i])]++
	}
	for i := range asked {
		t := &asked[i]
		name := e.deletedName(t)
		why := ""
		switch {
		case t.Topic == nil && t.TopicID == ([16]byte{}):
			why = "Neither topic name nor id were specified."
		case t.Topic != nil && t.TopicID != ([16]byte{}):
			why = "You may not specify both topic name and topic id."
		case name != "" && seen[name] > 1:
			why = "Duplicate topic name."
		}
		switch {
		case why == "" && req.Version < namesOrIDsFrom:
			out.TopicNames = append(out.TopicNames, *t.Topic)
		case why == "":
			out.Topics = append(out.Topics, *t)
		case !answered[name]:
			answered[name] = true
			no := kmsg.NewDeleteTopicsResponseTopic()
			no.Topic, no.TopicID, no.ErrorCode, no.ErrorMessage = t.Topic, t.TopicID, kerr.InvalidRequest.Code, &why
			refused = append(refused, no)
		}
	}
	if len(refused) > 0 && len(out.TopicNames)+len(out.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
		resp.Topics = refused
		return passage{answer: resp}, nil
	}
	return passage{req: &out, controller: true, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DeleteTopicsResponse)
		e.deleted(r.Topics)
		r.Topics = append(r.Topics, refused...)
		return r, nil
	}}, nil
}

// deletedName is the name of a topic that is to be deleted; "" when it has none.
func (e *Engine) deletedName(t *kmsg.DeleteTopicsRequestTopic) string {
	if t.Topic != nil {
		return *t.Topic
	}
	name, _ := e.topics.name(t.TopicID)
	return name
}

// deleted follows deletions, and says in Kafka's words why others failed.
func (e *Engine) deleted(topics []kmsg.DeleteTopicsResponseTopic) {
	for i := range topics {
		t := &topics[i]
		switch t.ErrorCode {
		case 0:
			if t.Topic != nil {
				e.policies.forget(*t.Topic)
				e.topics.remove(*t.Topic)
			} else if name, ok := e.topics.name(t.TopicID); ok {
				e.policies.forget(name)
				e.topics.remove(name)
			}
		case kerr.UnknownTopicOrPartition.Code:
			t.ErrorMessage = new("This server does not host this topic-partition.")
		case kerr.UnknownTopicID.Code:
			t.ErrorMessage = new("This server does not host this topic ID.")
		}
	}
	nameless(topics)
}

// nameless gives unknown topic ids no name, as Kafka does, instead of an empty one.
func nameless(topics []kmsg.DeleteTopicsResponseTopic) {
	for i := range topics {
		if t := &topics[i]; t.ErrorCode == kerr.UnknownTopicID.Code && t.Topic != nil && *t.Topic == "" {
			t.Topic = nil
		}
	}
}

// admitCreatePartitions bounds the count, which the data plane believes, and refuses one that is no increase. It goes
// to the controller.
func admitCreatePartitions(e *Engine, req *kmsg.CreatePartitionsRequest) (passage, error) {
	total, more := 0, 0
	for i := range req.Topics {
		count := int(max(req.Topics[i].Count, 0))
		total += count
		more += max(0, count-e.topics.size(req.Topics[i].Topic))
	}
	full := !e.topics.room(more, e.maxPartitions)
	out := *req
	out.Topics = make([]kmsg.CreatePartitionsRequestTopic, 0, len(req.Topics))
	var refused []kmsg.CreatePartitionsResponseTopic
	for i := range req.Topics {
		t := &req.Topics[i]
		var v verdict
		switch now := e.topics.size(t.Topic); {
		case total > maxNewPartitions:
			v = verdict{kerr.PolicyViolation, "Unable to perform excessively large batch operation."}
		case full:
			v = e.tooManyPartitions()
		case now > 0 && int(t.Count) == now:
			v = verdict{kerr.InvalidPartitions, fmt.Sprintf("Topic already has %d partition(s).", now)}
		case int(t.Count) < now:
			v = verdict{kerr.InvalidPartitions, fmt.Sprintf(
				"The topic %s currently has %d partition(s); %d would not be an increase.", t.Topic, now, t.Count)}
		case now > 0:
			v = e.checkGrowth(t, now)
		}
		if v.err == nil {
			out.Topics = append(out.Topics, *t)
			continue
		}
		no := kmsg.NewCreatePartitionsResponseTopic()
		no.Topic, no.ErrorCode, no.ErrorMessage = t.Topic, v.err.Code, &v.why
		refused = append(refused, no)
	}
	if len(out.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
		resp.Topics = refused
		return passage{answer: resp}, nil
	}
	return passage{req: &out, controller: true, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.CreatePartitionsResponse)
		err := e.grown(&out, r)
		r.Topics = append(r.Topics, refused...)
		return r, err
	}}, nil
}
