package fidelity

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// produceRequest returns a Produce request for one record with a key. A producer ID of -1 makes the write
// non-idempotent. transactionalID is nil outside a transaction.
func produceRequest(topic string, partition int32, transactionalID *string, producerID int64, epoch int16) *kmsg.ProduceRequest {
	record := kmsg.Record{Key: []byte("k"), Value: []byte("v")}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // without the one-byte length field itself
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: producerID, ProducerEpoch: epoch,
		NumRecords: 1, Records: record.AppendTo(nil),
	}
	if producerID < 0 {
		batch.FirstSequence = -1
	}
	if transactionalID != nil {
		batch.Attributes = 0x10 // the transactional flag
	}
	raw := encodeBatch(batch)
	req := kmsg.NewPtrProduceRequest()
	req.Version = 12
	req.Acks = -1
	req.TimeoutMillis = 60_000
	req.TransactionID = transactionalID
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: raw}}}}
	return req
}

func TestInternalTopicsMatchKafka(t *testing.T) {
	b := sharedPair(t)
	for _, name := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state"} {
		b.compare(t, "topics/internal/"+name, func(t *testing.T, p *brokerProcess) any {
			find := kmsg.NewPtrMetadataRequest()
			find.Version, find.AllowAutoTopicCreation, find.Topics = 6, true, []kmsg.MetadataRequestTopic{{Topic: &name}}
			var found kmsg.MetadataResponseTopic
			kit.Eventually(t, name+" is created", func() bool {
				found = p.requestAsRoot(t, find).(*kmsg.MetadataResponse).Topics[0]
				return found.ErrorCode == 0 && found.Partitions[0].ErrorCode == 0
			})
			describe := kmsg.NewPtrDescribeTopicPartitionsRequest()
			describe.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}}
			trim := kmsg.NewPtrDeleteRecordsRequest()
			trim.Version, trim.TimeoutMillis = 2, 60_000
			trim.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}, {Partition: 9}}}}
			return map[string]any{
				"metadata":     p.view(found),
				"is internal":  p.requestAsRoot(t, describe).(*kmsg.DescribeTopicPartitionsResponse).Topics[0].IsInternal,
				"configs":      p.configsView(t, describeConfigsRequest(topicResource, name)),
				"create":       p.view(p.sendCreateTopic(t, newTopic(name, 1, 1))),
				"produce":      p.view(p.requestAsRoot(t, produceRequest(name, 0, nil, -1, -1))),
				"no partition": p.requestAsRoot(t, produceRequest(name, 9, nil, -1, -1)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode,
				"trim":         sortListsNamed(p.view(p.requestAsRoot(t, trim)), "Partitions"),
			}
		})
	}
}

func TestReplicaPlacementIsValidatedLikeKafka(t *testing.T) {
	const topic = "placement.t"
	b := sharedPair(t)
	b.prepare(t, func(p *brokerProcess) { p.createTopics(t, 1, topic) })
	b.compare(t, "topics/placement/create", func(t *testing.T, p *brokerProcess) any {
		twice := newTopic("placement.twice", -1, -1, []int32{1}, []int32{1})
		twice.ReplicaAssignment[1].Partition = 0
		observed := map[string]any{}
		for _, one := range []kmsg.CreateTopicsRequestTopic{
			newTopic("placement.default", -1, -1), newTopic("placement.chosen", -1, -1, []int32{1}, []int32{1}), twice,
			newTopic("placement.missing", -1, -1, []int32{1, 2}), newTopic("placement.counts", 1, 1, []int32{1}),
		} {
			observed[one.Topic] = p.view(p.sendCreateTopic(t, one), "Configs")
		}
		return observed
	})
	b.compare(t, "topics/placement/grow", func(t *testing.T, p *brokerProcess) any {
		var observed []any
		for _, replicas := range [][]kmsg.CreatePartitionsRequestTopicAssignment{
			{}, {{Replicas: []int32{1}}}, {{Replicas: []int32{1}}, {Replicas: []int32{2}}}, {{Replicas: []int32{1}}, {Replicas: []int32{1}}},
		} {
			req := kmsg.NewPtrCreatePartitionsRequest()
			req.Version, req.ValidateOnly = 3, true
			req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 3, Assignment: replicas}}
			observed = append(observed, p.view(p.requestAsRoot(t, req)))
		}
		return observed
	})
	b.compare(t, "topics/placement/reassign", func(t *testing.T, p *brokerProcess) any {
		var observed []any
		for _, partitions := range [][]kmsg.AlterPartitionAssignmentsRequestTopicPartition{
			{{Replicas: []int32{1}}}, {{Replicas: []int32{1, 2}}}, {{Replicas: []int32{}}}, {{}}, {{Partition: 5, Replicas: []int32{1}}},
		} {
			req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			req.Version, req.AllowReplicationFactorChange = 1, len(observed)%2 == 1
			req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic, Partitions: partitions}, {Topic: "nosuch", Partitions: partitions}}
			observed = append(observed, p.view(p.requestAsRoot(t, req)))
		}
		return observed
	})
	b.compare(t, "topics/placement/elect", func(t *testing.T, p *brokerProcess) any {
		req := kmsg.NewPtrElectLeadersRequest()
		req.Version = 2
		req.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{0, 5}}, {Topic: "nosuch", Partitions: []int32{0}}}
		return sortListsNamed(p.view(p.requestAsRoot(t, req)), "Topics", "Partitions")
	})
}
