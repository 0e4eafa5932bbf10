package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// A client over its quota gets its response at once, with the throttle time, and its connection is muted for that long
// (KIP-219). As in Kafka, this holds for every request version, also those from before KIP-219.

// client returns the names by which quotas know the sender.
func (q *call) client() (user, clientID string) {
	if q.header.ClientID != nil {
		clientID = *q.header.ClientID
	}
	return q.conn.Identity().Name, clientID
}

// recordProduce counts a Produce against producer_byte_rate. It counts on arrival, so that a client cannot avoid the
// quota by closing before the response, or by a request with acks=0 that partly fails.
func (q *call) recordProduce() {
	user, clientID := q.client()
	q.throttle = q.server.o.Quotas.Produce.Record(user, clientID, q.length)
}

// capFetch makes the response to req count against consumer_byte_rate. It lowers the request's sizes to what one quota
// window allows, because a larger response would be throttled forever.
func (q *call) capFetch(req kmsg.Request, maxBytes, minBytes *int32) {
	q.fetch = req
	if burst, limited := q.server.o.Quotas.Fetch.Burst(q.client()); limited {
		*maxBytes = int32(min(float64(*maxBytes), max(burst, 1)))
		*minBytes = min(*minBytes, *maxBytes)
	}
}

// reserveFetch counts the response to a fetch and reports whether it may be sent. A refusal is final.
func (q *call) reserveFetch(frame []byte) bool {
	if q.throttle == 0 {
		size := len(frame) - link.SizePrefix // Kafka counts the body and four bytes
		if q.fetch.IsFlexible() {
			size-- // the header's tagged fields
		}
		user, clientID := q.client()
		q.throttle = q.server.o.Quotas.Fetch.Reserve(user, clientID, size)
	}
	return q.throttle == 0
}

// emptyFetch removes the partitions from the response to a throttled client. The results of a ShareFetch's
// acknowledgements stay. The records that it acquired stay locked until their locks expire, as in Kafka.
func (q *call) emptyFetch(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		r.ErrorCode, r.Topics = 0, nil
	case *kmsg.ShareFetchResponse:
		r.Topics = acknowledgedOnly(q.fetch.(*kmsg.ShareFetchRequest), r.Topics)
		r.NodeEndpoints = nil
	}
}

// acknowledgedOnly reduces topics to the results of the acknowledgements in req.
func acknowledgedOnly(req *kmsg.ShareFetchRequest, topics []kmsg.ShareFetchResponseTopic) []kmsg.ShareFetchResponseTopic {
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
			if was := &t.Partitions[j]; was.AcknowledgeErrorCode != 0 || acknowledged[partition{t.TopicID, was.Partition}] {
				p := refusedSharePartition(was.Partition, 0)
				p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage = was.AcknowledgeErrorCode, was.AcknowledgeErrorMessage
				kept = append(kept, p)
			}
		}
		t.Partitions = kept
	}
	return slices.DeleteFunc(topics, func(t kmsg.ShareFetchResponseTopic) bool { return len(t.Partitions) == 0 })
}

// noteThrottle puts this broker's throttle time into resp, unless an upstream Kafka has set a larger one.
func (q *call) noteThrottle(resp kmsg.Response) {
	if r, ok := resp.(kmsg.SetThrottleResponse); ok && q.throttle > throttleOf(resp) {
		r.SetThrottle(int32(q.throttle.Milliseconds()))
	}
}

// mute holds back the connection's next request for the throttle time in resp. That includes the time of an upstream
// Kafka, which mutes only a pooled connection that the client's next request might not use.
func (q *call) mute(resp kmsg.Response) {
	switch wait := throttleOf(resp); {
	case wait <= 0:
	case wait > q.throttle:
		q.conn.Mute(wait, protocol.ThrottledByUpstream)
	case q.row.key == keyProduce:
		q.conn.Mute(wait, protocol.ProducerByteRate)
	default:
		q.conn.Mute(wait, protocol.ConsumerByteRate)
	}
}

func throttleOf(resp kmsg.Response) time.Duration {
	r, ok := resp.(kmsg.ThrottleResponse)
	if !ok {
		return 0
	}
	millis, _ := r.Throttle()
	return time.Duration(millis) * time.Millisecond
}
