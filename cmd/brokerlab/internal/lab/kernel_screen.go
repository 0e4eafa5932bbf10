//go:build linux

package lab

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// drawCounts shows one sample in a terminal. A single broker gets the tables of "kernel show". Several brokers would
// not fit that way, so they share one shorter table, in which listeners with waiting clients come first.
func drawCounts(w *cli.Watcher, counts []KernelCounts, maxPrefixes int) error {
	var text strings.Builder
	var err error
	if len(counts) == 1 {
		err = printCounts(&text, counts, maxPrefixes)
	} else {
		err = writeSharedTable(&text, counts)
	}
	if err != nil {
		return err
	}
	return w.Draw(text.String())
}

func writeSharedTable(text *strings.Builder, counts []KernelCounts) error {
	notes := map[string][]string{} // the nodes that each applies to
	var queued, others [][]string
	header := [][]string{{"NODE", "LISTENER", "TOTAL", "TLS", "PLAINTEXT", "SERVED", "MOST SERVED", "QUEUE", "BACKLOG", "OVERFLOWS"}}
	for i := range counts {
		c := &counts[i]
		node, n := c.Name, newCountFormatter(&c.Report)
		if c.Node != nil {
			node = cmp.Or(node, strconv.Itoa(int(*c.Node)))
		}
		notes[sourceLine(c)] = append(notes[sourceLine(c)], node)
		for what, lost := range c.Report.Lost {
			note := fmt.Sprintf("lost: %d %s", lost, what)
			notes[note] = append(notes[note], node)
		}
		var closed []string
		for j := range c.Report.Ports {
			p := &c.Report.Ports[j]
			row := []string{
				node, textfmt.Printable(listenerName(p)), n.count(p.Established), n.bpfCount(p.TLS), n.bpfCount(p.Plaintext), n.bpfCount(p.Served), n.bpfCount(p.ServedMax),
				n.exactCount(p.AcceptQueue), n.exactCount(p.Backlog), textfmt.AtMost(n.exactCount(p.Overflows)),
			}
			if !c.listens(p) {
				row = append(row[:slices.Index(header[0], "QUEUE")], textfmt.Unknown, "closed", textfmt.Unknown)
				closed = append(closed, strconv.Itoa(int(p.Port)))
			}
			if p.AcceptQueue > 0 {
				queued = append(queued, row)
			} else {
				others = append(others, row)
			}
		}
		if len(closed) > 0 {
			note := "nothing listens on port " + strings.Join(closed, ", ")
			notes[note] = append(notes[note], node)
		}
	}
	for _, note := range slices.Sorted(maps.Keys(notes)) {
		text.WriteString(textfmt.Fold(strings.Join(notes[note], ", ")+": "+note, textfmt.HelpWidth) + "\n")
	}
	text.WriteByte('\n')
	return textfmt.PrintTable(text, slices.Concat(header, queued, others), 0, 1)
}
