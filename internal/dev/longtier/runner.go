package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// seedVariable holds the first seed of the generated tests that take new seeds.
const seedVariable = "BROKERLAB_SEED"

// A runner runs the batches one after another, and records their passes.
type runner struct {
	out                 io.Writer
	asRoot, testsummary string // paths of programs
	named               bool   // the command line has named the packages

	start      snapshot // when the run began
	batchStart snapshot // when the present batch began
	seed       string
	begun      time.Time

	mu         sync.Mutex // guards out, the files in build/test-long and the fields below, while a batch runs
	unrecorded []pass     // of the present batch
	eventFiles []string   // for the summary
	started    int        // parts
}

// A pass is a check that has passed, with the events of its tests.
type pass struct {
	check  *check
	events []byte
}

// run runs the checks that are due, prints the report and returns the exit status.
func (r *runner) run(ctx context.Context, checks []*check) (int, error) {
	if !r.named {
		checks = append(checks, &check{name: "cross"}, &check{name: "fuzz"})
	}
	if err := r.prepare(ctx, checks); err != nil {
		return 0, err
	}
	r.begun = time.Now()
	batches := plan(checks)
	parts := slices.Concat(batches...)
	for _, b := range batches {
		if ctx.Err() != nil {
			break
		}
		if err := r.runBatch(ctx, b, len(parts)); err != nil {
			return 0, err
		}
	}
	return r.report(ctx, checks, parts), ctx.Err()
}

// prepare builds the binary, chooses the seed, and finds the checks that have passed earlier.
func (r *runner) prepare(ctx context.Context, checks []*check) error {
	if err := makeCommand(ctx, "build").Run(); err != nil {
		return fmt.Errorf("make build: %w", err)
	}
	if err := os.RemoveAll(eventsDir); err != nil {
		return fmt.Errorf("remove the last run's events: %w", err)
	}
	machine, err := describeMachine(ctx, r.asRoot)
	if err != nil {
		return err
	}
	r.start = takeSnapshot(ctx)
	r.seed = cmp.Or(os.Getenv(seedVariable), failedSeed(checks), strconv.FormatUint(uint64(r.start.seed()), 10))
	r.printSeed()
	if !r.start.clean {
		fmt.Fprintln(r.out, "test-long: the work tree is not a clean commit, so passes are neither recorded nor reused")
		return nil
	}
	for _, c := range checks {
		c.record = recordOf(c, r.start, machine)
		if r.named {
			err = errors.Join(err, forget(c))
		} else if exists(c.record) && !exists(failureOf(c)) {
			c.outcome = passedEarlier
			r.eventFiles = append(r.eventFiles, c.record)
		}
	}
	return err
}

// runBatch runs the parts of a batch, and records their passes. allParts is the number of parts in the whole run.
func (r *runner) runBatch(ctx context.Context, b batch, allParts int) error {
	r.batchStart = takeSnapshot(ctx)
	var running errgroup.Group
	running.SetLimit(partsAtOnce)
	for _, p := range b {
		running.Go(func() error {
			if ctx.Err() != nil {
				return nil //nolint:nilerr // run reports the interrupt
			}
			r.mu.Lock()
			r.started++
			fmt.Fprintf(r.out, "test-long: %s (%d of %d)\n", p.name, r.started, allParts)
			r.mu.Unlock()
			return r.runPart(ctx, p)
		})
	}
	if err := running.Wait(); err != nil {
		return err
	}
	err := r.recordPasses(ctx)
	for _, late := range r.unrecorded {
		late.check.markIncomplete("the work tree or the binary changed during the run")
	}
	r.unrecorded = nil
	for _, p := range b {
		for _, c := range p.checks {
			err = errors.Join(err, noteFailure(c, r.seed))
		}
	}
	return err
}

func (r *runner) runPart(ctx context.Context, p *part) error {
	begun := time.Now()
	var cmd *exec.Cmd
	var err error
	if c := p.checks[0]; c.pkg == "" {
		cmd = r.runTarget(ctx, c)
	} else if cmd, err = r.runTests(ctx, p); err != nil {
		return err
	}
	p.wall = time.Since(begun)
	if state := cmd.ProcessState; state != nil {
		p.cpu = state.UserTime() + state.SystemTime()
	}
	return nil
}

// runTarget runs a make target, which is alone in its batch, and returns its command.
func (r *runner) runTarget(ctx context.Context, c *check) *exec.Cmd {
	cmd := makeCommand(ctx, c.name)
	cmd.Stdout = r.out
	if cmd.Run() == nil {
		c.outcome = passed
		r.unrecorded = append(r.unrecorded, pass{check: c})
	} else if ctx.Err() == nil {
		c.outcome = failed
	}
	return cmd
}

// recordPasses records the passes whose inputs are still those that the run began with. The others wait for a later
// call, because a test that is still running may have a temporary file in the work tree.
func (r *runner) recordPasses(ctx context.Context) error {
	passes := r.unrecorded
	r.unrecorded = nil
	if !r.start.clean || len(passes) == 0 {
		return nil
	}
	now := takeSnapshot(ctx)
	var err error
	for _, p := range passes {
		switch {
		case p.check.outcome != passed: // its package has failed since
		case r.start.sameFor(p.check, r.batchStart) && r.start.sameFor(p.check, now):
			err = errors.Join(err, writeFile(p.check.record, p.events))
		default:
			r.unrecorded = append(r.unrecorded, p)
		}
	}
	return err
}
