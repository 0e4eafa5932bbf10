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

	start      snapshot // when it began
	unrecorded []pass
}

// sharesMachine reports whether other parts may run beside p.
func (p *part) sharesMachine() bool { return slices.Contains(sideBySide(), p.name) }

// A batch is the parts that may run side by side, partsAtOnce at a time. Nothing else runs beside a batch.
type batch []*part

// partsAtOnce exceeds the cores of a small machine, because these parts mostly wait.
const partsAtOnce = 3

// sideBySide returns the packages whose long tests pass on busy CPUs, the slowest first. Every other part runs alone.
func sideBySide() []string {
	return []string{
		"./cmd/brokerlab/internal/command", "./scenarios/internal/authorization", "./scenarios/reproduce",
		"./internal/kafka/kafkaagent", "./scenarios/cluster", "./broker", "./netlab",
		"./internal/jobs/scenariofile/realapp", "./scenarios/runner", "./internal/jobs/acl/aclscript", "./e2e/storage",
		"./internal/jobs/acl/aclsource", "./scenarios/fleet/crew", "./broker/internal/engine", "./scenarios/configpush",
		"./internal/observe/kafkalog",
	}
}

// plan puts the checks that have no outcome into parts, and those into batches. The checks that failed in their last
// run come first, then the packages that run side by side, and sizing comes last.
func plan(checks []*check) []batch {
	shared := sideBySide()
	rank := func(c *check) int {
		switch {
		case exists(failureOf(c)):
			return -1
		case slices.Contains(shared, c.pkg):
			return slices.Index(shared, c.pkg)
		case c.name == sizingTest:
			return len(shared) + 1
		}
		return len(shared)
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
	var batches []batch
	for i, p := range parts {
		joinsLast := i > 0 && p.sharesMachine() && parts[i-1].sharesMachine()
		if !joinsLast {
			batches = append(batches, nil)
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], p)
	}
	return batches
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
