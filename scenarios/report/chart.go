package report

import (
	"fmt"
	"html/template"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/go-analyze/charts"
)

// Plots and histograms are drawn for about the width of a phone. They shrink to fit, and never grow.
const (
	chartWidth  = 480
	chartHeight = 260
	// fontSize only decides the room of a text. The style sheet makes it smaller, because a browser's font may be wider.
	fontSize = 14
	// barHeight is the room of one bar of a histogram and its label.
	barHeight = 28
)

// addLimits draws each limit as the mark line of a series with one point. The series gives it a colour and a legend entry, and extends
// the axis to it.
func addLimits(opt *charts.LineChartOption, limits []Limit) {
	if len(limits) == 0 {
		return
	}
	var colors []charts.Color
	for i := range opt.SeriesList {
		colors = append(colors, opt.Theme.GetSeriesColor(i))
	}
	dark := []string{"#c02b2b", "#1c2430", "#7b3fa0"}
	for i, l := range limits {
		colors = append(colors, charts.ColorFromHex(dark[i%len(dark)]))
		values := slices.Repeat([]float64{charts.GetNullValue()}, len(opt.XAxis.Labels))
		values[0] = l.Value
		opt.SeriesList = append(opt.SeriesList, charts.LineSeries{Values: values, MarkLine: charts.NewMarkLine(charts.SeriesMarkTypeMax)})
		opt.Legend.SeriesNames = append(opt.Legend.SeriesNames, strings.TrimSuffix(l.Name+", "+l.Scope, ", "))
	}
	opt.Theme = opt.Theme.WithSeriesColors(colors)
}

// plotChart draws p as lines over its labels.
func plotChart(p Plot) (template.HTML, error) {
	if len(p.Labels) == 0 || len(p.Lines) == 0 {
		return "", nil
	}
	values, names := make([][]float64, len(p.Lines)), make([]string, len(p.Lines))
	for i, line := range p.Lines {
		names[i] = line.Name
		values[i] = make([]float64, len(p.Labels))
		for k := range values[i] {
			values[i][k] = charts.GetNullValue()
			if k < len(line.Values) && line.Values[k] != nil {
				values[i][k] = *line.Values[k]
			}
		}
	}
	opt := charts.NewLineChartOptionWithData(values)
	var colors []charts.Color
	for _, hex := range []string{"#0b62a4", "#e08a00", "#111111", "#00845f", "#7b3fa0", "#9ccbee"} {
		colors = append(colors, charts.ColorFromHex(hex))
	}
	opt.Theme = opt.Theme.WithSeriesColors(colors)
	shapes := []charts.SymbolShape{charts.SymbolSquare, charts.SymbolDiamond, charts.SymbolCircle, charts.SymbolDot}
	for i := range opt.SeriesList {
		opt.SeriesList[i].Symbol = charts.Symbol{Shape: shapes[i%len(shapes)], Size: float64(max(6-i, 3))}
	}
	opt.XAxis.Labels = p.Labels
	opt.Legend.SeriesNames = names
	opt.Legend.FontStyle.FontSize = fontSize
	opt.XAxis.LabelFontStyle.FontSize = fontSize
	counting(opt.YAxis)
	opt.Padding, opt.ValueFormatter = room(), measure
	addLimits(&opt, p.Limits)
	return draw(chartHeight, func(painter *charts.Painter) error { return painter.LineChart(opt) })
}

// latencyChart draws l's buckets as horizontal bars, so that each has room for its own label and count.
func latencyChart(l Latency) (template.HTML, error) {
	if len(l.Buckets) == 0 {
		return "", nil
	}
	values, labels := make([]float64, len(l.Buckets)), make([]string, len(l.Buckets))
	for i, b := range l.Buckets {
		k := len(labels) - 1 - i // the first is drawn lowest
		values[k], labels[k] = float64(b.Count), "≤ "+Micros(b.UpTo)
	}
	opt := charts.NewBarChartOptionWithData([][]float64{values})
	opt.Horizontal = true
	opt.CategoryAxis.Labels = labels
	opt.CategoryAxis.LabelCount = len(labels)
	opt.CategoryAxis.LabelFontStyle.FontSize = fontSize
	const roomForCounts = 1.15
	opt.ValueAxis[0].Show, opt.ValueAxis[0].Min, opt.ValueAxis[0].Max = new(false), new(0.0), new(roomForCounts*slices.Max(values))
	opt.SeriesList[0].Label = charts.SeriesLabel{Show: new(true), FontStyle: charts.FontStyle{FontSize: fontSize}, ValueFormatter: number}
	opt.Padding, opt.ValueFormatter = room(), number
	return draw(barHeight*(len(labels)+1), func(p *charts.Painter) error { return p.BarChart(opt) })
}

// counting makes axes of numbers of connections or clients: from zero, in round steps.
func counting(axes []charts.ValueAxisOption) {
	for i := range axes {
		axes[i].Min = new(0.0)
		axes[i].PreferNiceIntervals = new(true)
		axes[i].LabelFontStyle.FontSize = fontSize
	}
}

// room leaves some on the right, for the half of the last label that stands beside its tick.
func room() charts.Box {
	const all, right = 10, 36
	return charts.Box{Top: all, Left: all, Bottom: all, Right: right, IsSet: true}
}

func draw(height int, chart func(*charts.Painter) error) (template.HTML, error) {
	p := charts.NewPainter(charts.PainterOptions{OutputFormat: charts.ChartOutputSVG, Width: chartWidth, Height: height})
	if err := chart(p); err != nil {
		return "", fmt.Errorf("draw a chart: %w", err)
	}
	svg, err := p.Bytes()
	if err != nil {
		return "", fmt.Errorf("draw a chart: %w", err)
	}
	return template.HTML(svg), nil //nolint:gosec // the library escapes text, which a test holds it to
}

// number prints a tick of a counting axis; there is no half of a connection.
func number(v float64) string {
	if v != math.Trunc(v) {
		return ""
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

// measure prints a tick of an axis of anything.
func measure(v float64) string {
	if v == math.Trunc(v) || math.Abs(v) >= 1000 {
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
