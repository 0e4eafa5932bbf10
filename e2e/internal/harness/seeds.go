package harness

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// A SeedPlan says which seeds a generated test takes in each tier.
type SeedPlan struct {
	Variable   string   // overrides the count; with the suffix _SEED, it overrides the first seed
	Short      []uint64 // without BROKERLAB_LONG
	Long, Full uint64   // the counts of make test-long and of make soak
	FailedOnce []uint64 // both of those tiers add these
	Fixed      bool     // both start at 1, instead of BROKERLAB_SEED
}

// Seeds returns the seeds of this run, and logs how to repeat one. isSample reports that they are the reduced count of
// make test-long, which is too small to assert a share.
func (p SeedPlan) Seeds(t *testing.T) (seeds []uint64, isSample bool) {
	t.Helper()
	hasCount := os.Getenv(p.Variable) != ""
	isChosen := hasCount || os.Getenv(p.Variable+"_SEED") != ""
	first := uint64(1)
	if !p.Fixed {
		first = positiveFromEnv(t, "BROKERLAB_SEED", first)
	}
	count := p.Long
	switch {
	case !kit.RunsLong() && !isChosen:
		return p.Short, false
	case !kit.RunsLong():
		count = uint64(len(p.Short))
	case kit.RunsSoak():
		count = p.Full
	default:
		isSample = !hasCount && p.Long < p.Full
	}
	seeds = SeedRange(positiveFromEnv(t, p.Variable+"_SEED", first), positiveFromEnv(t, p.Variable, count))
	t.Logf("%d seeds from %d; to repeat one, set %s=1 and %[3]s_SEED", len(seeds), seeds[0], p.Variable)
	for _, seed := range p.FailedOnce {
		if !isChosen && !slices.Contains(seeds, seed) {
			seeds = append(seeds, seed)
		}
	}
	return seeds, isSample
}

// SeedRange returns count consecutive seeds.
func SeedRange(first, count uint64) []uint64 {
	var seeds []uint64
	for i := range count {
		seeds = append(seeds, first+i)
	}
	return seeds
}

// positiveFromEnv returns the number in an environment variable, or the fallback if that is not set.
func positiveFromEnv(t *testing.T, name string, fallback uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || n == 0 {
		t.Fatalf("%s = %q, want a positive number", name, text)
	}
	return n
}

// Pick returns one of the values at random.
func Pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }
