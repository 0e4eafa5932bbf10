package command

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
)

func TestAComparisonWarnsOfUnreliableFigures(t *testing.T) {
	var r connbench.Result
	if err := json.Unmarshal(must(os.ReadFile(savedBench)), &r); err != nil {
		t.Fatal(err)
	}
	calm := fileWith(t, "calm.json", string(must(json.Marshal(r))))
	r.Unknown = append(r.Unknown, "latency and rate of the target alone: other programs used the CPUs")
	busy := fileWith(t, "busy.json", string(must(json.Marshal(r))))
	for other, want := range map[string]int{calm: 0, busy: 1} {
		got := run(t, benchArgs("--compare", savedBench, "--compare", other)...)
		if warnings := strings.Count(got.out, "\nwarning: "); got.code != 0 || warnings != want {
			t.Errorf("a comparison with %s = %+v, want exit 0 and %d warnings", other, got, want)
		}
		var doc struct{ Comparison connbench.Comparison }
		got = run(t, benchArgs("--compare", savedBench, "--compare", other, "--format", "json")...)
		if err := json.Unmarshal([]byte(got.out), &doc); err != nil || len(doc.Comparison.Warnings) != want {
			t.Errorf("a comparison with %s has the warnings %q (%v), want %d", other, doc.Comparison.Warnings, err, want)
		}
	}
}
