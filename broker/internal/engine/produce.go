package engine

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// planProduce limits the number of topics and partitions in a Produce request, and plans the request with
// [Engine.planBatches].
func planProduce(e *Engine, req *kmsg.ProduceRequest) (requestPlan, error) {
	elements := len(req.Topics)
	for i := range req.Topics {
		elements += len(req.Topics[i].Partitions)
	}
	if elements > maxElements {
		return requestPlan{}, refuse(req, kerr.InvalidRequest, "too many elements")
	}
	return e.planWithSettings(e.producedTopics(req), func(settings map[string]topicSettings) (requestPlan, error) {
		return e.planBatches(req, settings)
	})
}

// planBatches validates the batches of a Produce request and forwards the valid ones. It builds the error results for
// invalid batches, internal topics and unknown topic IDs itself.
//
// kfake would crash on two unknown topic IDs, so it gets only topic names, in version 12 at most. acks=0 is sent as
// acks=1, so that the engine learns the result. kfake's response is checked for duplicates by [producerWindows].
func (e *Engine) planBatches(req *kmsg.ProduceRequest, settings map[string]topicSettings) (requestPlan, error) {
	forwarded := *req
	if forwarded.Acks == 0 {
		forwarded.Acks = 1
	}
	byID := req.Version >= link.FirstProduceByID
	if byID {
		forwarded.Version = link.FirstProduceByID - 1
	}
	forwarded.Topics = make([]kmsg.ProduceRequestTopic, 0, len(req.Topics))
	var refused []kmsg.ProduceResponseTopic
	times := appendTimes{order: &e.appendMu}
	decompressionBudget := int64(batch.MaxDecompressedRequest)
	// the topic IDs by name, to restore them in the response; nil if the request has topic names
	var ids map[string][16]byte
	if byID {
		ids = make(map[string][16]byte, len(req.Topics))
	}
	for i := range req.Topics {
		t := req.Topics[i]
		if byID {
			name, known := e.topics.name(t.TopicID)
			if !known {
				refused = append(refused, refusedTopicResult(&t, kerr.UnknownTopicID))
				continue
			}
			t.Topic = name
			ids[name] = t.TopicID
		} else {
			// this version does not send the ID to kfake, but producerWindows needs it
			t.TopicID, _ = e.topics.id(t.Topic)
		}
		if IsInternalTopic(t.Topic) {
			refused = append(refused, e.refusedInternalTopicResult(&t, ids[t.Topic]))
			continue
		}
		valid, invalid := e.batchValidator.SplitValid(&t, req.Version, &decompressionBudget,
			settings[t.Topic].batchRules())
		if len(invalid) > 0 {
			refused = append(refused, kmsg.ProduceResponseTopic{
				Topic: t.Topic, TopicID: ids[t.Topic], Partitions: invalid,
			})
		}
		if settings[t.Topic].usesAppendTime() {
			valid = times.add(valid)
		}
		t.Partitions = valid
		if len(valid) > 0 {
			forwarded.Topics = append(forwarded.Topics, t)
		}
	}
	if len(forwarded.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = refused
		return requestPlan{response: resp}, nil
	}
	rewrite := func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.ProduceResponse)
		e.windows.reconcile(&forwarded, r)
		r.Version = req.Version
		completeResults(r.Topics, ids, settings, &times)
		r.Topics = mergeRefusedPartitions(r.Topics, refused)
		return r, nil
	}
	return requestPlan{req: &forwarded, beforeSend: times.stamp, rewrite: rewrite}, nil
}

// completeResults adds what kfake's Produce response lacks: the topic IDs, and the append time of topics that use it.
func completeResults(
	results []kmsg.ProduceResponseTopic, ids map[string][16]byte, settings map[string]topicSettings, times *appendTimes,
) {
	for i := range results {
		results[i].TopicID = ids[results[i].Topic]
		if settings[results[i].Topic].usesAppendTime() {
			times.report(results[i].Partitions)
		}
	}
}

// refusedTopicResult builds a Produce result with the same error for every partition of a topic.
func refusedTopicResult(t *kmsg.ProduceRequestTopic, err *kerr.Error) kmsg.ProduceResponseTopic {
	out := kmsg.NewProduceResponseTopic()
	out.Topic, out.TopicID = t.Topic, t.TopicID
	for i := range t.Partitions {
		out.Partitions = append(out.Partitions, batch.RefusePartition(t.Partitions[i].Partition, err, err.Description))
	}
	return out
}

// mergeRefusedPartitions adds the refused partitions to their topics in kfake's response.
func mergeRefusedPartitions(topics, refused []kmsg.ProduceResponseTopic) []kmsg.ProduceResponseTopic {
next:
	for _, r := range refused {
		for i := range topics {
			if topics[i].Topic == r.Topic && topics[i].TopicID == r.TopicID {
				topics[i].Partitions = append(topics[i].Partitions, r.Partitions...)
				continue next
			}
		}
		topics = append(topics, r)
	}
	return topics
}
