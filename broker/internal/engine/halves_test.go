package engine

import (
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// bulk is a Produce of an idempotent producer, with enough for a half in each of some partitions.
func bulk(partitions ...int32) *kmsg.ProduceRequest {
	req := &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: produceTopics()}
	for _, p := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: make([]byte, smallestHalf)})
	}
	return req
}

// unnumbered is [bulk] of a producer that is not idempotent.
func unnumbered(partitions ...int32) *kmsg.ProduceRequest {
	req := bulk(partitions...)
	req.Acks = 1
	for _, p := range req.Topics[0].Partitions {
		binary.BigEndian.PutUint64(p.Records[batchPIDAt:], math.MaxUint64)
	}
	return req
}

func TestAPartitionKeepsItsHalfAndOthersGoToTheSmaller(t *testing.T) {
	var h *halves
	for _, step := range []struct {
		req  *kmsg.ProduceRequest
		want string
	}{
		{bulk(0, 2, 4, 6), "[[0 4] [2 6]]"},
		{bulk(6, 2, 8, 0), "[[8 0] [6 2]]"},
		{bulk(2), "[[] [2]]"},
		{bulk(6, 6, 0), "[[6 6] [0]]"},
	} {
		h = halve(step.req, h)
		var got [2][]int32
		for i := range h.requests {
			for _, topic := range h.requests[i].Topics {
				for _, p := range topic.Partitions {
					got[i] = append(got[i], p.Partition)
				}
			}
		}
		if fmt.Sprint(got) != step.want {
			t.Errorf("halves = %v, want %s", got, step.want)
		}
	}
}

func TestWhatCouldBeWrittenOutOfOrderStaysWhole(t *testing.T) {
	for what, change := range map[string]func(*kmsg.ProduceRequest){
		"a transaction":      func(r *kmsg.ProduceRequest) { r.TransactionID = new("t") },
		"topics by their id": func(r *kmsg.ProduceRequest) { r.Version = firstProduceByID },
	} {
		req := bulk(0, 1)
		change(req)
		if halve(req, halve(bulk(0, 1), nil)) != nil {
			t.Errorf("a Produce with %s behind one without is halved, want it whole", what)
		}
	}
}

func TestJoinedAnswersNameEachTopicAndLeaderOnceAndTheLongerWait(t *testing.T) {
	topic := func(id byte, partitions ...int32) kmsg.ProduceResponseTopic {
		answer := kmsg.ProduceResponseTopic{TopicID: [16]byte{id}}
		for _, p := range partitions {
			answer.Partitions = append(answer.Partitions, kmsg.ProduceResponseTopicPartition{Partition: p})
		}
		return answer
	}
	type topics = []kmsg.ProduceResponseTopic
	type leaders = []kmsg.ProduceResponseBroker
	got := joinAnswers(
		&kmsg.ProduceResponse{ThrottleMillis: 5, Topics: topics{topic(1, 0), topic(2, 0)}, Brokers: leaders{{NodeID: 2}}},
		&kmsg.ProduceResponse{ThrottleMillis: 9, Topics: topics{topic(3, 0), topic(2, 1)}, Brokers: leaders{{NodeID: 3}, {NodeID: 2}}})
	want := &kmsg.ProduceResponse{ThrottleMillis: 9, Topics: topics{topic(1, 0), topic(2, 0, 1), topic(3, 0)}, Brokers: leaders{{NodeID: 2}, {NodeID: 3}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("joinAnswers = %+v, want %+v", got, want)
	}
}
