package api

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// Kafka sends records straight from its files. brokerlab holds them in memory, in several copies while they are in
// transit. Each Fetch is therefore limited to a share of a memory budget, but may always return one batch.
//
// The rate that a quota yields depends on the size of each response. A lagging consumer with a quota therefore gets a
// "full" response, which is not limited to a share and is as large as Kafka's. Full responses are read from the engine
// one at a time, and their requests never wait for records.
const (
	// maxUnsentBytes limits the response bytes that clients have not read yet. Above it, a Fetch gets only one batch.
	maxUnsentBytes = 128 << 20
	// fetchBudget is the number of bytes that all Fetches in progress share.
	fetchBudget = 128 << 20
	// minFetchShare and maxFetchShare bound the share of one Fetch.
	minFetchShare, maxFetchShare = 64 << 10, 8 << 20
	// maxFullFetches is how many Fetches may queue for a full response. Any others get their normal share.
	maxFullFetches = 16
	// fullFetchWait is how long a Fetch waits in that queue, so that one stalled upstream connection does not stall the
	// other Fetches.
	fullFetchWait = time.Second
)

// sendFetch limits the size of a Fetch and sends it to the engine. Most Fetches get a share of fetchBudget. A lagging
// consumer with a quota instead queues for a full response, which is as large as Kafka's would be, and falls back to
// its share if the queue is too long or too slow. If the full response has fewer bytes than the request's minimum, the
// Fetch is repeated with its share and may then wait for more records.
func (c *call) sendFetch(req *kmsg.FetchRequest, onResponse func(kmsg.Response)) {
	s := c.server
	equalShare := fetchBudget / (s.fetches.Load() + 1) // among the Fetches in progress and this Fetch
	c.fetchShareBytes = int32(min(max(equalShare, minFetchShare), maxFetchShare))
	sendWithShare := func() { c.sendFetchWithShare(req, onResponse) }
	if c.quotaBurst == 0 || c.session.caughtUp || requestedBytes(req) <= int64(c.fetchShareBytes) {
		sendWithShare()
		return
	}
	if s.fullFetchCount.Add(1) > maxFullFetches {
		s.fullFetchCount.Add(-1)
		sendWithShare()
		return
	}
	c.continueInGoroutine(func() {
		select {
		case s.fullFetchSemaphore <- struct{}{}:
		case <-time.After(fullFetchWait):
			s.fullFetchCount.Add(-1)
			sendWithShare()
			return
		}
		c.onEngineDone = sync.OnceFunc(func() {
			<-s.fullFetchSemaphore
			s.fullFetchCount.Add(-1)
		})
		// The request must not wait for records while it holds the semaphore.
		maxWaitMillis := req.MaxWaitMillis
		req.MaxWaitMillis = 0
		freeBytes := max(maxUnsentBytes-s.opts.Unsent(), 1)
		req.MaxBytes = min(req.MaxBytes, int32(min(freeBytes, link.MaxFetchBytes)))
		c.sendToEngine(req, func(resp kmsg.Response) {
			minBytes := int(min(req.MinBytes, c.fetchShareBytes))
			if maxWaitMillis <= 0 || throttleTime(resp) > 0 ||
				countRecordBytes(resp.(*kmsg.FetchResponse)) >= minBytes {
				onResponse(resp)
				return
			}
			req.MaxWaitMillis = maxWaitMillis
			c.session.caughtUp = true
			c.continueOnWorker(sendWithShare)
		})
	})
}

// sendFetchWithShare sends a Fetch to the engine, limited to its share of the budget. Shares alone could exceed the
// budget, because earlier Fetches got larger shares while fewer were in progress. The Fetch of a consumer that may be
// lagging therefore also reserves its bytes from the budget. Nothing is reserved for a consumer that has caught up,
// because that consumer would hold the reservation while waiting for records.
func (c *call) sendFetchWithShare(req *kmsg.FetchRequest, onResponse func(kmsg.Response)) {
	s := c.server
	var reserved int64
	// Limit the share to the requested size, because [call.reserveFetch] compares the response with the share to detect
	// a lagging consumer.
	share := min(requestedBytes(req), int64(c.fetchShareBytes))
	share = max(share, 1)
	if !c.session.caughtUp {
		available := max(fetchBudget-s.fetchReserved.Load(), minFetchShare)
		share = min(share, available)
		reserved = share
	}
	c.fetchShareBytes = int32(share)
	s.fetches.Add(1)
	s.fetchReserved.Add(reserved)
	c.onEngineDone = sync.OnceFunc(func() {
		s.fetches.Add(-1)
		s.fetchReserved.Add(-reserved)
	})
	req.MaxBytes = min(req.MaxBytes, c.fetchShareBytes)
	// With a limit of one byte, the engine returns only the first batch.
	if s.opts.Unsent() >= maxUnsentBytes {
		req.MaxBytes = 1
	}
	c.sendToEngine(req, onResponse)
}

// requestedBytes returns the number of bytes that the size limits of req allow.
func requestedBytes(req *kmsg.FetchRequest) (n int64) {
	for _, t := range req.Topics {
		for i := range t.Partitions {
			n += int64(max(t.Partitions[i].PartitionMaxBytes, 0))
		}
	}
	return min(n, int64(req.MaxBytes))
}

// countRecordBytes returns the total size of the record batches in resp, in bytes.
func countRecordBytes(resp *kmsg.FetchResponse) (n int) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			n += len(t.Partitions[i].RecordBatches)
		}
	}
	return n
}
