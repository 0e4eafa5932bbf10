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

	start snapshot // when the run began
	begun time.Time
	seed  string
	parts []*part

	mu         sync.Mutex // guards out, the files in build/test-long and eventFiles, while a batch runs
	eventFiles []string   // for the summary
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
	r.parts = slices.Concat(batches...)
	for _, b := range batches {
		if ctx.Err() != nil {
			break
		}
		if err := r.runBatch(ctx, b); err != nil {
			return 0, err
		}
	}
	return r.report(ctx, checks), ctx.Err()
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

// runBatch runs the parts of a batch. It starts no further part after an error or an interrupt.
func (r *runner) runBatch(ctx context.Context, b batch) error {
	running, stopping := errgroup.WithContext(ctx)
	running.SetLimit(partsAtOnce)
	for _, p := range b {
		running.Go(func() error {
			if stopping.Err() != nil {
				return nil //nolint:nilerr // Wait or the caller reports the cause
			}
			return r.runPart(ctx, p)
		})
	}
	return running.Wait()
}

func (r *runner) runPart(ctx context.Context, p *part) error {
	r.mu.Lock()
	fmt.Fprintf(r.out, "test-long: %s (%d of %d)\n", p.name, slices.Index(r.parts, p)+1, len(r.parts))
	r.mu.Unlock()
	begun := time.Now()
	p.start = takeSnapshot(ctx)
	if ctx.Err() != nil { // a command that started now would miss the interrupt
		return nil
	}
	var cmd *exec.Cmd
	var err error
	if p.checks[0].pkg == "" {
		cmd = r.runTarget(ctx, p)
	} else if cmd, err = r.runTests(ctx, p); err != nil {
		return err
	}
	p.wall = time.Since(begun)
	if state := cmd.ProcessState; state != nil {
		p.cpu = state.UserTime() + state.SystemTime()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	err = r.recordPasses(ctx, p)
	for _, late := range p.unrecorded {
		late.check.markIncomplete("the work tree or the binary changed during the run")
	}
	for _, c := range p.checks {
		err = errors.Join(err, noteFailure(c, r.seed))
	}
	return err
}

// runTarget runs a part that is a make target, and returns its command.
func (r *runner) runTarget(ctx context.Context, p *part) *exec.Cmd {
	c := p.checks[0]
	cmd := makeCommand(ctx, c.name)
	cmd.Stdout = r.out
	if cmd.Run() == nil {
		c.outcome = passed
		p.unrecorded = append(p.unrecorded, pass{check: c})
	} else if ctx.Err() == nil {
		c.outcome = failed
	}
	return cmd
}

// recordPasses records the passes of a part whose inputs are still those that the run began with. The others wait for
// a later call, because a test that is still running may have a temporary file in the work tree.
func (r *runner) recordPasses(ctx context.Context, of *part) error {
	passes := of.unrecorded
	of.unrecorded = nil
	if !r.start.clean || len(passes) == 0 {
		return nil
	}
	now := takeSnapshot(ctx)
	var err error
	for _, p := range passes {
		switch {
		case p.check.outcome != passed: // its package has failed since
		case r.start.sameFor(p.check, of.start) && r.start.sameFor(p.check, now):
			err = errors.Join(err, writeFile(p.check.record, p.events))
		default:
			of.unrecorded = append(of.unrecorded, p)
		}
	}
	return err
}
