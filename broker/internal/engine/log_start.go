package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// raiseLogStarts raises the log start offsets of partitions, which deletes the earlier records. No offset may exceed
// the end of its log. The offsets are saved first, because after a kill kfake would forget them, and would also lose
// the end offset of an emptied log.
func (e *Engine) raiseLogStarts(starts []datadir.Start) error {
	exists := func(topic [16]byte) bool {
		_, ok := e.topics.name(topic)
		return ok
	}
	if err := e.stopIfWriteFailed(e.logStarts.Raise(starts, exists)); err != nil {
		return fmt.Errorf("save the log start offsets: %w", err)
	}
	return e.applyLogStarts(starts)
}

// applyLogStarts makes kfake delete the records before each of the given log start offsets. It skips unknown topics.
func (e *Engine) applyLogStarts(starts []datadir.Start) error {
	backend, _ := e.backend.(*kfakeBackend)
	return backend.call(func(c *kfake.Cluster) error {
		for _, s := range starts {
			if topic, ok := e.topics.name(s.Topic); ok {
				// The error is ignored: it means that the log already starts later, or that the topic was deleted.
				_ = c.DeleteRecords(topic, s.Partition, s.Offset)
			}
		}
		return nil
	})
}

// planDeleteRecords does not forward DeleteRecords. It sends ListOffsets for the log end offsets, which also makes
// kfake check each partition and its leader, and then deletes the records with [Engine.raiseLogStarts].
func planDeleteRecords(e *Engine, req *kmsg.DeleteRecordsRequest) (requestPlan, error) {
	topics := make([]string, len(req.Topics))
	for i := range req.Topics {
		topics[i] = req.Topics[i].Topic
	}
	return e.planWithSettings(topics, func(settings map[string]topicSettings) (requestPlan, error) {
		return e.planLogStarts(req, settings)
	})
}

// planLogStarts returns the plan of a DeleteRecords request once the settings of its topics are known.
func (e *Engine) planLogStarts(req *kmsg.DeleteRecordsRequest, settings map[string]topicSettings) (requestPlan, error) {
	listOffsets := kmsg.NewPtrListOffsetsRequest()
	listOffsets.Version = 6
	listOffsets.ReplicaID = consumerReplicaID
	deleteBefore := map[topicPartition]int64{} // if a partition is named twice, the last offset counts
	ids := map[string][16]byte{}               // topic IDs by name
	for _, t := range req.Topics {
		ids[t.Topic], _ = e.topics.id(t.Topic)
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			if _, duplicate := deleteBefore[topicPartition{t.Topic, p.Partition}]; !duplicate {
				topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{
					Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: latestOffset,
				})
			}
			deleteBefore[topicPartition{t.Topic, p.Partition}] = p.Offset
		}
		listOffsets.Topics = append(listOffsets.Topics, topic)
	}
	return requestPlan{req: listOffsets, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		listed, _ := resp.(*kmsg.ListOffsetsResponse)
		out, _ := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
		var starts []datadir.Start
		for _, t := range listed.Topics {
			topic := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic}
			for i := range t.Partitions {
				logEnd := &t.Partitions[i]
				id := datadir.PartitionID{Topic: ids[t.Topic], Partition: logEnd.Partition}
				p := e.deleteRecordsResult(id, deleteBefore[topicPartition{t.Topic, logEnd.Partition}], logEnd, settings[t.Topic])
				if p.ErrorCode == 0 {
					starts = append(starts, datadir.Start{
						PartitionID: id, Offset: p.LowWatermark, Epoch: logEnd.LeaderEpoch,
					})
				}
				topic.Partitions = append(topic.Partitions, p)
			}
			out.Topics = append(out.Topics, topic)
		}
		if err := e.raiseLogStarts(starts); err != nil {
			return nil, err
		}
		return out, nil
	}}, nil
}

// latestOffset means the end of the log, both as a timestamp in ListOffsets and as an offset in DeleteRecords.
const latestOffset = -1

// deleteRecordsResult computes one partition's result for deleting the records before the offset deleteBefore, without
// deleting them. logEnd is the partition's ListOffsets result. As in Kafka, an offset from 0 up to the log start is not
// an error.
func (e *Engine) deleteRecordsResult(
	id datadir.PartitionID, deleteBefore int64, logEnd *kmsg.ListOffsetsResponseTopicPartition, settings topicSettings,
) kmsg.DeleteRecordsResponseTopicPartition {
	out := kmsg.DeleteRecordsResponseTopicPartition{
		Partition: id.Partition, LowWatermark: -1, ErrorCode: logEnd.ErrorCode,
	}
	_, exists := e.topics.name(id.Topic)
	switch {
	case out.ErrorCode != 0:
	case settings.isOnlyCompacted():
		out.ErrorCode = kerr.PolicyViolation.Code
	case !exists: // the topic was created or deleted after the request arrived
		out.ErrorCode = kerr.UnknownTopicOrPartition.Code
	case deleteBefore == latestOffset:
		out.LowWatermark = logEnd.Offset
	case deleteBefore < 0 || deleteBefore > logEnd.Offset:
		out.ErrorCode = kerr.OffsetOutOfRange.Code
	default:
		out.LowWatermark = max(deleteBefore, e.logStarts.All()[id].Offset)
	}
	return out
}

// planListOffsets raises the offsets in a read_committed response to at least the log start offset. kfake leaves the
// last stable offset lower when the first records of an open transaction are deleted.
func planListOffsets(e *Engine, req *kmsg.ListOffsetsRequest) (requestPlan, error) {
	if req.IsolationLevel != readCommitted {
		return requestPlan{req: req}, nil
	}
	starts := e.logStarts.All() // read before the request, so that no start exceeds the end offset in the response
	return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.ListOffsetsResponse)
		for _, t := range r.Topics {
			topicID, _ := e.topics.id(t.Topic)
			for i := range t.Partitions {
				if p := &t.Partitions[i]; p.ErrorCode == 0 && p.Offset >= 0 {
					id := datadir.PartitionID{Topic: topicID, Partition: p.Partition}
					p.Offset = max(p.Offset, starts[id].Offset)
				}
			}
		}
		return r, nil
	}}, nil
}
