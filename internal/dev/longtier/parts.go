package main

import (
	"cmp"
	"slices"
	"time"
)

// A part is one run of go test or make.
type part struct {
	name      string
	checks    []*check
	wall, cpu time.Duration // cpu lacks the processes that nobody waited for, such as the nodes of `lab up`
}

// plan puts the checks that have no outcome into parts. Those that failed in their last run come first, and sizing
// comes last.
func plan(checks []*check) []*part {
	rank := func(c *check) int {
		switch {
		case exists(failureOf(c)):
			return -1
		case c.name == sizingTest:
			return 1
		}
		return 0
	}
	due := slices.DeleteFunc(slices.Clone(checks), func(c *check) bool { return c.outcome != notRun })
	slices.SortStableFunc(due, func(a, b *check) int { return cmp.Compare(rank(a), rank(b)) })
	var parts []*part
	for _, c := range due {
		name := c.group()
		if rank(c) < 0 {
			name += " (last failures)"
		}
		i := slices.IndexFunc(parts, func(p *part) bool { return p.name == name })
		if i < 0 {
			i = len(parts)
			parts = append(parts, &part{name: name})
		}
		parts[i].checks = append(parts[i].checks, c)
	}
	return parts
}

func (p *part) outcome() outcome {
	highest := notRun
	for _, c := range p.checks {
		highest = max(highest, c.outcome)
	}
	wasInterrupted := highest != notRun && slices.ContainsFunc(p.checks, func(c *check) bool { return c.outcome == notRun })
	if wasInterrupted {
		return max(highest, incomplete)
	}
	return highest
}
