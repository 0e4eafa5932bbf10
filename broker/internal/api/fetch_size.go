package api

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// Kafka sends records from its files. Here they are in memory, more than once while they are on their way, so a Fetch gets a
// share of a budget, and always at least one batch.
//
// The rate that a quota yields depends on the size of each response. A lagging consumer with a quota therefore gets a full
// response, as large as Kafka's. Full responses are read one at a time and never wait for records.
const (
	// unsentMost is how much responses may hold that clients have not read, before a Fetch gets only one batch.
	unsentMost = 128 << 20
	// fetchesMost is shared by all Fetches in progress.
	fetchesMost = 128 << 20
	// fetchLeast and fetchMost bound the share of one Fetch.
	fetchLeast, fetchMost = 64 << 10, 8 << 20
	// fullFetchesMost is how many Fetches may queue for a full response. Others get their share.
	fullFetchesMost = 16
	// fullFetchWait is how long one waits there, so that a stalled upstream connection does not stall the others.
	fullFetchWait = time.Second
)

// sendFetch sizes a Fetch and passes it to the engine.
func (q *call) sendFetch(req *kmsg.FetchRequest, then func(kmsg.Response)) {
	s := q.server
	q.share = int32(min(max(fetchesMost/(s.fetches.Load()+1), fetchLeast), fetchMost))
	shared := func() { q.fetchShare(req, then) }
	if q.burst == 0 || q.session.caughtUp || requestedBytes(req) <= int64(q.share) {
		shared()
		return
	}
	if s.fullFetches.Add(1) > fullFetchesMost {
		s.fullFetches.Add(-1)
		shared()
		return
	}
	q.aside(func() {
		select {
		case s.fullFetch <- struct{}{}:
		case <-time.After(fullFetchWait):
			s.fullFetches.Add(-1)
			shared()
			return
		}
		q.answered = sync.OnceFunc(func() {
			<-s.fullFetch
			s.fullFetches.Add(-1)
		})
		wait := req.MaxWaitMillis
		req.MaxWaitMillis, req.MaxBytes = 0, min(req.MaxBytes, int32(min(max(unsentMost-s.o.Unsent(), 1), link.MaxFetchBytes)))
		q.ask(req, func(resp kmsg.Response) {
			if wait <= 0 || throttleOf(resp) > 0 || recordBytes(resp.(*kmsg.FetchResponse)) >= int(min(req.MinBytes, q.share)) {
				then(resp)
				return
			}
			req.MaxWaitMillis, q.session.caughtUp = wait, true
			q.then(shared)
		})
	})
}

// fetchShare passes on a Fetch with its share. Shares that were given while there were fewer Fetches are too large now, so a consumer
// that may lag also reserves its bytes. One that has caught up does not: it would hold them while it waits for records.
func (q *call) fetchShare(req *kmsg.FetchRequest, then func(kmsg.Response)) {
	s, reserved := q.server, int64(0)
	q.share = int32(max(min(requestedBytes(req), int64(q.share)), 1)) // a response that fills it shows a consumer that lags
	if !q.session.caughtUp {
		q.share = int32(min(int64(q.share), max(fetchesMost-s.fetchReserved.Load(), fetchLeast)))
		reserved = int64(q.share)
	}
	s.fetches.Add(1)
	s.fetchReserved.Add(reserved)
	q.answered = sync.OnceFunc(func() {
		s.fetches.Add(-1)
		s.fetchReserved.Add(-reserved)
	})
	req.MaxBytes = min(req.MaxBytes, q.share)
	if s.o.Unsent() >= unsentMost {
		req.MaxBytes = 1
	}
	q.ask(req, then)
}

// requestedBytes returns the most that the size limits of req allow.
func requestedBytes(req *kmsg.FetchRequest) (n int64) {
	for _, t := range req.Topics {
		for i := range t.Partitions {
			n += int64(max(t.Partitions[i].PartitionMaxBytes, 0))
		}
	}
	return min(n, int64(req.MaxBytes))
}

func recordBytes(resp *kmsg.FetchResponse) (n int) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			n += len(t.Partitions[i].RecordBatches)
		}
	}
	return n
}
