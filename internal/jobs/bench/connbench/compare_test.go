package connbench

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// firstRelease was saved by the first release: TLS, steps of 10 and 100, ended by max.ssl.connections=40.
const firstRelease = "testdata/first-release.json"

func savedRun(t *testing.T) *Result {
	t.Helper()
	r, err := Read(firstRelease)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// slowTail are two runs whose first responses differ threefold at p50 and 37-fold at p99.
func slowTail(t *testing.T) []Named {
	t.Helper()
	before, after := savedRun(t), savedRun(t)
	before.Steps[1].First.P50, before.Steps[1].First.P99 = 1000, 153_000
	after.Steps[1].First.P50, after.Steps[1].First.P99 = 3000, 5_661_000
	return []Named{{"before", before}, {"after", after}}
}

func hasRow(rows [][]string, want ...string) bool {
	return slices.ContainsFunc(rows, func(row []string) bool { return slices.Equal(row, want) })
}

func TestEachPercentileHasItsOwnRatio(t *testing.T) {
	runs := slowTail(t)
	c := NewComparison(runs)
	if rows := c.Rows(); !hasRow(rows, "100", "first response p50", "1 ms", "3 ms", "3.00") ||
		!hasRow(rows, "100", "first response p99", "153 ms", "5.66 s", "37.00") {
		t.Errorf("Rows() = %q, want a row each for p50 and p99", rows)
	}
	f := c.Figures[slices.IndexFunc(c.Figures, func(f ComparedFigure) bool { return f.Name == "response.p99" && f.Step == 100 })]
	if f.Unit != "microseconds" || *f.Values[1] != 5_661_000 || *f.Ratios[1] != 37 {
		t.Errorf("response.p99 = %+v, want 5,661,000 microseconds and a ratio of 37", f)
	}
}

func TestUnconnectedClientsHaveARow(t *testing.T) {
	if rows := NewComparison(slowTail(t)).Rows(); !hasRow(rows, "100", "unconnected", "48", "48", "1.00") {
		t.Errorf("Rows() = %q, want a row with 48 of each run", rows)
	}
}

func TestFailuresOfOneRunAloneAreShown(t *testing.T) {
	runs := slowTail(t)
	runs[0].Result.Steps[1].Failed = 0
	if rows := NewComparison(runs).Rows(); !hasRow(rows, "100", "unconnected", "0", "48", "-") || hasRow(rows, "10", "unconnected", "0", "0", "-") {
		t.Errorf("Rows() = %q, want the failures of the second step only", rows)
	}
}

func TestThePageOfSeveralRunsOpensWithTheirComparisonAndDrawsTheLimit(t *testing.T) {
	runs := slowTail(t)
	runs[1].Name = "<script>after"
	complete(runs)
	p := Page(runs)
	top := p.Sections[0]
	if top.Name != "Comparison" || top.Headlines[3].Value != "153 ms → 5.66 s" || !strings.Contains(top.Headlines[3].Note, "37.00") {
		t.Errorf("the first section is %+v, want the comparison with p99 and its ratio", top)
	}
	if plot := p.Sections[1].Plots[0]; len(plot.Lines) != 2 || len(plot.Limits) != 1 || plot.Limits[0].Value != 40 {
		t.Errorf("the first plot is %+v, want both runs and a line at 40", plot)
	}
	page, err := p.HTML()
	if text := string(page); err != nil || strings.Contains(text, "<script") || !strings.Contains(text, `<path class="limit"`) {
		t.Errorf("HTML() = %d bytes, %v, want a dashed line and no script", len(page), err)
	}
}

func TestAComparisonNamesTheRunsThatHaveALimitWhateverEndedThem(t *testing.T) {
	runs := slowTail(t)
	after, lower := runs[1].Result, LimitValue{Name: MaxConnections, Key: "lower", Value: 20}
	after.Limits, after.Verdict.Limit = append(after.Limits, lower), &lower
	want := []report.Limit{{Name: MaxSSLConnections, Value: 40}, {Name: "after: lower", Value: 20, Series: "after"}}
	if got := combinedLimitLines(runs, countLimits); !slices.Equal(got, want) {
		t.Errorf("sharedLimits() = %+v, want %+v", got, want)
	}
}

func TestALimitOfEachAddressIsNotDrawnAgainstTheTotal(t *testing.T) {
	r := savedRun(t)
	r.Limits, r.Verdict.Limit = []LimitValue{{Name: MaxPerIP, Key: MaxPerIP, Value: 5}}, nil
	if got := r.chartedLimits(countLimits); len(got) != 1 || !got[0].LegendOnly {
		t.Errorf("drawnLimits() = %+v, want it in the legend only", got)
	}
}

func TestTheTitleNamesTheProduct(t *testing.T) {
	runs := []Named{{"broker", savedRun(t)}, {"kafka:4.4.0", savedRun(t)}}
	runs[0].Result.Target.Product = "broker"
	for n, want := range map[int]string{1: "Connections: brokerlab", 2: "Connections: brokerlab vs. Apache Kafka 4.4.0"} {
		if got := Page(runs[:n]).Title; got != want {
			t.Errorf("title = %q, want %q", got, want)
		}
	}
}

func TestThePageStatesTLSParametersAndTheCandidatesOfAnUndeterminedEnd(t *testing.T) {
	runs := slowTail(t)
	r := runs[1].Result
	r.TLS = &TLSInfo{Handshakes: []fleet.Handshakes{{Negotiated: fleet.Negotiated{KeyType: "rsa-2048"}}}}
	r.Verdict = Verdict{Kind: EndUndetermined, Candidates: []Candidate{{Name: MaxSSLConnections, Limit: &r.Limits[0], Why: "it is near"}}}
	for _, shown := range [][]Named{runs, runs[1:]} {
		page, err := Page(shown).HTML()
		top, _, _ := strings.Cut(string(page), "<svg")
		if err != nil || !strings.Contains(top, "broker key rsa-2048") || !strings.Contains(string(page), "<td>max.ssl.connections=40</td><td>it is near") {
			t.Errorf("the page of %d runs begins %s (%v), want the key type there, and the candidate", len(shown), top, err)
		}
	}
}

func TestASavedRunIsReadHoweverItWasStoredOrRefusedWithTheCause(t *testing.T) {
	clean, err := os.ReadFile(firstRelease)
	if err != nil {
		t.Fatal(err)
	}
	text := string(clean)
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ text, refusal string }{
		"clean":           {text, ""},
		"byte order mark": {"\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), ""},
		"UTF-16":          {utf16, ""},
		"empty":           {"", "the file is empty"},
		"several runs":    {"[" + text + "]", "JSON array"},
		"cut off":         {strings.Join(strings.SplitAfter(text, "\n")[:4], ""), "line 4: the JSON is cut off"},
		"quoted number":   {strings.Replace(text, `"cpus": 2`, `"cpus": "2"`, 1), `line 8: "cpus" has an invalid value (string)`},
		"repeated key":    {strings.Replace(text, `"cpus": 2`, `"cpus": 2, "cpus": 8`, 1), `line 8: the key "cpus" is repeated`},
		"another case":    {strings.Replace(text, `"verdict"`, `"Verdict"`, 1), ""},
		"no programs":     {strings.Replace(text, `"programs"`, `"x"`, 1), "target.programs"},
	} {
		path := filepath.Join(t.TempDir(), "run.json")
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := Read(path)
		if c.refusal == "" && (err != nil || r.Verdict.Connections != 38 || len(r.Steps) != 2) {
			t.Errorf("%s: Read() = %+v, %v, want the run", name, r, err)
		}
		if c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s: Read() = %v, want an error with %q", name, err, c.refusal)
		}
	}
}
