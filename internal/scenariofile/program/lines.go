package program

import (
	"bytes"
	"fmt"
	"regexp"

	"github.com/brokerlab/brokerlab/internal/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// longestLine is the most of a line that the conditions on new lines can search.
const longestLine = 1 << 20

// newLines matches the lines that a program begins to print during a step. Its log's mutex guards it.
type newLines struct {
	first    map[*regexp.Regexp]*string // the first line that matches, by pattern; nil until then
	count    int                        // of the lines that have ended
	tooLong  bool                       // one of them could not be searched
	partial  []byte                     // the line that has not ended
	earlier  bool                       // it began before the step
	printing bool                       // the program has printed something, in any step
}

// watch begins a step with these patterns.
func (n *newLines) watch(patterns []*regexp.Regexp) {
	*n = newLines{first: map[*regexp.Regexp]*string{}, earlier: n.earlier || len(n.partial) > 0, printing: n.printing}
	for _, pattern := range patterns {
		n.first[pattern] = nil
	}
}

func (n *newLines) write(text []byte) {
	n.printing = true
	for part := range bytes.Lines(text) {
		room := longestLine - len(n.partial)
		n.tooLong = n.tooLong || len(part) > room
		n.partial = append(n.partial, part[:min(len(part), room)]...)
		if !bytes.HasSuffix(part, []byte{'\n'}) {
			continue
		}
		if !n.earlier {
			n.count++
			n.match(n.partial)
		}
		n.partial = n.partial[:0]
		n.earlier = false
	}
}

func (n *newLines) match(line []byte) {
	line = bytes.TrimRight(line, "\r\n")
	for pattern, found := range n.first {
		if found == nil && pattern.Match(line) {
			n.first[pattern] = new(fmt.Sprintf("%.200s", line))
		}
	}
}

// matchOf returns the first new line that matches, or nil. With unended, a line that has no line break yet counts too.
func (n *newLines) matchOf(pattern *regexp.Regexp, unended bool) *string {
	if n.first[pattern] == nil && unended && !n.earlier && len(n.partial) > 0 && pattern.Match(n.partial) {
		return new(fmt.Sprintf("%.200s", n.partial))
	}
	return n.first[pattern]
}

// patternsOf returns the patterns of a step's conditions on a program's output.
func patternsOf(s *plan.Step, program string) []*regexp.Regexp {
	var all []*regexp.Regexp
	for _, checks := range [][]topology.Check{s.Until, s.Assert} {
		for i := range checks {
			if checks[i].Line != nil && checks[i].Prefix == program {
				all = append(all, checks[i].Line)
			}
		}
	}
	return all
}

// BeginStep makes the lines that the program prints from now on the new ones.
func (p *Program) BeginStep(s *plan.Step) {
	defer p.captured.hold()()
	p.captured.lines.watch(patternsOf(s, p.Name))
	p.endedEarlier = p.HasEnded()
}

// CheckOutput judges a condition on the new lines of the program's output.
func (p *Program) CheckOutput(kind string, c *topology.Check) verdict.CheckResult {
	ended := p.HasEnded()
	defer p.captured.hold()()
	lines := &p.captured.lines
	forbidden := c.HoldsAtZero()
	r := verdict.CheckResult{
		Kind: kind, Line: c.At.Line, Column: c.At.Column, Metric: c.Prefix + "." + c.Metric.Name, Expected: shortPattern(c.Line.String()),
		Observed: "no such line", Outcome: verdict.Failed, Note: fmt.Sprintf("%d new lines of the %s", lines.count, p.Title),
	}
	line := lines.matchOf(c.Line, forbidden || ended)
	if (line == nil) == forbidden {
		r.Outcome = verdict.Passed
	}
	if line != nil {
		r.Observed = "a line"
		r.Note = report.Clean(*line)
		return r
	}
	if why := p.whyOutputIsUnknown(forbidden); why != "" {
		r.Outcome = verdict.Inconclusive
		r.Observed = ""
		r.Note = why
	}
	return r
}

// whyOutputIsUnknown returns why the lack of a matching line decides nothing, or "".
func (p *Program) whyOutputIsUnknown(forbidden bool) string {
	lines := &p.captured.lines
	switch {
	case lines.tooLong:
		return fmt.Sprintf("the %s printed a line of more than 1 MiB, which could not be searched", p.Title)
	case forbidden && p.endedEarlier:
		return fmt.Sprintf("the %s had ended before this step", p.Title)
	case forbidden && !lines.printing && !p.HasEnded():
		return fmt.Sprintf("the %s has printed nothing so far, and may buffer its output: have it print a line at its start, "+
			"and flush each one, as python3 -u does", p.Title)
	}
	return ""
}
