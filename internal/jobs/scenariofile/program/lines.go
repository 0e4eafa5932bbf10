package program

import (
	"bytes"
	"fmt"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// longestLine is the most of a line that the conditions on new lines can search.
const longestLine = 1 << 20

// newLines matches the lines that a program prints during a step. Its log's mutex guards it.
type newLines struct {
	first   map[*topology.Check]*string // the first line that matches, by condition; nil until then
	count   int                         // of the lines that have ended
	tooLong bool                        // one of them could not be searched
	partial []byte                      // the line that has not ended
	earlier bool                        // it began before the step
}

// watch begins a step with these conditions.
func (n *newLines) watch(checks []*topology.Check) {
	*n = newLines{first: map[*topology.Check]*string{}, partial: n.partial, earlier: len(n.partial) > 0}
	for _, c := range checks {
		n.first[c] = nil
	}
}

func (n *newLines) write(text []byte) {
	for part := range bytes.Lines(text) {
		room := longestLine - len(n.partial)
		n.tooLong = n.tooLong || len(part) > room
		n.partial = append(n.partial, part[:min(len(part), room)]...)
		if !bytes.HasSuffix(part, []byte{'\n'}) {
			continue
		}
		n.count++
		for c := range n.first {
			n.first[c] = n.matchOf(c, true)
		}
		n.partial = n.partial[:0]
		n.earlier = false
	}
}

// matchOf returns the first new line that matches, or nil. With current, the line that is being printed counts too. One that began in an
// earlier step can be a forbidden line, but not the one that a step waits for.
func (n *newLines) matchOf(c *topology.Check, current bool) *string {
	isNew := !n.earlier || isForbidden(c)
	counts := current && isNew && len(n.partial) > 0
	if n.first[c] != nil || !counts {
		return n.first[c]
	}
	if line := bytes.TrimRight(n.partial, "\r\n"); c.Line.Match(line) {
		return new(fmt.Sprintf("%.200s", line))
	}
	return nil
}

// isForbidden reports whether a condition is never-prints.
func isForbidden(c *topology.Check) bool { return c.HoldsAtZero() }

// checksOf returns those of a step's conditions that are about the program's output.
func (p *Program) checksOf(s *plan.Step) []*topology.Check {
	var all []*topology.Check
	for _, checks := range [][]topology.Check{s.Until, s.Assert} {
		for i := range checks {
			if checks[i].Line != nil && checks[i].Prefix == p.Name {
				all = append(all, &checks[i])
			}
		}
	}
	return all
}

// EndStep judges the conditions of a step's assert on the program's output once more, into results. In the same instant the lines become
// those of the next step, which may be nil, so none is lost between the two.
func (p *Program) EndStep(s, next *plan.Step, results []verdict.CheckResult) {
	ended := p.HasEnded()
	defer p.captured.hold()()
	for i := range s.Assert {
		if c := &s.Assert[i]; c.Line != nil && c.Prefix == p.Name {
			results[i] = p.judgeOutput("assert", c, ended)
		}
	}
	if next != nil {
		p.captured.lines.watch(p.checksOf(next))
		p.endedEarlier = ended
	}
}

// CheckOutput judges a condition on the new lines of the program's output.
func (p *Program) CheckOutput(kind string, c *topology.Check) verdict.CheckResult {
	ended := p.HasEnded()
	defer p.captured.hold()()
	return p.judgeOutput(kind, c, ended)
}

// judgeOutput is [Program.CheckOutput] while the log is held. ended is whether the program had ended before that.
func (p *Program) judgeOutput(kind string, c *topology.Check, ended bool) verdict.CheckResult {
	lines := &p.captured.lines
	forbidden := isForbidden(c)
	expected := "a line like "
	if forbidden {
		expected = "no line like "
	}
	r := verdict.CheckResult{
		Kind: kind, Line: c.At.Line, Column: c.At.Column, Metric: c.Prefix + "." + c.Metric.Name, Expected: expected + shortPattern(c.Line.String()),
		Observed: "no such line", Outcome: outcome.Failed, Note: fmt.Sprintf("%d new lines of the %s", lines.count, p.Title),
	}
	line := lines.matchOf(c, forbidden || ended)
	if (line == nil) == forbidden {
		r.Outcome = outcome.Passed
	}
	if line != nil {
		r.Observed = "a line"
		r.Note = report.Clean(*line)
		return r
	}
	r.Late = !ended
	if why := p.whyOutputIsUnknown(forbidden); why != "" {
		r.Outcome = outcome.Inconclusive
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
	case forbidden && !p.captured.hasStdout && !p.HasEnded():
		return fmt.Sprintf("the %s has printed nothing to its standard output, and may buffer it: have it print a line there "+
			"at its start, and flush each one, as python3 -u does", p.Title)
	}
	return ""
}
