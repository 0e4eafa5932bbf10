package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/record"
)

// cursor holds the partition that a client produces to or consumes from, and a consumer's position in it.
type cursor struct {
	partition    int32
	leaderKnown  bool // no Metadata request is needed before the next Produce or Fetch
	offset       int64
	needsOffset  bool // offset is out of range or not known yet
	batchRecords int  // the number of records in the next Produce; 0 means one
}

// responseSummary holds the parts of a response that the clients count or act on.
type responseSummary struct {
	code       int16 // the first error code
	throttle   time.Duration
	records    int
	noResponse bool  // the request was a Produce with acks=0
	hasMore    bool  // the partition has more records than the response contained
	logEnd     int64 // the partition's high watermark, after a Fetch
	lookup     bool  // the request only prepared a Produce, a Fetch or a commit
	// leader is the partition's leader, if the request looked it up. singleBroker is set if the cluster has only one
	// broker.
	leader       *kmsg.MetadataResponseBroker
	singleBroker bool
}

// expectsNoResponse reports whether key is the API key of Produce and the group uses acks=0, so that the broker sends
// no response.
func (g *preparedGroup) expectsNoResponse(key int16) bool {
	return g.acks == "0" && key == kmsg.Produce.Int16()
}

// nextRequest builds the next request of the client's behaviour. That is Metadata or ListOffsets if the leader or the
// offset must be looked up first.
func (c *client) nextRequest() kmsg.Request {
	switch b := c.group.behaviour(); {
	case !b.followsLeader() || !c.cursor.leaderKnown:
		return metadataRequest(c.group.Topic)
	case b == Produce:
		return c.produceRequest(cmp.Or(c.group.acks, "1"), c.cursor)
	case c.cursor.needsOffset:
		return earliestOffsetsRequest(c.group.Topic, c.cursor)
	}
	return fetchRequest(c.group.Topic, c.cursor)
}

// metadataRequest builds a request for the brokers, and for the topic unless it is "".
func metadataRequest(topic string) kmsg.Request {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	req.Topics = []kmsg.MetadataRequestTopic{}
	if topic != "" {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req
}

// earliestOffsetsRequest builds a ListOffsets request for the earliest offsets of the cursors' partitions.
func earliestOffsetsRequest(topic string, cursors ...*cursor) kmsg.Request {
	const earliest = -2
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version = 6
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic}}
	for _, c := range cursors {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition = c.partition
		partition.Timestamp = earliest
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	}
	return req
}

// fetchRequest builds a Fetch from the cursors' positions. It does not wait for records, and uses no fetch session.
func fetchRequest(topic string, cursors ...*cursor) kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 12
	req.MaxBytes = 50 << 20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic}}
	for _, c := range cursors {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition = c.partition
		partition.FetchOffset = c.offset
		partition.PartitionMaxBytes = 1 << 20
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	}
	return req
}

// produceRequest builds a Produce request with one batch for each cursor's partition.
func (c *client) produceRequest(acks string, cursors ...*cursor) kmsg.Request {
	value := fmt.Appendf(nil, "%s-%d", c.group.Name, c.index)
	if size := c.group.RecordSize; size > 0 {
		padding := max(size-len(value), 0)
		value = append(value, make([]byte, padding)...)
		value = value[:size]
	}
	req := kmsg.NewPtrProduceRequest()
	req.Version = 9
	req.Acks = map[string]int16{"0": 0, "1": 1, "all": -1}[acks]
	req.TimeoutMillis = int32(c.timeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: c.group.Topic}}
	for _, cur := range cursors {
		values := slices.Repeat([][]byte{value}, max(cur.batchRecords, 1))
		records := record.Batch(values...)
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{
			Partition: cur.partition, Records: records,
		})
	}
	return req
}

// handleResponse summarizes the response to [client.nextRequest], and updates the cursor.
func (c *client) handleResponse(resp kmsg.Response) responseSummary {
	if c.group.expectsNoResponse(resp.Key()) {
		return responseSummary{noResponse: true}
	}
	var summary responseSummary
	if metadata, ok := resp.(*kmsg.MetadataResponse); ok {
		summary = c.locateLeader(metadata)
	} else {
		summary = c.cursor.handleResponse(resp)
	}
	summary.throttle = throttleTime(resp)
	// Only a population's clients, which are the ones with onClose, look up the leader again after a retriable error.
	if c.onClose != nil && isRetriable(summary.code) {
		c.cursor.leaderKnown = false
	}
	return summary
}

// throttleTime returns the throttle time of a response, or 0 if the response has no such field.
func throttleTime(resp kmsg.Response) time.Duration {
	var millis int32
	if t, ok := resp.(kmsg.ThrottleResponse); ok {
		millis, _ = t.Throttle()
	}
	return time.Duration(millis) * time.Millisecond
}

func isRetriable(code int16) bool { return kerr.IsRetriable(kerr.ErrorForCode(code)) }

// locateLeader summarizes a Metadata response. For a producer or consumer it also sets the cursor's partition by the
// client's index, so that a group is spread evenly, and finds that partition's leader. If there is none, the summary's
// code is LEADER_NOT_AVAILABLE.
func (c *client) locateLeader(resp *kmsg.MetadataResponse) responseSummary {
	summary := responseSummary{lookup: c.group.behaviour().followsLeader(), singleBroker: len(resp.Brokers) == 1}
	var partitions []kmsg.MetadataResponseTopicPartition
	if len(resp.Topics) > 0 {
		summary.code = resp.Topics[0].ErrorCode
		partitions = resp.Topics[0].Partitions
	}
	if !summary.lookup || summary.code != 0 {
		return summary
	}
	c.cursor.partition = int32(c.index % max(len(partitions), 1))
	leaderIndex := slices.IndexFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool {
		return slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Partition == c.cursor.partition && p.Leader == b.NodeID
		})
	})
	c.cursor.leaderKnown = leaderIndex >= 0
	if leaderIndex < 0 {
		summary.code = kerr.LeaderNotAvailable.Code
	} else {
		summary.leader = &resp.Brokers[leaderIndex]
	}
	return summary
}

// handleResponse summarizes the result of the cursor's partition in a Produce, ListOffsets or Fetch response, and
// updates the cursor.
func (c *cursor) handleResponse(resp kmsg.Response) responseSummary {
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		return c.produceResult(resp)
	case *kmsg.ListOffsetsResponse:
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				if p := &topic.Partitions[i]; p.Partition == c.partition {
					c.offset = p.Offset
					c.needsOffset = p.ErrorCode != 0
					return responseSummary{code: p.ErrorCode, lookup: true}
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
		return responseSummary{code: resp.ErrorCode} // the partition is missing, as in a throttled response
	}
	return responseSummary{code: kerr.UnknownServerError.Code}
}

// produceResult summarizes the result of the cursor's partition in a Produce response.
func (c *cursor) produceResult(resp *kmsg.ProduceResponse) responseSummary {
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			switch p := &topic.Partitions[i]; {
			case p.Partition != c.partition:
			case p.ErrorCode == 0:
				return responseSummary{records: max(c.batchRecords, 1)}
			default:
				return responseSummary{code: p.ErrorCode}
			}
		}
	}
	return responseSummary{code: kerr.UnknownServerError.Code}
}

// advance moves the cursor past the complete batches of a fetched partition, and returns a summary with their number of
// records. After OFFSET_OUT_OF_RANGE it marks the cursor's offset as unknown.
func (c *cursor) advance(p *kmsg.FetchResponseTopicPartition) responseSummary {
	summary := responseSummary{code: p.ErrorCode, logEnd: p.HighWatermark}
	c.needsOffset = p.ErrorCode == kerr.OffsetOutOfRange.Code
	const batchPrefixSize = 12 // the base offset and the length field, which a batch's length does not include
	var batch kmsg.RecordBatch
	unread := p.RecordBatches
	for batch.ReadFrom(unread) == nil && batch.Length > 0 {
		c.offset = batch.FirstOffset + int64(batch.LastOffsetDelta) + 1
		summary.records += int(batch.NumRecords)
		unread = unread[min(batchPrefixSize+int(batch.Length), len(unread)):]
	}
	summary.hasMore = summary.records > 0 && c.offset < p.HighWatermark
	return summary
}
