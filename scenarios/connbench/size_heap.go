package connbench

import (
	"context"
	"fmt"
	"strconv"

	"github.com/brokerlab/brokerlab/internal/observe/jvm"
)

const (
	// A sample takes at most half of the free heap if a connection takes assumedCost. It needs leastSample connections to stand out
	// from what else the broker allocates.
	assumedCost = 128 << 10
	leastSample = 50

	// collectorShare of the old generation cannot hold live objects: the collector needs it to copy them.
	collectorShare = 0.03

	dedupeBuffer        = "log.cleaner.dedupe.buffer.size"
	defaultDedupeBuffer = 128 << 20
)

// usableHeap is how many bytes of long-lived objects the heap can hold.
func (s *sizing) usableHeap() float64 {
	old := float64(s.watches[0].OldGeneration)
	if old == 0 {
		s.unknown("how much of the heap this garbage collector can fill: two thirds are assumed, so the ceiling may be higher")
		old = float64(s.size.Target.MaxHeap) * 2 / 3
	}
	return old * (1 - collectorShare)
}

// fitSampleToHeap reads the idle JVM before it is loaded, and measures no more connections than its heap can safely hold.
func (s *sizing) fitSampleToHeap(ctx context.Context) error {
	z := s.size
	if !s.o.Collect {
		return noProposal("the live heap of a JVM cannot be read without a garbage collection: leave out --gc=false")
	}
	s.doing("reading the heap", 0)
	live, err := jvm.LiveHeap(ctx, int(s.pid))
	if err == nil && z.Target.MaxHeap == 0 {
		z.Target.MaxHeap, err = jvm.AskMaxHeap(ctx, int(s.pid))
	}
	if err != nil {
		return noProposal("the live heap cannot be read: %v", err)
	}
	z.Base.Heap = &live
	if z.Memory > 0 && z.Memory <= z.Target.MaxHeap {
		return noProposal("the heap of %s does not fit into --memory %s. --memory is the whole process; leave it out to size by the heap alone",
			sizeText(z.Target.MaxHeap), sizeText(z.Memory))
	}
	safe := int((s.usableHeap() - float64(live)) / 2 / assumedCost)
	if safe < leastSample {
		return noProposal("the idle broker takes %s of its heap of %s, which leaves too little for connections. Give it a larger heap%s",
			sizeText(live), sizeText(z.Target.MaxHeap), s.dedupeAdvice(live))
	}
	s.sample = min(s.sample, safe)
	if s.sample < leastSample {
		return noProposal("%d connections are too few to show in a heap: give --connections %d or more", s.sample, leastSample)
	}
	s.run.o.WarmUp = min(s.o.WarmUp, s.sample)
	return nil
}

// dedupeAdvice names the largest part of an idle Kafka's heap. It continues a sentence.
func (s *sizing) dedupeAdvice(live int64) string {
	configured, known := s.o.Configs[dedupeBuffer]
	size, _ := strconv.ParseInt(configured, 10, 64)
	switch {
	case known && size >= live/10:
		return fmt.Sprintf("; %s of the idle heap is %s, which can be lowered", sizeText(size), dedupeBuffer)
	case !known && live > defaultDedupeBuffer:
		return fmt.Sprintf("; by default, %s of the idle heap is %s, which can be lowered", sizeText(defaultDedupeBuffer), dedupeBuffer)
	}
	return ""
}

// boundHeap bounds by the live heap. A JVM's resident memory holds garbage and does not shrink, so it says nothing about connections.
func (s *sizing) boundHeap() error {
	z := s.size
	live := *z.Base.Heap
	idle := *z.Kinds[0].Heap
	worst := z.largest(func(k *KindSize) float64 { return *k.Heap })
	if idle <= 0 {
		return noProposal("the live heap did not grow with %s idle connections: the broker must have no other load", number(s.sample))
	}
	for _, k := range z.Kinds {
		if *k.Heap < idle/2 { // each kind has the buffers of an idle connection
			return noProposal("the heap changed for other reasons while connections were %s: use an idle broker, or raise --connections", k.Kind)
		}
	}
	room := s.usableHeap() - float64(live)
	z.say("the idle broker takes %s of its heap of %s%s", sizeText(live), sizeText(z.Target.MaxHeap), s.dedupeAdvice(live))
	z.say("the garbage collector needs %s, which leaves %s for connections",
		sizeText(z.Target.MaxHeap-int64(s.usableHeap())), sizeText(int64(max(0, room))))
	z.say("the proposal keeps %.0f %% of that in reserve (--reserve), and counts each connection as %s, the largest kind",
		100*z.Reserve, worst.Kind)
	allowed := room * (1 - z.Reserve)
	z.bound(Bound{What: "the heap that it has", Name: "heap", Why: roomText(allowed, *worst.Heap)}, room/idle, allowed / *worst.Heap)
	return nil
}

// boundJavaMemory bounds a JVM by --memory, which has to hold all of its heap.
func (s *sizing) boundJavaMemory() error {
	z := s.size
	now, err := s.pid.Memory()
	if err != nil {
		return err
	}
	inHeap, err := s.pid.LargestMapping()
	if err != nil {
		return err
	}
	outside := max(0, now.Growing-inHeap)
	process := float64(z.Target.MaxHeap + outside)
	allowed := float64(z.Memory)*(1-z.Reserve) - process
	parts := fmt.Sprintf("a heap of %s and %s outside it", sizeText(z.Target.MaxHeap), sizeText(outside))
	if allowed <= 0 {
		return noProposal("the broker does not fit into --memory %s with %.0f %% in reserve: it has %s. --memory is the whole process; "+
			"leave it out to size by the heap alone", sizeText(z.Memory), 100*z.Reserve, parts)
	}
	z.say("--memory %s holds %s, with %.0f %% in reserve", sizeText(z.Memory), parts, 100*z.Reserve)
	if kernel := z.kernel(); kernel > 0 {
		bound := Bound{What: "memory, with a heap as large as it allows", Name: "memory", Why: roomText(allowed, kernel) + " in the kernel"}
		z.bound(bound, (float64(z.Memory)-process)/kernel, allowed/kernel)
	}
	return nil
}
