package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/onsi/ginkgo/v2/types"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/textfmt/outfile"
)

// Schema names the shape of report.json. It changes when a field changes its meaning or goes; new fields may come.
const Schema = "brokerlab/report/v1"

// Report is report.json.
type Report struct {
	Schema    string    `json:"schema"`
	Title     string    `json:"title"`
	Succeeded bool      `json:"succeeded"`
	Started   time.Time `json:"started"`
	Seconds   float64   `json:"seconds"`
	Seed      int64     `json:"seed"`
	Scale     float64   `json:"scale,omitempty"` // factor on the number of clients; see [Report.SetScale]
	Filter    string    `json:"labelFilter,omitempty"`
	Target    string    `json:"target,omitempty"`   // the product that the specs ran against, as people call it
	Problems  []string  `json:"problems,omitempty"` // of the run as a whole
	Notes     []string  `json:"notes,omitempty"`    // what a reader must know to interpret the results
	Host      Host      `json:"host"`
	Totals    Totals    `json:"totals"`
	Specs     []Spec    `json:"specs"`
	Page      *Page     `json:"-"` // if not nil, it is report.html
	// Comparisons are shown after the failures. Their data is in the specs.
	Comparisons []Comparison `json:"-"`

	ginkgo types.Report
}

// Comparison is several runs of one scenario, overlaid in one chart and side by side in a table.
type Comparison struct {
	Specs    []string // their names
	Timeline Timeline
	Table    Table
}

// Host is where the suites ran.
type Host struct {
	Kernel string `json:"kernel"`
	Arch   string `json:"arch"`
	CPUs   int    `json:"cpus"`
	Go     string `json:"go"`
}

// Totals counts the specs that were chosen.
type Totals struct {
	Specs   int `json:"specs"`
	Passed  int `json:"passed"`
	Failed  int `json:"failed"`
	Skipped int `json:"skipped"`
}

func (t *Totals) add(s State) {
	t.Specs++
	switch s {
	case Passed:
		t.Passed++
	case Failed:
		t.Failed++
	case Skipped:
		t.Skipped++
	}
}

// State is how a spec ended.
type State string

// The states. A spec that was interrupted, ran out of time or panicked has failed.
const (
	Passed  State = "passed"
	Failed  State = "failed"
	Skipped State = "skipped"
)

// Spec is one promise.
type Spec struct {
	Suite     string     `json:"suite"` // see [SuiteOf]
	Name      string     `json:"name"`  // with all containers around it
	Labels    []string   `json:"labels"`
	State     State      `json:"state"`
	Seconds   float64    `json:"seconds"`
	Started   time.Time  `json:"started"`
	Message   string     `json:"message,omitempty"` // why it failed or was skipped
	Location  string     `json:"location,omitempty"`
	Output    string     `json:"output,omitempty"`
	Attempts  int        `json:"attempts,omitempty"`  // how often it was tried, where a run repeats its specs
	Lacks     Lack       `json:"lacks,omitempty"`     // what kind of thing was not there, of a skipped spec
	Folder    string     `json:"folder,omitempty"`    // what was saved of a failed spec, relative to the report
	Lab       string     `json:"lab,omitempty"`       // the lab of a failed spec that was left standing
	Unchecked []string   `json:"unchecked,omitempty"` // see [Unchecked]
	Rerun     string     `json:"rerun,omitempty"`     // the shell command that runs a failed spec again
	Figures   []Figure   `json:"figures,omitempty"`
	Latencies []Latency  `json:"latencies,omitempty"`
	Timelines []Timeline `json:"timelines,omitempty"`
	Tables    []Table    `json:"tables,omitempty"`
	Plots     []Plot     `json:"-"` // suites attach none
	Checks    Checks     `json:"checks,omitempty"`
	Notes     Notes      `json:"notes,omitempty"`
	// Inconclusive says that a failed spec could not run or could not be measured.
	Inconclusive bool `json:"inconclusive,omitempty"`
}

// SuiteOf is the suite that a spec belongs to: the first label of its outermost container, which is how `brokerlab run
// SUITE` finds it. "" without one.
func SuiteOf(s *types.SpecReport) string {
	if len(s.ContainerHierarchyLabels) == 0 || len(s.ContainerHierarchyLabels[0]) == 0 {
		return ""
	}
	return s.ContainerHierarchyLabels[0][0]
}

// New makes a report of what ginkgo ran. Specs that the label filter left out are not in it.
func New(title string, run types.Report) *Report {
	r := &Report{
		Schema: Schema, Title: title, Succeeded: run.SuiteSucceeded, Started: run.StartTime, Seconds: run.RunTime.Seconds(),
		Seed: run.SuiteConfig.RandomSeed, Filter: run.SuiteConfig.LabelFilter, Problems: run.SpecialSuiteFailureReasons,
		Host: ThisHost(), Specs: []Spec{}, ginkgo: run,
	}
	for i := range run.SpecReports {
		s := &run.SpecReports[i]
		if s.LeafNodeType != types.NodeTypeIt {
			if s.State.Is(types.SpecStateFailureStates) {
				r.Problems = append(r.Problems, Clean(s.LeafNodeType.String()+": "+s.Failure.Message))
			}
			continue
		}
		if leftOut(s) {
			continue
		}
		spec := newSpec(s)
		r.Specs = append(r.Specs, spec)
		r.Totals.add(spec.State)
	}
	return r
}

// leftOut tells whether a filter excluded the spec.
func leftOut(s *types.SpecReport) bool {
	return s.State == types.SpecStateSkipped && s.Failure.Message == ""
}

// SetScale records the factor on the number of clients. Unless it is 1, a note says that the counts in spec names do not apply.
func (r *Report) SetScale(factor float64) {
	r.Scale = factor
	if r.Scaled() {
		r.Notes = append(r.Notes, fmt.Sprintf("Scale %g: spec names give the client counts at scale 1, not those of this run.", factor))
	}
}

// Scaled tells whether the specs used another number of clients than their names say.
func (r *Report) Scaled() bool { return r.Scale != 0 && r.Scale != 1 }

// CountInconclusive returns how many of [Totals.Failed] are inconclusive.
func (r *Report) CountInconclusive() int {
	n := 0
	for i := range r.Specs {
		if r.Specs[i].Inconclusive {
			n++
		}
	}
	return n
}

// StateOf is how the spec of s ended.
func StateOf(s *types.SpecReport) State {
	switch {
	case s.State.Is(types.SpecStatePassed):
		return Passed
	case s.State.Is(types.SpecStateSkipped | types.SpecStatePending), s.State.Is(types.SpecStateInterrupted):
		return Skipped // whoever ended the run has not broken a promise
	}
	return Failed
}

func newSpec(s *types.SpecReport) Spec {
	spec := Spec{
		Suite: SuiteOf(s),
		Name:  Clean(s.FullText()), Labels: s.Labels(), State: StateOf(s), Seconds: s.RunTime.Seconds(), Started: s.StartTime,
		Message: Clean(s.Failure.Message), Output: Clean(s.CapturedGinkgoWriterOutput),
	}
	if spec.State == Failed {
		spec.Location = fmt.Sprintf("%s:%d", filepath.Base(s.Failure.Location.FileName), s.Failure.Location.LineNumber)
		spec.diagnose(s.ReportEntries)
	}
	for i := range s.AdditionalFailures {
		if text := Clean(s.AdditionalFailures[i].Failure.Message); !strings.Contains(spec.Message, text) {
			spec.Message = strings.TrimSpace(spec.Message + "\n\nalso failed: " + text)
		}
	}
	if s.MaxMustPassRepeatedly > 1 {
		spec.Attempts = s.NumAttempts
	}
	for i := range s.ReportEntries {
		spec.add(s.ReportEntries[i].GetRawValue())
	}
	if spec.Attempts > 1 { // what the last attempt measured
		spec.Figures, spec.Latencies = lastOfEach(spec.Figures), lastOfEach(spec.Latencies)
		spec.Timelines, spec.Tables = lastOfEach(spec.Timelines), lastOfEach(spec.Tables)
	}
	return spec
}

// diagnose applies the first [Diagnosis] among entries.
func (s *Spec) diagnose(entries types.ReportEntries) {
	for i := range entries {
		if d, ok := entries[i].GetRawValue().(Diagnosis); ok {
			s.Message = Clean(d.Message)
			s.Inconclusive = d.Inconclusive
			return
		}
	}
}

// lastOfEach keeps the last entry of each name.
func lastOfEach[E Entry](all []E) []E {
	var kept []E
	for i, e := range all {
		if !slices.ContainsFunc(all[i+1:], func(later E) bool { return later.entryName() == e.entryName() }) {
			kept = append(kept, e)
		}
	}
	return kept
}

// add takes an entry in, with its text cleaned.
func (s *Spec) add(entry any) {
	switch v := entry.(type) {
	case Figure:
		v.Name, v.Unit, v.Note = Clean(v.Name), Clean(v.Unit), Clean(v.Note)
		s.Figures = append(s.Figures, v)
	case Latency:
		v.Name = Clean(v.Name)
		s.Latencies = append(s.Latencies, v)
	case Timeline:
		s.Timelines = append(s.Timelines, v.cleaned())
	case Checks:
		s.Checks = nil
		for _, c := range v {
			s.Checks = append(s.Checks, Check{Clean(c.Step), Clean(c.Name), Clean(c.Expected), Clean(c.Observed), Clean(c.Source), c.State})
		}
	case Notes:
		s.Notes = cleanAll(v)
	case Table:
		v.Name, v.Columns, v.Rows = Clean(v.Name), cleanAll(v.Columns), slices.Clone(v.Rows)
		for i := range v.Rows {
			v.Rows[i] = cleanAll(v.Rows[i])
		}
		s.Tables = append(s.Tables, v)
	case Evidence:
		s.Folder, s.Lab = Clean(v.Folder), Clean(v.Lab)
	case Unchecked:
		if what := Clean(string(v)); !slices.Contains(s.Unchecked, what) {
			s.Unchecked = append(s.Unchecked, what)
		}
	case Lack:
		s.Lacks = v
	}
}

func cleanAll(texts []string) []string {
	texts = slices.Clone(texts)
	for i := range texts {
		texts[i] = Clean(texts[i])
	}
	return texts
}

var colours = regexp.MustCompile("\x1b\\[[0-9;]*m")

// Clean takes ginkgo's colours and every other control character out of text, which may quote what a client sent.
func Clean(text string) string {
	text = colours.ReplaceAllString(text, "")
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return r
		case unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r):
			return '\ufffd'
		}
		return r
	}, text)
}

// ThisHost describes this machine.
func ThisHost() Host {
	h := Host{Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), Go: runtime.Version()}
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		h.Kernel = unix.ByteSliceToString(name.Release[:])
	}
	return h
}

// Names of the files that [Report.Write] makes.
const (
	JSONFile  = "report.json"
	JUnitFile = "junit.xml"
	HTMLFile  = "report.html"
)

// Reset makes folder if it is missing, and removes an earlier report from it. A run that ends without a report then leaves
// none that could be taken for its own. It fails if folder is not writable.
func Reset(folder string) error {
	if err := outfile.MkdirAll(folder); err != nil {
		return fmt.Errorf("create the report directory: %w", err)
	}
	for _, name := range []string{JSONFile, JUnitFile, HTMLFile} {
		if err := discard(filepath.Join(folder, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("remove the earlier report: %w", err)
		}
	}
	probe, err := os.CreateTemp(folder, ".probe-*")
	if err != nil {
		return fmt.Errorf("write to the report directory: %w", err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// discard removes a file. Of a symbolic link it removes only the link, and it leaves a device or a pipe alone.
func discard(path string) error {
	if outfile.IsStream(path) {
		return nil
	}
	return os.Remove(path)
}

// Write makes the three files in folder, which is made if it is missing.
func (r *Report) Write(folder string) error {
	if err := outfile.MkdirAll(folder); err != nil {
		return fmt.Errorf("create the report directory: %w", err)
	}
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", JSONFile, err)
	}
	page, err := r.HTML()
	if err != nil {
		return fmt.Errorf("write %s: %w", HTMLFile, err)
	}
	return errors.Join(
		writeFile(folder, JSONFile, append(text, '\n')),
		writeFile(folder, HTMLFile, page),
		r.writeJUnit(folder),
	)
}

func writeFile(folder, name string, content []byte) error {
	if err := outfile.Write(filepath.Join(folder, name), content, 0o644); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}
