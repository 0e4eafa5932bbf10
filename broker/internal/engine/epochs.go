package engine

import "github.com/twmb/franz-go/pkg/kmsg"

// topicPartition identifies a partition by its topic's name.
type topicPartition struct {
	topic     string
	partition int32
}

// planOffsetForLeaderEpoch fills in the end offset of a past leader epoch if no later epoch has any records. Such an
// epoch ends at the log end offset, which the plan gets with a second request, ListOffsets. kfake reports the epoch as
// unknown, so consumers would assume lost records and reset their position after every restart of the broker.
func planOffsetForLeaderEpoch(_ *Engine, req *kmsg.OffsetForLeaderEpochRequest) (requestPlan, error) {
	return requestPlan{req: req, next: func(resp kmsg.Response) (requestPlan, error) {
		epochsResp, _ := resp.(*kmsg.OffsetForLeaderEpochResponse)
		requestedEpochs := epochsByPartition(req)
		listOffsets := kmsg.NewPtrListOffsetsRequest()
		listOffsets.Version = 6
		listOffsets.ReplicaID = consumerReplicaID
		for i := range epochsResp.Topics {
			topic := kmsg.NewListOffsetsRequestTopic()
			topic.Topic = epochsResp.Topics[i].Topic
			for _, p := range epochsResp.Topics[i].Partitions {
				lacksEndOffset := p.ErrorCode == 0 && p.EndOffset == -1
				requestedEpoch := requestedEpochs[topicPartition{topic.Topic, p.Partition}]
				if !lacksEndOffset || requestedEpoch < 0 {
					continue
				}
				partition := kmsg.NewListOffsetsRequestTopicPartition()
				partition.Partition = p.Partition
				partition.CurrentLeaderEpoch = -1 // do not check the epoch
				partition.Timestamp = latestOffset
				topic.Partitions = append(topic.Partitions, partition)
			}
			if len(topic.Partitions) > 0 {
				listOffsets.Topics = append(listOffsets.Topics, topic)
			}
		}
		if len(listOffsets.Topics) == 0 {
			return requestPlan{response: epochsResp}, nil
		}
		return requestPlan{req: listOffsets, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
			ends, _ := resp.(*kmsg.ListOffsetsResponse)
			fillEpochEnds(epochsResp, requestedEpochs, ends)
			return epochsResp, nil
		}}, nil
	}}, nil
}

// epochsByPartition returns the leader epoch whose end req asks for, for each of its partitions.
func epochsByPartition(req *kmsg.OffsetForLeaderEpochRequest) map[topicPartition]int32 {
	epochs := map[topicPartition]int32{}
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			epochs[topicPartition{req.Topics[i].Topic, p.Partition}] = p.LeaderEpoch
		}
	}
	return epochs
}

// fillEpochEnds sets each missing end offset in resp to the partition's log end offset from logEnds, if the requested
// epoch is older than the partition's current epoch.
func fillEpochEnds(
	resp *kmsg.OffsetForLeaderEpochResponse, requestedEpochs map[topicPartition]int32, logEnds *kmsg.ListOffsetsResponse,
) {
	type end struct {
		epoch  int32
		offset int64
	}
	ends := map[topicPartition]end{}
	for i := range logEnds.Topics {
		for _, p := range logEnds.Topics[i].Partitions {
			if p.ErrorCode == 0 {
				ends[topicPartition{logEnds.Topics[i].Topic, p.Partition}] = end{p.LeaderEpoch, p.Offset}
			}
		}
	}
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			key := topicPartition{resp.Topics[i].Topic, p.Partition}
			if current, ok := ends[key]; ok && p.EndOffset == -1 && requestedEpochs[key] < current.epoch {
				p.LeaderEpoch, p.EndOffset = requestedEpochs[key], current.offset
			}
		}
	}
}
