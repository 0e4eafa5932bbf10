package sizing

import (
	"fmt"
	"slices"
)

const (
	// DefaultRecordSize is the size of the requests that a proposal is for, unless another is given.
	DefaultRecordSize = 100 << 10

	// backlogRequest is the size of a request of a producer that has a backlog. It is the default of a Java producer's
	// max.request.size.
	backlogRequest = 1 << 20

	// requestOverhead is room for the headers of a batch, of its request and of the array that holds both.
	requestOverhead = 256
)

// recordSize returns the size of the requests that the proposal is for.
func (e *Evidence) recordSize() int64 {
	if e.RecordSize > 0 {
		return e.RecordSize
	}
	return max(1, min(DefaultRecordSize, e.Kafka.LargestBatch()-requestOverhead))
}

// requestHeap returns the heap that a request with so many bytes of records takes. Kafka allocates its whole buffer
// when the first bytes arrive, and reads no other request of that connection until it has responded.
func (v *JVM) requestHeap(records int64) float64 {
	if records == 0 {
		return 0
	}
	return v.arrayHeap(records + requestOverhead)
}

// heapCost returns the heap of a connection that holds a request with so many bytes of records, or none for 0.
func (j *judge) heapCost(records int64) float64 {
	return j.largestKind(func(k Kind) float64 { return k.Heap }).Heap + j.JVM.requestHeap(records)
}

// limitFor returns the limit for another size of request. Only the heap's bound depends on that.
func (j *judge) limitFor(records int64) Limit {
	bounds := slices.Clone(j.answer.Bounds)
	heap := slices.IndexFunc(bounds, func(b Bound) bool { return b.Name == Heap })
	bounds[heap].Connections = whole(j.heapRoom / j.heapCost(records))
	lowest := lowestBound(bounds)
	return Limit{RequestBytes: records, Connections: roundDown(lowest.Connections), LimitedBy: lowest.Name}
}

// describeRequests adds to a proposal for Kafka which requests it is for, and what other requests would allow.
func (j *judge) describeRequests() {
	a := &j.answer
	a.RecordSize = j.recordSize()
	a.Load = fmt.Sprintf("TLS clients that each hold one request of %s (--record-size)", size(a.RecordSize))
	sizes := []int64{0, 16 << 10, DefaultRecordSize, backlogRequest, a.RecordSize}
	slices.Sort(sizes)
	for _, records := range slices.Compact(sizes) {
		a.Limits = append(a.Limits, j.limitFor(records))
	}

	forRequests := j.heapRoom - float64(a.Connections)*j.heapCost(0)
	backlogHeap := j.JVM.requestHeap(backlogRequest)
	a.Backlogged = new(min(a.Connections, whole(forRequests/backlogHeap)))
	j.explain("at that limit, %s of the heap are left for requests, and one of %s takes %s",
		size(forRequests), size(int64(backlogRequest)), size(backlogHeap))

	if j.Kafka.QueuedMaxBytes > 0 {
		j.warn("queued.max.request.bytes=%d can hang this broker under large TLS requests. Set a connection limit "+
			"first, and then remove it", j.Kafka.QueuedMaxBytes)
	}
	j.notMeasured("more partitions, replication, groups, transactions, decompressed or converted records, fetch " +
		"sessions, producer IDs and unfinished SASL logins: raise --reserve for them")
}
