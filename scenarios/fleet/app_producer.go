package fleet

import (
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/health"
)

// backlog is a producer's records that have not ended. Those that have a partition are in its queue.
type backlog struct {
	unsent  []time.Time // by when they were due: the library has no metadata or no room for them
	queued  int         // in all partitions
	nextTo  int         // the partition of the next record
	blocked bool        // the application waits in its call of send
	broken  bool        // the library will never get a producer ID
}

// sendRecords gives the library the records that are due, and fails those that have waited too long.
func (a *application) sendRecords() {
	a.expireRecords()
	for {
		a.queueRecords()
		if a.library.blocks && len(a.unsent) > 0 {
			a.blocked = true
			return
		}
		if late := a.now.Sub(a.round); a.blocked && late > 0 { // the application skips the rounds that it has missed
			a.round = a.round.Add(late.Truncate(a.cohort.Every))
		}
		a.blocked = false
		if !a.reached(a.round) {
			return
		}
		a.unsent = append(a.unsent, a.round)
		a.round = a.round.Add(a.cohort.Every)
	}
}

// queueRecords gives each unsent record a partition or an error, until one has to wait.
func (a *application) queueRecords() {
	for ; len(a.unsent) > 0; a.unsent = a.unsent[1:] {
		due := a.unsent[0]
		refused := a.refusedLookup()
		full := a.queued >= a.library.capacity(a.cohort.RecordSize)
		hasMetadata := len(a.partitions) > 0 && (a.known || !a.library.blocks)
		switch {
		case refused != nil:
			a.failUnsent(due)
			a.count(refused.sent, refused.code)
		case hasMetadata && !full:
			a.queue(due)
		case full && !a.library.blocks:
			a.failUnsent(due)
			a.countError(due, "the producer's queue is full")
		case a.reached(due.Add(a.library.unsentTimeout())):
			a.failUnsent(due)
			a.countError(due, "a record timed out while it waited for metadata or for room in the producer's buffer")
		default:
			a.doubtTimeout(due, a.library.unsentTimeout())
			return
		}
	}
}

// refusedLookup returns the request whose error the library gives to each new record, or nil.
func (a *application) refusedLookup() *job {
	for _, t := range []*job{&a.metadata, &a.producerID} {
		if t.refusal() != 0 {
			return t
		}
	}
	return nil
}

func (a *application) queue(due time.Time) {
	part := &a.partitions[a.nextTo%len(a.partitions)]
	a.nextTo++
	a.queued++
	part.records = append(part.records, due)
	part.want(due)
	a.health.Sent(int(part.partition), a.instant(due))
	a.reached(due.Add(a.library.delivery))
	a.doubtTimeout(due, a.library.delivery)
}

// failUnsent reports the loss of a record that has no partition.
func (a *application) failUnsent(due time.Time) {
	at := a.instant(due)
	a.health.Sent(0, at)
	a.health.Produced(a.instant(a.now), health.Result{Through: at, Began: at})
}

// expireRecords fails the records that have reached the delivery timeout, also if their request is under way.
func (a *application) expireRecords() {
	for i := range a.partitions {
		part := &a.partitions[i]
		for len(part.records) > 0 && a.reached(part.records[0].Add(a.library.delivery)) {
			due := part.records[0]
			part.batch = max(part.batch-1, 0)
			a.endRecords(part, 1, due, false)
			a.countError(due, "a record expired at the delivery timeout")
			a.unsure = mayExpire
		}
		if len(part.records) > 0 {
			a.doubtTimeout(part.records[0], a.library.delivery)
		}
	}
}

const mayExpire = "its library may give up records that come this close to their timeout"

// doubtTimeout notes that a record waits so long that it would time out in a library whose retry comes a backoff later.
func (a *application) doubtTimeout(due time.Time, timeout time.Duration) {
	const stalled = 250 * time.Millisecond
	near := max(timeout-a.library.reconnect.Max-retryBackoffMax, stalled)
	if !a.hasLost { // there is no backoff, but the next retransmission can take as long as all before it
		near = max(near, timeout/3)
	}
	if a.reached(due.Add(near)) {
		a.unsure = mayExpire
	}
}

// batchSize returns the most records of one partition in a request for several. A model has one request in flight, so it sends large
// ones. Under a quota that would get its backlog through in a burst, which the many small requests of a library cannot.
func (p *peer) batchSize(partitions int) int {
	const requestBytes, pacedBytes, recordOverhead = 1_000_000, 16 << 10, 16
	if p.isPipelined() {
		return min(1+int(linger/p.cohort.Every), max(pacedBytes/(p.cohort.RecordSize+recordOverhead), 1))
	}
	bytes := requestBytes / partitions
	if p.paced > 0 {
		bytes = min(bytes, pacedBytes)
	}
	return max(bytes/(p.cohort.RecordSize+recordOverhead), 1)
}

// isPipelined reports whether the peer's backlog stands for requests that the library has sent already. librdkafka does not wait for
// a throttle time. It sends each partition's records after their linger, and the broker then reads those requests one by one.
func (p *peer) isPipelined() bool {
	l := p.app.library
	return p.paced > 0 && !l.consumer && !l.blocks && !l.idempotent
}

// pace notes whether a response had a throttle time.
func (p *peer) pace(throttled bool) {
	const requests = 10
	p.paced = max(p.paced-1, 0)
	if throttled {
		p.paced = requests
	}
}

// produced ends the records of a partition's Produce request.
func (a *application) produced(part *partition, sent time.Time, code int16) {
	part.job = job{} // an error ends these records, and does not hold back later ones
	for _, due := range a.endRecords(part, part.batch, sent, code == 0) {
		a.count(due, code)
		if code == 0 {
			a.cohort.health.Records(a.instant(a.now), a.instant(due), 1)
		}
	}
}

// endRecords removes the first n records of a partition, and returns them.
func (a *application) endRecords(part *partition, n int, began time.Time, ok bool) []time.Time {
	ended := part.records[:n]
	part.records = part.records[n:]
	a.queued -= n
	part.due = time.Time{}
	if len(part.records) > 0 {
		part.want(part.records[0])
	}
	if n > 0 {
		a.health.Produced(a.instant(a.now), health.Result{
			Partition: int(part.partition), Through: a.instant(ended[n-1]), Began: a.instant(began), OK: ok,
		})
	}
	return ended
}

// failLogin reacts to a TLS or SASL error.
func (a *application) failLogin() {
	if a.library.needsFirstLogin && !a.producerID.due.IsZero() {
		a.broken = true
	}
}
