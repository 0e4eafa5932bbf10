package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// planElectLeaders responds without an election, because the first replica of every partition is always its leader.
// kfake would move every leader instead. A request for all partitions gets an empty response, because Kafka omits the
// partitions that need no election.
func planElectLeaders(e *Engine, req *kmsg.ElectLeadersRequest) (requestPlan, error) {
	resp, _ := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	for _, t := range req.Topics {
		topic := kmsg.NewElectLeadersResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			result := rejection{kerr.ElectionNotNeeded, "Leader election not needed for topic partition."}
			switch {
			case e.topics.partitionCount(t.Topic) == 0:
				result = rejection{kerr.UnknownTopicOrPartition, "No such topic as " + t.Topic}
			case !e.hasPartition(t.Topic, p):
				result = rejection{kerr.UnknownTopicOrPartition, fmt.Sprintf("No such partition as %s-%d", t.Topic, p)}
			}
			partition := kmsg.NewElectLeadersResponseTopicPartition()
			partition.Partition, partition.ErrorCode, partition.ErrorMessage = p, result.err.Code, &result.message
			topic.Partitions = append(topic.Partitions, partition)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return requestPlan{response: resp}, nil
}
