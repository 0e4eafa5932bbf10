package reproduce

import (
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/onsi/ginkgo/v2/reporters"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func TestTheJUnitFileOfALargeRunHasThePrincipalsAndTheFailures(t *testing.T) {
	const principals = 10
	for _, c := range []struct {
		decisions       int
		last            outcome.Outcome
		cases, failures int
	}{
		{100, outcome.Failed, 1 + 100, 1},
		{maxJUnitSpecs, outcome.Passed, 1 + principals, 0},
		{maxJUnitSpecs, outcome.Failed, 1 + principals + 1, 2},
	} {
		r := &Run{File: "x.yaml"}
		for i := range c.decisions {
			r.Results = append(r.Results, Result{Principal: fmt.Sprint("User:", i%principals), Resource: fmt.Sprint("Topic:", i), Outcome: outcome.Passed})
		}
		r.Results[c.decisions-1].Outcome = c.last
		dir := t.TempDir()
		if err := r.Report("check").Write(dir); err != nil {
			t.Fatal(err)
		}
		var got reporters.JUnitTestSuites
		err := xml.Unmarshal(must(os.ReadFile(filepath.Join(dir, report.JUnitFile)))(t), &got)
		if err != nil || got.Tests != c.cases || got.Failures != c.failures {
			t.Errorf("%d decisions give %d cases and %d failures, %v; want %d and %d", c.decisions, got.Tests, got.Failures, err, c.cases, c.failures)
		}
	}
}

func TestTheReportOfALargeRunHasEveryDecisionInOrder(t *testing.T) {
	r := &Run{File: "x.yaml"}
	for i := range maxJUnitSpecs + 1 {
		r.Results = append(r.Results, Result{Principal: fmt.Sprint("User:", i), Outcome: outcome.Passed})
	}
	r.Results[maxJUnitSpecs].Outcome = outcome.Failed
	rep := r.Report("check")
	if want := (report.Totals{Specs: 1 + len(r.Results), Passed: maxJUnitSpecs, Failed: 1, Skipped: 1}); rep.Totals != want {
		t.Fatalf("Totals = %+v, want %+v", rep.Totals, want)
	}
	for i := range r.Results {
		if got := &rep.Specs[1+i]; got.Suite != r.Results[i].Principal || got.Outcome != r.Results[i].Outcome {
			t.Fatalf("spec %d = %+v, want that of %+v", 1+i, got, r.Results[i])
		}
	}
}

func BenchmarkTheReportOfManyDecisions(b *testing.B) {
	for _, n := range []int{8000, 80_000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			r := &Run{File: "x.yaml"}
			for i := range n {
				r.Results = append(r.Results, Result{Principal: fmt.Sprint("User:", i/25), Resource: fmt.Sprint("Topic:", i), Outcome: outcome.Passed})
			}
			b.ReportAllocs()
			for b.Loop() {
				r.Report("check")
			}
		})
	}
}
