package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// events turns lines of "ACTION TEST [MESSAGE]" into what go test -json prints. The test "-" is the package.
func events(t *testing.T, lines string) *strings.Reader {
	t.Helper()
	out := &strings.Builder{}
	emit := func(action, test, output string) {
		if err := json.NewEncoder(out).Encode(map[string]string{"Action": action, "Package": "p", "Test": test, "Output": output}); err != nil {
			t.Fatal(err)
		}
	}
	for line := range strings.SplitSeq(lines, "\n") {
		f := strings.SplitN(line, " ", 3)
		test := strings.TrimPrefix(f[1], "-")
		if test != "" && f[0] != "run" {
			emit("run", test, "")
		}
		if len(f) == 3 {
			emit("output", test, "    a_test.go:1: an earlier message\n")
			emit("output", test, "    a_test.go:2: "+f[2]+"\n")
		}
		emit(f[0], test, "")
	}
	return strings.NewReader(out.String())
}

func TestTheTenSlowestTestsAreListedWithTheirLongestRun(t *testing.T) {
	lines := bytes.NewBufferString(`{"Action": "pass", "Package": "p", "Elapsed": 500}
		{"Action": "pass", "Package": "p", "Test": "Parent", "Elapsed": 400}
		{"Action": "pass", "Package": "p", "Test": "Parent/sub", "Elapsed": 300}
		{"Action": "pass", "Package": "p", "Test": "Parent/sub", "Elapsed": 2}`)
	want := []string{"slowest", "tests:", "300s", "p", "Parent/sub"}
	for seconds := 20; seconds > 0; seconds-- {
		fmt.Fprintf(lines, `{"Action": "pass", "Package": "p", "Test": "T%d", "Elapsed": %[1]d}`, seconds)
		if seconds > 11 {
			want = append(want, fmt.Sprint(seconds, "s"), "p", fmt.Sprint("T", seconds))
		}
	}
	all := results{}
	if err := all.add(lines); err != nil {
		t.Fatal(err)
	}
	if got := strings.Fields(all.slowest()); !slices.Equal(got, want) {
		t.Errorf("slowest = %v, want %v", got, want)
	}
}

func TestSummary(t *testing.T) {
	const noKafka = "pass A\nskip B missing dependency: Kafka"
	for name, c := range map[string]struct {
		runs   []string
		strict bool
		want   string
		status int
	}{
		"each skip has its reason": {
			runs: []string{noKafka},
			want: "skipped 1: missing dependency: Kafka\n    p B\ntests: 1 passed, 0 failed, 1 skipped\n",
		},
		"a missing dependency fails in CI": {
			runs: []string{noKafka}, strict: true, status: 1,
			want: "FAILED: p B (CI=true, missing dependency: Kafka)\ntests: 1 passed, 1 failed, 0 skipped\n",
		},
		"a test whose subtests were all skipped has not passed": {
			runs: []string{"skip A/x needs root\npass A\npass -"}, status: 2,
			want: "skipped 1: needs root\n    p A/x\ntests: 0 passed, 0 failed, 1 skipped\n",
		},
		"a test that ran in another part is not skipped": {
			runs: []string{"pass A", "skip A race"},
			want: "tests: 1 passed, 0 failed, 0 skipped\n",
		},
		"a later pass does not hide a failure": {
			runs: []string{"fail A/x\nfail A\nfail -", "pass A/x\npass A\npass -"}, status: 1,
			want: "FAILED: p A/x\ntests: 0 passed, 1 failed, 0 skipped\n",
		},
		"a package that fails outside its tests is a failure": {
			runs: []string{"pass A\nfail -"}, status: 1,
			want: "FAILED: p\ntests: 1 passed, 1 failed, 0 skipped\n",
		},
		"a test that never ended has failed": {
			runs: []string{"pass A\nrun B"}, status: 1,
			want: "FAILED: p B\ntests: 1 passed, 1 failed, 0 skipped\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			all := results{}
			for _, run := range c.runs {
				if err := all.add(events(t, run)); err != nil {
					t.Fatal(err)
				}
			}
			if got, status := all.summary(c.strict); got != c.want || status != c.status {
				t.Errorf("summary = %q, %d, want %q, %d", got, status, c.want, c.status)
			}
		})
	}
}
