package sizing

import (
	"fmt"
	"math"
)

const mib = 1 << 20

// Remedy has two ways to make a broker fit into its memory, with the reserve and a few connections.
type Remedy struct {
	Memory int64 // the least memory for the present heap
	Heap   int64 // the largest heap for the present memory; 0 if that is too small for the broker, or without a JVM
}

// String returns a sentence without its period.
func (r Remedy) String() string {
	text := fmt.Sprintf("Give the whole process at least %d MiB", r.Memory/mib)
	if r.Heap > 0 {
		text += fmt.Sprintf(", or a heap of at most %dm", r.Heap/mib)
	}
	return text + ". That leaves room for only a few connections"
}

// memoryRemedy returns the remedy for a broker that takes idle bytes without connections, including its whole heap.
func (j *judge) memoryRemedy(idle float64) Remedy {
	const margin = 32 * mib // for the first connections, and because the idle memory differs between two starts
	needed := idle + margin
	r := Remedy{Memory: int64(math.Ceil(needed/(1-j.Reserve)/mib)) * mib}
	if j.JVM == nil {
		return r
	}
	excess := needed - (1-j.Reserve)*float64(j.Memory)
	heap := (j.JVM.MaxHeap - int64(excess)) / mib * mib
	if j.getsProposalWithHeap(heap) {
		r.Heap = heap
	}
	return r
}

// getsProposalWithHeap reports whether a smaller heap could be measured, and would hold a connection.
func (j *judge) getsProposalWithHeap(heap int64) bool {
	v := *j.JVM
	v.OldGeneration = int64(float64(v.OldGeneration) / float64(v.MaxHeap) * float64(heap))
	v.MaxDirect = min(v.MaxDirect, heap)
	v.MaxHeap = heap
	v.IdleHeap += int64(v.metadataRoom()) // the next start may have one more buffer
	smaller := Evidence{JVM: &v, Reserve: j.Reserve, RecordSize: j.RecordSize, Kinds: j.Kinds, Kafka: j.Kafka}
	if _, err := SafeSample(&smaller, leastSample); err != nil {
		return false
	}
	_, err := Judge(&smaller)
	return err == nil
}
