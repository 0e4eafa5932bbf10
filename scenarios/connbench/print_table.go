package connbench

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// unknown stands for a value that is not known.
const unknown = "-"

// Table is the steps as text, a column for each, a row for each figure that any of them has; the first row is the heading.
func (r *Result) Table() [][]string {
	var rows [][]string
	fields := stepFields()
	for k := range fields {
		row, known := []string{fields[k].name}, false
		for i := range r.Steps {
			text := fields[k].text(&r.Steps[i])
			row, known = append(row, text), known || text != unknown
		}
		if known {
			rows = append(rows, row)
		}
	}
	if len(rows) > 0 {
		rows[0][0] = strings.ToUpper(rows[0][0])
	}
	return rows
}

// field is a figure of a step. value is NaN where it is not known.
type field struct {
	id    string // in comparisons and tolerances
	name  string
	unit  string
	value func(*Step) float64
	print func(float64) string
	p99   func(*Step) float64 // of a latency, whose value is the p50
}

func (f *field) text(s *Step) string {
	v := f.value(s)
	if math.IsNaN(v) {
		return unknown
	}
	text := f.print(v)
	if f.p99 != nil {
		text += " / " + f.print(f.p99(s))
	}
	return text
}

func stepFields() []field {
	whole := func(v float64) string { return number(int(math.Round(v))) }
	micros := func(v float64) string { return report.Micros(int64(math.Round(v))) }
	latency := func(of func(*Step) *report.Latency) (p50, p99 func(*Step) float64) {
		percentile := func(pick func(*report.Latency) int64) func(*Step) float64 {
			return func(s *Step) float64 {
				if l := of(s); l != nil && l.Count > 0 {
					return float64(pick(l))
				}
				return math.NaN()
			}
		}
		return percentile(func(l *report.Latency) int64 { return l.P50 }), percentile(func(l *report.Latency) int64 { return l.P99 })
	}
	connect, connect99 := latency(func(s *Step) *report.Latency { return &s.Connect })
	tls, tls99 := latency(func(s *Step) *report.Latency { return s.TLS })
	sasl, sasl99 := latency(func(s *Step) *report.Latency { return s.SASL })
	first, first99 := latency(func(s *Step) *report.Latency { return &s.First })
	return append([]field{
		{id: "connected", name: "connections", value: func(s *Step) float64 { return float64(s.Connections) }, print: whole},
		{id: "unconnected", name: "unconnected", value: func(s *Step) float64 {
			if s.Failed == 0 {
				return math.NaN()
			}
			return float64(s.Failed)
		}, print: whole},
		{id: "rate", name: "connections/s", value: func(s *Step) float64 { return s.PerSecond }, print: whole},
		{id: "connect", name: "connect p50 / p99", unit: "µs", value: connect, print: micros, p99: connect99},
		{id: "handshake", name: "tls handshake p50 / p99", unit: "µs", value: tls, print: micros, p99: tls99},
		{id: "sasl", name: "sasl exchange p50 / p99", unit: "µs", value: sasl, print: micros, p99: sasl99},
		{id: "response", name: "first response p50 / p99", unit: "µs", value: first, print: micros, p99: first99},
		{id: "broker.cpu", name: "target cpu per connection", unit: "µs", value: func(s *Step) float64 {
			if s.CPU == nil || s.CPU.TargetMicros == 0 {
				return math.NaN()
			}
			return s.CPU.TargetMicros
		}, print: micros},
		{id: "client.cpu", name: "client cpu per connection", unit: "µs", value: func(s *Step) float64 {
			if s.CPU == nil || s.CPU.ClientMicros == 0 {
				return math.NaN()
			}
			return s.CPU.ClientMicros
		}, print: micros},
		{id: "broker.rss", name: "target memory, idle", unit: "B", value: func(s *Step) float64 {
			switch {
			case s.Settled != nil:
				return float64(s.Settled.Resident)
			case s.Storm != nil:
				return float64(s.Storm.Resident)
			}
			return math.NaN()
		}, print: FormatSize},
		{id: "bytes.storm", name: "bytes per connection, storm", unit: "B", value: pointed(func(s *Step) *float64 { return s.StormBytes }), print: whole},
		{id: "bytes.idle", name: "bytes per connection, idle", unit: "B", value: pointed(func(s *Step) *float64 { return s.SettledBytes }), print: whole},
		{id: "bytes.heap", name: "live heap per connection", unit: "B", value: pointed(func(s *Step) *float64 { return s.HeapBytes }), print: whole},
		{id: "bytes.kernel", name: "kernel bytes per connection", unit: "B", value: pointed(func(s *Step) *float64 { return s.KernelBytes }), print: whole},
		{id: "overflows", name: "accept queue overflows", value: func(s *Step) float64 {
			if s.Overflows == nil {
				return math.NaN()
			}
			return float64(*s.Overflows)
		}, print: whole},
		{id: "list", name: "list of all connections", unit: "µs", value: func(s *Step) float64 {
			if s.Listing == nil {
				return math.NaN()
			}
			return s.Listing.Seconds * 1e6
		}, print: micros},
	}, requestFields(whole, micros)...)
}

func pointed(of func(*Step) *float64) func(*Step) float64 {
	return func(s *Step) float64 {
		if p := of(s); p != nil {
			return *p
		}
		return math.NaN()
	}
}

// FormatSize prints bytes in the unit that fits.
func FormatSize(bytes float64) string {
	for _, u := range []struct {
		size float64
		name string
	}{{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}} {
		if math.Abs(bytes) >= u.size {
			return strconv.FormatFloat(bytes/u.size, 'f', 1, 64) + " " + u.name
		}
	}
	return strconv.FormatFloat(bytes, 'f', 0, 64) + " B"
}

// Processes names the processes whose memory and CPU time were measured.
func (t *TargetInfo) Processes() string {
	all := make([]string, len(t.PIDs))
	for i, pid := range t.PIDs {
		all[i] = fmt.Sprintf("process %d (%s)", pid, t.Programs[i])
	}
	return strings.Join(all, "; ")
}

// Describe says in lines what was measured and with which load.
func (r *Result) Describe() []string {
	t := &r.Target
	what := strings.Join(t.Servers, ", ") + ", " + t.Protocol
	if t.Product != "" {
		what = t.Product + " at " + what
	}
	if t.MutualTLS {
		what += " with client certificates"
	}
	if t.Mechanism != "" {
		what += " (" + t.Mechanism + ")"
	}
	if len(t.Listeners) > 0 {
		what += ", listener " + strings.Join(t.Listeners, ", ")
	}
	if len(t.PIDs) > 0 {
		what += "; " + t.Processes()
	}
	if t.MaxHeap > 0 {
		what += "; heap " + exactSize(t.MaxHeap)
	}
	lines := []string{"target: " + what}
	if text := t.jvmText(); text != "" {
		lines = append(lines, "jvm: "+textfmt.Printable(text))
	}
	if text := t.configsText(); text != "" {
		lines = append(lines, "configs: "+textfmt.Printable(text))
	}
	lines = append(lines, "load: "+r.Load.text())
	for _, p := range t.Proxies {
		lines = append(lines, fmt.Sprintf("proxy: %s (%s) takes the TCP connects; limits, memory and CPU time are those of %s",
			p.Name, p.Addr, p.Broker))
	}
	if text := r.TLSText(); text != "" {
		lines = append(lines, "tls: "+text)
	}
	return append(lines, r.describeWorkers()...)
}

func (l *Load) text() string {
	pace := "as fast as possible"
	if l.Rate > 0 {
		pace = strconv.FormatFloat(l.Rate, 'f', -1, 64) + " per second"
	}
	process := "client process"
	if l.Remote {
		process = "fleet worker"
	}
	text := fmt.Sprintf("%s, at most %d connecting at a time, %g s timeout, %s", pace, l.Parallel, l.TimeoutSecs, english.Plural(l.Processes, process, ""))
	if l.Behaviour != "" {
		text += ", behaviour " + textfmt.Printable(l.Behaviour)
	}
	if l.EverySecs > 0 {
		text += fmt.Sprintf(" every %g s", l.EverySecs)
	}
	return text
}

// limits are those that are set, as text.
func (r *Result) limits() string {
	var all []string
	for _, l := range r.shownLimits() {
		text := l.setting()
		if l.Target != "" {
			text += " at " + l.Target
		}
		all = append(all, text)
	}
	return cmp.Or(strings.Join(all, ", "), "none is set")
}

// Findings are what is to be said below the table, a line each.
func (r *Result) Findings() []string {
	var lines []string
	told := false
	for _, text := range r.Unknown {
		told = told || strings.HasPrefix(text, "limits:")
	}
	if !told {
		lines = append(lines, "limits of the target: "+r.limits())
	}
	if r.Target.Protected {
		lines = append(lines, "this is the inter-broker listener, which is exempt from the broker-wide "+MaxConnections+" and "+MaxSSLConnections,
			"it has its own "+MaxConnections+", which by default has the broker-wide value",
			"beyond "+MaxConnections+", the broker closes connections of its other listeners")
	}
	if a := r.AtLimit; a != nil {
		lines = append(lines, a.findings()...)
	}
	if r.After != nil && r.Baseline != nil {
		lines = append(lines, fmt.Sprintf("memory with all connections closed: %s (before the first step: %s)",
			FormatSize(float64(r.After.Resident)), FormatSize(float64(r.Baseline.Resident))))
	}
	for _, text := range r.Unknown {
		lines = append(lines, "unknown: "+text)
	}
	lines = append(lines, r.Verdict.LogLines()...)
	return append(lines, "verdict: "+r.Verdict.Text)
}

func (a *AtLimit) findings() []string {
	var lines []string
	if l := a.Admission; l != nil {
		lines = append(lines, fmt.Sprintf("at the limit: from a freed slot to a waiting client's first response: p50 %s, max %s (%d samples)",
			report.Micros(l.P50), report.Micros(l.Max), l.Count))
	}
	if a.NotSeen > 0 {
		lines = append(lines, fmt.Sprintf("at the limit: %d slots were freed, and none of the %d waiting clients was admitted within %v", a.NotSeen, a.Waiting, admissionTimeout))
	}
	if a.During.Count > 0 {
		lines = append(lines, fmt.Sprintf("connected clients: request latency p50 %s, p99 %s; before the first step p50 %s, p99 %s; %d disconnected",
			report.Micros(a.During.P50), report.Micros(a.During.P99), report.Micros(a.Before.P50), report.Micros(a.Before.P99), a.Lost))
	}
	if r := a.Rate; r != nil {
		lines = append(lines, fmt.Sprintf("rate %s: %d connections in %d s, Kafka's rule gives %d (%+.1f %%); first second %d (rule: %d)",
			r.Limit.Key, r.Sum, r.Seconds, r.SumPredicted, 100*r.Deviation, r.Admitted[0], r.Predicted[0]))
	}
	return lines
}
