package sizing

import (
	"testing"

	. "github.com/onsi/gomega"
)

func judgeContainer(heap, memory int64) (Answer, error) {
	e := kafka(heap / mib)
	e.Memory = memory
	e.StandIn = true
	if _, err := SafeSample(e, 1000); err != nil {
		return Answer{}, err
	}
	return Judge(e)
}

func TestEachSizeOfARemedyGivesAProposalAndIsCloseToTheBound(t *testing.T) {
	g := NewWithT(t)
	for _, heap := range []int64{512 * mib, 1024 * mib, 6144 * mib} {
		for memory := int64(64 * mib); memory <= heap+256*mib; memory += 8 * mib {
			a, err := judgeContainer(heap, memory)
			g.Expect(err).To(HaveOccurred())
			g.Expect(judgeContainer(heap, a.Remedy.Memory)).To(HaveField("Remedy", BeZero()))
			_, err = judgeContainer(heap, a.Remedy.Memory-48*mib)
			g.Expect(err).To(HaveOccurred())
			if a.Remedy.Heap == 0 {
				g.Expect(memory).To(BeNumerically("<", 480*mib), "memory without a heap that fits")
				continue
			}
			g.Expect(judgeContainer(a.Remedy.Heap, memory)).To(HaveField("Remedy", BeZero()))
			_, err = judgeContainer(a.Remedy.Heap+48*mib, memory)
			g.Expect(err).To(HaveOccurred())
		}
	}
}

func TestTheRemedyWithoutAJVMHasOnlyTheMemory(t *testing.T) {
	g := NewWithT(t)
	a, _ := Judge(native(32 * mib))
	g.Expect(a.Remedy.Heap).To(BeZero())
	g.Expect(Judge(native(a.Remedy.Memory))).To(HaveField("LimitedBy", Memory))
}

func TestATightMemoryLimitIsToBeRaisedWithTheHeap(t *testing.T) {
	g := NewWithT(t)
	for memoryMiB, want := range map[int64][]string{340: {Memory}, 400: {Heap, Memory}, 800: {Heap}} {
		e := kafka(200)
		e.Memory = memoryMiB * mib
		e.MemorySource = "compose.yaml:4"
		g.Expect(Judge(e)).To(And(HaveField("Raise", want), HaveField("Remedy.Heap", BeZero())))
	}
}
