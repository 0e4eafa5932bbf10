package metadata

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// kafkaClient reads and writes single-partition topics with raw requests, and leaves all but a single immediate retry
// to the caller. kgo's own producer and consumer would keep retrying in the background, which would hide that the
// cluster is unreachable. It is safe for concurrent use.
type kafkaClient struct {
	client *kgo.Client
	// onResponse, if not nil, is called with each response of a topic's leader. It is set before the first request.
	onResponse func(kmsg.Response)

	mu        sync.Mutex // guards the fields below
	clusterID string     // from the first Metadata response; responses of any other cluster are rejected
	leaders   map[string]partitionLeader
}

// partitionLeader holds the leader of a topic's only partition, and the topic's ID. node is -1 if the leader must be
// looked up again.
type partitionLeader struct {
	node     int32
	topicID  [16]byte
	replicas int // the partition's replication factor
}

// Request timeouts.
const (
	produceTimeout = 10 * time.Second // how long the cluster may take to replicate a write
	remoteOverhead = 5 * time.Second  // added to each request's timeout, to allow for the network round trip
	// inProcessOverhead replaces remoteOverhead for a private log. It is long, because the process may be suspended or
	// the machine busy.
	inProcessOverhead = time.Minute
)

// newKafkaClient returns a client with the given connection options. overhead is the time that is added to each
// request's own timeout. It is also the timeout for dialling and for retrying.
func newKafkaClient(overhead time.Duration, opts ...kgo.Opt) (*kafkaClient, error) {
	versions := kversion.Stable()
	// From v13 on, Produce and Fetch identify topics by ID, so they cannot reach a topic of the same name in another
	// cluster.
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 13)
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 13)
	// The caller's options may override the defaults, but not the required options.
	defaults := []kgo.Opt{
		kgo.ClientID("brokerlab-metadata"),
		kgo.DialTimeout(overhead),
	}
	required := []kgo.Opt{
		kgo.RequestTimeoutOverhead(overhead),
		kgo.RequestRetries(1), // further retries are up to the caller
		kgo.RetryTimeout(overhead),
		kgo.MaxVersions(versions),
		kgo.RequiredAcks(kgo.AllISRAcks()), // kgo overwrites the acks of raw Produce requests with this value
		kgo.DisableIdempotentWrite(),       // the entries' own sequence numbers make duplicates harmless
	}
	client, err := kgo.NewClient(slices.Concat(defaults, opts, required)...)
	if err != nil {
		return nil, fmt.Errorf("create metadata log client: %w", err)
	}
	return &kafkaClient{client: client, leaders: map[string]partitionLeader{}}, nil
}

// findLeader returns the leader of a topic's only partition, from the cache if possible. It returns a logMissingError
// if an earlier call found the topic and the topic is missing now. It returns a [permanentError] if the topic does not
// have exactly one partition, or if the topic's ID has changed, because a re-created topic has a different history.
func (k *kafkaClient) findLeader(ctx context.Context, topic string) (partitionLeader, error) {
	k.mu.Lock()
	cached, wasCached := k.leaders[topic]
	k.mu.Unlock()
	if wasCached && cached.node >= 0 {
		return cached, nil
	}
	topicMetadata, err := k.describe(ctx, topic)
	if wasCached && errors.Is(err, kerr.UnknownTopicOrPartition) {
		return partitionLeader{}, k.missingTopicError(topic, err)
	}
	if err != nil {
		return partitionLeader{}, err
	}
	if len(topicMetadata.Partitions) != 1 {
		return partitionLeader{}, permanentError{
			fmt.Errorf("topic %s has %d partitions, but the metadata log needs 1",
				topic, len(topicMetadata.Partitions)),
		}
	}
	if wasCached && cached.topicID != topicMetadata.TopicID {
		return partitionLeader{}, permanentError{fmt.Errorf("topic %s was deleted and re-created while in use", topic)}
	}
	p := topicMetadata.Partitions[0]
	if p.ErrorCode != 0 || p.Leader < 0 {
		return partitionLeader{}, fmt.Errorf("find leader of topic %s: %w",
			topic, errors.Join(kerr.ErrorForCode(p.ErrorCode), kerr.LeaderNotAvailable))
	}
	found := partitionLeader{node: p.Leader, topicID: topicMetadata.TopicID, replicas: len(p.Replicas)}
	k.mu.Lock()
	k.leaders[topic] = found
	k.mu.Unlock()
	return found, nil
}

// copyIdentityFrom copies the cluster ID and the topic IDs from source, so that k accepts only the same cluster and
// topics. The leaders are looked up again.
func (k *kafkaClient) copyIdentityFrom(source *kafkaClient) {
	source.mu.Lock()
	cluster, leaders := source.clusterID, maps.Clone(source.leaders)
	source.mu.Unlock()
	k.mu.Lock()
	k.clusterID, k.leaders = cluster, leaders
	k.mu.Unlock()
	for topic := range leaders {
		k.invalidateLeader(topic)
	}
}

// invalidateLeader makes the next request look up the topic's leader again. The topic's ID is kept.
func (k *kafkaClient) invalidateLeader(topic string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if l, ok := k.leaders[topic]; ok {
		l.node = -1
		k.leaders[topic] = l
	}
}

// forgetTopic drops the topic's leader and ID, so that the next request accepts a re-created topic.
func (k *kafkaClient) forgetTopic(topic string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.leaders, topic)
}

// describe fetches the metadata of a topic, and checks that it comes from the expected cluster.
func (k *kafkaClient) describe(ctx context.Context, topic string) (*kmsg.MetadataResponseTopic, error) {
	req := kmsg.NewPtrMetadataRequest()
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &topic
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, k.client)
	if err != nil {
		return nil, fmt.Errorf("find topic %s: %w", topic, err)
	}
	if err := k.checkClusterID(resp); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 {
		return nil, fmt.Errorf("find topic %s: the response has %d topics", topic, len(resp.Topics))
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		return nil, fmt.Errorf("find topic %s: %w", topic, err)
	}
	return &resp.Topics[0], nil
}

// checkClusterID remembers the first cluster ID that it sees, and returns a logMissingError for a response with any
// other ID. A response without a cluster ID is accepted.
func (k *kafkaClient) checkClusterID(resp *kmsg.MetadataResponse) error {
	if resp.ClusterID == nil || *resp.ClusterID == "" {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.clusterID == "" {
		k.clusterID = *resp.ClusterID
	}
	if *resp.ClusterID == k.clusterID {
		return nil
	}
	return &logMissingError{text: fmt.Sprintf("the metadata log is in cluster %s, but its address now serves cluster %s: was it started with a different data"+
		" directory, or none? Restore the data, or restart the brokers", k.clusterID, *resp.ClusterID)}
}

// missingTopicError returns the error for a topic that existed earlier and is missing now.
func (k *kafkaClient) missingTopicError(topic string, err error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return &logMissingError{text: fmt.Sprintf("metadata topic %s is missing from cluster %s: was it started with an empty data directory, or was the topic "+
		"deleted? Restore the data, or restart the brokers", topic, k.clusterID), err: err}
}

// logMissingError means that the remote cluster responds, but does not have the log. The store treats that like an
// unreachable cluster.
type logMissingError struct {
	text string
	err  error // the cluster's error, if any
}

func (e *logMissingError) Error() string { return e.text }
func (e *logMissingError) Unwrap() error { return e.err }

// sendToLeader sends a request to the given leader of a topic. After an error, the next request looks up the leader
// again.
func (k *kafkaClient) sendToLeader(
	ctx context.Context, topic string, leader partitionLeader, req kmsg.Request,
) (kmsg.Response, error) {
	resp, err := k.client.Broker(int(leader.node)).Request(ctx, req)
	if err != nil {
		k.invalidateLeader(topic)
		return nil, err
	}
	if k.onResponse != nil {
		k.onResponse(resp)
	}
	return resp, nil
}

// produce appends values to a topic in one batch. Once they are durable, it returns the offset of the first one. After
// most errors, the values may still have been written.
func (k *kafkaClient) produce(
	ctx context.Context, topic string, values [][]byte, timeout time.Duration,
) (int64, error) {
	leader, err := k.findLeader(ctx, topic)
	if err != nil {
		return 0, fmt.Errorf("write topic %s: %w", topic, err)
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1 // all in-sync replicas
	req.TimeoutMillis = int32(timeout.Milliseconds())
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = encodeBatch(values)
	t := kmsg.NewProduceRequestTopic()
	t.Topic, t.TopicID = topic, leader.topicID
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	rawResp, err := k.sendToLeader(ctx, topic, leader, req)
	if err != nil {
		return 0, fmt.Errorf("write topic %s: %w", topic, err)
	}
	resp, ok := rawResp.(*kmsg.ProduceResponse)
	if !ok || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, fmt.Errorf("write topic %s: the response lacks its partition", topic)
	}
	if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
		k.invalidateLeader(topic)
		return 0, fmt.Errorf("write topic %s: %w", topic, err)
	}
	return resp.Topics[0].Partitions[0].BaseOffset, nil
}

// encodeBatch encodes values as one record batch. Its timestamp is the current time, which the store never reads.
func encodeBatch(values [][]byte) []byte {
	size := 0
	for _, v := range values {
		size += len(v) + 4*binary.MaxVarintLen32 // the value, and room for the other fields of its record
	}
	records := make([]byte, 0, size)
	var head []byte
	for i, v := range values {
		head = append(head[:0], 0)                      // attributes
		head = binary.AppendVarint(head, 0)             // timestamp delta
		head = binary.AppendVarint(head, int64(i))      // offset delta
		head = binary.AppendVarint(head, -1)            // no key
		head = binary.AppendVarint(head, int64(len(v))) // value length
		recordLen := len(head) + len(v) + 1             // the last byte is the number of headers
		records = binary.AppendVarint(records, int64(recordLen))
		records = append(records, head...)
		records = append(records, v...)
		records = binary.AppendVarint(records, 0) // number of headers
	}
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1,
		Magic:                2,
		LastOffsetDelta:      int32(len(values) - 1),
		FirstTimestamp:       now,
		MaxTimestamp:         now,
		ProducerID:           -1,
		ProducerEpoch:        -1,
		FirstSequence:        -1,
		NumRecords:           int32(len(values)),
		Records:              records,
	}
	// The positions of the length and CRC fields in a batch. Each is 4 bytes long, and is computed from the bytes that
	// follow it.
	const lengthAt, crcAt = 8, 17
	const batchHeaderRoom = 64
	raw := b.AppendTo(make([]byte, 0, len(records)+batchHeaderRoom))
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-lengthAt-4))
	checksum := crc32.Checksum(raw[crcAt+4:], crc32.MakeTable(crc32.Castagnoli))
	binary.BigEndian.PutUint32(raw[crcAt:], checksum)
	return raw
}

// fetch reads records from a topic, starting at the given offset. If there are none, it waits for at most the given
// time for some to arrive. The end result is the partition's high-water mark.
func (k *kafkaClient) fetch(
	ctx context.Context, topic string, from int64, wait time.Duration,
) (records []*kgo.Record, end int64, err error) {
	leader, err := k.findLeader(ctx, topic)
	if err != nil {
		return nil, 0, fmt.Errorf("read topic %s: %w", topic, err)
	}
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = -1    // a client, not a follower
	req.SessionEpoch = -1 // no fetch session
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.MinBytes, req.MaxBytes = 1, maxBatchBytes
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset = from
	p.PartitionMaxBytes = maxBatchBytes
	t := kmsg.NewFetchRequestTopic()
	t.Topic, t.TopicID = topic, leader.topicID
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	rawResp, err := k.sendToLeader(ctx, topic, leader, req)
	if err != nil {
		return nil, 0, fmt.Errorf("read topic %s: %w", topic, err)
	}
	resp, ok := rawResp.(*kmsg.FetchResponse)
	if ok && resp.ErrorCode != 0 {
		k.invalidateLeader(topic)
		return nil, 0, fmt.Errorf("read topic %s: %w", topic, kerr.ErrorForCode(resp.ErrorCode))
	}
	if !ok || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, 0, fmt.Errorf("read topic %s: the response lacks its partition", topic)
	}
	fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: topic, Offset: from},
		&resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if fetched.Err != nil {
		k.invalidateLeader(topic)
		return nil, 0, fmt.Errorf("read topic %s at %d: %w", topic, from, fetched.Err)
	}
	return fetched.Records, fetched.HighWatermark, nil
}

// The special timestamps of ListOffsets, for listOffset.
const (
	earliestOffset = -2
	latestOffset   = -1
)

// listOffset returns a topic's start offset for earliestOffset, or its end offset for latestOffset.
func (k *kafkaClient) listOffset(ctx context.Context, topic string, timestamp int64) (int64, error) {
	leader, err := k.findLeader(ctx, topic)
	if err != nil {
		return 0, fmt.Errorf("list offsets of topic %s: %w", topic, err)
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1 // a client, not a follower
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	t := kmsg.NewListOffsetsRequestTopic()
	t.Topic = topic
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	rawResp, err := k.sendToLeader(ctx, topic, leader, req)
	if err != nil {
		return 0, fmt.Errorf("list offsets of topic %s: %w", topic, err)
	}
	resp, ok := rawResp.(*kmsg.ListOffsetsResponse)
	if !ok || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, fmt.Errorf("list offsets of topic %s: the response lacks its partition", topic)
	}
	if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
		k.invalidateLeader(topic)
		return 0, fmt.Errorf("list offsets of topic %s: %w", topic, err)
	}
	return resp.Topics[0].Partitions[0].Offset, nil
}

// deleteBefore deletes a topic's records before offset. It ignores OFFSET_OUT_OF_RANGE, so it is not an error if they
// are deleted already.
func (k *kafkaClient) deleteBefore(ctx context.Context, topic string, offset int64) error {
	leader, err := k.findLeader(ctx, topic)
	if err != nil {
		return fmt.Errorf("truncate topic %s: %w", topic, err)
	}
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.TimeoutMillis = int32(produceTimeout.Milliseconds())
	p := kmsg.NewDeleteRecordsRequestTopicPartition()
	p.Offset = offset
	t := kmsg.NewDeleteRecordsRequestTopic()
	t.Topic = topic
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	rawResp, err := k.sendToLeader(ctx, topic, leader, req)
	if err != nil {
		return fmt.Errorf("truncate topic %s: %w", topic, err)
	}
	resp, ok := rawResp.(*kmsg.DeleteRecordsResponse)
	if !ok || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return fmt.Errorf("truncate topic %s: the response lacks its partition", topic)
	}
	err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	if err != nil && !errors.Is(err, kerr.OffsetOutOfRange) {
		k.invalidateLeader(topic)
		return fmt.Errorf("truncate topic %s: %w", topic, err)
	}
	return nil
}

// isUnanswered reports whether err leaves the outcome of a request unknown: it is neither a Kafka error code nor a
// permanentError.
func isUnanswered(err error) bool {
	return !errors.As(err, new(permanentError)) && !errors.As(err, new(*kerr.Error))
}

// permanentError wraps an error that retrying cannot fix.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// isRetriable reports whether the same request may succeed later. It returns false for a permanentError, and for Kafka
// error codes that are not marked retriable, except INVALID_REPLICATION_FACTOR. It returns true for all other errors.
func isRetriable(err error) bool {
	var kafkaErr *kerr.Error
	switch {
	case errors.As(err, new(permanentError)):
		return false
	// A broker went down between counting the brokers and creating the topic. The next attempt counts them again.
	case errors.Is(err, kerr.InvalidReplicationFactor):
		return true
	}
	return !errors.As(err, &kafkaErr) || kafkaErr.Retriable
}
