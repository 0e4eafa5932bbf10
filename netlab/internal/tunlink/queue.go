package tunlink

import (
	"bytes"
	"math/rand/v2"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Limits of one direction's delay queue. At 80 ms they allow more traffic than one core can forward.
const (
	maxQueuedPackets = 100_000
	maxQueuedBytes   = 64 << 20
)

// lateAfter is how far behind its time a packet is counted as late.
const lateAfter = 10 * time.Millisecond

// Counters counts the packets of one direction. netlab.LinkCounters describes the fields.
type Counters struct {
	Delivered, Lost, Idle, NoCPU, QueueFull, Late uint64
}

// packet is an IP packet in flight. All times in this package count from the start of the link.
type packet struct {
	data    []byte
	arrived time.Duration
}

// queue is one direction of a link, without I/O or clock. Due times follow from the current settings, so that a change also
// applies to packets in flight.
type queue struct {
	packets    []packet
	bytes      int
	loss       *rand.Rand
	jitterSeed uint64
	counters   Counters
}

func (q *queue) seed(seed, stream uint64) {
	q.loss = rand.New(rand.NewPCG(seed, stream)) //nolint:gosec // it has to be repeatable
	q.jitterSeed = q.loss.Uint64()
}

// push copies a packet into the queue, unless it is lost or the queue is full.
func (q *queue) push(data []byte, now time.Duration, s *topology.Link) {
	switch {
	case s.LossPercent > 0 && q.loss.Float64()*100 < s.LossPercent:
		q.counters.Lost++
	case len(q.packets) == maxQueuedPackets || q.bytes+len(data) > maxQueuedBytes:
		q.counters.QueueFull++
	default:
		q.packets = append(q.packets, packet{bytes.Clone(data), now})
		q.bytes += len(data)
	}
}

// due returns when the first packet is to be delivered. The queue must not be empty.
func (q *queue) due(s *topology.Link) time.Duration {
	arrived := q.packets[0].arrived
	return arrived + s.RTT/2 + q.jitter(arrived, s.Jitter)
}

// jitter is the extra delay, within ± width/2, of a packet that arrives at a given time. It moves linearly between random values
// that are width apart in time, so it never falls faster than the clock runs and no packet is due before an earlier one. A random
// value per packet would have to be raised to keep the order, and the mean delay would then grow with the packet rate.
func (q *queue) jitter(at, width time.Duration) time.Duration {
	if width == 0 {
		return 0
	}
	value := func(i time.Duration) float64 {
		var r rand.PCG
		r.Seed(q.jitterSeed, uint64(i))
		return float64(r.Uint64()>>11)/(1<<53) - 0.5
	}
	part := float64(at%width) / float64(width)
	return time.Duration(((1-part)*value(at/width) + part*value(at/width+1)) * float64(width))
}

// pop returns the first packet if it is due, and nil otherwise. changed is when the settings last changed: a packet that the
// change made overdue is not late.
func (q *queue) pop(now, changed time.Duration, s *topology.Link) []byte {
	if len(q.packets) == 0 {
		return nil
	}
	due := q.due(s)
	if due > now {
		return nil
	}
	if now-max(due, changed) > lateAfter {
		q.counters.Late++
	}
	data := q.packets[0].data
	q.packets[0] = packet{}
	q.packets, q.bytes = q.packets[1:], q.bytes-len(data)
	q.counters.Delivered++
	return data
}
