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

// chart.gohtml draws timelines and plots. Positions are in hundredths of a panel, so it fills any width while text and lines keep their
// size. Colours are classes of style.css.

const (
	// otherColours is how many colours style.css has for lines without a role.
	otherColours = 8
	// The room of a step's number in a narrow and in a wide chart.
	narrowBadge, wideBadge = 14, 4.5
)

// chart is one or more panels over the same horizontal axis.
type chart struct {
	Timeline
	Ticks       []tick
	Panels      []*panel
	Markers     []marker
	Badges      map[string][]label // by the class of the windows that show them
	Left, Right int                // characters of the longest labels beside the panels
	Dots        bool               // each point is marked

	end    time.Duration
	joined bool                                // lines have no gaps
	span   func(from, to time.Duration) string // names a part of the horizontal axis
	others []string                            // the names of the lines without a role
}

type label struct {
	At          float64
	Text, Class string
}

type marker struct {
	Step
	X, Width float64
	Crowded  bool // the sign of another step that did not pass is there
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

// Chart draws t with its legend, for a page that uses [Style]. It needs no script, and is empty if there is nothing to draw.
func (t Timeline) Chart() (template.HTML, error) {
	end := t.end()
	if len(t.Series)+len(t.Groups) == 0 || end == 0 {
		return "", nil
	}
	c := chart{Timeline: t, Ticks: timeTicks(end), end: end, span: timeSpan}
	return c.draw()
}

// plotChart draws p as a timeline in which each label has the same time, with its point in the middle.
func plotChart(p Plot) (template.HTML, error) {
	if len(p.Labels) == 0 || len(p.Lines) == 0 {
		return "", nil
	}
	const each = time.Second
	middle := func(i int) time.Duration { return time.Duration(i)*each + each/2 }
	c := chart{Timeline: Timeline{Name: p.Name, Limits: p.Limits, Note: p.Note}, Dots: true, end: time.Duration(len(p.Labels)) * each}
	c.joined = p.JoinGaps
	c.span = func(from, to time.Duration) string { return between(p.Labels[from/each], p.Labels[to/each]) }
	for i := 0; i < len(p.Labels); i += (len(p.Labels) + mostIntervals - 2) / (mostIntervals - 1) {
		c.Ticks = append(c.Ticks, tick{c.x(middle(i)), p.Labels[i]})
	}
	if len(p.At) == len(p.Labels) {
		middle = func(i int) time.Duration { return time.Duration(p.At[i]) * each }
		c.numberAxis(p.Labels, middle)
	}
	for _, line := range p.Lines {
		s := Series{Name: line.Name, Role: line.Role}
		for i := range p.Labels {
			if s.Points = append(s.Points, Point{At: middle(i), Unknown: true}); i < len(line.Values) && line.Values[i] != nil {
				s.Points[i] = Point{At: middle(i), Value: *line.Values[i]}
			}
		}
		c.Series = append(c.Series, s)
	}
	return c.draw()
}

// numberAxis makes the horizontal axis end just after the last point, with a tick at each point that has room for its label.
func (c *chart) numberAxis(labels []string, at func(i int) time.Duration) {
	const margin, tickRoom = 20, 15.0 // a twentieth of the axis; hundredths of it
	last := at(len(labels) - 1)
	c.end = last + last/margin + 1
	c.Ticks = nil
	for i, text := range slices.Backward(labels) {
		if len(c.Ticks) == 0 || c.Ticks[0].At-c.x(at(i)) >= tickRoom {
			c.Ticks = slices.Insert(c.Ticks, 0, tick{c.x(at(i)), text})
		}
	}
	label := func(position time.Duration) string {
		i := 0
		for i < len(labels)-1 && at(i) < position {
			i++
		}
		return labels[i]
	}
	c.span = func(from, to time.Duration) string { return between(label(from), label(to)) }
}

func (c *chart) draw() (template.HTML, error) {
	c.split()
	for _, p := range c.Panels {
		p.draw()
		for _, v := range p.Values {
			c.Left = max(c.Left, len(v.Label))
		}
		for _, l := range p.LimitLabels {
			c.Right = max(c.Right, len(l.Text))
		}
	}
	for _, s := range c.Steps {
		m := marker{Step: s, X: c.x(s.At), Width: c.x(s.Until - s.At)}
		m.Crowded = slices.ContainsFunc(c.Markers, func(o marker) bool { return o.Failed && !o.Crowded && math.Abs(o.X-m.X) < wideBadge })
		c.Markers = append(c.Markers, m)
	}
	c.Badges = map[string][]label{"narrow": c.badges(narrowBadge), "wide": c.badges(wideBadge)}
	page, err := template.New("chart.gohtml").Funcs(template.FuncMap{
		"since": func(at time.Duration) string { return timeSpan(at, at) },
	}).ParseFS(pages, "chart.gohtml")
	var out strings.Builder
	if err == nil {
		err = page.Execute(&out, c)
	}
	if err != nil {
		return "", fmt.Errorf("draw a chart: %w", err)
	}
	return template.HTML(out.String()), nil //nolint:gosec // html/template has escaped it
}

// split makes a panel for the groups and one for each scope, and gives each limit to the panel of the count that it limits.
func (c *chart) split() {
	total := &panel{chart: c}
	c.Panels = []*panel{total}
	of := func(scope string) int {
		return slices.IndexFunc(c.Panels, func(p *panel) bool { return p.Title == scope })
	}
	for _, s := range c.Series {
		if s.Scope != "" && s.peak() == 0 {
			continue
		}
		if of(s.Scope) < 0 {
			c.Panels = append(c.Panels, &panel{chart: c, Title: s.Scope})
		}
		c.Panels[of(s.Scope)].add(s)
	}
	for _, l := range c.Limits {
		if of(l.Scope) < 0 && slices.ContainsFunc(c.Series, func(s Series) bool { return s.Scope == l.Scope }) {
			l.LegendOnly = true
		}
		p := c.Panels[max(of(l.Scope), 0)]
		p.limits = append(p.limits, l)
	}
	groups := &panel{chart: c, Title: "clients by group"}
	for _, s := range c.Groups {
		groups.add(s)
	}
	repeats := func(group Series) bool { // as the only group does
		return slices.ContainsFunc(total.series, func(s Series) bool { return slices.Equal(s.Points, group.Points) })
	}
	if slices.ContainsFunc(groups.series, func(s Series) bool { return !repeats(s) }) {
		c.Panels = slices.Insert(c.Panels, 0, groups)
	}
	if len(c.Panels) > 1 {
		total.Title = "total"
	}
	c.Panels = slices.DeleteFunc(c.Panels, func(p *panel) bool { return len(p.series) == 0 })
}

// colour is the class of a line. Lines without a role have the same colour if they have the same name.
func (c *chart) colour(s Series) string {
	if s.Role != "" {
		return string(s.Role)
	}
	if !slices.Contains(c.others, s.Name) {
		c.others = append(c.others, s.Name)
	}
	i := slices.Index(c.others, s.Name)
	if i >= otherColours {
		return fmt.Sprintf("other%d again", i%otherColours)
	}
	return fmt.Sprintf("other%d", i)
}

func (c *chart) x(at time.Duration) float64 {
	return percent(float64(min(max(at, 0), c.end)), float64(c.end))
}

// badges numbers the steps that did not fail. Those closer than room share a label, such as "2–4".
func (c *chart) badges(room float64) []label {
	var all []label
	first := 0
	for _, m := range c.Markers {
		switch n := len(all); {
		case m.Failed:
		case n > 0 && m.X-all[n-1].At < room:
			all[n-1].Text = fmt.Sprintf("%d–%d", first, m.Number)
		default:
			first, all = m.Number, append(all, label{At: m.X, Text: strconv.Itoa(m.Number)})
		}
	}
	return all
}

// barWidth is the length of a histogram's bar, in hundredths of the longest.
func barWidth(l Latency, b Bar) float64 {
	longest := slices.MaxFunc(l.Buckets, func(a, b Bar) int { return cmp.Compare(a.Count, b.Count) })
	return percent(float64(b.Count), float64(max(longest.Count, 1)))
}

func timeSpan(from, to time.Duration) string {
	return between(fmt.Sprintf("%.1f", from.Seconds()), fmt.Sprintf("%.1f", to.Seconds())) + "\u00a0s"
}

func between(from, to string) string {
	if from == to {
		return from
	}
	return from + "–" + to
}

// measure prints a value of a chart.
func measure(v float64) string {
	if v == math.Trunc(v) || math.Abs(v) >= 100 {
		return strconv.FormatFloat(v, 'f', 0, 64)
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}

// Micros prints a time in the unit that fits.
func Micros(us int64) string {
	switch {
	case us < 1000:
		return fmt.Sprintf("%d µs", us)
	case us < 1000_000:
		return fmt.Sprintf("%.3g ms", float64(us)/1e3)
	}
	return fmt.Sprintf("%.3g s", float64(us)/1e6)
}
