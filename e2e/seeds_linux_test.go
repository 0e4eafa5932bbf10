package e2e

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// A seedPlan says which seeds a generated test takes in each tier.
type seedPlan struct {
	variable   string   // overrides the count; with the suffix _SEED, it overrides the first seed
	short      []uint64 // without BROKERLAB_LONG
	long, full uint64   // the counts of make test-long and of make soak
	failedOnce []uint64 // both of those tiers add these
	fixed      bool     // both start at 1, instead of BROKERLAB_SEED
}

// seeds returns the seeds of this run, and logs how to repeat one. isSample reports that they are the reduced count of
// make test-long, which is too small to assert a share.
func (p seedPlan) seeds(t *testing.T) (seeds []uint64, isSample bool) {
	t.Helper()
	hasCount := os.Getenv(p.variable) != ""
	isChosen := hasCount || os.Getenv(p.variable+"_SEED") != ""
	first := uint64(1)
	if !p.fixed {
		first = positiveFromEnv(t, "BROKERLAB_SEED", first)
	}
	count := p.long
	switch {
	case !kit.RunsLong() && !isChosen:
		return p.short, false
	case !kit.RunsLong():
		count = uint64(len(p.short))
	case os.Getenv("BROKERLAB_SOAK") == "1":
		count = p.full
	default:
		isSample = !hasCount && p.long < p.full
	}
	seeds = seedRange(positiveFromEnv(t, p.variable+"_SEED", first), positiveFromEnv(t, p.variable, count))
	t.Logf("%d seeds from %d; to repeat one, set %s=1 and %[3]s_SEED", len(seeds), seeds[0], p.variable)
	for _, seed := range p.failedOnce {
		if !isChosen && !slices.Contains(seeds, seed) {
			seeds = append(seeds, seed)
		}
	}
	return seeds, isSample
}

func seedRange(first, count uint64) []uint64 {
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

//nolint:paralleltest // it sets environment variables
func TestEachTierTakesItsSeeds(t *testing.T) {
	plan := seedPlan{variable: "CASES", short: []uint64{7, 9}, long: 2, full: 3, failedOnce: []uint64{2}}
	for _, c := range []struct {
		variables string
		want      []uint64
		isSample  bool
	}{
		{"BROKERLAB_SEED=50", []uint64{7, 9}, false},
		{"CASES_SEED=20", []uint64{20, 21}, false},
		{"BROKERLAB_LONG=1", []uint64{1, 2}, true},
		{"BROKERLAB_LONG=1 BROKERLAB_SEED=50", []uint64{50, 51, 2}, true},
		{"BROKERLAB_LONG=1 BROKERLAB_SEED=50 BROKERLAB_SOAK=1", []uint64{50, 51, 52, 2}, false},
		{"BROKERLAB_LONG=1 BROKERLAB_SEED=50 CASES=1 CASES_SEED=20", []uint64{20}, false},
	} {
		const unset = "BROKERLAB_LONG= BROKERLAB_SEED= BROKERLAB_SOAK= CASES= CASES_SEED= "
		for variable := range strings.FieldsSeq(unset + c.variables) {
			name, value, _ := strings.Cut(variable, "=")
			t.Setenv(name, value)
		}
		if got, isSample := plan.seeds(t); !slices.Equal(got, c.want) || isSample != c.isSample {
			t.Errorf("seeds with %s = %v, %t, want %v, %t", c.variables, got, isSample, c.want, c.isSample)
		}
	}
}
