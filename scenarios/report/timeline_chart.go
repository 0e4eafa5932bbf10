package report

import (
	"fmt"
	"html/template"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The chart library has no numeric time axis and one width for all lines, so timeline.gohtml draws timelines. Positions are in
// hundredths of the chart: it fills any width, while text and lines keep their size.

const (
	// periods is how many periods a line is reduced to.
	periods = 400
	// limitHeadroom is how many times the peak a limit may be and still be drawn. A higher one would flatten the lines.
	limitHeadroom = 4
	// valuesNamed is how many values of a limit the legend has.
	valuesNamed = 6
	// labelWidth and labelHeight are the room of a label on a phone, in hundredths of the chart.
	labelWidth, labelHeight = 10, 7
)

// drawing is a timeline as timeline.gohtml needs it.
type drawing struct {
	Timeline
	Times, Values []tick
	Gutter        int // characters of the longest label in Values
	Lines         []drawnLine
	LimitLines    []drawnLine
	LimitLabels   []label
	Markers       []marker
	Badges        []label

	end time.Duration
	top float64
}

type drawnLine struct {
	Name, Note string
	Path       string // "" for a line that is only in the legend
	Stroke     stroke
}

type stroke struct {
	Colour string
	Width  float64
	Dashes string
}

type label struct {
	X, Y float64
	Text string
}

type marker struct {
	Step
	X, Width float64
}

// seriesStroke is the stroke of line i of n. Each is narrower than those below it or dashed, so equal lines show without their colours.
func seriesStroke(i, n int) stroke {
	all := []stroke{
		{"#9ccbee", 10, "none"}, {"#e08a00", 4.5, "none"}, {"#111111", 1.6, "5 6"},
		{"#00845f", 3.2, "0.1 6"}, {"#7b3fa0", 2, "12 5 1 5"}, {"#0b62a4", 1.8, "none"},
	}
	if n == 1 {
		return all[len(all)-1]
	}
	s := all[i%len(all)]
	if round := i / len(all); round > 0 {
		s.Width, s.Dashes = 2.5, fmt.Sprintf("%d %d", 2+3*(i%len(all)), 4+4*round)
	}
	return s
}

func limitStroke(i int) stroke {
	all := []stroke{{"#c02b2b", 1.5, "14 6"}, {"#8c2d6b", 1.5, "14 5 2 5"}, {"#7a4a12", 1.5, "3 4"}, {"#c02b2b", 1.5, "26 5 2 5 2 5"}}
	return all[i%len(all)]
}

// Chart draws t as an SVG image with its legend, for a page that uses [Style]. It is empty if there is nothing to draw.
func (t Timeline) Chart() (template.HTML, error) {
	end, peak := t.extent()
	if len(t.Series) == 0 || end == 0 {
		return "", nil
	}
	d, highest := drawing{Timeline: t, Times: timeTicks(end), end: end}, peak
	for _, l := range t.Limits {
		if l.Value <= limitHeadroom*max(peak, mostIntervals) {
			highest = max(highest, l.Value)
		}
	}
	d.Values, d.top = valueTicks(highest)
	d.Gutter = len(d.Values[len(d.Values)-1].Label)
	d.addLines()
	d.addLimits()
	d.addMarkers()
	page, err := template.New("timeline.gohtml").Funcs(template.FuncMap{
		"since": func(at time.Duration) string { return fmt.Sprintf("%.1f s", at.Seconds()) },
	}).ParseFS(pages, "timeline.gohtml")
	var out strings.Builder
	if err == nil {
		err = page.Execute(&out, d)
	}
	if err != nil {
		return "", fmt.Errorf("draw a timeline: %w", err)
	}
	return template.HTML(out.String()), nil //nolint:gosec // html/template has escaped it
}

func (d *drawing) x(at time.Duration) float64 {
	return percent(float64(min(max(at, 0), d.end)), float64(d.end))
}
func (d *drawing) y(value float64) float64 { return percent(d.top-value, d.top) }

func (d *drawing) addLines() {
	var first, second []Series
	for _, s := range d.Series {
		if _, high, _ := s.extremes(); !s.Secondary {
			first = append(first, s)
		} else if high > 0 {
			second = append(second, s)
		}
	}
	for i, s := range slices.Concat(first, second) {
		line := drawnLine{Name: s.Name, Note: s.Source, Path: d.path(s), Stroke: seriesStroke(i, len(first)+len(second))}
		if line.Path == "" {
			line.Name += ": not measured"
		}
		d.Lines = append(d.Lines, line)
	}
}

// path is the SVG path of s. A stretch of one point is a dot.
func (d *drawing) path(s Series) string {
	var path strings.Builder
	for _, stretch := range s.stretches(max(d.end/periods, 1)) {
		for i, p := range stretch {
			switch {
			case i == 0:
				fmt.Fprintf(&path, "M%g %gh0.01", d.x(p.At), d.y(p.Value))
			case i+1 == len(stretch) || p.Value != stretch[i-1].Value || p.Value != stretch[i+1].Value:
				fmt.Fprintf(&path, "L%g %g", d.x(p.At), d.y(p.Value))
			}
		}
	}
	return path.String()
}

// addLimits makes one line of all limits with the same name.
func (d *drawing) addLimits() {
	var names []string
	for _, l := range d.Limits {
		if !slices.Contains(names, l.Name) {
			names = append(names, l.Name)
		}
	}
	for i, name := range names {
		line := drawnLine{Stroke: limitStroke(i)}
		var values []string
		for _, l := range d.Limits {
			if l.Name != name {
				continue
			}
			values = append(values, measure(l.Value))
			if l.Value > d.top {
				line.Note = "not drawn where it is above the chart"
				continue
			}
			line.Path += d.addLimit(l)
		}
		if n := len(values); n > valuesNamed {
			values = append(values[:valuesNamed-1], fmt.Sprintf("%d more changes", n-valuesNamed+1))
		}
		line.Name = name + " = " + strings.Join(values, ", then ")
		d.LimitLines = append(d.LimitLines, line)
	}
}

// addLimit labels l where there is room, and returns its path.
func (d *drawing) addLimit(l Limit) string {
	at := label{X: d.x(d.end), Y: d.y(l.Value), Text: "limit " + measure(l.Value)}
	if l.Until > 0 {
		at.X = d.x(l.Until)
	}
	near := func(other label) bool {
		return math.Abs(other.Y-at.Y) < labelHeight && math.Abs(other.X-at.X) < 2*labelWidth
	}
	if at.X >= 2*labelWidth && !slices.ContainsFunc(d.LimitLabels, near) {
		d.LimitLabels = append(d.LimitLabels, at)
	}
	return fmt.Sprintf("M%g %gH%g", d.x(l.From), at.Y, at.X)
}

// addMarkers gives steps that are too close for their own numbers one label, such as "2–4". A failed step has a label of its own.
func (d *drawing) addMarkers() {
	first := 0
	for _, s := range d.Steps {
		m := marker{Step: s, X: d.x(s.At), Width: percent(float64(max(s.Until-s.At, 0)), float64(d.end))}
		d.Markers = append(d.Markers, m)
		switch n := len(d.Badges); {
		case s.Failed:
		case n > 0 && m.X-d.Badges[n-1].X < labelWidth:
			d.Badges[n-1].Text = fmt.Sprintf("%d–%d", first, s.Number)
		default:
			first, d.Badges = s.Number, append(d.Badges, label{X: m.X, Text: strconv.Itoa(s.Number)})
		}
	}
}
