package engine

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// smallestHalf is how many bytes of records are worth a request of their own to Kafka.
const smallestHalf = 256 << 10

// halves is a Produce cut between its partitions. One of the two may have none.
type halves struct {
	requests [2]kmsg.ProduceRequest
	bytes    [2]int // of records
	half     map[partitionKey]int
	numbered bool // its producer is idempotent (KIP-98)
}

// topicKey is a topic as a version of Produce names it.
type topicKey struct {
	name string
	id   [16]byte
}

type partitionKey struct {
	topicKey

	partition int32
}

// halve cuts req into halves of about the same size; nil where it has to stay whole. A partition that before has too stays in the same half,
// so that its batches keep their order. before may be nil. A transaction takes on partitions by one request at a time (KIP-890).
func halve(req *kmsg.ProduceRequest, before *halves) *halves {
	if req.TransactionID != nil || before != nil && before.requests[0].Version != req.Version {
		return nil
	}
	h := &halves{requests: [2]kmsg.ProduceRequest{*req, *req}, half: map[partitionKey]int{}}
	h.requests[0].Topics, h.requests[1].Topics = nil, nil
	for _, topic := range req.Topics {
		var parts [2][]kmsg.ProduceRequestTopicPartition
		for _, p := range topic.Partitions {
			i := h.place(partitionKey{topicKey{topic.Topic, topic.TopicID}, p.Partition}, before)
			parts[i] = append(parts[i], p)
			h.bytes[i] += len(p.Records)
			h.numbered = h.numbered || len(p.Records) >= batchHeader && producerOf(p.Records) >= 0
		}
		for i := range parts {
			if topic.Partitions = parts[i]; parts[i] != nil {
				h.requests[i].Topics = append(h.requests[i].Topics, topic)
			}
		}
	}
	return h
}

// place is the half of a partition: the one that it has, or else the smaller.
func (h *halves) place(key partitionKey, before *halves) int {
	i, placed := h.half[key]
	if !placed && before != nil {
		i, placed = before.half[key]
	}
	if !placed && h.bytes[1] < h.bytes[0] {
		i = 1
	}
	h.half[key] = i
	return i
}

func recordBytes(req *kmsg.ProduceRequest) (n int) {
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			n += len(req.Topics[i].Partitions[j].Records)
		}
	}
	return n
}

// timedOut answers a half of which nobody knows whether it was written.
func timedOut(half *kmsg.ProduceRequest) *kmsg.ProduceResponse {
	resp := &kmsg.ProduceResponse{Version: half.Version}
	for _, asked := range half.Topics {
		topic := kmsg.ProduceResponseTopic{Topic: asked.Topic}
		if half.Version >= firstProduceByID {
			topic = kmsg.ProduceResponseTopic{TopicID: asked.TopicID}
		}
		for _, p := range asked.Partitions {
			lost := kmsg.NewProduceResponseTopicPartition()
			lost.Partition, lost.ErrorCode, lost.BaseOffset = p.Partition, kerr.RequestTimedOut.Code, -1
			topic.Partitions = append(topic.Partitions, lost)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// joinAnswers makes one answer of those to two halves, of which one may be nil. It changes the first.
func joinAnswers(first, second *kmsg.ProduceResponse) *kmsg.ProduceResponse {
	if first == nil || second == nil {
		return cmp.Or(first, second)
	}
	first.ThrottleMillis = max(first.ThrottleMillis, second.ThrottleMillis)
	at := map[topicKey]int{}
	for i, topic := range first.Topics {
		at[topicKey{topic.Topic, topic.TopicID}] = i
	}
	for _, topic := range second.Topics {
		if i, ok := at[topicKey{topic.Topic, topic.TopicID}]; ok {
			first.Topics[i].Partitions = append(first.Topics[i].Partitions, topic.Partitions...)
		} else {
			first.Topics = append(first.Topics, topic)
		}
	}
	for _, leader := range second.Brokers {
		if !slices.ContainsFunc(first.Brokers, func(b kmsg.ProduceResponseBroker) bool { return b.NodeID == leader.NodeID }) {
			first.Brokers = append(first.Brokers, leader)
		}
	}
	return first
}
