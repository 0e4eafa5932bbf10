package fleet

import (
	"cmp"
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
	lost      bool // offset is out of range, or not known yet
	batch     int  // the records of the next Produce; 0: one
}

// reply is what a response to a behaviour's request says.
type reply struct {
	code     int16 // the first error code
	throttle time.Duration
	records  int
	none     bool // the request has no response
	behind   bool // the partition has more records than the response
	lookup   bool // the request only prepared a Produce or Fetch
	// leader is the partition's leader, if the request asked for it. alone is set if the cluster has no other broker.
	leader *kmsg.MetadataResponseBroker
	alone  bool
}

// unanswered reports whether a request or response is a Produce that the broker does not respond to.
func (g *group) unanswered(key int16) bool { return g.acks == "0" && key == kmsg.Produce.Int16() }

// request returns what the client's behaviour sends next.
func (c *client) request() kmsg.Request {
	switch b := c.group.behaviour(); {
	case !b.followsLeader() || !c.cursor.located:
		return metadataRequest(c.group.Topic)
	case b == Produce:
		return c.produceRequest(cmp.Or(c.group.acks, "1"), c.cursor)
	case c.cursor.lost:
		return earliestRequest(c.group.Topic, c.cursor)
	}
	return fetchRequest(c.group.Topic, c.cursor)
}

// metadataRequest requests the brokers, and the topic unless it is "".
func metadataRequest(topic string) kmsg.Request {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{}
	if topic != "" {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req
}

// earliestRequest requests the earliest offsets.
func earliestRequest(topic string, cursors ...*cursor) kmsg.Request {
	const earliest = -2
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version, req.Topics = 6, []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	for _, c := range cursors {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition, partition.Timestamp = c.partition, earliest
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	}
	return req
}

// fetchRequest does not wait for records, and has no session.
func fetchRequest(topic string, cursors ...*cursor) kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes, req.Topics = 12, 50<<20, []kmsg.FetchRequestTopic{{Topic: topic}}
	for _, c := range cursors {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = c.partition, c.offset, 1<<20
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	}
	return req
}

func (c *client) produceRequest(acks string, cursors ...*cursor) kmsg.Request {
	value := fmt.Appendf(nil, "%s-%d", c.group.Name, c.index)
	if size := c.group.RecordSize; size > 0 {
		value = append(value, make([]byte, max(size-len(value), 0))...)[:size]
	}
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 9, map[string]int16{"0": 0, "1": 1, "all": -1}[acks], int32(c.timeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: c.group.Topic}}
	for _, at := range cursors {
		records := record.Batch(slices.Repeat([][]byte{value}, max(at.batch, 1))...)
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: at.partition, Records: records})
	}
	return req
}

// digest reads the response to [client.request], and moves the cursor.
func (c *client) digest(resp kmsg.Response) reply {
	if c.group.unanswered(resp.Key()) {
		return reply{none: true}
	}
	var r reply
	if metadata, ok := resp.(*kmsg.MetadataResponse); ok {
		r = c.locate(metadata)
	} else {
		r = c.cursor.read(resp)
	}
	r.throttle = throttleOf(resp)
	if c.ended != nil && retriable(r.code) { // only a population's clients look for the leader
		c.cursor.located = false
	}
	return r
}

func throttleOf(resp kmsg.Response) time.Duration {
	var millis int32
	if t, ok := resp.(kmsg.ThrottleResponse); ok {
		millis, _ = t.Throttle()
	}
	return time.Duration(millis) * time.Millisecond
}

func retriable(code int16) bool { return kerr.IsRetriable(kerr.ErrorForCode(code)) }

// locate chooses the client's partition, so that a group is spread evenly, and finds its leader.
func (c *client) locate(resp *kmsg.MetadataResponse) reply {
	r := reply{lookup: c.group.behaviour().followsLeader(), alone: len(resp.Brokers) == 1}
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
	if c.cursor.located = at >= 0; at < 0 {
		r.code = kerr.LeaderNotAvailable.Code
	} else {
		r.leader = &resp.Brokers[at]
	}
	return r
}

// read takes the cursor's part of a Produce, ListOffsets or Fetch response, and moves the cursor.
func (c *cursor) read(resp kmsg.Response) reply {
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		return c.produced(resp)
	case *kmsg.ListOffsetsResponse:
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				if p := &topic.Partitions[i]; p.Partition == c.partition {
					c.offset, c.lost = p.Offset, p.ErrorCode != 0
					return reply{code: p.ErrorCode, lookup: true}
				}
			}
		}
	case *kmsg.FetchResponse:
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				if p := &topic.Partitions[i]; p.Partition == c.partition {
					return c.advance(p)
				}
			}
		}
		return reply{code: resp.ErrorCode} // as in a throttled response
	}
	return reply{code: kerr.UnknownServerError.Code}
}

func (c *cursor) produced(resp *kmsg.ProduceResponse) reply {
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			switch p := &topic.Partitions[i]; {
			case p.Partition != c.partition:
			case p.ErrorCode == 0:
				return reply{records: max(c.batch, 1)}
			default:
				return reply{code: p.ErrorCode}
			}
		}
	}
	return reply{code: kerr.UnknownServerError.Code}
}

// advance moves the cursor past the whole batches of a response.
func (c *cursor) advance(p *kmsg.FetchResponseTopicPartition) reply {
	r := reply{code: p.ErrorCode}
	c.lost = p.ErrorCode == kerr.OffsetOutOfRange.Code
	const beforeLength = 12 // the first offset and the length itself
	var batch kmsg.RecordBatch
	for rest := p.RecordBatches; batch.ReadFrom(rest) == nil && batch.Length > 0; rest = rest[min(beforeLength+int(batch.Length), len(rest)):] {
		c.offset = batch.FirstOffset + int64(batch.LastOffsetDelta) + 1
		r.records += int(batch.NumRecords)
	}
	r.behind = r.records > 0 && c.offset < p.HighWatermark
	return r
}
