package report

import (
	"cmp"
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
	// The room of a limit's label on a phone, and of a step's in a narrow and a wide chart, in hundredths of the chart.
	letterWidth, labelHeight, narrowBadge, wideBadge = 2.2, 9, 10, 3.5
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
	Badges        map[string][]label // by the class of the windows that show them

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

// Class is the style of a step that did not pass.
func (m marker) Class() State {
	if m.Inconclusive {
		return Skipped
	}
	return Failed
}

// Mark is the sign of a step that did not pass.
func (m marker) Mark() string {
	if m.Inconclusive {
		return "?"
	}
	return "✗"
}

// seriesStroke is the stroke of line i of n. Each is narrower than those below it or dashed, so equal lines show without their colours.
func seriesStroke(i, n int) stroke {
	all := []stroke{
		{"#9ccbee", 10, "none"},
		{"#e08a00", 4.5, "none"},
		{"#111111", 1.6, "5 6"},
		{"#00845f", 3.2, "0.1 6"},
		{"#7b3fa0", 2, "12 5 1 5"},
		{"#0b62a4", 1.8, "none"},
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
	for _, s := range t.Steps {
		d.Markers = append(d.Markers, marker{Step: s, X: d.x(s.At), Width: d.x(s.Until - s.At)})
	}
	d.Badges = map[string][]label{"narrow": d.badges(narrowBadge), "wide": d.badges(wideBadge)}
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
		if _, high := s.extremes(); !s.Secondary {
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

// addLimits makes one line of all limits with the same name and scope.
func (d *drawing) addLimits() {
	for rest := slices.Clone(d.Limits); len(rest) > 0; {
		i, name, scope := len(d.LimitLines), rest[0].Name, rest[0].Scope
		same := func(l Limit) bool { return l.Name == name && l.Scope == scope }
		all := slices.DeleteFunc(slices.Clone(rest), func(l Limit) bool { return !same(l) })
		rest = slices.DeleteFunc(rest, same)
		line := drawnLine{Stroke: limitStroke(i), Note: scope}
		var values []string
		for _, l := range all {
			if values = append(values, measure(l.Value)); l.Value <= d.top {
				line.Path += d.addLimit(l)
			} else {
				line.Note = strings.TrimPrefix(l.Scope+"; not drawn where it is above the chart", "; ")
			}
		}
		if n := len(values); n > valuesNamed {
			values = append(values[:valuesNamed-1], fmt.Sprintf("%d more changes", n-valuesNamed+1))
		}
		line.Name = name + " = " + strings.Join(values, ", then ")
		d.LimitLines = append(d.LimitLines, line)
	}
}

// addLimit returns the path of l. It labels l, unless the label would not fit or could be taken for another limit's.
func (d *drawing) addLimit(l Limit) string {
	at := label{X: d.x(cmp.Or(l.Until, d.end)), Y: d.y(l.Value), Text: strings.TrimSuffix("limit "+measure(l.Value)+", "+l.Scope, ", ")}
	if slices.ContainsFunc(d.LimitLabels, func(other label) bool { return strings.HasSuffix(other.Text, ", "+l.Scope) }) && l.From > 0 {
		at.Text = measure(l.Value)
	}
	left := at.X - float64(len(at.Text))*letterWidth
	near := func(other Limit) bool {
		return other != l && math.Abs(d.y(other.Value)-at.Y) < labelHeight && d.x(other.From) < at.X && d.x(cmp.Or(other.Until, d.end)) > left
	}
	if left >= 0 && len(d.Limits) <= valuesNamed && !slices.ContainsFunc(d.Limits, near) {
		d.LimitLabels = append(d.LimitLabels, at)
	}
	return fmt.Sprintf("M%g %gH%g", d.x(l.From), at.Y, at.X)
}

// badges numbers the steps that did not fail. Those closer than room share a label, such as "2–4".
func (d *drawing) badges(room float64) []label {
	var all []label
	first := 0
	for _, m := range d.Markers {
		switch n := len(all); {
		case m.Failed:
		case n > 0 && m.X-all[n-1].X < room:
			all[n-1].Text = fmt.Sprintf("%d–%d", first, m.Number)
		default:
			first, all = m.Number, append(all, label{X: m.X, Text: strconv.Itoa(m.Number)})
		}
	}
	return all
}
