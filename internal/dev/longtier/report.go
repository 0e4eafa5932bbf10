package main

import (
	"context"
	"fmt"
	"os"
	"text/tabwriter"
	"time"
)

func (r *runner) printSeed() {
	fmt.Fprintf(r.out, "test-long: seeds start at %s; to repeat a test: %s=%[1]s make test-long PKG=… RUN=…\n",
		r.seed, seedVariable)
}

// requireAPassPerGroup makes the skipped checks of a group incomplete if none of its checks has passed.
func requireAPassPerGroup(checks []*check) {
	highest := map[string]outcome{}
	for _, c := range checks {
		highest[c.group()] = max(highest[c.group()], c.outcome)
	}
	for _, c := range checks {
		if c.outcome == skipped && highest[c.group()] == skipped {
			c.markIncomplete("it was skipped, and no other test of its part has passed")
		}
	}
}

// report prints the summary of all tests, the result and the times of each part, and returns the exit status.
func (r *runner) report(ctx context.Context, checks []*check) int {
	requireAPassPerGroup(checks)
	fmt.Fprintln(r.out)
	summary := command(ctx, r.testsummary, r.eventFiles...)
	summary.Stdout = r.out
	summary.Stderr = os.Stderr
	_ = summary.Run() // the outcomes of the checks decide the status

	r.printTimes()
	count := map[outcome]int{}
	for _, c := range checks {
		count[c.outcome]++
		if c.outcome == incomplete {
			fmt.Fprintf(r.out, "%v: %v: %s\n", c.outcome, c, c.reason)
		}
	}
	r.printSeed()
	fmt.Fprintf(r.out, "make test-long: %d passed now, %d passed earlier, %d skipped, %d failed, %d incomplete\n",
		count[passed], count[passedEarlier], count[skipped], count[failed], count[incomplete]+count[notRun])
	switch {
	case count[failed] > 0:
		return exitFailed
	case count[incomplete]+count[notRun] > 0:
		return exitIncomplete
	}
	return 0
}

func (r *runner) printTimes() {
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\npart\tresult\twall\tCPU")
	var cpu time.Duration
	for _, p := range r.parts {
		fmt.Fprintf(table, "%s\t%v\t%v\t%v\n", p.name, p.outcome(), p.wall.Round(time.Second), p.cpu.Round(time.Second))
		cpu += p.cpu
	}
	wall := time.Since(r.begun) // parts overlap
	fmt.Fprintf(table, "total\t\t%v\t%v\n\n", wall.Round(time.Second), cpu.Round(time.Second))
	_ = table.Flush() // there is nobody to tell
}
