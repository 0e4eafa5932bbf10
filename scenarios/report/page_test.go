package report

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestAPageEscapesWhatOthersWroteAndLeavesOutWhatIsNotKnown(t *testing.T) {
	const hostile = "<script>alert(1)</script>"
	p := Page{Title: hostile, Lead: []string{hostile}, Sections: []Section{{
		Name: hostile, Text: []string{hostile},
		Figures:   []Figure{{Name: hostile, Value: 1}},
		Plots:     []Plot{{Name: hostile, Labels: []string{hostile, "2"}, Lines: []Line{{Name: hostile, Values: []*float64{nil, new(2.5)}}}}, {Name: "nothing"}},
		Timelines: []Timeline{{Name: "t", Series: []Series{{Name: hostile, Points: []Point{{At: 0}, {At: time.Second, Value: 1}}}}}},
		Tables:    []Table{{Name: hostile, Columns: []string{hostile}, Rows: [][]string{{hostile}}}},
	}}}
	text, err := p.HTML()
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	if strings.Contains(page, "<script") {
		t.Error("a name is a script in the page")
	}
	if n := strings.Count(page, "</h4><svg") + strings.Count(page, "<figure"); n != 2 {
		t.Errorf("the page has %d charts, want the plot and the timeline", n)
	}
	if n := strings.Count(page, "&lt;script&gt;"); n < 8 {
		t.Errorf("the page shows the name %d times", n)
	}
}

func TestEveryBarOfAHistogramHasItsLabelAndCount(t *testing.T) {
	var l Latency
	for next := steps(); len(l.Buckets) < 20; {
		l.Buckets = append(l.Buckets, Bar{UpTo: next(), Count: int64(1000 + len(l.Buckets))})
	}
	svg, err := latencyChart(l)
	if err != nil {
		t.Fatal(err)
	}
	height := map[string]int{}
	for _, m := range regexp.MustCompile(`<text [^>]*\by="(\d+)"[^>]*>([^<]*)<`).FindAllStringSubmatch(string(svg), -1) {
		height[m[2]], _ = strconv.Atoi(m[1])
	}
	for _, b := range l.Buckets {
		label, count := height["≤ "+Micros(b.UpTo)], height[strconv.FormatInt(b.Count, 10)]
		if label == 0 || max(label-count, count-label) >= barHeight/2 {
			t.Errorf("the label of %+v is at height %d and its count at %d, want them in one line", b, label, count)
		}
	}
}

func TestTicksFitTheirAxis(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 2.5: "2.5", 1234.4: "1234", 190000: "190000", 0.123456: "0.123", -3: "-3"} {
		if got := measure(v); got != want {
			t.Errorf("measure(%v) = %q, want %q", v, got, want)
		}
	}
}
