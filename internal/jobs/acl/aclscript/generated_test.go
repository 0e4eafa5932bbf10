package aclscript_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclscript"
)

var (
	firstSeed   = flag.Uint64("seed", 1, "the seed of the first generated script")
	scriptCount = flag.Uint64("scripts", 300, "how many generated scripts are compared with bash")
)

func TestGeneratedScriptsGiveTheACLsOfBashOrARefusal(t *testing.T) {
	compareGenerated(t, *firstSeed, *scriptCount)
}

func TestLongGeneratedScriptsGiveTheACLsOfBashOrARefusal(t *testing.T) {
	testenv.Long(t, "it compares 2,000 scripts with bash, and make soak 10,000")
	first := testenv.PositiveFromEnv(t, "BROKERLAB_SEED", *firstSeed)
	compareGenerated(t, first, testenv.PositiveFromEnv(t, "BROKERLAB_CASES", 2000))
}

func compareGenerated(t *testing.T, first, count uint64) {
	t.Helper()
	const mostShown = 10
	bash := newRealShell(t)
	counts := map[verdict]uint64{}
	for seed := first; seed < first+count; seed++ {
		text, options := generate(seed)
		result, details := bash.compare(text, options)
		counts[result]++
		if result != different || counts[different] > mostShown {
			continue
		}
		text = shrink(text, func(smaller string) bool {
			result, smallerDetails := bash.compare(smaller, options)
			if result == different {
				details = smallerDetails
			}
			return result == different
		})
		t.Errorf("-seed %d -scripts 1, with %+v:\n%s%s", seed, options, text, details)
	}
	t.Logf("%d scripts from seed %d: %v", count, first, counts)
	if count >= 300 && counts[same]*2 < count {
		t.Errorf("%d of %d scripts are read, want at least half", counts[same], count)
	}
}

type verdict string

const (
	refused   verdict = "refused"
	same      verdict = "same"
	stopped   verdict = "stopped by a check" // in every run; until then, bash made the calls that were read
	different verdict = "different"
)

// compare reads a script and, if the reader accepts it, runs it with bash in several environments. In each, bash must
// make the kafka-acls calls that the reader found, with the same arguments. Bash may omit calls only if the script ends
// with an error, and only the calls after a check that the reader assumes to pass.
func (r *realShell) compare(text string, o aclscript.Options) (result verdict, details string) {
	const minEnvironments, maxEnvironments = 3, 8
	script, err := aclscript.Read("script", text, o)
	if err != nil {
		if strings.Contains(err.Error(), "runtime error") {
			return different, err.Error()
		}
		return refused, err.Error()
	}
	var wantCalls []string
	for _, c := range script.Commands {
		wantCalls = append(wantCalls, fmt.Sprintf("%q", c.Words))
	}
	result = stopped
	// Try more than minEnvironments only while bash has stopped early in every environment.
	for n := 0; n < minEnvironments || result == stopped && n < maxEnvironments; n++ {
		choice := nthEnvironment(n)
		env, args := choice.envAndArgs(o, script.Assumed)
		run := r.run(text, choice, env, args)
		reachedCheck := isPrefix(wantCalls[:script.BeforeChecks], run.calls)
		switch {
		case slices.Equal(run.calls, wantCalls):
			result = same
		case reachedCheck && run.failed && isPrefix(run.calls, wantCalls):
		default:
			return different, fmt.Sprintf("read: %s\nbash: %s\nin the world %+v", wantCalls, run.calls, choice)
		}
	}
	return result, ""
}

func isPrefix(part, all []string) bool {
	return len(part) <= len(all) && slices.Equal(part, all[:len(part)])
}

// shrink deletes runs of lines for as long as the script still fails.
func shrink(text string, fails func(string) bool) string {
	lines := slices.Collect(strings.Lines(text))
	for size := len(lines) - 1; size > 0; size-- {
		for start := 0; start+size <= len(lines); {
			smaller := slices.Concat(lines[:start], lines[start+size:])
			candidate := strings.Join(smaller, "")
			if fails(candidate) {
				lines = smaller
			} else {
				start++
			}
		}
	}
	return strings.Join(lines, "")
}
