package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// admitElectLeaders needs no election, because the first replica of every partition leads. kfake would move every leader instead. For
// a request about all partitions, Kafka leaves out those that need none.
func admitElectLeaders(e *Engine, req *kmsg.ElectLeadersRequest) (passage, error) {
	resp, _ := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	for _, t := range req.Topics {
		topic := kmsg.NewElectLeadersResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			v := verdict{kerr.ElectionNotNeeded, "Leader election not needed for topic partition."}
			switch {
			case e.topics.size(t.Topic) == 0:
				v = verdict{kerr.UnknownTopicOrPartition, "No such topic as " + t.Topic}
			case !e.hasPartition(t.Topic, p):
				v = verdict{kerr.UnknownTopicOrPartition, fmt.Sprintf("No such partition as %s-%d", t.Topic, p)}
			}
			one := kmsg.NewElectLeadersResponseTopicPartition()
			one.Partition, one.ErrorCode, one.ErrorMessage = p, v.err.Code, &v.why
			topic.Partitions = append(topic.Partitions, one)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return passage{answer: resp}, nil
}
