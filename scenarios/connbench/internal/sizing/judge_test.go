package sizing

import (
	"math/rand/v2"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

const (
	kib = 1 << 10
	mib = 1 << 20
)

// kafka returns the readings of Kafka 4.4.0 with default configs, G1 and a heap of heapMiB.
func kafka(heapMiB int64, changes ...func(*Evidence)) *Evidence {
	e := &Evidence{
		Reserve: 0.2, Sample: 300, DescriptorLimit: 1 << 20, IdleDescriptors: 188,
		Kinds: []Kind{
			{Name: "idle", Heap: 56_600}, {Name: "in handshake", Heap: 64_100}, {Name: "active", Heap: 56_900},
		},
		JVM: &JVM{
			MaxHeap: heapMiB * mib, OldGeneration: heapMiB * mib, RegionSize: mib, MaxDirect: heapMiB * mib,
			IdleHeap: 161 * mib, OutsideHeap: 130 * mib,
		},
		Kafka: Kafka{MessageMaxBytes: 1_048_588, RequestMaxBytes: 100 * mib, QueuedMaxBytes: -1, IOThreads: 8},
	}
	for _, change := range changes {
		change(e)
	}
	return e
}

func native(memory int64) *Evidence {
	return &Evidence{
		Memory: memory, Reserve: 0.2, Sample: 1000, IdleResident: 30 * mib, KernelBytes: 4000,
		Kinds: []Kind{{Name: "idle", Resident: 5000}, {Name: "in handshake", Resident: 28_000}},
	}
}

func TestTheLowestBoundGivesTheProposal(t *testing.T) {
	for name, c := range map[string]struct {
		evidence           *Evidence
		limitedBy, runsOut string
		proposal           int
	}{
		"default options": {kafka(256), Heap, Heap, 990},
		// Kafka ran out of direct memory at 812 consumers.
		"a limit on direct memory": {
			kafka(256, func(e *Evidence) { e.JVM.MaxDirect = 24 * mib }), DirectMemory, Heap, 350,
		},
		// Kafka's heap was full at 1,352 idle clients.
		"large regions": {kafka(320, func(e *Evidence) { e.JVM.RegionSize = 16 * mib }), Heap, Heap, 560},
		"fixed generations": {kafka(512, func(e *Evidence) {
			e.JVM.OldGeneration = 341 * mib
			e.JVM.RegionSize = 0
		}), Heap, Heap, 2000},
		"an unknown old generation": {kafka(512, func(e *Evidence) {
			e.JVM.OldGeneration = 0
			e.JVM.RegionSize = 0
		}), Heap, Heap, 2900},
		"fetch buffers in --memory": {kafka(512, func(e *Evidence) { e.Memory = 850 * mib }), Memory, Heap, 950},
		"few file descriptors": {
			kafka(512, func(e *Evidence) { e.DescriptorLimit = 1024 }), Descriptors, Descriptors, 580,
		},
		"not a JVM": {native(256 * mib), Memory, Memory, 5700},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			a, err := Judge(c.evidence)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect([]any{a.Connections, a.LimitedBy, a.RunsOut}).To(Equal([]any{c.proposal, c.limitedBy, c.runsOut}))
			g.Expect(a.Requests != nil).To(Equal(c.evidence.JVM != nil), "only Kafka gets limits on requests")
			g.Expect(a.Load).NotTo(BeEmpty())
		})
	}
}

func TestTheCeilingWithLargeRegionsIsNotAboveTheMeasuredOne(t *testing.T) {
	const heapWasFullAt = 1352
	a, _ := Judge(kafka(320, func(e *Evidence) { e.JVM.RegionSize = 16 * mib }))
	NewWithT(t).Expect(a.Ceiling).To(And(BeNumerically("<=", heapWasFullAt), BeNumerically(">", heapWasFullAt*0.8)))
}

func TestRequestLimitsAreLoweredOnlyAsFarAsNeeded(t *testing.T) {
	const largestBatch = 1_048_588 + requestOverhead
	for name, c := range map[string]struct {
		evidence *Evidence
		want     Requests
	}{
		"a small heap": {kafka(256), Requests{4 * mib, 4 * mib, largestBatch}},
		"a large heap": {kafka(6144), Requests{479 * mib, 100 * mib, largestBatch}},
		"autotuning": {
			kafka(256, func(e *Evidence) { e.Kafka.ReceiveBuffer = -1 }), Requests{4 * mib, 4 * mib, largestBatch},
		},
		"no reserve": {
			kafka(256, func(e *Evidence) { e.Reserve = 0 }), Requests{4 * mib, largestBatch, largestBatch},
		},
		"a larger reserve": {
			kafka(256, func(e *Evidence) { e.Reserve = 0.5 }), Requests{4 * mib, 4 * mib, largestBatch},
		},
		"large messages": {
			kafka(256, func(e *Evidence) { e.Kafka.MessageMaxBytes = 10 * mib }),
			Requests{10*mib + requestOverhead, 10*mib + requestOverhead, 10*mib + requestOverhead},
		},
		"the broker's limits are lower": {kafka(6144, func(e *Evidence) {
			e.Kafka.RequestMaxBytes = 512 * kib
			e.Kafka.QueuedMaxBytes = 8 * mib
			e.Kafka.ReceiveBuffer = 2 * mib
		}), Requests{8 * mib, 512 * kib, 2 * mib}},
	} {
		if a, err := Judge(c.evidence); err != nil || *a.Requests != c.want {
			t.Errorf("%s: requests = %+v (%v), want %+v", name, a.Requests, err, c.want)
		}
	}
}

func TestACapOnTheReceiveBufferIsNamedOnlyIfItIsTooLow(t *testing.T) {
	for limit, want := range map[int64]bool{212_992: true, 4 * mib: false, 0: false} {
		a, err := Judge(kafka(256, func(e *Evidence) { e.ReceiveBufferCap = limit }))
		if err != nil || strings.Contains(a.Caution, "net.core.rmem_max=1114124") != want {
			t.Errorf("caution with a cap of %d = %q (%v), want the sysctl: %v", limit, a.Caution, err, want)
		}
	}
}

func TestEveryProposalFitsItsHeapAndDirectMemory(t *testing.T) {
	g := NewWithT(t)
	random := rand.New(rand.NewPCG(1, 2))
	proposals := 0
	for range 2000 {
		e := kafka(200 + random.Int64N(4000))
		e.Reserve = float64(random.IntN(8)) / 10
		e.JVM.RegionSize = mib << random.IntN(6)
		e.JVM.MaxDirect = (16 + random.Int64N(500)) * mib
		e.Kafka.MessageMaxBytes = 1 + random.Int64N(20*mib)
		a, err := Judge(e)
		if err != nil {
			g.Expect(a.Connections).To(BeZero())
			continue
		}
		proposals++
		r := a.Requests
		g.Expect(r.QueuedMaxBytes).To(BeNumerically(">=", r.RequestMaxBytes), "Kafka would not start")
		g.Expect(r.RequestMaxBytes).To(BeNumerically(">", e.Kafka.MessageMaxBytes), "the largest batch must pass")
		connections := int64(a.Connections)
		heap := e.JVM.IdleHeap + connections*64_100 + 2*(r.QueuedMaxBytes+r.RequestMaxBytes) + 6*e.JVM.RegionSize
		g.Expect(heap).To(BeNumerically("<", e.JVM.MaxHeap), "%+v", e.JVM)
		g.Expect(connections*32*kib + 8*e.Kafka.MessageMaxBytes).To(BeNumerically("<=", e.JVM.MaxDirect))
	}
	g.Expect(proposals).To(BeNumerically(">", 1000))
}

func TestDefaultOptionsGetAtLeastHalfOfTheCeiling(t *testing.T) {
	for _, heapMiB := range []int64{256, 320, 512, 1024, 8192} {
		if a, err := Judge(kafka(heapMiB)); err != nil || 2*a.Connections < a.Ceiling {
			t.Errorf("heap of %d MiB: proposal %d, ceiling %d (%v)", heapMiB, a.Connections, a.Ceiling, err)
		}
	}
}

func TestNoProposalWithoutRoomOrWithDisturbedReadings(t *testing.T) {
	for name, e := range map[string]*Evidence{
		"only a few regions":         kafka(256, func(e *Evidence) { e.JVM.RegionSize = 16 * mib }),
		"messages fill the heap":     kafka(256, func(e *Evidence) { e.Kafka.MessageMaxBytes = 20 * mib }),
		"batches fill direct memory": kafka(256, func(e *Evidence) { e.JVM.MaxDirect = 8 * mib }),
		"the JVM exceeds the memory": kafka(512, func(e *Evidence) { e.Memory = 700 * mib }),
		"the heap did not grow":      kafka(512, func(e *Evidence) { e.Kinds[0].Heap = -10 }),
		"the heap shrank meanwhile":  kafka(512, func(e *Evidence) { e.Kinds[2].Heap = 9000 }),
		"unread configs":             kafka(512, func(e *Evidence) { e.Kafka.Unread = "CLUSTER_AUTHORIZATION_FAILED" }),
		"no descriptors to spare":    kafka(512, func(e *Evidence) { e.DescriptorLimit = 300 }),
		"the process exceeds memory": native(32 * mib),
	} {
		if a, err := Judge(e); err == nil || a.Connections != 0 || a.Requests != nil {
			t.Errorf("%s: answer = %+v, want no proposal", name, a)
		}
	}
}

func TestTheSampleTakesOnlyAPartOfTheFreeHeap(t *testing.T) {
	for name, c := range map[string]struct {
		evidence     *Evidence
		wanted, want int
	}{
		"a large heap":           {kafka(1024), 1000, 1000},
		"a small heap":           {kafka(256), 1000, 349},
		"a full heap":            {kafka(176), 1000, 0},
		"too few to measure":     {kafka(1024), 10, 0},
		"a heap above --memory ": {kafka(1024, func(e *Evidence) { e.Memory = 512 * mib }), 1000, 0},
	} {
		if got, err := SafeSample(c.evidence, c.wanted); got != c.want || (err == nil) != (c.want > 0) {
			t.Errorf("%s: SafeSample() = %d, %v, want %d", name, got, err, c.want)
		}
	}
}
