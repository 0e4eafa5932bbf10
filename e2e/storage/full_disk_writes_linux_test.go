package storage

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// writeKind is one way to change what a cluster stores. Its function passes the request under test to [diskTest.write], and
// the result to [diskTest.expect].
type writeKind struct {
	name  string
	write func(*diskTest)
	short bool // it runs in the short tier too
}

const (
	longName = 3000
	noOffset = -1
)

func writeKinds(m mode) []writeKind {
	kinds := []writeKind{
		{name: "records", write: (*diskTest).produceRecords},
		{name: "idempotent records", write: (*diskTest).produceIdempotently, short: true},
		{name: "deleted records", write: (*diskTest).deleteRecords},
		{name: "transactional records", write: transactionWith(transactionalRecords)},
		{name: "transactional offsets", write: transactionWith(transactionalOffsets)},
		{name: "commit", write: transactionWith(commitStep)},
		{name: "abort", write: transactionWith(abortStep)},
		{name: "abort by a new epoch", write: transactionWith(fenceStep)},
		{name: "producer epoch", write: (*diskTest).raiseEpoch, short: true},
		{name: "offset", write: (*diskTest).commitOffset, short: true},
		{name: "deleted offset", write: (*diskTest).deleteOffset},
		{name: "group", write: (*diskTest).joinGroup},
		{name: "deleted group", write: (*diskTest).deleteGroup},
		{name: "share offset", write: (*diskTest).alterShareOffset},
		{name: "share acknowledgement", write: (*diskTest).acknowledgeRecord},
		{name: "deleted share offset", write: (*diskTest).deleteShareOffset},
		{name: "topic", write: (*diskTest).createTopic},
		{name: "deleted topic", write: (*diskTest).deleteTopic},
		{name: "partitions", write: (*diskTest).createPartitions},
		{name: "topic config", write: func(d *diskTest) { d.setConfig(kmsg.ConfigResourceTypeTopic, d.newTopic(), "max.message.bytes") }},
		{name: "group config", write: func(d *diskTest) {
			d.setConfig(kmsg.ConfigResourceTypeGroupConfig, d.newName(0), "consumer.session.timeout.ms")
		}},
		{name: "broker config", write: func(d *diskTest) { d.setConfig(kmsg.ConfigResourceTypeBroker, "1", "max.connections") }},
		{name: "cluster config", write: func(d *diskTest) { d.setConfig(kmsg.ConfigResourceTypeBroker, "", "message.max.bytes") }},
		{name: "ACL", write: (*diskTest).createACL, short: true},
		{name: "deleted ACL", write: (*diskTest).deleteACL},
		{name: "SCRAM user", write: (*diskTest).createUser},
		{name: "quota", write: (*diskTest).setQuota},
	}
	if m == embedded { // a broker keeps these in its own directory
		kinds = append(kinds, writeKind{name: "pushed config", write: (*diskTest).pushConfig})
	}
	return kinds
}

// mustWrite is [diskTest.write] for a request whose accepted errors say that an earlier attempt took effect.
func (d *diskTest) mustWrite(req kmsg.Request, accepted ...*kerr.Error) kmsg.Response {
	d.t.Helper()
	resp, _ := d.write(req, accepted...)
	return resp
}

func createTopicRequest(name string) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 2, ReplicationFactor: 1}},
	}
}

// newTopic creates a topic with two partitions.
func (d *diskTest) newTopic() string {
	name := d.newName(0)
	_, _ = d.request(createTopicRequest(name), kerr.TopicAlreadyExists)
	return name
}

// describeTopic returns no partitions if there is no such topic. It does not use Metadata, which a broker answers from its
// last known view until it has reached its engine again.
func (d *diskTest) describeTopic(name string) kmsg.DescribeTopicPartitionsResponseTopic {
	resp, _ := d.request(&kmsg.DescribeTopicPartitionsRequest{
		ResponsePartitionLimit: 100, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: name}},
	}, kerr.UnknownTopicOrPartition)
	return resp.(*kmsg.DescribeTopicPartitionsResponse).Topics[0]
}

func (d *diskTest) expectPartitions(topic string, want int) {
	d.expect("partitions of "+topic, want, func() any { return len(d.describeTopic(topic).Partitions) })
}

func (d *diskTest) createTopic() {
	name := d.newName(200)
	d.mustWrite(createTopicRequest(name), kerr.TopicAlreadyExists)
	d.expectPartitions(name, 2)
}

func (d *diskTest) deleteTopic() {
	name := d.newTopic()
	d.mustWrite(&kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 60_000, TopicNames: []string{name}}, kerr.UnknownTopicOrPartition)
	d.expectPartitions(name, 0)
}

func (d *diskTest) createPartitions() {
	name := d.newTopic()
	d.mustWrite(&kmsg.CreatePartitionsRequest{
		Version: 3, TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 3}},
	}, kerr.InvalidPartitions)
	d.expectPartitions(name, 3)
}

// newBatch returns a batch with one record whose key is new. Half of the batches leave no room for a transaction marker in
// the first page of a segment.
func (d *diskTest) newBatch(h batchHeader) (key string, batch []byte) {
	const overhead, markerSize = 70, 78
	key = d.newName(0)
	size := d.random.IntN(2 * os.Getpagesize())
	if d.random.IntN(2) == 0 {
		size = os.Getpagesize() - overhead - len(key) - d.random.IntN(markerSize)
	}
	return key, encodeBatch(h, kgo.NoCompression(), []record{{[]byte(key), make([]byte, size), time.Now().UnixMilli()}})
}

// readKeys returns the keys that a read_committed consumer reads from an offset on.
func (d *diskTest) readKeys(topic string, partition int32, offset int64) (keys []string) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.IsolationLevel = 12, 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := d.request(req, kerr.OffsetOutOfRange)
	if err != nil {
		return []string{err.Error()}
	}
	fetched, _ := kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: topic, Partition: partition},
		&resp.(*kmsg.FetchResponse).Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	harness.Must(d.t, fetched.Err)
	for _, r := range fetched.Records {
		keys = append(keys, string(r.Key))
	}
	return keys
}

// appendSmallBatches writes count batches to partition 0, with room on the disk.
func (d *diskTest) appendSmallBatches(topic string, count int) {
	for range count {
		d.call(produceRequest(nil, topic, 0, encodeBatch(noProducer, kgo.NoCompression(), []record{{timestamp: time.Now().UnixMilli()}})))
	}
}

func (d *diskTest) produceRecords() {
	const indexEntrySize = 15
	topic := d.newTopic()
	d.appendSmallBatches(topic, harness.Pick(d.random, 0, 1, os.Getpagesize()/indexEntrySize))
	key, batch := d.newBatch(noProducer)
	offset := d.mustWrite(produceRequest(nil, topic, 0, batch)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset
	d.expect("records of "+topic, []string{key}, func() any { return d.readKeys(topic, 0, offset) })
}

func (d *diskTest) produceIdempotently() {
	topic := d.newTopic()
	h := batchHeader{producerID: d.call(initProducerRequest(nil)).(*kmsg.InitProducerIDResponse).ProducerID}
	var keys []string
	for h.sequence = range int32(3) {
		key, batch := d.newBatch(h)
		d.mustWrite(produceRequest(nil, topic, 0, batch))
		keys = append(keys, key)
	}
	d.expect("records of "+topic, keys, func() any { return d.readKeys(topic, 0, 0) })
}

func (d *diskTest) deleteRecords() {
	const earliest = -2
	topic, offset := d.newTopic(), 1+d.random.Int64N(2)
	d.appendSmallBatches(topic, 2)
	d.mustWrite(&kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 60_000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
	}})
	d.expect("log start offset of "+topic, offset, func() any {
		return d.call(&kmsg.ListOffsetsRequest{Version: 6, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: earliest}}},
		}}).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
	})
}

func initProducerRequest(transactionalID *string) *kmsg.InitProducerIDRequest {
	return &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: transactionalID, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1,
	}
}

func (d *diskTest) raiseEpoch() {
	id := d.newName(longName)
	var last *kmsg.InitProducerIDResponse
	for range 3 {
		last = d.mustWrite(initProducerRequest(&id)).(*kmsg.InitProducerIDResponse)
	}
	d.expect("producer ID and epoch of "+id, fmt.Sprint(last.ProducerID, last.ProducerEpoch), func() any {
		resp, _ := d.request(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{id}}, kerr.TransactionalIDNotFound)
		state := resp.(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
		return fmt.Sprint(state.ProducerID, state.ProducerEpoch)
	})
}

// transactionStep is the request of a transaction that meets the full disk.
type transactionStep int

const (
	transactionalRecords transactionStep = iota
	transactionalOffsets
	commitStep
	abortStep
	fenceStep
)

func transactionWith(tested transactionStep) func(*diskTest) {
	return func(d *diskTest) { d.transact(tested) }
}

// transact writes a record to two partitions and commits an offset, in one transaction. A restart may fence the producer.
func (d *diskTest) transact(tested transactionStep) {
	const offset = 7
	topic, id, group := d.newTopic(), d.newName(longName), d.newName(longName)
	producer := d.call(initProducerRequest(&id)).(*kmsg.InitProducerIDResponse)
	fencing := []*kerr.Error{kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState}
	var fenced error
	send := func(step transactionStep, req kmsg.Request) {
		switch {
		case fenced != nil:
		case step == tested:
			_, fenced = d.write(req, fencing...)
		default:
			_, fenced = d.request(req, fencing...)
		}
	}
	var keys [2][]string
	for partition := range int32(len(keys)) {
		key, batch := d.newBatch(batchHeader{producerID: producer.ProducerID, epoch: producer.ProducerEpoch, transactional: true})
		keys[partition] = []string{key}
		send(transactionalRecords, produceRequest(&id, topic, partition, batch))
	}
	send(transactionalOffsets, &kmsg.TxnOffsetCommitRequest{
		Version: 5, TransactionalID: id, Group: group, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}},
	})
	end := &kmsg.EndTxnRequest{
		Version: harness.Pick[int16](d.random, 4, 5), TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch,
	}
	switch tested {
	case abortStep:
		send(abortStep, end)
	case fenceStep:
		send(fenceStep, initProducerRequest(&id))
	default:
		end.Commit = true
		send(commitStep, end)
	}
	want := fmt.Sprint([2][]string{}, noOffset)
	if end.Commit && fenced == nil {
		want = fmt.Sprint(keys, offset)
	}
	d.expect("records and offset of the transaction in "+topic, want, func() any {
		return fmt.Sprint([2][]string{d.readKeys(topic, 0, 0), d.readKeys(topic, 1, 0)}, d.committedOffset(group, topic))
	})
}

func commitRequest(group, topic string, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
	}}
}

func (d *diskTest) committedOffset(group, topic string) int64 {
	return d.call(&kmsg.OffsetFetchRequest{
		Version: 7, Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}},
	}).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset
}

func (d *diskTest) expectOffset(group, topic string, want int64) {
	d.expect("offset in "+topic, want, func() any { return d.committedOffset(group, topic) })
}

func (d *diskTest) commitOffset() {
	group, topic, offset := d.newName(longName), d.newTopic(), d.random.Int64N(1e6)
	d.mustWrite(commitRequest(group, topic, offset))
	d.expectOffset(group, topic, offset)
}

func (d *diskTest) deleteOffset() {
	group, topic := d.newName(longName), d.newTopic()
	d.call(commitRequest(group, topic, 1))
	d.mustWrite(&kmsg.OffsetDeleteRequest{Group: group, Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: topic, Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)},
	}}, kerr.GroupIDNotFound)
	d.expectOffset(group, topic, noOffset)
}

func (d *diskTest) deleteGroup() {
	group, topic := d.newName(longName), d.newTopic()
	d.call(commitRequest(group, topic, 1))
	d.mustWrite(&kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{group}}, kerr.GroupIDNotFound)
	d.expectOffset(group, topic, noOffset)
}

const memberID = "AAAAAAAAAAAAAAAAAAAAAQ"

func (d *diskTest) joinGroup() {
	group := d.newName(longName)
	d.mustWrite(&kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: memberID, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{d.newTopic()},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	d.expect("existence of the group "+group, true, func() any {
		listed := d.call(&kmsg.ListGroupsRequest{Version: 4}).(*kmsg.ListGroupsResponse).Groups
		return slices.ContainsFunc(listed, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == group })
	})
}

// newShareGroup returns a share group that starts at the first of the three records of a new topic.
func (d *diskTest) newShareGroup() (group, topic string) {
	group, topic = d.newName(longName), d.newTopic()
	d.appendSmallBatches(topic, 3)
	d.call(alterShareOffsetRequest(group, topic, 0))
	return group, topic
}

func alterShareOffsetRequest(group, topic string, offset int64) *kmsg.AlterShareGroupOffsetsRequest {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}
}

func (d *diskTest) expectShareOffset(group, topic string, want int64) {
	d.expect("start offset of the share group in "+topic, want, func() any {
		resp, _ := d.request(&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}},
			kerr.GroupIDNotFound)
		for _, t := range resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
			for _, p := range t.Partitions {
				if p.Partition == 0 {
					return p.StartOffset
				}
			}
		}
		return noOffset
	})
}

func (d *diskTest) alterShareOffset() {
	group, topic := d.newShareGroup()
	d.mustWrite(alterShareOffsetRequest(group, topic, 2))
	d.expectShareOffset(group, topic, 2)
}

func (d *diskTest) deleteShareOffset() {
	group, topic := d.newShareGroup()
	d.mustWrite(&kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}}},
		kerr.GroupIDNotFound)
	d.expectShareOffset(group, topic, noOffset)
}

func (d *diskTest) acknowledgeRecord() {
	const accept = 1
	group, topic := d.newShareGroup()
	id := d.describeTopic(topic).TopicID
	d.call(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: memberID, SubscribedTopicNames: []string{topic}})
	d.call(&kmsg.ShareFetchRequest{
		Version: 1, GroupID: &group, MemberID: new(memberID), MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
	})
	acknowledged := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{accept}}}
	_, sessionLost := d.write(&kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: &group, MemberID: new(memberID), ShareSessionEpoch: 1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acknowledged}}},
		},
	}, kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch)
	if sessionLost == nil {
		d.expectShareOffset(group, topic, 1)
	}
}

// setConfig sets a numeric config to a value that each of the tested configs allows.
func (d *diskTest) setConfig(kind kmsg.ConfigResourceType, resource, key string) {
	value := strconv.Itoa(46_000 + d.random.IntN(10_000))
	d.mustWrite(&kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}})
	d.expect(key+" of "+resource, value, func() any {
		described := d.call(&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kind, ResourceName: resource, ConfigNames: []string{key}},
		}}).(*kmsg.DescribeConfigsResponse).Resources[0].Configs
		if len(described) == 0 {
			return nil
		}
		return *described[0].Value
	})
}

func createACLRequest(group string) *kmsg.CreateACLsRequest {
	return &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: group, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}
}

func (d *diskTest) expectACLs(group string, want int) {
	d.expect("ACLs of "+group, want, func() any {
		return len(d.call(&kmsg.DescribeACLsRequest{
			Version: 3, ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: &group, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}).(*kmsg.DescribeACLsResponse).Resources)
	})
}

func (d *diskTest) createACL() {
	group := d.newName(longName)
	d.mustWrite(createACLRequest(group))
	d.expectACLs(group, 1)
}

func (d *diskTest) deleteACL() {
	group := d.newName(longName)
	d.call(createACLRequest(group))
	d.mustWrite(&kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: &group, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})
	d.expectACLs(group, 0)
}

func (d *diskTest) createUser() {
	const scramSHA256 = 1
	user := d.newName(longName)
	d.mustWrite(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: user, Mechanism: scramSHA256, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)},
	}})
	d.expect("existence of the user "+user, true, func() any {
		users := d.call(&kmsg.DescribeUserSCRAMCredentialsRequest{}).(*kmsg.DescribeUserSCRAMCredentialsResponse).Results
		return slices.ContainsFunc(users, func(u kmsg.DescribeUserSCRAMCredentialsResponseResult) bool { return u.User == user })
	})
}

func (d *diskTest) setQuota() {
	user := d.newName(longName)
	d.mustWrite(&kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e6}},
	}}})
	d.expect("quotas of "+user, 1, func() any {
		return len(d.call(&kmsg.DescribeClientQuotasRequest{
			Version: 1, Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: &user}},
		}).(*kmsg.DescribeClientQuotasResponse).Entries)
	})
}

func (d *diskTest) pushConfig() {
	value := d.newName(0) + "-pushed"
	d.mustWrite(&pushConfigRequest{key: "client.rack", value: value})
	d.expect("presence of the last pushed config", true, func() any {
		shown, _ := exec.Command(kit.Binary(d.t), "clients", "show", "--bootstrap-server", d.brokerAddress, "--client-id", clientID).Output()
		return strings.Contains(string(shown), value)
	})
}
