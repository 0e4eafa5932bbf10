package sizing

import "fmt"

const (
	// requestShare of the free heap is the most that requests get of the reserve. A larger reserve stays free, so that
	// raising it makes room for partitions and not for more requests.
	requestShare = 0.2

	// bufferWaste is how many times its size a request's buffer can take of the heap. A collector gives whole regions
	// or pages to a large array: in G1, one of 513 KiB fills a region of 1 MiB.
	bufferWaste = 2

	// requestOverhead is room for what a Produce request has beside its batch: the header, IDs and names.
	requestOverhead = 64 << 10

	mebibyte = 1 << 20

	// leastPool holds four requests of 1 MiB, a Java producer's largest by default, so that one such upload that stalls
	// blocks nobody.
	leastPool = 4 * mebibyte
)

// heap returns the most that requests can take of the heap. Kafka's pool grants a buffer of any size while it has one
// byte left, so it can exceed its size by one request.
func (r Requests) heap() float64 { return bufferWaste * float64(r.QueuedMaxBytes+r.RequestMaxBytes) }

// fitRequests returns the largest limits that fit into this much heap. They exceed it only for the largest batch and
// for [leastPool]. They are never above the broker's present limits.
func (k *Kafka) fitRequests(heap float64) Requests {
	wholeMebibytes := func(bytes int64) int64 { return bytes / mebibyte * mebibyte }
	budget := int64(heap / bufferWaste)
	// Kafka does not start with a pool that is smaller than one request, so a request gets at most half.
	oneBatch := min(k.MessageMaxBytes+requestOverhead, k.RequestMaxBytes)
	request := wholeMebibytes(min(budget/2, budget-leastPool))
	request = min(max(request, oneBatch), k.RequestMaxBytes)
	pool := max(wholeMebibytes(budget-request), leastPool)
	if k.QueuedMaxBytes > 0 {
		pool = min(pool, k.QueuedMaxBytes)
	}
	return Requests{
		QueuedMaxBytes: max(pool, request), RequestMaxBytes: request, ReceiveBuffer: max(oneBatch, k.ReceiveBuffer),
	}
}

func (j *judge) explainRequests(exceedsReserve bool) {
	r := j.requests
	source := "of the reserve"
	if exceedsReserve {
		source = "(more than the reserve has, which leaves less for connections)"
	}
	j.explain("requests get %s %s: a pool of %s and one more request of %s, doubled because a large buffer can take "+
		"twice its size", size(r.heap()), source, size(r.QueuedMaxBytes), size(r.RequestMaxBytes))
}

// explainReceiveBuffer says why the receive buffer is proposed, and adds to the caution if Linux would cap it.
func (j *judge) explainReceiveBuffer() {
	buffer := j.requests.ReceiveBuffer
	j.explain("the receive buffer holds a whole batch, because Kafka can stall a TLS upload that has not fully " +
		"arrived when the pool runs empty. net.core.rmem_max must allow its size")
	if j.Kafka.ReceiveBuffer < 0 {
		j.explain("a fixed receive buffer ends the kernel's autotuning, which socket.receive.buffer.bytes=-1 selects")
	}
	if j.ReceiveBufferCap > 0 && j.ReceiveBufferCap < buffer {
		j.answer.Caution += fmt.Sprintf(". This machine caps the receive buffer at %d bytes, so larger uploads can stop "+
			"the broker: first run sysctl -w net.core.rmem_max=%d", j.ReceiveBufferCap, buffer)
	}
}

// proposeRequests adds the limits on requests to the answer, with their price and what they do not bound.
func (j *judge) proposeRequests() {
	a := &j.answer
	a.Requests = &j.requests
	a.Load = "TLS clients that all produce and fetch at once. It leaves out partitions, replication, groups, " +
		"transactions and the connections of other listeners: raise --reserve for them"
	a.Caution = fmt.Sprintf("all listeners share queued.max.request.bytes, so uploads that stall can block other "+
		"clients and replication. The largest request that passes is %s. These configs need a restart",
		size(j.requests.RequestMaxBytes))
	j.explainReceiveBuffer()
	j.notMeasured("decompressed records (bounded by max.decompressed.message.bytes, in Kafka 4.4), batches converted " +
		"for old consumers (log.message.downconversion.enable, before 4.0), fetch sessions " +
		"(max.incremental.fetch.session.cache.slots), producer IDs (producer.id.expiration.ms) and unfinished SASL " +
		"logins (sasl.server.max.receive.size)")
}
