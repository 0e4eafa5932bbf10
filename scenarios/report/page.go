package report

import (
	"html/template"
	"slices"
)

// Page is a report of something else than suites, as one HTML file: figures, charts and tables under headings.
type Page struct {
	Title    string
	Lead     []string // lines below the title
	Sections []Section
}

// Section is a part of a [Page].
type Section struct {
	Name string
	Text []string // paragraphs

	Headlines []Headline
	Figures   []Figure
	Plots     []Plot
	Timelines []Timeline
	Latencies []Latency
	Tables    []Table
	Search    *Search // nil for no search field
	Grid      *Grid   // shown after Text; may be nil
}

// Headline is a key figure, shown in large type at the top of its section.
type Headline struct {
	Name  string
	Value string
	Note  string
}

// Limit is a dashed horizontal line in a chart.
type Limit struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
}

// Plot is lines over something else than time.
type Plot struct {
	Name   string
	Unit   string
	Labels []string // of the points
	Lines  []Line
	Limits []Limit
	Note   string
}

// Line is one line of a plot: a value for each label; nil where there is none.
type Line struct {
	Name   string
	Values []*float64
}

// HTML is the page.
func (p *Page) HTML() ([]byte, error) {
	var script template.JS
	if slices.ContainsFunc(p.Sections, func(s Section) bool { return s.Search != nil }) {
		script += searchScript
	}
	if slices.ContainsFunc(p.Sections, func(s Section) bool { return s.Grid != nil }) {
		script += gridScript
	}
	return fill("page.gohtml", p, script, nil)
}
