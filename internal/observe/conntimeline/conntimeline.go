// Package conntimeline records a lab's connection counts and limits over time, as a report's timeline.
//
// A [Recorder] is given samples and config changes while a spec runs, and makes the timeline at its end. It reads nothing itself, and
// never records a missing count as 0.
package conntimeline

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Recorder collects the brokers' and the kernel's counts, summed over the brokers. Safe for concurrent use.
type Recorder struct {
	began   time.Time
	brokers []*topology.Node

	mu      sync.Mutex // guards what follows
	samples []sample
	source  string // of the kernel's counts
	changes []change
	stopped map[string]bool // by broker
}

// Sample is the counts at one time.
type Sample struct {
	// Listeners has the brokers' counts by the listener's name. It is nil if they are not known.
	Listeners map[string]int64
	// Kernel is nil if it is not known.
	Kernel *int64
	// KernelSource says how the kernel counted, or why it did not.
	KernelSource string
}

type sample struct {
	Sample
	at time.Duration
}

// New begins a timeline. The brokers' configs have the limits that apply at first; they must not change.
func New(brokers []*topology.Node) *Recorder {
	return &Recorder{began: time.Now(), brokers: brokers, stopped: map[string]bool{}}
}

// At is a time's place in the timeline.
func (r *Recorder) At(t time.Time) time.Duration { return max(t.Sub(r.began), 0) }

// Add records counts that were just read.
func (r *Recorder) Add(s Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, sample{s, time.Since(r.began)})
	if s.KernelSource != "" && !strings.Contains(r.source, "lower bound") && (s.Kernel != nil || r.source == "") { // the weakest claim stays
		r.source = s.KernelSource
	}
}

// Timeline returns the clients' series, then the brokers' and the kernel's counts, with the limits. brokerSource names the source of
// the brokers' counts. Lines have a gap where samples are more than silence apart.
func (r *Recorder) Timeline(name, brokerSource string, silence time.Duration, clients ...report.Series) report.Timeline {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := report.Timeline{Name: name, Series: slices.Clone(clients)}
	for i := range t.Series {
		t.Series[i].Role = report.RoleClients
	}
	kernel := report.Series{Name: "kernel", Source: r.source, Role: report.RoleKernel}
	for _, s := range r.samples {
		p := report.Point{At: s.at, Unknown: s.Kernel == nil}
		if s.Kernel != nil {
			p.Value = float64(*s.Kernel)
		}
		kernel.Points = append(kernel.Points, p)
	}
	broker := r.brokerSeries("broker", func(string) bool { return true })
	broker.Source = brokerSource
	t.Series = append(t.Series, broker, kernel)
	notes := []string{"Counts are samples; in a gap they are unknown. " +
		"Limits apply to the broker's count. The kernel also counts waiting connections, so it may be above a limit."}
	for _, key := range r.keys() {
		limits, note := r.limits(key)
		limited := r.limited(key)
		if limited.Name != "" && slices.Equal(limited.Points, broker.Points) {
			limited = broker
		}
		if limited.Scope != "" && len(limits) > 0 {
			t.Series = append(t.Series, limited)
		}
		for i := range limits {
			limits[i].Series = limited.Name
		}
		t.Limits, notes = append(t.Limits, limits...), append(notes, note...)
	}
	for i := range t.Series {
		t.Series[i].Points = WithGaps(t.Series[i].Points, silence)
	}
	t.Note = strings.Join(notes, " ")
	return t
}

func (r *Recorder) brokerSeries(name string, counts func(listener string) bool) report.Series {
	series := report.Series{Name: name, Role: report.RoleBroker}
	for _, s := range r.samples {
		p := report.Point{At: s.at, Unknown: s.Listeners == nil}
		for listener, n := range s.Listeners {
			if counts(listener) {
				p.Value += float64(n)
			}
		}
		series.Points = append(series.Points, p)
	}
	return series
}

// WithGaps returns points with a gap wherever two are more than silence apart.
func WithGaps(points []report.Point, silence time.Duration) []report.Point {
	all := make([]report.Point, 0, len(points))
	for i, p := range points {
		if i > 0 && p.At-points[i-1].At > silence {
			all = append(all, report.Point{At: (p.At + points[i-1].At) / 2, Unknown: true})
		}
		all = append(all, p)
	}
	return all
}
