//go:build linux

package lab

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/history"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// filterAndGroup modifies counts in place. If --listener is given, it removes the other listeners. It then fills in
// Prefixes, the connection counts per source prefix.
func (o *kernelOptions) filterAndGroup(counts []KernelCounts) {
	for i := range counts {
		r := &counts[i].Report
		if o.listener != "" {
			r.Ports = slices.DeleteFunc(r.Ports, func(p broker.KernelPort) bool { return !strings.EqualFold(p.Listener, o.listener) })
		}
		counts[i].Prefixes = countByPrefix(r.Ports)
	}
}

// countByPrefix sums the connections of each listener by source prefix. The largest count comes first.
func countByPrefix(ports []broker.KernelPort) []prefixCount {
	sums := []prefixCount{}
	for i := range ports {
		byPrefix := map[netip.Prefix]int64{}
		for _, s := range ports[i].Sources {
			bits := history.PrefixBits6
			if s.Addr.Unmap().Is4() {
				bits = history.PrefixBits4
			}
			if p, err := s.Addr.Unmap().WithZone("").Prefix(bits); err == nil {
				byPrefix[p] += s.Count
			}
		}
		for p, n := range byPrefix {
			sums = append(sums, prefixCount{ports[i].Port, p, n, ports[i].Address})
		}
	}
	slices.SortFunc(sums, func(a, b prefixCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), a.Prefix.Addr().Compare(b.Prefix.Addr()), cmp.Compare(a.Port, b.Port), a.Address.Compare(b.Address))
	})
	return sums
}

// printSample prints one sample of "kernel watch": as a JSON line, as a redrawn screen on a terminal, or else as lines
// of key=value pairs.
func (o *kernelOptions) printSample(w *cli.Watcher, counts []KernelCounts, queryErr error) error {
	env := w.Env
	switch {
	case o.format == cli.FormatJSON:
		return json.NewEncoder(env.Stdout).Encode(appendFailedBrokers(counts, queryErr))
	case cli.IsTerminal(env.Stdout):
		return drawCounts(w, counts, o.sources)
	}
	return printLines(env.Stdout, counts)
}

// failedSampleJSON returns the JSON document for a sample to which no broker responded.
func failedSampleJSON(queryErr error) any {
	if target.IsTotalFailure(queryErr) {
		return []KernelCounts{{Time: time.Now(), Error: queryErr.Error()}}
	}
	return appendFailedBrokers(nil, queryErr)
}

// sourceLine describes how the counts were obtained and how exact they are.
func sourceLine(c *KernelCounts) string {
	var text string
	r := &c.Report
	switch r.Mode {
	case broker.KernelModeFull:
		text = "counted in the kernel by BPF programs"
	case broker.KernelModeSockDiag:
		text = "polled from the kernel's socket table"
	default:
		text = "not counted"
	}
	text += ": " + r.Exactness
	if c.StartUpGap != nil {
		text += fmt.Sprintf(", start-up gap %d", *c.StartUpGap)
	}
	if r.Why != "" {
		text += " (" + r.Why + ")"
	}
	return text
}

// countFormatter formats counts according to the accounting mode and the exactness of a report. Its methods return a
// dash for a count that the mode does not provide.
type countFormatter struct {
	mode       string
	lowerBound bool
}

func newCountFormatter(r *broker.KernelReport) countFormatter {
	return countFormatter{mode: r.Mode, lowerBound: r.Exactness == broker.KernelLowerBound}
}

// count formats a count that both BPF and polling provide. It marks a lower bound with ≥.
func (f countFormatter) count(n int64) string {
	if f.mode == broker.KernelModeOff {
		return "-"
	}
	if f.lowerBound {
		return "≥" + strconv.FormatInt(n, 10)
	}
	return strconv.FormatInt(n, 10)
}

// bpfCount formats a count that only the BPF programs provide.
func (f countFormatter) bpfCount(n int64) string {
	if f.mode != broker.KernelModeFull {
		return "-"
	}
	return f.count(n)
}

// exactCount formats a count that the kernel maintains itself, and that is therefore never marked as a lower bound.
func (f countFormatter) exactCount(n int64) string {
	if f.mode == broker.KernelModeOff {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

// printCounts writes the tables of "kernel show" for each source of counts. maxPrefixes limits the number of source
// prefixes that are listed; 0 lists all.
func printCounts(w io.Writer, counts []KernelCounts, maxPrefixes int) error {
	var text strings.Builder
	for i := range counts {
		if i > 0 {
			text.WriteByte('\n')
		}
		c := &counts[i]
		source := sourceLine(c)
		if c.Node != nil {
			source = fmt.Sprintf("broker %d: %s", *c.Node, source)
		}
		if c.Name != "" {
			source = fmt.Sprintf("node %s: %s", c.Name, source)
		}
		text.WriteString(textfmt.Fold(source, textfmt.HelpWidth) + "\n")
		writePorts(&text, &c.Report)
		addListeners(&text, c)
		writePrefixes(&text, c, maxPrefixes)
		for _, cause := range slices.Sorted(maps.Keys(c.Report.Lost)) {
			fmt.Fprintf(&text, "lost: %d %s\n", c.Report.Lost[cause], cause)
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// mostElsewhere is how many listeners of other network namespaces are printed one by one.
const mostElsewhere = 3

// listens reports whether a socket listens on p. A broker that answers reports only its own listeners.
func (c *KernelCounts) listens(p *broker.KernelPort) bool {
	return p.Backlog > 0 || p.Listening > 0 || c.Node != nil
}

// addListeners names the ports where nobody listens, and the listeners that are not counted.
func addListeners(text *strings.Builder, c *KernelCounts) {
	for i := range c.Report.Ports {
		p := &c.Report.Ports[i]
		switch {
		case c.listens(p):
		case p.Address.IsValid():
			fmt.Fprintf(text, "nothing listens on %s in this network namespace\n", netip.AddrPortFrom(p.Address, p.Port))
		default:
			fmt.Fprintf(text, "nothing listens on port %d in this network namespace\n", p.Port)
		}
	}
	for _, e := range c.Elsewhere[:min(len(c.Elsewhere), mostElsewhere)] {
		fmt.Fprintf(text, "not counted: port %d in the network namespace of --pid %d (%q)\n", e.Port, e.PID, e.Command)
	}
	if rest := len(c.Elsewhere) - mostElsewhere; rest > 0 {
		fmt.Fprintf(text, "… and %d more in other network namespaces (--format json prints all)\n", rest)
	}
}

// listenerName is a listener's name, or else its address, or a dash for a whole port.
func listenerName(p *broker.KernelPort) string {
	if p.Listener == "" && p.Address.IsValid() {
		return p.Address.String()
	}
	return cmp.Or(p.Listener, "-")
}

// portOf is a prefix's port, with the listener's address where the port has several rows.
func portOf(p prefixCount, rows []broker.KernelPort) string {
	if p.Address.IsValid() && slices.ContainsFunc(rows, func(r broker.KernelPort) bool { return r.Port == p.Port && r.Address != p.Address }) {
		return netip.AddrPortFrom(p.Address, p.Port).String()
	}
	return strconv.Itoa(int(p.Port))
}

// writePorts writes two tables: the current connections of each port, and its traffic and accept queue. One table would
// be wider than a terminal.
func writePorts(text *strings.Builder, r *broker.KernelReport) {
	current := [][]string{{"LISTENER", "PORT", "TOTAL", "TLS", "PLAINTEXT", "UNDECIDED", "UNKNOWN", "SERVED", "MOST SERVED"}}
	traffic := [][]string{{"LISTENER", "PORT", "OPENED", "CLOSED", "BYTES IN", "BYTES OUT", "CLOSING", "QUEUE", "BACKLOG", "OVERFLOWS"}}
	format := newCountFormatter(r)
	var totalBytesIn, totalBytesOut uint64
	for i := range r.Ports {
		p := &r.Ports[i]
		totalBytesIn += p.BytesIn
		totalBytesOut += p.BytesOut
		name, port := listenerName(p), strconv.Itoa(int(p.Port))
		current = append(current, []string{
			name, port, format.count(p.Established), format.bpfCount(p.TLS), format.bpfCount(p.Plaintext), format.bpfCount(p.Undecided), format.bpfCount(p.Unknown),
			format.bpfCount(p.Served), format.bpfCount(p.ServedMax),
		})
		traffic = append(traffic, []string{
			name, port, format.count(int64(p.Opened)), format.count(int64(p.Closed)), format.count(int64(p.BytesIn)), format.count(int64(p.BytesOut)),
			format.exactCount(p.Closing), format.exactCount(p.AcceptQueue), format.exactCount(p.Backlog), format.exactCount(p.Overflows),
		})
	}
	if len(r.Ports) > 1 {
		total := &r.Group
		current = append(current, []string{
			"all", "", format.count(total.Established), format.bpfCount(total.TLS), format.bpfCount(total.Plaintext), format.bpfCount(total.Undecided), format.bpfCount(total.Unknown),
			format.bpfCount(total.Served), format.bpfCount(total.ServedMax),
		})
		traffic = append(traffic, []string{"all", "", format.count(int64(total.Opened)), format.count(int64(total.Closed)), format.count(int64(totalBytesIn)), format.count(int64(totalBytesOut)), "", "", "", ""})
	}
	textfmt.Columns(text, current, textfmt.AlignRight)
	text.WriteByte('\n')
	textfmt.Columns(text, traffic, textfmt.AlignRight)
}

// writePrefixes writes the table of connections per source prefix, with at most maxPrefixes rows; 0 means no limit.
func writePrefixes(text *strings.Builder, c *KernelCounts, maxPrefixes int) {
	if len(c.Prefixes) == 0 {
		return
	}
	format := newCountFormatter(&c.Report)
	shown := c.Prefixes
	if maxPrefixes > 0 && len(shown) > maxPrefixes {
		shown = shown[:maxPrefixes]
	}
	rows := [][]string{{"SOURCE", "PORT", "CONNECTIONS"}}
	for _, p := range shown {
		rows = append(rows, []string{p.Prefix.String(), portOf(p, c.Report.Ports), format.count(p.Count)})
	}
	text.WriteByte('\n')
	textfmt.Columns(text, rows, 0)
	if omitted := len(c.Prefixes) - len(shown); omitted > 0 {
		fmt.Fprintf(text, "… and %d more prefixes (--sources 0 prints all)\n", omitted)
	}
}

// printLines prints a line of key=value pairs for each listener.
func printLines(w io.Writer, counts []KernelCounts) error {
	var text strings.Builder
	for i := range counts {
		c := &counts[i]
		format := newCountFormatter(&c.Report)
		for j := range c.Report.Ports {
			p := &c.Report.Ports[j]
			text.WriteString("time=" + c.Time.UTC().Format(time.RFC3339))
			if c.Node != nil {
				fmt.Fprintf(&text, " node=%d", *c.Node)
			}
			if c.Name != "" {
				fmt.Fprintf(&text, " node=%s", c.Name)
			}
			fmt.Fprintf(&text, " listener=%s port=%d total=%s tls=%s plaintext=%s undecided=%s unknown=%s served=%s most_served=%s "+
				"opened=%s closed=%s queue=%s overflows=%s sources=%d source=%s exactness=%q\n",
				listenerName(p), p.Port, format.count(p.Established), format.bpfCount(p.TLS), format.bpfCount(p.Plaintext), format.bpfCount(p.Undecided),
				format.bpfCount(p.Unknown), format.bpfCount(p.Served), format.bpfCount(p.ServedMax), format.count(int64(p.Opened)), format.count(int64(p.Closed)),
				format.exactCount(p.AcceptQueue), format.exactCount(p.Overflows), len(p.Sources), c.Report.Mode, c.Report.Exactness)
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}
