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

// dialTenant logs in as user, and returns a connection whose requests carry clientID.
func (p *brokerProcess) dialTenant(t *testing.T, user, clientID string) tenant {
	t.Helper()
	return tenant{p.dial(t, "SASL_PLAINTEXT", dialOptions{user: user}), clientID}
}

func (c tenant) post(t *testing.T, req kmsg.Request) {
	t.Helper()
	c.correlationID++
	if failed := c.sendBytes(kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID)).AppendRequest(nil, req, c.correlationID)); failed != "" {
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

// measureThrottle sends req over a new connection with the given user and client ID, and returns the response's
// throttle time in milliseconds.
func (p *brokerProcess) measureThrottle(t *testing.T, user, clientID string, req kmsg.Request) int32 {
	t.Helper()
	c := p.dialTenant(t, user, clientID)
	defer c.close()
	_, millis := c.call(t, req)
	return millis
}

// pollUntil calls the done function until it returns true. After quotaWait it fails t with the description.
func pollUntil(t *testing.T, description string, done func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(quotaWait); !done(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", description)
		}
	}
}

var markerQuotaCount atomic.Int64

// setQuotas alters quotas and waits until the broker has applied them. To detect that moment, it sets a marker quota
// for an unused client ID and waits until that client is throttled. Kafka applies changes in batches, in no particular
// order within a batch. So setQuotas repeats the step with a second marker, which is certain to be in a later batch
// than the entries.
func (p *brokerProcess) setQuotas(t *testing.T, entries ...kmsg.AlterClientQuotasRequestEntry) {
	t.Helper()
	alter := func(entries ...kmsg.AlterClientQuotasRequestEntry) {
		for _, e := range p.requestAsRoot(t, alterQuotasRequest(false, entries...)).(*kmsg.AlterClientQuotasResponse).Entries {
			if e.ErrorCode != 0 {
				t.Fatalf("alter quotas: %s", stringOrNull(e.ErrorMessage))
			}
		}
	}
	alter(entries...)
	for range 2 {
		id := fmt.Sprint("marker-", markerQuotaCount.Add(1))
		marker := []quotaEntityPart{{"user", new("broker")}, {"client-id", &id}}
		alter(quotaEntry(map[string]float64{produceRate: 100}, marker...))
		pollUntil(t, "a quota to act", func() bool { return p.measureThrottle(t, "broker", id, produceRequestOfSize("quota-none", 1000)) > 0 })
		alter(quotaEntry(map[string]float64{produceRate: math.Inf(-1)}, marker...))
	}
}

// removeQuotas removes the produce and consume byte rates of the entities in entries, and waits until the broker has
// applied that. It then waits until the marker quotas of setQuotas are no longer described.
func (p *brokerProcess) removeQuotas(t *testing.T, entries ...kmsg.AlterClientQuotasRequestEntry) {
	t.Helper()
	removals := make([]kmsg.AlterClientQuotasRequestEntry, len(entries))
	for i, e := range entries {
		removals[i] = quotaEntry(map[string]float64{produceRate: math.Inf(-1), consumeRate: math.Inf(-1)})
		removals[i].Entity = e.Entity
	}
	p.setQuotas(t, removals...)
	pollUntil(t, "the quotas to be removed", func() bool {
		markers := describeQuotasRequest(false, quotaFilterPart{kind: "user", name: new("broker")})
		resp := p.requestAsRoot(t, markers).(*kmsg.DescribeClientQuotasResponse)
		return len(resp.Entries) == 0
	})
}

// produceRequestOfSize returns a Produce of one record with a value of size bytes.
func produceRequestOfSize(topic string, size int) *kmsg.ProduceRequest {
	record := kmsg.Record{Value: make([]byte, size)}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // without the one-byte length field itself
	now := time.Now().UnixMilli()
	const partition, noProducerID, noEpoch = 0, -1, -1
	req := produceRequest(topic, partition, nil, noProducerID, noEpoch)
	req.Topics[0].Partitions[0].Records = encodeBatch(kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: record.AppendTo(nil),
	})
	return req
}

// produceBatches writes one batch for each size to partition 0 of the topic. Each batch has one record whose value has
// that many bytes. A failed write is retried until it succeeds.
func (p *brokerProcess) produceBatches(t *testing.T, topic string, sizes ...int) {
	t.Helper()
	for _, size := range sizes {
		pollUntil(t, "a leader of "+topic, func() bool {
			return p.requestAsRoot(t, produceRequestOfSize(topic, size)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
	}
}

// fetchRequest returns a Fetch request for up to 1 MiB of partition 0 of the topic, starting at offset.
func (p *brokerProcess) fetchRequest(topic string, version int16, offset int64) *kmsg.FetchRequest {
	req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version = version
	req.MaxBytes = 1 << 20
	partition.FetchOffset = offset
	partition.PartitionMaxBytes = 1 << 20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: p.topicID(topic), Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return req
}

// rootClientQuota returns the entry that sets the named quota to 1,000 bytes per second for each client ID of the user
// root.
func rootClientQuota(name string) kmsg.AlterClientQuotasRequestEntry {
	return quotaEntry(map[string]float64{name: 1000}, quotaEntityPart{"user", new("root")}, quotaEntityPart{"client-id", nil})
}

func TestQuotaEntitiesHaveTheSamePrecedenceAsInKafka(t *testing.T) {
	b := sharedPair(t)
	anyUser, anyClient := quotaEntityPart{"user", nil}, quotaEntityPart{"client-id", nil}
	// The users have no ACLs for the topic: a denied Produce counts too.
	large, small := produceRequestOfSize("quota-none", 20_000), produceRequestOfSize("quota-none", 1)
	for first := range 8 {
		b.compare(t, fmt.Sprint("quotas/order/from entity ", first+1), func(t *testing.T, p *brokerProcess) any {
			name, other, id := fmt.Sprint("u", first), fmt.Sprint("u", first+8), fmt.Sprint("order ", first, " ü/*")
			user, client := quotaEntityPart{"user", &name}, quotaEntityPart{"client-id", &id}
			var entries []kmsg.AlterClientQuotasRequestEntry
			for i, entity := range [][]quotaEntityPart{{user, client}, {user, anyClient}, {user}, {anyUser, client}, {anyUser, anyClient}, {anyUser}, {client}, {anyClient}} {
				if i >= first {
					entries = append(entries, quotaEntry(map[string]float64{produceRate: float64(1000 + 50*i)}, entity...))
				}
			}
			p.setQuotas(t, entries...)
			defer p.removeQuotas(t, entries...)
			return map[string]any{
				"throttle time":                 p.measureThrottle(t, name, id, large),
				"shared with another client ID": p.measureThrottle(t, name, id+" too", small) > 0,
				"shared with another user":      p.measureThrottle(t, other, id, small) > 0,
				"an empty client ID is limited": p.measureThrottle(t, other, "", large) > 0,
			}
		})
	}
}

func TestANewQuotaCountsEarlierTrafficLikeKafka(t *testing.T) {
	b := sharedPair(t)
	rate := map[string]float64{produceRate: 1000}
	for i, kind := range []string{"user", "user and client ID"} {
		b.compare(t, "quotas/earlier traffic/"+kind, func(t *testing.T, p *brokerProcess) any {
			name, id := fmt.Sprint("u", i), "earlier "+kind
			entry := func(user string) kmsg.AlterClientQuotasRequestEntry {
				return quotaEntry(rate, []quotaEntityPart{{"user", &user}, {"client-id", &id}}[:i+1]...)
			}
			p.setQuotas(t, entry("somebody else"))
			defer p.removeQuotas(t, entry("somebody else"))
			before := p.measureThrottle(t, name, id, produceRequestOfSize("quota-none", 200_000))
			p.setQuotas(t, entry(name))
			defer p.removeQuotas(t, entry(name))
			return map[string]any{"throttled before": before > 0, "throttled after": p.measureThrottle(t, name, id, produceRequestOfSize("quota-none", 1)) > 0}
		})
	}
}

func TestProducersAreThrottledLikeKafka(t *testing.T) {
	b := sharedPair(t)
	b.compare(t, "quotas/produce", func(t *testing.T, p *brokerProcess) any {
		const topic = "quota-produce"
		p.createTopics(t, 1, topic)
		p.produceBatches(t, topic, 1)
		p.setQuotas(t, rootClientQuota(produceRate))
		defer p.removeQuotas(t, rootClientQuota(produceRate))
		observed := map[string]any{}
		for version := int16(3); version <= 13; version++ {
			req := produceRequestOfSize(topic, 11_000)
			req.Version, req.Topics[0].TopicID = version, p.topicID(topic)
			resp, millis := p.dialTenant(t, "root", fmt.Sprint("v", version)).call(t, req)
			observed[fmt.Sprint("v", version)] = []any{millis, resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode}
		}
		for _, acks := range []int16{0, 1} {
			c, req, began := p.dialTenant(t, "root", fmt.Sprint("acks ", acks)), produceRequestOfSize(topic, 10_400), time.Now()
			req.Version, req.Acks = 3, acks // a version from before KIP-219
			if acks == 0 {
				c.post(t, req)
			} else {
				c.call(t, req)
			}
			_, millis := c.call(t, &kmsg.ApiVersionsRequest{Version: 2})
			observed[c.clientID] = map[string]any{"the next request waits": time.Since(began) > 400*time.Millisecond, "its throttle time": millis}
		}
		return observed
	})
}

func TestConsumersAreThrottledLikeKafka(t *testing.T) {
	b := sharedPair(t)
	b.compare(t, "quotas/fetch", func(t *testing.T, p *brokerProcess) any {
		const large, many = "quota-large", "quota-many"
		p.createTopics(t, 1, large, many)
		p.produceBatches(t, large, 14_000)
		p.produceBatches(t, many, 4000, 4000, 4000, 4000, 4000)
		p.setQuotas(t, rootClientQuota(consumeRate))
		defer p.removeQuotas(t, rootClientQuota(consumeRate))
		observed := map[string]any{}
		for version := int16(4); version <= 18; version++ {
			id, req := fmt.Sprint("v", version), p.fetchRequest(large, version, 0)
			req.SessionEpoch = 0 // requests a new fetch session
			resp, _ := p.dialTenant(t, "root", id).call(t, req)
			observed[id] = p.view(resp)
			observed[id+": the empty response was not counted"] = p.measureThrottle(t, "root", id, p.fetchRequest(large, version, 1))
		}
		follower := p.fetchRequest(large, 12, 0)
		follower.ReplicaID = 2
		observed["follower"] = p.measureThrottle(t, "root", "follower", follower)

		c := p.dialTenant(t, "root", "capped")
		req := p.fetchRequest(many, 12, 0)
		began := time.Now()
		req.MinBytes, req.MaxWaitMillis = 1<<20, 20_000
		var records []byte
		pollUntil(t, "records", func() bool {
			resp, _ := c.call(t, req)
			if topics := resp.(*kmsg.FetchResponse).Topics; len(topics) > 0 {
				records = topics[0].Partitions[0].RecordBatches
			}
			return len(records) > 0
		})
		// A batch begins with an 8-byte offset and a 4-byte length, which the length does not include.
		batchBytes := int(12 + binary.BigEndian.Uint32(records[8:]))
		observed["whole batches in one window"] = len(records) / batchBytes
		observed["MinBytes is capped"] = time.Since(began) < 20*time.Second
		return observed
	})
}

func TestShareConsumersAreThrottledLikeKafka(t *testing.T) {
	b := sharedPair(t)
	b.compare(t, "quotas/share fetch", func(t *testing.T, p *brokerProcess) any {
		const topic, group, member = "quota-share", "quota-share", "AAAAAAAAAAAAAAAAAAAAAQ"
		p.createTopics(t, 1, topic)
		p.setQuotas(t, rootClientQuota(consumeRate))
		defer p.removeQuotas(t, rootClientQuota(consumeRate))
		c := p.dialTenant(t, "root", "share")
		join := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: member, SubscribedTopicNames: []string{topic}}
		pollUntil(t, "an assignment", func() bool {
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
		pollUntil(t, "a record", func() bool {
			p.produceBatches(t, topic, 1) // the group starts at the latest offset
			for _, got := range fetch().Topics {
				for _, r := range got.Partitions[0].AcquiredRecords {
					asked.AcknowledgementBatches = append(asked.AcknowledgementBatches,
						kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: r.FirstOffset, LastOffset: r.LastOffset, AcknowledgeTypes: []int8{1}})
				}
			}
			return len(asked.AcknowledgementBatches) > 0
		})
		p.produceBatches(t, topic, 12_000)
		req.MaxWaitMillis = 10_000
		throttled := fetch()
		asked.AcknowledgementBatches, req.MaxWaitMillis = nil, 200
		return map[string]any{
			"throttled": throttled.ThrottleMillis > 0, "response": p.view(throttled, "ThrottleMillis"),
			"the acquired record is not offered again at once": fetch().ThrottleMillis == 0,
		}
	})
}
