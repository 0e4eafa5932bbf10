package gates

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const (
	speedLongSeeds   = 30 // also the fewest seeds for which a share means something
	speedOpenPercent = 5  // of the healthy runs, at most this many may exit 2
)

// The short seeds have short waits, and need neither Kafka nor a library.
var speedSeeds = harness.SeedPlan{Short: []uint64{1, 5, 8, 14}, Long: speedLongSeeds, Full: 150}

// speedRun is a case and its result. Only its own subtest writes it.
type speedRun struct {
	*speedCase
	result *gateResult // nil if the case did not run
}

// speedFile holds the two runs of one file.
type speedFile struct{ fast, slowed *speedRun }

// disagrees reports whether the file passed at one speed only.
func (f speedFile) disagrees() bool {
	return f.fast.result != nil && f.slowed.result != nil && (f.fast.result.code == 0) != (f.slowed.result.code == 0)
}

// describe returns what is needed to repeat the run, and its message.
func (r *speedRun) describe() string {
	return fmt.Sprintf("seed %d (%s, %s, %s), run %s = exit %d\n%s%s", r.seed, r.kind, r.variant, r.speed(),
		strings.Join(r.flags(), " "), r.result.code, r.file.text(), r.result.explanation())
}

// run runs the file, and keeps its result.
func (r *speedRun) run(t *testing.T) {
	t.Helper()
	command := harness.Brokerlab
	if r.variant == variantWorkers {
		command = brokerlabWithFewDescriptors
	}
	got := runGateFileWith(t, command, &r.file, r.flags())
	if got.code < 0 || got.code > 2 {
		t.Fatalf("run %v = exit %d, want 0, 1 or 2:\n%s%s", r.flags(), got.code, r.file.text(), got.log)
	}
	r.result = &got
}

// check compares the result with the one that the file has by construction. A healthy file without a verdict fails t
// only if there are too few seeds to check a share.
func (r *speedRun) check(t *testing.T, fewSeeds bool) {
	t.Helper()
	if r.variant == variantWorkers && !r.result.usedWorkers() {
		t.Errorf("notes = %q, want two worker processes: %s", r.result.Steps[0].Notes, r.describe())
	}
	switch code := r.result.code; {
	case r.harmful && code == 0:
		t.Error("false pass: " + r.describe())
	case r.harmful || code == 0:
	case code == 1:
		t.Error("false failure: " + r.describe())
	case fewSeeds:
		t.Error("no verdict: " + r.describe())
	default:
		t.Log("no verdict: " + r.describe())
	}
}

// speedExits counts runs by their exit status.
type speedExits [3]int

func (e *speedExits) add(r *speedRun) {
	if r.result != nil {
		e[r.result.code]++
	}
}

func (e *speedExits) total() int     { return e[0] + e[1] + e[2] }
func (e *speedExits) String() string { return fmt.Sprintf("%d/%d/%d", e[0], e[1], e[2]) }

// checkSpeeds checks that each file passed at both speeds or at neither, and that few healthy runs had no verdict. It
// logs the counts.
func checkSpeeds(t *testing.T, seeds []uint64, files []speedFile) {
	t.Helper()
	var harmfulFast, harmfulSlowed, healthyFast, healthySlowed speedExits
	disagreeing := map[uint64]bool{} // by seed
	for _, file := range files {
		if file.fast.harmful {
			harmfulFast.add(file.fast)
			harmfulSlowed.add(file.slowed)
		} else {
			healthyFast.add(file.fast)
			healthySlowed.add(file.slowed)
		}
		if file.disagrees() {
			disagreeing[file.fast.seed] = true
			t.Errorf("the speeds disagree: the %s file of seed %d exits %d as written, and %d when slowed",
				file.fast.either("harmful", "healthy"), file.fast.seed, file.fast.result.code, file.slowed.result.code)
		}
	}
	pairs := map[speedVariant]int{}
	for _, seed := range seeds {
		pairs[variantOf(seed)]++
	}
	t.Logf("%d pairs from seed %d (%d on Kafka, %d with workers, %d with loss, %d with libraries). Exit 0/1/2: "+
		"harmful %v fast, %v slowed; healthy %v fast, %v slowed. The speeds of %d pairs disagree.",
		len(seeds), seeds[0], pairs[variantKafka], pairs[variantWorkers], pairs[variantLoss], pairs[variantReal],
		&harmfulFast, &harmfulSlowed, &healthyFast, &healthySlowed, len(disagreeing))

	open := healthyFast[2] + healthySlowed[2]
	healthy := healthyFast.total() + healthySlowed.total()
	if 100*open > speedOpenPercent*healthy {
		t.Errorf("healthy runs that exit 2 = %d of %d, want at most %d %%", open, healthy, speedOpenPercent)
	}
}

// A file can be wrong at both speeds, so each run is also compared with the result that the generator chose.
//
//nolint:paralleltest // its labs fill the machine, and their verdicts depend on CPU load
func TestAVerdictDoesNotDependOnTheSpeedOfClients(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedRoot(t)
	seeds, _ := speedSeeds.Seeds(t)
	needsKafka := func(seed uint64) bool { return variantOf(seed) == variantKafka || variantOf(seed) == variantReal }
	if slices.ContainsFunc(seeds, needsKafka) {
		harness.NeedRealLibraries(t)
		t.Setenv("KAFKA_JVM_PERFORMANCE_OPTS", "-XX:+UseSerialGC") // for a cheaper start
	}

	jvms := make(harness.CaseSlots, gateJVMsAtOnce)
	start := func(c *speedCase) *speedRun {
		r := &speedRun{speedCase: c}
		name := fmt.Sprintf("%d-%s-%s-%s-%s", c.seed, c.kind, c.variant, c.either("harmful", "healthy"), c.speed())
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if c.startsJVM() {
				jvms.Hold(t)
			}
			r.run(t)
			r.check(t, len(seeds) < speedLongSeeds)
		})
		return r
	}
	var files []speedFile
	for _, seed := range seeds {
		for _, harmful := range []bool{true, false} {
			files = append(files, speedFile{
				fast:   start(newSpeedCase(seed, harmful, false)),
				slowed: start(newSpeedCase(seed, harmful, true)),
			})
		}
	}
	t.Cleanup(func() { checkSpeeds(t, seeds, files) }) // after the subtests
}
