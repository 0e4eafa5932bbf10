package report

import (
	"html/template"
	"slices"
)

// Page is a report of something else than suites, as one HTML file: figures, charts and tables under headings.
type Page struct {
	Title    string
	Verdict  *Verdict // may be nil
	Lead     []string // lines below the title
	Sections []Section
}

// Verdict is the answer with which a [Page] opens.
type Verdict struct {
	State    State // gives the colour: [Skipped] for an answer with gaps, "" for one that neither passes nor fails
	Text     string
	Failures []string
	Details  []string
}

// Section is a part of a [Page].
type Section struct {
	Name      string
	Text      []string // paragraphs
	Collapsed bool     // only the name shows until it is opened

	Headlines []Headline
	Figures   []Figure
	Plots     []Plot
	Timelines []Timeline
	Latencies []Latency
	Tables    []Table
	Chart     *Timeline // shown last, in full width; may be nil
	Grid      *Grid     // shown after Text; may be nil
}

// Headline is a key figure, shown in large type at the top of its section.
type Headline struct {
	Name  string
	Value string
	Note  string
}

// Plot is lines over something else than time.
type Plot struct {
	Name   string
	Unit   string
	Labels []string // of the points
	// At places the points on an axis of numbers from 0, in ascending order; nil: they are evenly spaced.
	At     []int
	Lines  []Line
	Limits []Limit
	Note   string
	// JoinGaps draws the lines across nil values.
	JoinGaps bool
}

// Line is one line of a plot: a value for each label; nil where there is none.
type Line struct {
	Name   string
	Values []*float64
	Role   Role
}

// HTML is the page.
func (p *Page) HTML() ([]byte, error) {
	var script template.JS
	if slices.ContainsFunc(p.Sections, func(s Section) bool { return s.Grid != nil }) {
		script = gridScript
	}
	return fill("page.gohtml", p, script)
}
