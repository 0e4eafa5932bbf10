package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/internal/record"
)

// cursor is the partition that a client produces to or consumes from.
type cursor struct {
	partition int32
	located   bool // no Metadata request is needed before the next Produce or Fetch
	offset    int64
	lost      bool // offset is out of range
}

// reply is what a response to a behaviour's request says.
type reply struct {
	code     int16 // the first error code
	throttle time.Duration
	records  int
	lookup   bool // the request only prepared a Produce or Fetch
	// leader is the partition's leader, if the request asked for it and the cluster has several brokers.
	leader *kmsg.MetadataResponseBroker
}

// request returns what the client's behaviour sends next.
func (c *client) request() kmsg.Request {
	switch b := c.group.behaviour(); {
	case !b.followsLeader() || !c.cursor.located:
		req := kmsg.NewPtrMetadataRequest()
		req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{}
		if c.group.Topic != "" {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &c.group.Topic})
		}
		return req
	case b == Produce:
		return c.produce()
	case c.cursor.lost:
		const earliest = -2
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition, partition.Timestamp = c.cursor.partition, earliest
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version = 6
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: c.group.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
		return req
	}
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = c.cursor.partition, c.cursor.offset, 1<<20
	req := kmsg.NewPtrFetchRequest() // it does not wait for records, and has no session
	req.Version = 12
	req.Topics = []kmsg.FetchRequestTopic{{Topic: c.group.Topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return req
}

func (c *client) produce() kmsg.Request {
	value := fmt.Appendf(nil, "%s-%d", c.group.Name, c.index)
	if size := c.group.RecordSize; size > 0 {
		value = append(value, make([]byte, max(size-len(value), 0))...)[:size]
	}
	partition := kmsg.ProduceRequestTopicPartition{Partition: c.cursor.partition, Records: record.Batch(value)}
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 9, 1, int32(c.timeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: c.group.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{partition}}}
	return req
}

// digest reads the response to [client.request], and moves the cursor.
func (c *client) digest(resp kmsg.Response) reply {
	r := reply{code: kerr.UnknownServerError.Code} // unless the response has what was requested
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		r = c.locate(resp)
	case *kmsg.ProduceResponse:
		if len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
			if r.code = resp.Topics[0].Partitions[0].ErrorCode; r.code == 0 {
				r.records = 1
			}
		}
	case *kmsg.ListOffsetsResponse:
		if len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
			p := &resp.Topics[0].Partitions[0]
			r.code, r.lookup = p.ErrorCode, true
			c.cursor.offset, c.cursor.lost = p.Offset, p.ErrorCode != 0
		}
	case *kmsg.FetchResponse:
		r = c.cursor.advance(resp)
	}
	if t, ok := resp.(kmsg.ThrottleResponse); ok {
		millis, _ := t.Throttle()
		r.throttle = time.Duration(millis) * time.Millisecond
	}
	if c.ended != nil && kerr.IsRetriable(kerr.ErrorForCode(r.code)) { // only a population's clients look for the leader
		c.cursor.located = false
	}
	return r
}

// locate chooses the client's partition, so that a group is spread evenly, and finds its leader.
func (c *client) locate(resp *kmsg.MetadataResponse) reply {
	r := reply{lookup: c.group.behaviour().followsLeader()}
	var partitions []kmsg.MetadataResponseTopicPartition
	if len(resp.Topics) > 0 {
		r.code, partitions = resp.Topics[0].ErrorCode, resp.Topics[0].Partitions
	}
	if !r.lookup || r.code != 0 {
		return r
	}
	c.cursor.partition = int32(c.index % max(len(partitions), 1))
	at := slices.IndexFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool {
		return slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Partition == c.cursor.partition && p.Leader == b.NodeID
		})
	})
	switch c.cursor.located = at >= 0; {
	case at < 0:
		r.code = kerr.LeaderNotAvailable.Code
	case len(resp.Brokers) > 1:
		r.leader = &resp.Brokers[at]
	}
	return r
}

// advance moves the cursor past the whole batches of a response.
func (c *cursor) advance(resp *kmsg.FetchResponse) reply {
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 { // as in a throttled response
		return reply{code: resp.ErrorCode}
	}
	p := &resp.Topics[0].Partitions[0]
	r := reply{code: p.ErrorCode}
	c.lost = p.ErrorCode == kerr.OffsetOutOfRange.Code
	const beforeLength = 12 // the first offset and the length itself
	var batch kmsg.RecordBatch
	for rest := p.RecordBatches; batch.ReadFrom(rest) == nil && batch.Length > 0; rest = rest[min(beforeLength+int(batch.Length), len(rest)):] {
		c.offset = batch.FirstOffset + int64(batch.LastOffsetDelta) + 1
		r.records += int(batch.NumRecords)
	}
	return r
}
