package health

import (
	"cmp"
	"slices"
	"sync"
)

// Owners follows which partitions of a topic the members of a consumer group have. A partition is without an owner from the start of
// the first member, or from when its last owner stopped reading it, until a member has fetched it. Safe for concurrent use.
type Owners struct {
	mu         sync.Mutex
	begun      bool
	holders    int // the members that have a partition
	partitions []ownership
	ended      []gap
}

type ownership struct {
	owners   int     // one that has lost its membership may not know yet
	since    Instant // from when it has not been read; 0: it is
	lastRead Instant
}

// gap is a time in which a partition had no owner.
type gap struct {
	partition    int
	since, until Instant // until is 0 while it lasts
}

// NewOwners returns the owners of a consumer group that has not started.
func NewOwners(partitions int) *Owners { return &Owners{partitions: make([]ownership, partitions)} }

// begin notes the start of a member, and returns how many gaps have ended before.
func (o *Owners) begin(now Instant) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.begun {
		for i := range o.partitions {
			o.partitions[i].since = now
		}
	}
	o.begun = true
	return len(o.ended)
}

// claim notes that a member has got a partition. If another still thinks that it has it, nobody has read it since that one did.
func (o *Owners) claim(partition int, isFirst bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := &o.partitions[partition]
	if p.owners > 0 {
		p.since = cmp.Or(p.since, p.lastRead)
	}
	p.owners++
	if isFirst {
		o.holders++
	}
}

// release notes that a member no longer has a partition, which it has not read since then.
func (o *Owners) release(since Instant, partition int, isLast bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := &o.partitions[partition]
	p.owners--
	if p.owners == 0 {
		p.since = min(cmp.Or(p.since, since), since)
	}
	if isLast {
		o.holders--
	}
}

// isSpread reports whether each partition has an owner of its own, so that none is left for a further member.
func (o *Owners) isSpread() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.holders >= len(o.partitions)
}

// read notes that an owner has fetched a partition.
func (o *Owners) read(now Instant, partition int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p := &o.partitions[partition]
	p.lastRead = now
	if p.since != 0 {
		o.ended = append(o.ended, gap{partition, p.since, now})
		p.since = 0
	}
}

// gaps returns the gaps that have ended after the first skip, how many those are, and after them the gaps that last.
func (o *Owners) gaps(skip int) (all []gap, ended int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	all = slices.Clone(o.ended[skip:])
	ended = len(all)
	for i, p := range o.partitions {
		if p.since != 0 {
			all = append(all, gap{partition: i, since: p.since})
		}
	}
	return all, ended
}
