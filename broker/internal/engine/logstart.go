package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// raiseStarts deletes the records before each of starts, which must not exceed the end of its log. The offsets are saved first:
// kfake forgets them at a kill, and with them the end offset of a log that is left empty.
func (e *Engine) raiseStarts(starts []datadir.Start) error {
	exists := func(topic [16]byte) bool {
		_, ok := e.topics.name(topic)
		return ok
	}
	if err := e.starts.Raise(starts, exists); err != nil {
		return fmt.Errorf("save the log start offsets: %w", err)
	}
	return e.applyStarts(starts)
}

// applyStarts has kfake delete the records before each of starts.
func (e *Engine) applyStarts(starts []datadir.Start) error {
	plane, _ := e.plane.(*kfakePlane)
	return plane.call(func(c *kfake.Cluster) error {
		for _, s := range starts {
			if topic, ok := e.topics.name(s.Topic); ok {
				_ = c.DeleteRecords(topic, s.Partition, s.Offset) // fails if the log begins later already, or the topic is gone
			}
		}
		return nil
	})
}

// admitDeleteRecords asks for the end offsets, which also checks each partition and its leader, and then deletes by raiseStarts.
func admitDeleteRecords(e *Engine, req *kmsg.DeleteRecordsRequest) (passage, error) {
	ends := kmsg.NewPtrListOffsetsRequest()
	ends.Version, ends.ReplicaID = 6, -1
	before, ids := map[epochOf]int64{}, map[string][16]byte{}
	for _, t := range req.Topics {
		ids[t.Topic], _ = e.topics.id(t.Topic)
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			if _, twice := before[epochOf{t.Topic, p.Partition}]; !twice {
				topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: latest})
			}
			before[epochOf{t.Topic, p.Partition}] = p.Offset
		}
		ends.Topics = append(ends.Topics, topic)
	}
	return passage{req: ends, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		listed, _ := resp.(*kmsg.ListOffsetsResponse)
		out, _ := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
		var starts []datadir.Start
		for _, t := range listed.Topics {
			topic := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic}
			for i := range t.Partitions {
				end := &t.Partitions[i]
				id := datadir.PartitionID{Topic: ids[t.Topic], Partition: end.Partition}
				p := e.deletion(id, before[epochOf{t.Topic, end.Partition}], end)
				if p.ErrorCode == 0 {
					starts = append(starts, datadir.Start{PartitionID: id, Offset: p.LowWatermark, Epoch: end.LeaderEpoch})
				}
				topic.Partitions = append(topic.Partitions, p)
			}
			out.Topics = append(out.Topics, topic)
		}
		if err := e.raiseStarts(starts); err != nil {
			return nil, refuse(req, kerr.KafkaStorageError, "the log start offsets could not be saved")
		}
		return out, nil
	}}, nil
}

// latest is the timestamp by which ListOffsets, and the offset by which DeleteRecords, means the end of a log.
const latest = -1

// deletion returns the outcome of deleting the records before an offset. As in Kafka, one below the log start is no error.
func (e *Engine) deletion(id datadir.PartitionID, before int64, end *kmsg.ListOffsetsResponseTopicPartition) kmsg.DeleteRecordsResponseTopicPartition {
	out := kmsg.DeleteRecordsResponseTopicPartition{Partition: id.Partition, LowWatermark: -1, ErrorCode: end.ErrorCode}
	_, exists := e.topics.name(id.Topic)
	switch {
	case out.ErrorCode != 0:
	case !exists: // it was created after the request arrived
		out.ErrorCode = kerr.UnknownTopicOrPartition.Code
	case before == latest:
		out.LowWatermark = end.Offset
	case before < 0 || before > end.Offset:
		out.ErrorCode = kerr.OffsetOutOfRange.Code
	default:
		out.LowWatermark = max(before, e.starts.All()[id].Offset)
	}
	return out
}

// admitListOffsets keeps the last stable offset from lying before the log start, where kfake leaves it when the first records of
// an open transaction are deleted.
func admitListOffsets(e *Engine, req *kmsg.ListOffsetsRequest) (passage, error) {
	if req.IsolationLevel != readCommitted {
		return passage{req: req}, nil
	}
	starts := e.starts.All() // from before the request, so that none exceeds the end in the response
	return passage{req: req, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.ListOffsetsResponse)
		for _, t := range r.Topics {
			topic, _ := e.topics.id(t.Topic)
			for i := range t.Partitions {
				if p := &t.Partitions[i]; p.ErrorCode == 0 && p.Offset >= 0 {
					p.Offset = max(p.Offset, starts[datadir.PartitionID{Topic: topic, Partition: p.Partition}].Offset)
				}
			}
		}
		return r, nil
	}}, nil
}
