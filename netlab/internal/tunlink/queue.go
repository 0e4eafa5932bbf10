package tunlink

import (
	"bytes"
	"math/rand/v2"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Limits of one direction's delay queue. At a round-trip time of 80 ms, they allow more traffic than one core can
// forward.
const (
	maxQueuedPackets = 100_000
	maxQueuedBytes   = 64 << 20
)

// lateAfter is how long after its due time a delivered packet counts as late.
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

// delayQueue holds the packets in flight in one direction of a link. It does no I/O and reads no clock. Due times are
// computed from the current settings, so a change also applies to packets that are already queued.
type delayQueue struct {
	packets    []packet
	bytes      int
	lossRandom *rand.Rand
	jitterSeed uint64
	counters   Counters
}

// seed restarts the random numbers for loss and jitter. Different streams give independent sequences for the same seed.
func (q *delayQueue) seed(seed, stream uint64) {
	q.lossRandom = rand.New(rand.NewPCG(seed, stream)) //nolint:gosec // the sequence must be repeatable
	q.jitterSeed = q.lossRandom.Uint64()
}

// push copies a packet into the queue. If the configured random loss hits the packet, or the queue is full, it only
// counts the drop.
func (q *delayQueue) push(data []byte, now time.Duration, settings *topology.Link) {
	switch {
	case settings.LossPercent > 0 && q.lossRandom.Float64()*100 < settings.LossPercent:
		q.counters.Lost++
	case len(q.packets) == maxQueuedPackets || q.bytes+len(data) > maxQueuedBytes:
		q.counters.QueueFull++
	default:
		q.packets = append(q.packets, packet{bytes.Clone(data), now})
		q.bytes += len(data)
	}
}

// nextDue returns the time at which the first packet should be delivered. The queue must not be empty.
func (q *delayQueue) nextDue(settings *topology.Link) time.Duration {
	arrived := q.packets[0].arrived
	return arrived + settings.RTT/2 + q.jitter(arrived, settings.Jitter)
}

// jitter returns the extra delay, within ± width/2, of a packet that arrives at the given time. It uses value noise: a
// random value is assigned to each multiple of width on the time axis, and the delay is interpolated linearly between
// them. The delay therefore never falls faster than time passes, and no packet is due before an earlier one. With an
// independent random delay per packet, a packet would have to wait for slower ones ahead of it, and the mean delay
// would grow with the packet rate.
func (q *delayQueue) jitter(arrival, width time.Duration) time.Duration {
	if width == 0 {
		return 0
	}
	randomAt := func(i time.Duration) float64 {
		var r rand.PCG
		r.Seed(q.jitterSeed, uint64(i))
		return float64(r.Uint64()>>11)/(1<<53) - 0.5 // 53 random bits, scaled to [-0.5, 0.5)
	}
	fraction := float64(arrival%width) / float64(width)
	interval := arrival / width
	noise := (1-fraction)*randomAt(interval) + fraction*randomAt(interval+1)
	return time.Duration(noise * float64(width))
}

// pop removes and returns the first packet if it is due, and returns nil otherwise. changedAt is the time of the last
// change of settings: a packet that became overdue through that change does not count as late.
func (q *delayQueue) pop(now, changedAt time.Duration, settings *topology.Link) []byte {
	if len(q.packets) == 0 {
		return nil
	}
	due := q.nextDue(settings)
	if due > now {
		return nil
	}
	if now-max(due, changedAt) > lateAfter {
		q.counters.Late++
	}
	data := q.packets[0].data
	q.packets[0] = packet{}
	q.packets = q.packets[1:]
	q.bytes -= len(data)
	q.counters.Delivered++
	return data
}
