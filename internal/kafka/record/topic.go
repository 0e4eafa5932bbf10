package record

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/base/wait"
)

// Topic reads a few records of a topic, to show whose it is. That needs DESCRIBE on the topic, and READ unless it is
// empty.
type Topic struct {
	Name string
	// Cluster gets the Metadata request, and the result of Leader the requests for a partition.
	Cluster kmsg.Requestor
	Leader  func(node int32) kmsg.Requestor
}

// Search is the result of [Topic.SearchEnds]. The zero value stands for an empty topic.
type Search struct{ NoTopic, HasRecords, Found bool }

var errNoPartition = errors.New("the response has no result for the partition")

// SearchEnds looks for a match among the first and the last record of each partition. It waits for a partition without
// a leader until ctx ends.
func (t Topic) SearchEnds(ctx context.Context, matches func(*kgo.Record) bool) (s Search, err error) {
	const pause = 250 * time.Millisecond
	var retriable error
	waitErr := wait.Until(ctx, pause, pause, func() (bool, error) {
		s, err = t.search(ctx, matches)
		if kerr.IsRetriable(err) {
			retriable = err
			return false, nil
		}
		return true, err
	})
	if waitErr != nil {
		return s, fmt.Errorf("read topic %s: %w", t.Name, errors.Join(retriable, waitErr))
	}
	return s, nil
}

func (t Topic) search(ctx context.Context, matches func(*kgo.Record) bool) (s Search, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &t.Name}}
	resp, err := req.RequestWith(ctx, t.Cluster)
	if err != nil {
		return s, err
	}
	if len(resp.Topics) == 0 {
		return s, errNoPartition
	}
	topic := &resp.Topics[0]
	if topic.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return Search{NoTopic: true}, nil
	}
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		if p.Leader < 0 {
			return s, kerr.LeaderNotAvailable
		}
		ends, err := partition{t.Leader(p.Leader), t.Name, topic.TopicID, p.Partition}.ends(ctx)
		if err != nil {
			return s, err
		}
		for _, r := range ends {
			s.HasRecords = true
			if s.Found = matches(r); s.Found {
				return s, nil
			}
		}
	}
	return s, kerr.ErrorForCode(topic.ErrorCode)
}

// partition is one partition of a topic, and the connection to its leader.
type partition struct {
	leader  kmsg.Requestor
	topic   string
	topicID [16]byte
	index   int32
}

// ends returns the first and the last record, or none if the partition is empty.
func (p partition) ends(ctx context.Context) ([]*kgo.Record, error) {
	const earliest, latest = -2, -1
	start, err := p.offset(ctx, earliest)
	if err != nil {
		return nil, err
	}
	end, err := p.offset(ctx, latest)
	if err != nil || end <= start {
		return nil, err
	}
	first, err := p.fetch(ctx, start)
	if err != nil {
		return nil, err
	}
	last, err := p.fetch(ctx, end-1)
	return []*kgo.Record{first, last}, err
}

func (p partition) offset(ctx context.Context, timestamp int64) (int64, error) {
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition = p.index
	wanted.Timestamp = timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}},
	}
	resp, err := req.RequestWith(ctx, p.leader)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return 0, errNoPartition
	}
	result := &resp.Topics[0].Partitions[0]
	return result.Offset, kerr.ErrorForCode(result.ErrorCode)
}

// fetch returns the record at an offset. If compaction has removed it, the record is a later one or has no content.
func (p partition) fetch(ctx context.Context, offset int64) (*kgo.Record, error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = p.index
	wanted.FetchOffset = offset
	wanted.PartitionMaxBytes = 1 // a broker sends the first batch whole
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: p.topic, TopicID: p.topicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
	}
	resp, err := req.RequestWith(ctx, p.leader)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return nil, errors.Join(errNoPartition, kerr.ErrorForCode(resp.ErrorCode))
	}
	options := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: offset, Topic: p.topic, Partition: p.index}
	fetched, _ := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if len(fetched.Records) == 0 {
		return &kgo.Record{}, fetched.Err
	}
	return fetched.Records[0], nil
}
