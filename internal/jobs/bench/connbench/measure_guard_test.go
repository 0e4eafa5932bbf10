package connbench

import (
	"os"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const containerLimit = 640 << 20

// addContainer puts the run's target into a cgroup whose use the test decides. Real cgroups need root: see e2e.
func addContainer(r *run, used func() int64) {
	r.memoryGuard.containers = append(r.memoryGuard.containers, &containerUsage{
		share: 1, cost: maxMemoryCost, idleFree: containerLimit - used(),
		limits: func() []machine.MemoryLimit {
			return []machine.MemoryLimit{{Limit: containerLimit / 2}, {Limit: containerLimit, Used: used()}}
		},
	})
}

// fillInPhase puts the run's target into a cgroup that is full from the start of a phase on.
func fillInPhase(r *run, phase string) {
	var used atomic.Int64
	r.options.Watch = func(live Live) {
		if live.Doing == phase {
			used.Store(containerLimit)
		}
	}
	addContainer(r, used.Load)
}

func expectMemoryStop(t *testing.T, r *run, least, most int) {
	t.Helper()
	g := NewWithT(t)
	result, err := r.execute(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(result.Verdict).To(And(
		HaveField("Kind", EndMemory),
		HaveField("MemoryLimit", BeEquivalentTo(containerLimit)),
		HaveField("Connections", And(BeNumerically(">=", least), BeNumerically("<=", most))),
		HaveField("Failures", BeEmpty()),
	))
}

func TestARampStopsShortOfTheTargetsMemoryLimit(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Options){
		"in a later step":     func(*Options) {},
		"in the warm-up":      func(o *Options) { o.WarmUp = 1000 },
		"with all in flight":  func(o *Options) { o.Parallel = 1000 },
		"with latency probes": func(o *Options) { o.AtLimit = true },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := fragile{Limit: 2000}.options(t)
			change(o)
			r := newRun(o)
			addContainer(r, func() int64 { // 400 descriptors fit beside the reserve
				open, _, _ := proc.PID(o.Targets[0].PID).Files()
				return 508<<20 + int64(open)*(256<<10)
			})
			expectMemoryStop(t, r, 380, 400)
		})
	}
}

func TestMemoryThatGrowsWithoutNewConnectionsEndsARun(t *testing.T) {
	t.Parallel()
	for phase, connections := range map[string]int{phaseConnecting: 0, phaseRequests: 50} {
		o := fragile{Limit: 2000}.options(t)
		o.Steps = []int{50}
		o.Clients = Clients{Behaviour: fleet.Metadata, Every: time.Hour} // only the guard can end the round
		r := newRun(o)
		fillInPhase(r, phase)
		expectMemoryStop(t, r, connections, connections)
		NewWithT(t).Expect(r.result.Steps).NotTo(ContainElement(HaveField("Requests", Not(BeNil()))))
	}
}

func TestMemoryThatRunsShortAtTheLimitDiscardsThoseFigures(t *testing.T) {
	t.Parallel()
	o := fragile{Limit: 2000}.options(t)
	o.Steps = []int{50}
	o.AtLimit = true
	r := newRun(o)
	r.result.Limits = []LimitValue{{Name: CreationRate, Value: 1000}}
	fillInPhase(r, "waiting for the quota windows to expire")
	expectMemoryStop(t, r, 50, 50)
	NewWithT(t).Expect(r.result.AtLimit).To(BeNil())
}

func TestAContainerWithAHighAndStableUseIsMeasured(t *testing.T) {
	t.Parallel()
	r := newRun(fragile{Limit: 2000}.options(t))
	addContainer(r, func() int64 { return 600 << 20 })
	NewWithT(t).Expect(r.execute(t.Context())).To(HaveField("Verdict.Kind", EndMax))
}

func TestAStepRecordsAStormThatTheGuardHasReduced(t *testing.T) {
	t.Parallel()
	for parallel, wantReduced := range map[int]bool{4: false, 300: true} {
		o := fragile{Limit: 2000}.options(t)
		o.Steps = []int{300}
		o.WarmUp = 0
		o.Parallel = parallel
		r := newRun(o)
		addContainer(r, func() int64 { return 600 << 20 })
		result, err := r.execute(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := result.Steps[0].ReducedParallel; (got > 0) != wantReduced {
			t.Errorf("with %d at a time: reducedParallel = %d, want one: %v", parallel, got, wantReduced)
		}
	}
}

func TestOnlyHeapThatIsNotResidentEnlargesTheReserve(t *testing.T) {
	for maxHeap, want := range map[int64]bool{0: false, 4 << 10: false, 64 << 30: true} {
		c := &containerUsage{
			pid: proc.PID(os.Getpid()), maxHeap: maxHeap, untouchedHeap: maxHeap,
			limits: func() []machine.MemoryLimit { return []machine.MemoryLimit{{Limit: containerLimit, Used: 608<<20 - 1}} },
		}
		if got := c.isFull(); got != want {
			t.Errorf("isFull() with a heap of %d = %v, want %v", maxHeap, got, want)
		}
	}
}

func TestSizingThatReachesTheMemoryLimitMakesNoProposal(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"idle", "active", "in handshake"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			g := NewWithT(t)
			o := fragile{Limit: 2000}.sizeOptions(t, 50)
			g.Expect(o.validate()).To(Succeed())
			m := newSizeMeter(o)
			fillInPhase(m.run, kind)
			g.Expect(m.measure(t.Context())).To(And(MatchError(ErrNoProposal), MatchError(ContainSubstring("640.0 MiB"))))
		})
	}
}
