package api

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// A client that exceeds its quota gets its response immediately, with the throttle time, and its connection is muted
// for that long (KIP-219). As in Kafka, this applies to every request version, including those from before KIP-219.

// quotaIdentity returns the user name and client ID that select the client's quotas.
func (c *call) quotaIdentity() (user, clientID string) {
	if c.header.ClientID != nil {
		clientID = *c.header.ClientID
	}
	return c.conn.Identity().Name, clientID
}

// recordProduce counts a Produce against producer_byte_rate and sets c.throttle. It counts on arrival, so that a client
// cannot avoid the quota by closing before the response, or by a request with acks=0 that partly fails.
func (c *call) recordProduce() {
	user, clientID := c.quotaIdentity()
	c.throttle = c.server.opts.Quotas.Produce.Record(user, clientID, c.requestSize)
}

// capFetch makes the response to req count against consumer_byte_rate. If the client has such a quota, it lowers
// maxBytes and minBytes to what one quota window allows, because a larger response would be throttled forever.
func (c *call) capFetch(req kmsg.Request, maxBytes, minBytes *int32) {
	c.meteredFetch = req
	if burst, limited := c.server.opts.Quotas.Fetch.Burst(c.quotaIdentity()); limited {
		c.quotaBurst = int(min(max(burst, 1), math.MaxInt32))
		*maxBytes = min(*maxBytes, int32(c.quotaBurst))
		*minBytes = min(*minBytes, *maxBytes)
	}
}

// countsPartialBatches reports whether the client has a fetch quota to which [partialBatchBytes] must be added. That is
// not needed with an upstream Kafka, whose responses already contain the partial batches.
func (c *call) countsPartialBatches() bool {
	return c.quotaBurst > 0 && !c.server.opts.Engine.IsKafka()
}

// partialBatchBytes returns how much larger Kafka's response to req would be than resp. The engine stops at the last
// whole batch that fits. Kafka fills the rest of the size limits with the start of the next batch, which the client
// discards but the quota counts.
func partialBatchBytes(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) int {
	type partition struct {
		topic string
		id    [16]byte
		index int32
	}
	key := func(topic string, id [16]byte, index int32) partition {
		if req.Version >= link.FirstFetchByID {
			return partition{id: id, index: index}
		}
		return partition{topic: topic, index: index}
	}
	sentBytes, sentByPartition := 0, map[partition]int{}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			sentBytes += len(p.RecordBatches)
			if hasMoreRecords(p, req.IsolationLevel) {
				sentByPartition[key(t.Topic, t.TopicID, p.Partition)] = len(p.RecordBatches)
			}
		}
	}
	partialBytes := 0
	for _, t := range req.Topics {
		for i := range t.Partitions {
			if size, ok := sentByPartition[key(t.Topic, t.TopicID, t.Partitions[i].Partition)]; ok {
				partialBytes += max(int(t.Partitions[i].PartitionMaxBytes)-size, 0)
			}
		}
	}
	return max(min(partialBytes, int(req.MaxBytes)-sentBytes), 0)
}

// hasMoreRecords reports whether p has records and the client could read further records after them. isolation is the
// request's isolation level.
func hasMoreRecords(p *kmsg.FetchResponseTopicPartition, isolation int8) bool {
	const readCommitted = 1
	readable := p.HighWatermark
	if isolation == readCommitted {
		readable = p.LastStableOffset
	}
	end := readable
	for b := range batch.All(p.RecordBatches) {
		end = batch.End(b)
	}
	return end < readable
}

// reserveFetch counts a fetch response against the quota and reports whether the response may be sent. If not,
// c.throttle is set, and later calls return false without counting. reserveFetch also records in the session whether
// the consumer has caught up, which is assumed if the response fills less than half of the Fetch's share of memory.
func (c *call) reserveFetch(frame []byte) bool {
	if c.throttle == 0 {
		c.session.caughtUp = len(frame) < int(c.fetchShareBytes/2)
		// Kafka counts the body plus four bytes, which equals the frame without its size prefix.
		size := len(frame) - link.SizePrefix
		if c.meteredFetch.IsFlexible() {
			size-- // A flexible header has one more byte, for its tagged fields, which Kafka does not count.
		}
		// Add the partial batches, but only up to what one quota window allows. A larger size would never be admitted.
		size = max(size, min(size+c.partialBytes, c.quotaBurst))
		user, clientID := c.quotaIdentity()
		c.throttle = c.server.opts.Quotas.Fetch.Reserve(user, clientID, size)
	}
	return c.throttle == 0
}

// clearFetchResponse removes the partitions from the response to a throttled client. The results of a ShareFetch's
// acknowledgements stay. The records that it acquired stay locked until their locks expire, as in Kafka.
func (c *call) clearFetchResponse(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		r.ErrorCode, r.Topics = 0, nil
	case *kmsg.ShareFetchResponse:
		r.Topics = acknowledgedOnly(c.meteredFetch.(*kmsg.ShareFetchRequest), r.Topics)
		r.NodeEndpoints = nil
	}
}

// acknowledgedOnly reduces topics to the results of the acknowledgements in req, and to any acknowledgement errors.
func acknowledgedOnly(
	req *kmsg.ShareFetchRequest, topics []kmsg.ShareFetchResponseTopic,
) []kmsg.ShareFetchResponseTopic {
	type partition struct {
		topic [16]byte
		index int32
	}
	acknowledged := map[partition]bool{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if len(p.AcknowledgementBatches) > 0 {
				acknowledged[partition{t.TopicID, p.Partition}] = true
			}
		}
	}
	for i := range topics {
		t := &topics[i]
		var kept []kmsg.ShareFetchResponseTopicPartition
		for j := range t.Partitions {
			result := &t.Partitions[j]
			if result.AcknowledgeErrorCode != 0 || acknowledged[partition{t.TopicID, result.Partition}] {
				p := emptySharePartition(result.Partition, 0)
				p.AcknowledgeErrorCode = result.AcknowledgeErrorCode
				p.AcknowledgeErrorMessage = result.AcknowledgeErrorMessage
				kept = append(kept, p)
			}
		}
		t.Partitions = kept
	}
	return slices.DeleteFunc(topics, func(t kmsg.ShareFetchResponseTopic) bool { return len(t.Partitions) == 0 })
}

// setThrottleTime puts this broker's throttle time into resp, unless an upstream Kafka has set a larger one.
func (c *call) setThrottleTime(resp kmsg.Response) {
	if r, ok := resp.(kmsg.SetThrottleResponse); ok && c.throttle > throttleTime(resp) {
		r.SetThrottle(int32(c.throttle.Milliseconds()))
	}
}

// muteConnection holds back the connection's next request for the throttle time in resp. That includes a throttle time
// from an upstream Kafka, because Kafka mutes only one pooled connection, and the client's next request might use
// another.
func (c *call) muteConnection(resp kmsg.Response) {
	switch wait := throttleTime(resp); {
	case wait <= 0:
	case wait > c.throttle:
		c.conn.Mute(wait, protocol.ThrottledByUpstream)
	case c.api.key == keyProduce:
		c.conn.Mute(wait, protocol.ProducerByteRate)
	default:
		c.conn.Mute(wait, protocol.ConsumerByteRate)
	}
}

// throttleTime returns the throttle time in resp, or 0 if the response type has none.
func throttleTime(resp kmsg.Response) time.Duration {
	r, ok := resp.(kmsg.ThrottleResponse)
	if !ok {
		return 0
	}
	millis, _ := r.Throttle()
	return time.Duration(millis) * time.Millisecond
}
