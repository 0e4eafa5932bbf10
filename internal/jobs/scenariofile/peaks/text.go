package peaks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// noBreak is a space at which a line is not wrapped.
const noBreak = "\u00a0"

// Seen is the count for people. That of a rate names its window.
func (p *Peak) Seen() string {
	switch {
	case p.MostSeen == nil:
		return "not measured"
	case p.WindowSeconds > 0:
		return fmt.Sprintf("%s in %d s", humanize.Comma(*p.MostSeen), p.WindowSeconds)
	}
	return humanize.Comma(*p.MostSeen)
}

func (p *Peak) setting() string {
	if p.SetTo == nil {
		return "not set"
	}
	return humanize.Comma(*p.SetTo)
}

// Place names the broker, or for the limit of an address that address and its owner.
func (p *Peak) Place() string {
	var owner string
	switch n := len(p.Groups); {
	case p.Address == "":
		return p.Broker
	case p.Node != "":
		owner = " (node " + p.Node + ")"
	case n == 1:
		owner = " (group " + p.Groups[0] + ")"
	case n > 1:
		owner = fmt.Sprintf(" (%d groups)", n)
	}
	return p.shownAddress() + owner
}

// where is the place and the step of the peak. A limit without connections has none.
func (p *Peak) where() string {
	if p.seen() <= 0 {
		return p.shownAddress()
	}
	step := fmt.Sprintf("%s, step %d", p.Place(), p.Step)
	if p.Action == "" || p.Action == string(topology.ActionConnect) {
		return step
	}
	return step + " (" + p.Action + ")"
}

// Rows returns the table as text. The first row has the headings.
func (t Table) Rows() [][]string {
	rows := [][]string{{"limit", "set to", "most seen", "where"}}
	for _, p := range t {
		rows = append(rows, []string{p.Limit, p.setting(), p.Seen(), p.where()})
	}
	return rows
}

// Text is the table for a terminal: the rows of the limits that are set, and one line for the others.
func (t Table) Text() string {
	var text strings.Builder
	var set Table
	var others []string
	for _, p := range t {
		switch {
		case p.SetTo != nil:
			set = append(set, p)
		case !t.isDetail(p):
			others = append(others, strings.ReplaceAll(p.Limit+" "+p.Seen(), " ", noBreak))
		}
	}
	if len(set) > 0 {
		text.WriteString(layOut(set.Rows()))
	}
	if len(others) > 0 {
		line := "most seen without a limit: " + strings.Join(others, "; ")
		text.WriteString(strings.ReplaceAll(textfmt.Wrap(line, "", "  ", textfmt.TableWidth), noBreak, " ") + "\n")
	}
	return text.String()
}

// layOut returns rows as a table. If that is too wide, each row's last cell gets a line of its own, so that no key or
// address is cut.
func layOut(rows [][]string) string {
	var whole, narrow, text strings.Builder
	textfmt.Columns(&whole, rows, 0)
	isTooWide := func(line string) bool { return textfmt.Width(line) > textfmt.TableWidth }
	if !slices.ContainsFunc(strings.Split(whole.String(), "\n"), isTooWide) {
		return whole.String()
	}
	last := len(rows[0]) - 1
	cells := make([][]string, len(rows))
	for i, row := range rows {
		cells[i] = row[:last]
	}
	textfmt.Columns(&narrow, cells, 0)
	for i, line := range slices.Collect(strings.Lines(narrow.String())) {
		text.WriteString(line)
		if i > 0 {
			text.WriteString(textfmt.Hanging("  ", rows[i][last]))
		}
	}
	return text.String()
}

// isDetail reports whether only the whole table has a row: that of a listener without a limit of its own, unless it counts
// open connections and differs from the broker's.
func (t Table) isDetail(p *Peak) bool {
	if p.SetTo != nil || !p.isOfListener() {
		return false
	}
	repeats := func(other *Peak) bool { return other.Limit == kafkalimits.MaxConnections && other.seen() == p.seen() }
	return p.WindowSeconds > 0 || slices.ContainsFunc(t, repeats)
}

// Note says how to read the numbers of the table.
func (t Table) Note() string {
	note := "The most seen are lower bounds, not safe values: samples miss the peak while clients reconnect."
	if slices.ContainsFunc(t, (*Peak).exceedsSlots) {
		note += " Connections that wait for a slot count too, so a count can be above its limit."
	}
	if slices.ContainsFunc(t, func(p *Peak) bool { return p.WindowSeconds > 0 && p.SetTo != nil }) {
		note += " A rate admits its value times the seconds of its window."
	}
	if slices.ContainsFunc(t, func(p *Peak) bool { return p.Source == SocketTable }) {
		note += " Without eBPF, the count of a rate lacks short connections."
	}
	return note
}

// Compare returns a row for each limit, with its name and a cell for each of the tables.
func Compare(tables []Table) [][]string {
	var limits Table
	for _, t := range tables {
		limits = append(limits, slices.DeleteFunc(slices.Clone(t), t.isDetail)...)
	}
	slices.SortFunc(limits, compareLimits)
	limits = slices.CompactFunc(limits, func(a, b *Peak) bool { return compareLimits(a, b) == 0 })
	var rows [][]string
	for _, limit := range limits {
		name := limit.Limit
		if limit.overridden() != "" {
			name = "override " + limit.shownAddress()
		}
		row := []string{name}
		for _, t := range tables {
			row = append(row, t.cell(limit))
		}
		rows = append(rows, row)
	}
	return rows
}

// cell has the counts against each value of a limit.
func (t Table) cell(limit *Peak) string {
	var parts []string
	for _, p := range t {
		if compareLimits(p, limit) == 0 {
			parts = append(parts, fmt.Sprintf("%s (%s)", p.Seen(), p.setting()))
		}
	}
	if len(parts) == 0 {
		return "-"
	}
	return strings.Join(parts, ", ")
}

func (p *Peak) shownAddress() string { return textfmt.Printable(textfmt.ShortAddress(p.Address)) }
