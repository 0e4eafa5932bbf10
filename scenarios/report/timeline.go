package report

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"time"
)

// Timeline is how several numbers of one kind went on during a spec.
type Timeline struct {
	Name   string   `json:"name"`
	Unit   string   `json:"unit,omitempty"`
	Series []Series `json:"series"`
	Limits []Limit  `json:"limits,omitempty"`
	Steps  []Step   `json:"steps,omitempty"` // in the order of their times
	Note   string   `json:"note,omitempty"`  // how to read it
}

// Series is one line of a timeline.
type Series struct {
	Name   string  `json:"name"`
	Source string  `json:"source,omitempty"` // who says so: clients, broker, kernel (exact) …
	Points []Point `json:"points"`
	// Secondary draws the line after the others, and not at all if it is always 0.
	Secondary bool `json:"-"`
}

// Point is a value at a time since the timeline's beginning.
type Point struct {
	At    time.Duration `json:"atNanos"`
	Value float64       `json:"value"`
	// Unknown says that the source had no value at this time. The line has a gap there.
	Unknown bool `json:"-"`
}

// Limit is a dashed horizontal line in a chart. A limit that changes is several with one name.
type Limit struct {
	Name  string        `json:"name"`
	Value float64       `json:"value"`
	Scope string        `json:"scope,omitempty"` // what it counts, if not all that the lines show
	From  time.Duration `json:"fromNanos,omitempty"`
	Until time.Duration `json:"untilNanos,omitempty"` // 0: to the end
}

// Step is a marker in a timeline.
type Step struct {
	Number int           `json:"number,omitempty"` // 0 for a failure outside the steps
	Name   string        `json:"name"`
	At     time.Duration `json:"atNanos"`
	Until  time.Duration `json:"untilNanos,omitempty"` // 0 for a moment
	Failed bool          `json:"failed,omitempty"`     // or inconclusive
	// Inconclusive says that a step with Failed could not run or could not be measured.
	Inconclusive bool `json:"inconclusive,omitempty"`
}

// MarshalJSON writes unknown points as times apart from the others, so that no reader takes them for 0.
func (s Series) MarshalJSON() ([]byte, error) {
	type plain Series
	out := struct {
		plain
		Unknown []time.Duration `json:"unknownAtNanos,omitempty"`
	}{plain: plain(s)}
	out.Points = slices.DeleteFunc(slices.Clone(s.Points), Point.unknown)
	for _, p := range s.Points {
		if p.unknown() {
			out.Unknown = append(out.Unknown, p.At)
		}
	}
	return json.Marshal(out)
}

func (p Point) unknown() bool { return p.Unknown || math.IsNaN(p.Value) || math.IsInf(p.Value, 0) }

// extremes returns the lowest and the highest value. Both are 0 if none is known.
func (s Series) extremes() (low, high float64) {
	ok := false
	for _, p := range s.Points {
		switch {
		case p.unknown():
		case ok:
			low, high = min(low, p.Value), max(high, p.Value)
		default:
			low, high, ok = p.Value, p.Value, true
		}
	}
	return low, high
}

// stretches returns the runs of known points in the order of time. Of those in each period of the given length it keeps only the first,
// the lowest, the highest and the last, so no peak is lost.
func (s Series) stretches(period time.Duration) [][]Point {
	points := slices.Clone(s.Points)
	slices.SortStableFunc(points, func(a, b Point) int { return cmp.Compare(a.At, b.At) })
	byValue := func(a, b Point) int { return cmp.Compare(a.Value, b.Value) }
	all := [][]Point{nil}
	for len(points) > 0 {
		if points[0].unknown() {
			all, points = append(all, nil), points[1:]
			continue
		}
		n := 1
		for n < len(points) && !points[n].unknown() && points[n].At/period == points[0].At/period {
			n++
		}
		kept := []Point{points[0], slices.MinFunc(points[:n], byValue), slices.MaxFunc(points[:n], byValue), points[n-1]}
		slices.SortStableFunc(kept, func(a, b Point) int { return cmp.Compare(a.At, b.At) })
		all[len(all)-1], points = append(all[len(all)-1], slices.Compact(kept)...), points[n:]
	}
	return slices.DeleteFunc(all, func(stretch []Point) bool { return len(stretch) == 0 })
}

// extent returns the time of the last point or step, and the highest value.
func (t Timeline) extent() (end time.Duration, peak float64) {
	for _, s := range t.Series {
		for _, p := range s.Points {
			end = max(end, p.At)
		}
		_, high := s.extremes()
		peak = max(peak, high)
	}
	for _, s := range t.Steps {
		end = max(end, s.At, s.Until)
	}
	return end, peak
}

// flat reports whether a chart would say nothing: it has no limit, and no line moves by more than an admin client's few connections.
func (t Timeline) flat() bool {
	const few = 3
	return len(t.Limits) == 0 && !slices.ContainsFunc(t.Series, func(s Series) bool {
		low, high := s.extremes()
		return high-low > few || t.Unit != "" && high > low
	})
}

// cleaned is a copy of t without control characters.
func (t Timeline) cleaned() Timeline {
	t.Name, t.Unit, t.Note = Clean(t.Name), Clean(t.Unit), Clean(t.Note)
	t.Series, t.Limits, t.Steps = slices.Clone(t.Series), slices.Clone(t.Limits), slices.Clone(t.Steps)
	for i := range t.Series {
		t.Series[i].Name, t.Series[i].Source = Clean(t.Series[i].Name), Clean(t.Series[i].Source)
	}
	for i := range t.Limits {
		t.Limits[i].Name, t.Limits[i].Scope = Clean(t.Limits[i].Name), Clean(t.Limits[i].Scope)
	}
	for i := range t.Steps {
		t.Steps[i].Name = Clean(t.Steps[i].Name)
	}
	return t
}
