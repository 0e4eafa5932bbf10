//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

// A job is the smallest piece that is recorded: a package, or a part without packages.
type job struct {
	name    string
	pkg     string // the package's directory, as in ./e2e/lab, or ""
	command []string
}

// A jobResult describes a job that has passed, or as much as is known of one that has not.
type jobResult struct {
	record
	isEarlier  bool   // the pass is that of an earlier run
	unrecorded string // why the next run repeats the job
}

// A runner runs jobs one at a time.
type runner struct {
	command []string // tests the package that is appended
	out     io.Writer
}

// jobsOf returns the jobs of a part. A part that is no directory is the Makefile's target long-PART.
func (r runner) jobsOf(ctx context.Context, part string) (jobs []job, _ error) {
	if _, err := os.Stat(part); errors.Is(err, fs.ErrNotExist) {
		return []job{{name: part, command: []string{"make", "--no-print-directory", "long-" + part}}}, nil
	}
	dirs, err := output(ctx, "scripts/packages.sh", "long", part)
	if err != nil {
		return nil, err
	}
	for dir := range strings.FieldsSeq(dirs) {
		jobs = append(jobs, job{name: strings.TrimPrefix(dir, "./"), pkg: dir, command: r.command})
	}
	if len(jobs) == 0 {
		return nil, errors.New("no package has long tests")
	}
	return jobs, nil
}

// runPart runs the jobs of a part, and goes on after a failure.
func (r runner) runPart(ctx context.Context, part string) partResult {
	result := partResult{name: part, outcome: notRun}
	if ctx.Err() != nil {
		return result
	}
	began := time.Now()
	result.outcome = passed
	jobs, err := r.jobsOf(ctx, part)
	if err != nil && ctx.Err() == nil {
		result.add(part, jobResult{}, err)
	}
	result.jobs = len(jobs)
	for _, j := range jobs {
		pass, jobErr := r.runJob(ctx, j)
		if ctx.Err() != nil {
			break
		}
		result.add(j.name, pass, jobErr)
	}
	if ctx.Err() != nil && result.outcome != failed {
		result.outcome = interrupted
	}
	result.seconds = time.Since(began).Seconds()
	return result
}

// runJob runs what is left to do of a job. The error says why the job has not passed.
func (r runner) runJob(ctx context.Context, j job) (jobResult, error) {
	if err := os.MkdirAll(resultsDir, 0o750); err != nil {
		return jobResult{}, err
	}
	present, err := readInputs(ctx, j)
	if err != nil {
		return jobResult{}, err
	}
	earlier, found := readRecord(j.resultFile(".passed"))
	switch changed := present.changed(earlier.Inputs); {
	case !found:
		r.announce(j, "running")
	case len(changed) > 0:
		r.announce(j, "running again, because of a change of "+strings.Join(changed, ", "))
	case len(earlier.Skipped) > 0:
		r.announce(j, "passed earlier; trying the tests that it skipped")
		return r.runSkipped(ctx, j, earlier)
	default:
		r.announce(j, "passed earlier")
		return jobResult{record: earlier, isEarlier: true}, nil
	}
	return runWhole(ctx, j, present)
}

func (r runner) announce(j job, text string) { fmt.Fprintf(r.out, "long tier: %s: %s\n", j.name, text) }

// runWhole runs all of a job, and records a pass.
func runWhole(ctx context.Context, j job, present inputs) (jobResult, error) {
	if err := os.RemoveAll(j.resultFile(".passed")); err != nil {
		return jobResult{}, err
	}
	began := time.Now()
	tests, status, err := execute(ctx, j)
	err = cmp.Or(err, failure(j, tests, status))
	if err != nil {
		return jobResult{}, err
	}
	return save(ctx, j, record{Inputs: present, Seconds: time.Since(began).Seconds(), Skipped: tests.skipped})
}

// runSkipped runs the tests that a recorded pass has skipped.
func (r runner) runSkipped(ctx context.Context, j job, earlier record) (jobResult, error) {
	const statusNonePassed = 2 // of scripts/test-selected.sh
	tests, status, err := execute(ctx, j, "-run", runPattern(earlier.Skipped))
	if err == nil && status != statusNonePassed {
		err = failure(j, tests, status)
	}
	if err != nil {
		return jobResult{}, err
	}
	if slices.ContainsFunc(earlier.Skipped, func(test string) bool { return !slices.Contains(tests.ended, test) }) {
		r.announce(j, "running again, because a skipped test cannot be selected")
		return runWhole(ctx, j, earlier.Inputs)
	}
	earlier.Skipped = tests.skipped
	result, err := save(ctx, j, earlier)
	result.isEarlier = true
	return result, err
}

// execute runs the command of a job, and returns its tests and its exit status.
func execute(ctx context.Context, j job, flags ...string) (tests testResults, status int, err error) {
	if j.pkg == "" {
		status, err = supervise(ctx, j.command)
		return tests, status, cmp.Or(err, ctx.Err())
	}
	events := j.resultFile(".events")
	err = os.WriteFile(events, nil, 0o600) // empties the events of the last run
	if err != nil {
		return tests, 0, err
	}
	status, err = supervise(ctx, slices.Concat(j.command, []string{"--events=" + events, j.pkg}, flags))
	if err != nil || ctx.Err() != nil {
		return tests, status, cmp.Or(err, ctx.Err())
	}
	tests, err = readEvents(events)
	return tests, status, err
}

// failure describes an exit status other than 0.
func failure(j job, tests testResults, status int) error {
	switch {
	case status == 0:
		return nil
	case j.pkg == "":
		return fmt.Errorf("exit status %d", status)
	case len(tests.failed) == 0:
		return fmt.Errorf("exit status %d; see %s", status, j.resultFile(".events"))
	}
	return fmt.Errorf("%s; see %s", someOf(tests.failed), j.resultFile(".events"))
}

// save records a pass, unless it is unknown which inputs the tests have seen.
func save(ctx context.Context, j job, pass record) (jobResult, error) {
	result := jobResult{record: pass}
	present, err := readInputs(ctx, j)
	if err != nil {
		return result, err
	}
	if name := untrackedVariable(); name != "" {
		result.unrecorded = name + " is set"
	} else if changed := present.changed(pass.Inputs); len(changed) > 0 {
		result.unrecorded = "of a change of " + strings.Join(changed, ", ") + " during the run"
	} else {
		err = pass.write(j.resultFile(".passed"))
	}
	return result, err
}
