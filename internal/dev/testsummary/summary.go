package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// missingDependency is in the skip message of a test that lacks Kafka, Java or a client library.
const missingDependency = "missing dependency: "

// summary returns the text to print and the exit status. With strict, a missing dependency is a failure.
func (r results) summary(strict bool) (text string, status int) {
	count := map[outcome]int{}
	skips := map[string][]string{}
	var failures []string
	for id, res := range r.counted() {
		switch {
		case res.outcome == failed:
			failures = append(failures, id.String())
		case res.outcome == skipped && strict && strings.Contains(res.reason, missingDependency):
			res.outcome = failed
			failures = append(failures, fmt.Sprintf("%s (CI=true, %s)", id, res.reason))
		case res.outcome == skipped:
			reason := groupReason(res.reason)
			skips[reason] = append(skips[reason], id.String())
		}
		count[res.outcome]++
	}
	out := &strings.Builder{}
	out.WriteString(r.slowest())
	for _, reason := range slices.Sorted(maps.Keys(skips)) {
		fmt.Fprintln(out, textfmt.Wrap(reason, fmt.Sprintf("skipped %d: ", len(skips[reason])), "  ", 100))
		for _, line := range names(skips[reason]) {
			fmt.Fprintln(out, textfmt.Truncate("    "+line, 100))
		}
	}
	slices.Sort(failures)
	for _, name := range failures {
		fmt.Fprintln(out, textfmt.Wrap(name, "FAILED: ", "  ", 100))
	}
	fmt.Fprintf(out, "tests: %d passed, %d failed, %d skipped\n", count[passed], count[failed], count[skipped])
	switch {
	case count[failed] > 0:
		status = 1
	case count[passed] == 0:
		status = 2
	}
	return out.String(), status
}

// slowest lists the ten slowest tests among those that took a second or more. A test's subtests stand for it.
func (r results) slowest() string {
	const most = 10
	counted := r.counted()
	ids := slices.SortedFunc(maps.Keys(counted), func(a, b testID) int {
		return cmp.Or(cmp.Compare(counted[b].seconds, counted[a].seconds), cmp.Compare(a.String(), b.String()))
	})
	ids = slices.DeleteFunc(ids, func(id testID) bool { return id.test == "" || counted[id].seconds < 1 })
	if len(ids) == 0 {
		return ""
	}
	out := &strings.Builder{}
	out.WriteString("slowest tests:\n")
	for _, id := range ids[:min(len(ids), most)] {
		fmt.Fprintln(out, textfmt.Truncate(fmt.Sprintf("%6.0fs %s", counted[id].seconds, id), 100))
	}
	return out.String()
}

// groupReason gives all long tests one reason, because what makes each of them slow is of no interest here. So do
// the tests that an ordinary container forbids.
func groupReason(reason string) string {
	if strings.HasSuffix(reason, "start the container with --privileged") {
		return "needs the privileges of the host's root: start the container with --privileged"
	}
	if strings.Contains(reason, "BROKERLAB_LONG") {
		return "long test: make test-long runs it"
	}
	return cmp.Or(reason, "no reason given")
}

// names lists a few tests by name, and many tests as a count per package.
func names(tests []string) []string {
	const most = 5
	if len(tests) <= most {
		return slices.Sorted(slices.Values(tests))
	}
	count := map[string]int{}
	for _, test := range tests {
		pkg, _, _ := strings.Cut(test, " ")
		count[pkg]++
	}
	var lines []string
	for _, pkg := range slices.Sorted(maps.Keys(count)) {
		lines = append(lines, fmt.Sprintf("%s (%d)", pkg, count[pkg]))
	}
	return strings.Split(textfmt.Wrap(strings.Join(lines, ", "), "", "", 96), "\n")
}
