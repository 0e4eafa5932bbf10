package fleet

import (
	"time"

	"github.com/brokerlab/brokerlab/internal/step/health"
)

// backlog tracks a producer's records that are neither acknowledged nor failed. Records that have a partition are in
// that partition's queue.
type backlog struct {
	unsent           []time.Time // the due times of the records for which the library has no metadata or no room yet
	queued           int         // the number of records in the queues of all partitions
	nextPartition    int         // the partition of the next record, modulo the number of partitions
	blocked          bool        // the application is blocked in its send call
	gaveUpProducerID bool        // the library has stopped requesting a producer ID: see library.needsFirstLogin
}

// sendRecords models the application's send loop. It fails the records that have waited too long, and passes one record
// to the library for each interval of [Group.Every] (a round) that is due. If the library's send call blocks,
// sendRecords stops at the first record that has to wait.
func (a *application) sendRecords() {
	a.expireRecords()
	for {
		a.queueRecords()
		if a.library.blocks && len(a.unsent) > 0 {
			a.blocked = true
			return
		}
		// After its send call was blocked, the application skips the rounds that it has missed.
		if late := a.now.Sub(a.nextRound); a.blocked && late > 0 {
			a.nextRound = a.nextRound.Add(late.Truncate(a.cohort.Every))
		}
		a.blocked = false
		if !a.checkDue(a.nextRound) {
			return
		}
		a.unsent = append(a.unsent, a.nextRound)
		a.nextRound = a.nextRound.Add(a.cohort.Every)
	}
}

// queueRecords assigns each unsent record to a partition or fails it. It stops at the first record that has to wait.
func (a *application) queueRecords() {
	for ; len(a.unsent) > 0; a.unsent = a.unsent[1:] {
		due := a.unsent[0]
		failedJob := a.failedLookup()
		queueFull := a.queued >= a.library.capacity(a.cohort.RecordSize)
		hasMetadata := len(a.partitions) > 0 && (a.knowsBrokers || !a.library.blocks)
		switch {
		case failedJob != nil:
			a.failUnsent(due)
			a.countResult(failedJob.sentAt, failedJob.code)
		case hasMetadata && !queueFull:
			a.enqueue(due)
		case queueFull && !a.library.blocks:
			a.failUnsent(due)
			a.countGivenUp(due, "the producer's queue is full")
		case a.checkDue(due.Add(a.library.unsentTimeout())):
			a.failUnsent(due)
			a.countGivenUp(due, "a record timed out while it waited for metadata or for room in the producer's buffer")
		default:
			a.noteNearTimeout(due, a.library.unsentTimeout())
			return
		}
	}
}

// failedLookup returns the Metadata or InitProducerId job if it has failed with a non-retriable error, or nil. The
// library fails each new record with that error.
func (a *application) failedLookup() *job {
	for _, j := range []*job{&a.metadata, &a.producerID} {
		if j.nonRetriableCode() != 0 {
			return j
		}
	}
	return nil
}

// enqueue adds a record to the next partition's queue, and schedules its Produce request and its expiry.
func (a *application) enqueue(due time.Time) {
	part := &a.partitions[a.nextPartition%len(a.partitions)]
	a.nextPartition++
	a.queued++
	part.records = append(part.records, due)
	part.schedule(due)
	a.health.Sent(int(part.partition), a.instant(due))
	a.wakeUpBy(due.Add(a.library.deliveryTimeout))
	a.noteNearTimeout(due, a.library.deliveryTimeout)
}

// failUnsent records in the application's health that a record failed before it was assigned to a partition. The
// failure is attributed to partition 0.
func (a *application) failUnsent(due time.Time) {
	dueInstant := a.instant(due)
	a.health.Sent(0, dueInstant)
	a.health.Produced(a.instant(a.now), health.Result{Through: dueInstant, Began: dueInstant})
}

// expireRecords fails the queued records that have reached the delivery timeout, even if their request is in flight. It
// marks the error count as uncertain if a record has expired or is about to.
func (a *application) expireRecords() {
	for i := range a.partitions {
		part := &a.partitions[i]
		for len(part.records) > 0 && a.checkDue(part.records[0].Add(a.library.deliveryTimeout)) {
			due := part.records[0]
			part.batchRecords = max(part.batchRecords-1, 0)
			a.completeRecords(part, 1, due, false)
			a.countGivenUp(due, "a record expired at the delivery timeout")
			a.uncertainty = reasonMayExpire
		}
		if len(part.records) > 0 {
			a.noteNearTimeout(part.records[0], a.library.deliveryTimeout)
		}
	}
}

const reasonMayExpire = "its library may give up records that come this close to their timeout"

// noteNearTimeout marks the error count as uncertain if a record has waited almost until its timeout. The real library
// might retry one backoff later than the model, and the record would then expire.
func (a *application) noteNearTimeout(due time.Time, timeout time.Duration) {
	const minWait = 250 * time.Millisecond
	threshold := max(timeout-a.library.reconnect.Max-retryBackoffMax, minWait)
	// Without a connection failure, the delay may come from TCP retransmissions. Their interval doubles, so the next
	// one can take as long as all earlier ones together.
	if !a.hadConnectionFailure {
		threshold = max(threshold, timeout/3)
	}
	if a.checkDue(due.Add(threshold)) {
		a.uncertainty = reasonMayExpire
	}
}

// batchSize returns the maximum number of records per partition in a Produce request that covers the given number of
// partitions. The model has only one request in flight, so it normally sends large requests. After throttling it sends
// small ones, as a real library does: a large request would get the whole backlog past the quota in one burst.
func (p *peer) batchSize(partitions int) int {
	const requestBytes, pacedBytes, recordOverhead = 1_000_000, 16 << 10, 16
	recordBytes := p.cohort.RecordSize + recordOverhead
	if p.isPipelined() { // a request has only the records that became due within linger.ms
		recordsPerLinger := 1 + int(linger/p.cohort.Every)
		return min(recordsPerLinger, max(pacedBytes/recordBytes, 1))
	}
	bytes := requestBytes / partitions
	if p.pacedRequests > 0 {
		bytes = min(bytes, pacedBytes)
	}
	return max(bytes/recordBytes, 1)
}

// outrunsLibrary reports whether the model of a Java producer has put more records of one partition into a request than
// the real library could have in flight. The real library has at most five requests in flight, each with one batch per
// partition.
func (a *application) outrunsLibrary() bool {
	const maxRequestsInFlight, batchBytes = 5, 16 << 10
	isJavaProducer := a.library.blocks && !a.library.consumer
	if !isJavaProducer {
		return false
	}
	recordsPerBatch := max(batchBytes/max(a.cohort.RecordSize, 1), 1)
	maxRecordsInFlight := maxRequestsInFlight * recordsPerBatch
	for i := range a.partitions {
		if part := &a.partitions[i]; part.batchRecords > maxRecordsInFlight && len(part.records) > 0 {
			return true
		}
	}
	return false
}

// isPipelined reports whether the peer's backlog represents requests that the real library would have sent already.
// librdkafka does not wait for a throttle time. It sends each partition's records after linger.ms, and the broker then
// reads those requests one by one.
func (p *peer) isPipelined() bool {
	l := p.app.library
	isLibrdkafkaProducer := !l.consumer && !l.blocks
	return p.pacedRequests > 0 && isLibrdkafkaProducer && !l.idempotent
}

// updatePacing updates pacedRequests after a response. After a throttled response, the next ten requests are kept
// small. Any other response counts down by one.
func (p *peer) updatePacing(throttled bool) {
	const pacedAfterThrottle = 10
	p.pacedRequests = max(p.pacedRequests-1, 0)
	if throttled {
		p.pacedRequests = pacedAfterThrottle
	}
}

// handleProduceResult completes the records of a partition's Produce request with the response's error code.
func (a *application) handleProduceResult(part *partition, sent time.Time, code int16) {
	part.job = job{} // Reset the job even after an error: the error fails these records, and does not delay later ones.
	for _, due := range a.completeRecords(part, part.batchRecords, sent, code == 0) {
		a.countResult(due, code)
		if code == 0 {
			a.cohort.health.Records(a.instant(a.now), a.instant(due), 1)
		}
	}
}

// completeRecords removes the first n records from a partition's queue, and returns their due times. It reports them to
// the application's health as acknowledged if ok is set, and otherwise as failed; began is the start of the attempt.
// The partition's job stays due if records remain.
func (a *application) completeRecords(part *partition, n int, began time.Time, ok bool) []time.Time {
	completed := part.records[:n]
	part.records = part.records[n:]
	a.queued -= n
	part.due = time.Time{}
	if len(part.records) > 0 {
		part.schedule(part.records[0])
	}
	if n > 0 {
		a.health.Produced(a.instant(a.now), health.Result{
			Partition: int(part.partition), Through: a.instant(completed[n-1]), Began: a.instant(began), OK: ok,
		})
	}
	return completed
}

// handleLoginFailure handles a TLS or SASL error. If the library has needsFirstLogin and is waiting for a producer ID,
// the application never requests a producer ID again.
func (a *application) handleLoginFailure() {
	if a.library.needsFirstLogin && !a.producerID.due.IsZero() {
		a.gaveUpProducerID = true
	}
}
