package fidelity

import (
	"encoding/binary"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The first request of a client ID meets an empty window of exactly ten seconds. Its throttle time then follows from its
// size and the quota alone, so the cases compare it to the millisecond.

const (
	produceRate = "producer_byte_rate"
	consumeRate = "consumer_byte_rate"
	quotaWait   = time.Minute
)

// tenant is a connection with a client ID.
type tenant struct {
	*conn

	clientID string
}

func (p *peer) tenant(t *testing.T, user, clientID string) tenant {
	t.Helper()
	return tenant{p.dial(t, "SASL_PLAINTEXT", how{user: user}), clientID}
}

func (c tenant) post(t *testing.T, req kmsg.Request) {
	t.Helper()
	c.correlation++
	if failed := c.bytes(kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID)).AppendRequest(nil, req, c.correlation)); failed != "" {
		t.Fatalf("send: %s", failed)
	}
}

// call returns the response to req and its throttle time.
func (c tenant) call(t *testing.T, req kmsg.Request) (resp kmsg.Response, throttleMillis int32) {
	t.Helper()
	c.post(t, req)
	resp, failed := c.receive(req, quotaWait)
	if failed != "" {
		t.Fatalf("%s: %s", kmsg.NameForKey(req.Key()), failed)
	}
	throttleMillis, _ = resp.(kmsg.ThrottleResponse).Throttle()
	return resp, throttleMillis
}

// throttleOf sends req over a connection of its own.
func (p *peer) throttleOf(t *testing.T, user, clientID string, req kmsg.Request) int32 {
	t.Helper()
	c := p.tenant(t, user, clientID)
	defer c.close()
	_, millis := c.call(t, req)
	return millis
}

// repeat calls done until it returns true.
func repeat(t *testing.T, what string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(quotaWait); !done(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

var markers atomic.Int64

// limit alters quotas and waits until they act. Kafka applies changes in batches, in no order within one. So limit waits
// for two marker quotas in turn: the second is in a later batch.
func (p *peer) limit(t *testing.T, entries ...kmsg.AlterClientQuotasRequestEntry) {
	t.Helper()
	alter := func(entries ...kmsg.AlterClientQuotasRequestEntry) {
		for _, e := range p.root(t, quotas(false, entries...)).(*kmsg.AlterClientQuotasResponse).Entries {
			if e.ErrorCode != 0 {
				t.Fatalf("alter quotas: %s", text(e.ErrorMessage))
			}
		}
	}
	alter(entries...)
	for range 2 {
		id := fmt.Sprint("marker-", markers.Add(1))
		marker := []part{{"user", new("broker")}, {"client-id", &id}}
		alter(quota(map[string]float64{produceRate: 100}, marker...))
		repeat(t, "a quota to act", func() bool { return p.throttleOf(t, "broker", id, sized("quota-none", 1000)) > 0 })
		alter(quota(map[string]float64{produceRate: math.Inf(-1)}, marker...))
	}
}

// lift removes the byte rates of the entities of entries, and waits until none is described.
func (p *peer) lift(t *testing.T, entries ...kmsg.AlterClientQuotasRequestEntry) {
	t.Helper()
	removals := make([]kmsg.AlterClientQuotasRequestEntry, len(entries))
	for i, e := range entries {
		removals[i] = quota(map[string]float64{produceRate: math.Inf(-1), consumeRate: math.Inf(-1)})
		removals[i].Entity = e.Entity
	}
	p.limit(t, removals...)
	repeat(t, "the quotas to be removed", func() bool {
		return len(p.root(t, quotasOf(false, sought{"user", 0, new("broker")})).(*kmsg.DescribeClientQuotasResponse).Entries) == 0
	})
}

// sized is a Produce of one record with a value of size bytes.
func sized(topic string, size int) *kmsg.ProduceRequest {
	record := kmsg.Record{Value: make([]byte, size)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	req := producing(topic, 0, nil, -1, -1)
	req.Topics[0].Partitions[0].Records = summed(kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: record.AppendTo(nil),
	})
	return req
}

// fill writes a batch of each size.
func (p *peer) fill(t *testing.T, topic string, sizes ...int) {
	t.Helper()
	for _, size := range sizes {
		repeat(t, "a leader of "+topic, func() bool {
			return p.root(t, sized(topic, size)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
	}
}

func (p *peer) fetching(topic string, version int16, offset int64) *kmsg.FetchRequest {
	req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version, req.MaxBytes, partition.FetchOffset, partition.PartitionMaxBytes = version, 1<<20, offset, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: p.topicID(topic), Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return req
}

// eachClientOfRoot gives every client ID of root 1,000 bytes per second.
func eachClientOfRoot(name string) kmsg.AlterClientQuotasRequestEntry {
	return quota(map[string]float64{name: 1000}, part{"user", new("root")}, part{"client-id", nil})
}

func TestQuotaEntitiesApplyInTheSameOrder(t *testing.T) {
	b := shared(t)
	anyUser, anyClient := part{"user", nil}, part{"client-id", nil}
	// The users have no ACLs for the topic: a denied Produce counts too.
	large, small := sized("quota-none", 20_000), sized("quota-none", 1)
	for first := range 8 {
		b.compare(t, fmt.Sprint("quotas/order/from entity ", first+1), func(t *testing.T, p *peer) any {
			name, other, id := fmt.Sprint("u", first), fmt.Sprint("u", first+8), fmt.Sprint("order ", first, " ü/*")
			user, client := part{"user", &name}, part{"client-id", &id}
			var entries []kmsg.AlterClientQuotasRequestEntry
			for i, entity := range [][]part{{user, client}, {user, anyClient}, {user}, {anyUser, client}, {anyUser, anyClient}, {anyUser}, {client}, {anyClient}} {
				if i >= first {
					entries = append(entries, quota(map[string]float64{produceRate: float64(1000 + 50*i)}, entity...))
				}
			}
			p.limit(t, entries...)
			defer p.lift(t, entries...)
			return map[string]any{
				"throttle time":                 p.throttleOf(t, name, id, large),
				"shared with another client ID": p.throttleOf(t, name, id+" too", small) > 0,
				"shared with another user":      p.throttleOf(t, other, id, small) > 0,
				"an empty client ID is limited": p.throttleOf(t, other, "", large) > 0,
			}
		})
	}
}

func TestANewQuotaCountsEarlierTrafficAlike(t *testing.T) {
	b := shared(t)
	rate := map[string]float64{produceRate: 1000}
	for i, kind := range []string{"user", "user and client ID"} {
		b.compare(t, "quotas/earlier traffic/"+kind, func(t *testing.T, p *peer) any {
			name, id := fmt.Sprint("u", i), "earlier "+kind
			entry := func(user string) kmsg.AlterClientQuotasRequestEntry {
				return quota(rate, []part{{"user", &user}, {"client-id", &id}}[:i+1]...)
			}
			p.limit(t, entry("somebody else"))
			defer p.lift(t, entry("somebody else"))
			before := p.throttleOf(t, name, id, sized("quota-none", 200_000))
			p.limit(t, entry(name))
			defer p.lift(t, entry(name))
			return map[string]any{"throttled before": before > 0, "throttled after": p.throttleOf(t, name, id, sized("quota-none", 1)) > 0}
		})
	}
}

func TestProducersAreThrottledAlike(t *testing.T) {
	b := shared(t)
	b.compare(t, "quotas/produce", func(t *testing.T, p *peer) any {
		const topic = "quota-produce"
		p.makeTopics(t, 1, topic)
		p.fill(t, topic, 1)
		p.limit(t, eachClientOfRoot(produceRate))
		defer p.lift(t, eachClientOfRoot(produceRate))
		seen := map[string]any{}
		for version := int16(3); version <= 13; version++ {
			req := sized(topic, 11_000)
			req.Version, req.Topics[0].TopicID = version, p.topicID(topic)
			resp, millis := p.tenant(t, "root", fmt.Sprint("v", version)).call(t, req)
			seen[fmt.Sprint("v", version)] = []any{millis, resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode}
		}
		for _, acks := range []int16{0, 1} {
			c, req, began := p.tenant(t, "root", fmt.Sprint("acks ", acks)), sized(topic, 10_400), time.Now()
			req.Version, req.Acks = 3, acks // a version from before KIP-219
			if acks == 0 {
				c.post(t, req)
			} else {
				c.call(t, req)
			}
			_, millis := c.call(t, &kmsg.ApiVersionsRequest{Version: 2})
			seen[c.clientID] = map[string]any{"the next request waits": time.Since(began) > 400*time.Millisecond, "its throttle time": millis}
		}
		return seen
	})
}

func TestConsumersAreThrottledAlike(t *testing.T) {
	b := shared(t)
	b.compare(t, "quotas/fetch", func(t *testing.T, p *peer) any {
		const large, many = "quota-large", "quota-many"
		p.makeTopics(t, 1, large, many)
		p.fill(t, large, 14_000)
		p.fill(t, many, 4000, 4000, 4000, 4000, 4000)
		p.limit(t, eachClientOfRoot(consumeRate))
		defer p.lift(t, eachClientOfRoot(consumeRate))
		seen := map[string]any{}
		for version := int16(4); version <= 18; version++ {
			id, req := fmt.Sprint("v", version), p.fetching(large, version, 0)
			req.SessionEpoch = 0 // asks for a session
			resp, _ := p.tenant(t, "root", id).call(t, req)
			seen[id] = p.view(resp)
			seen[id+": the empty response was not counted"] = p.throttleOf(t, "root", id, p.fetching(large, version, 1))
		}
		follower := p.fetching(large, 12, 0)
		follower.ReplicaID = 2
		seen["follower"] = p.throttleOf(t, "root", "follower", follower)

		c, req, began := p.tenant(t, "root", "capped"), p.fetching(many, 12, 0), time.Now()
		req.MinBytes, req.MaxWaitMillis = 1<<20, 20_000
		var records []byte
		repeat(t, "records", func() bool {
			resp, _ := c.call(t, req)
			if topics := resp.(*kmsg.FetchResponse).Topics; len(topics) > 0 {
				records = topics[0].Partitions[0].RecordBatches
			}
			return len(records) > 0
		})
		seen["whole batches in one window"] = len(records) / int(12+binary.BigEndian.Uint32(records[8:]))
		seen["MinBytes is capped"] = time.Since(began) < 20*time.Second
		return seen
	})
}

func TestShareConsumersAreThrottledAlike(t *testing.T) {
	b := shared(t)
	b.compare(t, "quotas/share fetch", func(t *testing.T, p *peer) any {
		const topic, group, member = "quota-share", "quota-share", "AAAAAAAAAAAAAAAAAAAAAQ"
		p.makeTopics(t, 1, topic)
		p.limit(t, eachClientOfRoot(consumeRate))
		defer p.lift(t, eachClientOfRoot(consumeRate))
		c := p.tenant(t, "root", "share")
		join := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: member, SubscribedTopicNames: []string{topic}}
		repeat(t, "an assignment", func() bool {
			c.call(t, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: group})
			resp, _ := c.call(t, join)
			beat := resp.(*kmsg.ShareGroupHeartbeatResponse)
			join.MemberEpoch = max(join.MemberEpoch, beat.MemberEpoch)
			return beat.Assignment != nil && len(beat.Assignment.TopicPartitions) > 0
		})
		req := &kmsg.ShareFetchRequest{
			Version: 1, GroupID: new(group), MemberID: new(member), MaxWaitMillis: 200, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: p.topicID(topic), Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}},
		}
		fetch := func() *kmsg.ShareFetchResponse {
			resp, _ := c.call(t, req)
			req.ShareSessionEpoch++
			return resp.(*kmsg.ShareFetchResponse)
		}
		asked := &req.Topics[0].Partitions[0]
		repeat(t, "a record", func() bool {
			p.fill(t, topic, 1) // the group starts at the latest offset
			for _, got := range fetch().Topics {
				for _, r := range got.Partitions[0].AcquiredRecords {
					asked.AcknowledgementBatches = append(asked.AcknowledgementBatches,
						kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: r.FirstOffset, LastOffset: r.LastOffset, AcknowledgeTypes: []int8{1}})
				}
			}
			return len(asked.AcknowledgementBatches) > 0
		})
		p.fill(t, topic, 12_000)
		req.MaxWaitMillis = 10_000
		throttled := fetch()
		asked.AcknowledgementBatches, req.MaxWaitMillis = nil, 200
		return map[string]any{
			"throttled": throttled.ThrottleMillis > 0, "response": p.view(throttled, "ThrottleMillis"),
			"the acquired record is not offered again at once": fetch().ThrottleMillis == 0,
		}
	})
}
