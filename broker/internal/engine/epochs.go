package engine

import "github.com/twmb/franz-go/pkg/kmsg"

// topicPartition identifies a partition by its topic's name.
type topicPartition struct {
	topic     string
	partition int32
}

// planOffsetForLeaderEpoch corrects the result for a past epoch after which nothing was written. That epoch ends at the
// log end offset, which a second request gets with ListOffsets. kfake reports such an epoch as unknown, so consumers
// would assume lost records and reset their position after every restart of the broker.
func planOffsetForLeaderEpoch(_ *Engine, req *kmsg.OffsetForLeaderEpochRequest) (requestPlan, error) {
	return requestPlan{req: req, next: func(resp kmsg.Response) (requestPlan, error) {
		r, _ := resp.(*kmsg.OffsetForLeaderEpochResponse)
		requestedEpochs := map[topicPartition]int32{}
		for i := range req.Topics {
			for _, p := range req.Topics[i].Partitions {
				requestedEpochs[topicPartition{req.Topics[i].Topic, p.Partition}] = p.LeaderEpoch
			}
		}
		listOffsets := kmsg.NewPtrListOffsetsRequest()
		listOffsets.Version, listOffsets.ReplicaID = 6, -1
		for i := range r.Topics {
			topic := kmsg.NewListOffsetsRequestTopic()
			topic.Topic = r.Topics[i].Topic
			for _, p := range r.Topics[i].Partitions {
				if p.ErrorCode != 0 || p.EndOffset != -1 ||
					requestedEpochs[topicPartition{topic.Topic, p.Partition}] < 0 {
					continue
				}
				partition := kmsg.NewListOffsetsRequestTopicPartition()
				partition.Partition, partition.CurrentLeaderEpoch, partition.Timestamp = p.Partition, -1, -1
				topic.Partitions = append(topic.Partitions, partition)
			}
			if len(topic.Partitions) > 0 {
				listOffsets.Topics = append(listOffsets.Topics, topic)
			}
		}
		if len(listOffsets.Topics) == 0 {
			return requestPlan{response: r}, nil
		}
		return requestPlan{req: listOffsets, correct: func(resp kmsg.Response) (kmsg.Response, error) {
			ends, _ := resp.(*kmsg.ListOffsetsResponse)
			fillEpochEnds(r, requestedEpochs, ends)
			return r, nil
		}}, nil
	}}, nil
}

// fillEpochEnds sets each missing end offset in r to the log end offset from listed, if the requested epoch is older
// than the current one.
func fillEpochEnds(
	r *kmsg.OffsetForLeaderEpochResponse, requestedEpochs map[topicPartition]int32, listed *kmsg.ListOffsetsResponse,
) {
	type end struct {
		epoch  int32
		offset int64
	}
	ends := map[topicPartition]end{}
	for i := range listed.Topics {
		for _, p := range listed.Topics[i].Partitions {
			if p.ErrorCode == 0 {
				ends[topicPartition{listed.Topics[i].Topic, p.Partition}] = end{p.LeaderEpoch, p.Offset}
			}
		}
	}
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			key := topicPartition{r.Topics[i].Topic, p.Partition}
			if current, ok := ends[key]; ok && p.EndOffset == -1 && requestedEpochs[key] < current.epoch {
				p.LeaderEpoch, p.EndOffset = requestedEpochs[key], current.offset
			}
		}
	}
}
