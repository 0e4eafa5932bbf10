package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// periods is how many periods a line is reduced to.
	periods = 400
	// mostReadings is how many places of a panel show their values.
	mostReadings = 50
	// limitHeadroom is how many times the peak a limit may be and still be drawn. A higher one would flatten the lines.
	limitHeadroom = 4
	// valuesNamed is how many values of a limit the legend has.
	valuesNamed = 6
	// labelHeight is the room of a limit's label.
	labelHeight = 11
)

// panel is the lines that share a vertical axis, and their limits.
type panel struct {
	Title       string
	Values      []tick
	Lines       []line // the series, then the limits
	LimitLabels []label
	Readings    []reading

	chart  *chart
	series []Series
	limits []Limit
	top    float64
}

type line struct {
	Name, Note, Class string
	Path, Dots        string // "" for a line that is only in the legend
	Width             float64
}

// reading is the values in a part of a panel. They show while the pointer or the keyboard's focus is there.
type reading struct {
	Middle, Width float64
	Text          string

	from, to time.Duration
}

// add adds s with its points in order, unless it is a secondary line without a value.
func (p *panel) add(s Series) {
	if !s.Secondary || s.peak() > 0 {
		s.Points = slices.Clone(s.Points)
		slices.SortStableFunc(s.Points, func(a, b Point) int { return cmp.Compare(a.At, b.At) })
		p.series = append(p.series, s)
	}
}

func (p *panel) draw() {
	peak := 0.0
	for _, s := range p.series {
		peak = max(peak, s.peak())
	}
	highest := peak
	for _, l := range p.limits {
		if !l.LegendOnly && l.Value <= limitHeadroom*max(peak, mostIntervals) {
			highest = max(highest, l.Value)
		}
	}
	p.Values, p.top = valueTicks(highest)
	p.addLines()
	p.addLimits()
	p.addReadings()
}

func (p *panel) y(value float64) float64 { return percent(p.top-max(value, 0), p.top) }

func (p *panel) addLines() {
	const thin, wider, mostBelow = 2, 3, 3
	colour := ""
	for i, s := range p.series {
		if !s.Secondary || s.Role != "" || colour == "" {
			colour = p.chart.colour(s)
		}
		l := line{Name: s.Name, Note: s.Source, Class: "series " + colour, Width: thin}
		if l.Path, l.Dots = p.path(s); l.Path == "" {
			l.Name += ": not measured"
		}
		if s.Secondary {
			l.Class += " secondary"
		}
		for _, later := range p.series[i+1:] { // it shows on both sides of the lines that cover it
			if !s.Secondary && !later.Secondary && l.Width < thin+mostBelow*wider && p.covers(later, s) {
				l.Width += wider
			}
		}
		if l.Width > thin+wider || l.Width > thin && s.Role == "" {
			l.Class += " pale"
		}
		p.Lines = append(p.Lines, l)
	}
}

// covers reports whether a hides b at most of the times at which b is clear of the axis.
func (p *panel) covers(a, b Series) bool {
	const near, low = 0.015, 0.05
	hidden, all := 0, 0
	for i := range mostReadings {
		at := p.chart.end * time.Duration(i) / mostReadings
		if _, y, known := b.during(at, at); known && y > low*p.top {
			if _, x, both := a.during(at, at); both && math.Abs(x-y) < near*p.top {
				hidden++
			}
			all++
		}
	}
	return 2*hidden > all
}

// path returns the SVG paths of s and of its dots. A stretch of one point is always a dot.
func (p *panel) path(s Series) (lines, dots string) {
	var path, marks strings.Builder
	if p.chart.joined {
		s.Points = slices.DeleteFunc(slices.Clone(s.Points), Point.unknown)
	}
	for _, stretch := range s.stretches(max(p.chart.end/periods, 1)) {
		for i, point := range stretch {
			x, y := p.chart.x(point.At), p.y(point.Value)
			switch {
			case i == 0:
				fmt.Fprintf(&path, "M%g %gh0.01", x, y)
			case i+1 == len(stretch) || point.Value != stretch[i-1].Value || point.Value != stretch[i+1].Value:
				fmt.Fprintf(&path, "L%g %g", x, y)
			}
			if p.chart.Dots || len(stretch) == 1 {
				fmt.Fprintf(&marks, "M%g %gh0.01", x, y)
			}
		}
	}
	return path.String(), marks.String()
}

// addLimits makes one line of all limits with the same name and scope. Its label is right of the panel, where it covers nothing.
func (p *panel) addLimits() {
	for rest := slices.Clone(p.limits); len(rest) > 0; {
		first := rest[0]
		same := func(l Limit) bool { return l.Name == first.Name && l.Scope == first.Scope }
		all := slices.DeleteFunc(slices.Clone(rest), func(l Limit) bool { return !same(l) })
		rest = slices.DeleteFunc(rest, same)
		drawn := line{Class: "limit", Width: 1.5}
		if i := slices.IndexFunc(p.series, func(s Series) bool { return s.Name == first.Series }); i >= 0 {
			drawn.Class += " " + p.chart.colour(p.series[i])
		}
		if first.Scope != p.Title {
			drawn.Note = first.Scope
		}
		var values []string
		for _, l := range all {
			switch values = append(values, measure(l.Value)); {
			case l.LegendOnly:
				drawn.Note = strings.TrimPrefix(l.Scope+"; not drawn", "; ")
			case l.Value > p.top:
				values[len(values)-1] += " (above the chart)"
			default:
				drawn.Path += fmt.Sprintf("M%g %gH%g", p.chart.x(l.From), p.y(l.Value), p.chart.x(cmp.Or(l.Until, p.chart.end)))
				if l.Until == 0 {
					p.LimitLabels = append(p.LimitLabels, label{p.y(l.Value), "limit " + measure(l.Value), drawn.Class})
				}
			}
		}
		if n := len(values); n > valuesNamed {
			values = append(values[:valuesNamed-1], fmt.Sprintf("%d more changes", n-valuesNamed+1))
		}
		drawn.Name = first.Name + " = " + strings.Join(values, ", then ")
		p.Lines = append(p.Lines, drawn)
	}
	p.spreadLabels()
}

// spreadLabels moves each label below the one above it, and drops those that repeat it or find no room.
func (p *panel) spreadLabels() {
	slices.SortStableFunc(p.LimitLabels, func(a, b label) int { return cmp.Compare(a.At, b.At) })
	p.LimitLabels = slices.CompactFunc(p.LimitLabels, func(a, b label) bool { return a.Text == b.Text })
	for i := 1; i < len(p.LimitLabels); i++ {
		p.LimitLabels[i].At = max(p.LimitLabels[i].At, p.LimitLabels[i-1].At+labelHeight)
	}
	p.LimitLabels = slices.DeleteFunc(p.LimitLabels, func(l label) bool { return l.At > 100 })
}

// addReadings divides the panel between the times of its points. Neighbours with the same values are one reading.
func (p *panel) addReadings() {
	var parts [mostReadings + 1]*reading
	for _, s := range p.series {
		for _, point := range s.Points {
			part := &parts[int(p.chart.x(point.At))*mostReadings/100]
			if *part == nil {
				*part = &reading{from: point.At, to: point.At}
			}
			(*part).from, (*part).to = min((*part).from, point.At), max((*part).to, point.At)
		}
	}
	for _, r := range slices.DeleteFunc(parts[:], func(r *reading) bool { return r == nil }) {
		r.Text = p.values(r.from, r.to)
		if n := len(p.Readings); n > 0 && p.Readings[n-1].Text == r.Text && !p.chart.Dots {
			p.Readings[n-1].to = r.to
		} else {
			p.Readings = append(p.Readings, *r)
		}
	}
	left := 0.0
	for i := range p.Readings {
		r, right := &p.Readings[i], 100.0
		if i+1 < len(p.Readings) {
			right = p.chart.x((r.to + p.Readings[i+1].from) / 2)
		}
		r.Middle, r.Width, r.Text, left = percent(left+right, 200), percent(right-left, 100), p.chart.span(r.from, r.to)+r.Text, right
	}
}

// values lists the range of each line in a period, and the limits at its end.
func (p *panel) values(from, to time.Duration) string {
	var text strings.Builder
	for _, s := range p.series {
		value := "not measured"
		if low, high, known := s.during(from, to); known {
			value = between(measure(low), measure(high))
		}
		fmt.Fprintf(&text, "\n%s: %s", s.Name, value)
	}
	for _, l := range p.limits {
		if !l.LegendOnly && l.From <= to && (l.Until == 0 || to < l.Until) {
			fmt.Fprintf(&text, "\n%s: %s", l.Name, measure(l.Value))
		}
	}
	return text.String()
}
