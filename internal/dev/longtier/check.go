package main

import "cmp"

// Tests of ./e2e with rules of their own.
const (
	guidesTest = "TestTheCommandsOfTheGuidesWork"                  // it also depends on the docs
	sizingTest = "TestKafkaStaysUpUnderTheProposalForDrawnBrokers" // it runs last, and each seed has a record
)

// An outcome is ordered: a part has the highest outcome of its checks.
type outcome int

const (
	notRun outcome = iota
	skipped
	passedEarlier
	passed
	incomplete
	failed
)

func (o outcome) String() string {
	return [...]string{"not run", "skipped", "passed earlier", "passed", "INCOMPLETE", "FAILED"}[o]
}

// A check is the unit that passes and is recorded: a top-level test, a seed of sizing, a whole package or a make
// target.
type check struct {
	pkg      string   // as ./e2e; "" for a make target
	name     string   // of the test or the make target; "" for a whole package
	testCode []string // the declarations of test files that it reaches
	flags    []string // for the test binary

	record  string // the file that records its pass; "" if the work tree is no clean commit
	outcome outcome
	reason  string // why it is incomplete
}

func (c *check) String() string {
	if c.pkg == "" || c.name == "" {
		return c.pkg + c.name
	}
	return c.pkg + " " + c.name
}

// group returns the name of the checks that run together: a package, "sizing" or a make target.
func (c *check) group() string {
	if c.name == sizingTest {
		return "sizing"
	}
	return cmp.Or(c.pkg, c.name)
}

func (c *check) markIncomplete(reason string) {
	c.outcome = incomplete
	c.reason = reason
}
