package engine

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// admitProduce lets the good batches of a request pass.
//
// Refused batches are answered here, as are topic ids that are not known, of which the data plane does not survive
// two; it gets names (version 12) only. acks=0 becomes acks=1, so that the client's link tells what became of it.
func admitProduce(e *Engine, req *kmsg.ProduceRequest) (passage, error) {
	n := len(req.Topics)
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	if n > maxElements {
		return passage{}, refuse(req, kerr.InvalidRequest, "too many elements")
	}
	question, since := e.askPolicies(req)
	if question == nil {
		return e.admitBatches(req)
	}
	return passage{req: question, then: func(resp kmsg.Response) (passage, error) {
		described, _ := resp.(*kmsg.DescribeConfigsResponse)
		e.policies.learn(since, described)
		return e.admitBatches(req)
	}}, nil
}

// admitBatches judges the batches of a request whose topics are known.
func (e *Engine) admitBatches(req *kmsg.ProduceRequest) (passage, error) {
	out := *req
	if out.Acks == 0 {
		out.Acks = 1
	}
	byID := req.Version >= link.FirstProduceByID
	if byID {
		out.Version = link.FirstProduceByID - 1
	}
	out.Topics = make([]kmsg.ProduceRequestTopic, 0, len(req.Topics))
	var refused []kmsg.ProduceResponseTopic
	budget := int64(batch.MaxDecompressedRequest)
	var ids map[string][16]byte // of the topics that were asked for by id
	if byID {
		ids = make(map[string][16]byte, len(req.Topics))
	}
	for i := range req.Topics {
		t := req.Topics[i]
		if byID {
			name, known := e.topics.name(t.TopicID)
			if !known {
				refused = append(refused, refuseTopic(&t, kerr.UnknownTopicID))
				continue
			}
			t.Topic = name
			ids[name] = t.TopicID
		} else {
			t.TopicID, _ = e.topics.id(t.Topic) // not sent, but the windows go by it
		}
		if Internal(t.Topic) {
			refused = append(refused, e.refuseInternal(&t, ids[t.Topic]))
			continue
		}
		good, bad := e.batches.SplitValid(&t, req.Version, &budget, e.policies.compacted(t.Topic))
		if len(bad) > 0 {
			refused = append(refused, kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: ids[t.Topic], Partitions: bad})
		}
		if t.Partitions = good; len(good) > 0 {
			out.Topics = append(out.Topics, t)
		}
	}
	if len(out.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = refused
		return passage{answer: resp}, nil
	}
	return passage{req: &out, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.ProduceResponse)
		e.windows.settle(&out, r)
		r.Version = req.Version
		for i := range r.Topics {
			r.Topics[i].TopicID = ids[r.Topics[i].Topic]
		}
		r.Topics = merge(r.Topics, refused)
		return r, nil
	}}, nil
}

func refuseTopic(t *kmsg.ProduceRequestTopic, err *kerr.Error) kmsg.ProduceResponseTopic {
	out := kmsg.NewProduceResponseTopic()
	out.Topic, out.TopicID = t.Topic, t.TopicID
	for i := range t.Partitions {
		out.Partitions = append(out.Partitions, batch.RefusePartition(t.Partitions[i].Partition, err, err.Description))
	}
	return out
}

// merge adds the refused partitions to the topics that were answered.
func merge(topics, refused []kmsg.ProduceResponseTopic) []kmsg.ProduceResponseTopic {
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
