package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// An event is a line of `go test -json`.
type event struct {
	Action, Test, Output string
	Time                 time.Time
}

// A watcher follows the events of one part. It shows progress and failures, and decides the outcomes of the checks.
type watcher struct {
	runner     *runner
	part       *part
	events     map[string][]byte    // by the name of a check or of a seed's subtest
	output     map[string][]string  // of the tests that have not ended, and of the package under ""
	begun      map[string]time.Time // by test; the Elapsed of an event leaves out parallel subtests
	ended      int                  // top-level tests
	seedFailed bool
}

// newWatcher returns a watcher that continues the events in the records of seeds.
func newWatcher(r *runner, p *part, seeds []string) (*watcher, error) {
	w := &watcher{
		runner: r, part: p,
		events: map[string][]byte{}, output: map[string][]string{}, begun: map[string]time.Time{},
	}
	for _, record := range seeds {
		events, err := os.ReadFile(record)
		if err != nil {
			return nil, fmt.Errorf("read a record: %w", err)
		}
		w.events[sizingTest] = append(w.events[sizingTest], events...)
	}
	return w, nil
}

func (w *watcher) handle(ctx context.Context, line []byte) error {
	w.runner.mu.Lock()
	defer w.runner.mu.Unlock()
	var e event
	if err := json.Unmarshal(line, &e); err != nil {
		return fmt.Errorf("read the event %q: %w", line, err)
	}
	levels := strings.Split(e.Test, "/")
	isEnd := slices.Contains([]string{"pass", "fail", "skip"}, e.Action)
	isSeed := levels[0] == sizingTest && len(levels) > 1
	w.show(e, isEnd, len(levels) == 1 || isSeed)

	i := slices.IndexFunc(w.part.checks, func(c *check) bool { return c.name == "" || c.name == levels[0] })
	if i < 0 {
		return nil
	}
	c := w.part.checks[i]
	w.events[c.name] = append(w.events[c.name], line...)
	if isSeed {
		c = &check{pkg: c.pkg, name: sizingTest + "/" + levels[1], record: filepath.Join(seedsDir(c), levels[1])}
		w.events[c.name] = append(w.events[c.name], line...)
		w.seedFailed = w.seedFailed || e.Action == "fail"
	}
	switch {
	case !isEnd || e.Test != c.name:
		return nil
	case e.Action != "fail":
		return w.judge(ctx, c)
	}
	c.outcome = failed
	if c.name == sizingTest && !w.seedFailed { // the seeds have failed together
		return forget(c)
	}
	return noteFailure(c, w.runner.seed)
}

// show prints the output of a test when it fails, and a line of progress at the end of a test that is listed.
func (w *watcher) show(e event, isEnd, listed bool) {
	if e.Action == "run" || e.Action == "cont" {
		w.begun[e.Test] = e.Time
	}
	if !isEnd {
		w.output[e.Test] = append(w.output[e.Test], e.Output)
		return
	}
	if e.Action == "fail" {
		fmt.Fprint(w.runner.out, strings.Join(w.output[e.Test], ""))
	}
	delete(w.output, e.Test)
	if !listed || e.Test == "" {
		return
	}
	var progress string
	if w.part.checks[0].name != "" && !strings.Contains(e.Test, "/") {
		w.ended++
		progress = fmt.Sprintf(", %d of %d in %s", w.ended, len(w.part.checks), path.Base(w.part.name))
	}
	elapsed := e.Time.Sub(w.begun[e.Test]).Round(time.Second)
	fmt.Fprintf(w.runner.out, "  %s %s (%v%s)\n", e.Action, e.Test, elapsed, progress)
}

// judge decides the outcome of a check that has ended without a failure, and records a pass.
func (w *watcher) judge(ctx context.Context, c *check) error {
	file := filepath.Join(eventsDir, ".judged")
	if err := writeFile(file, w.events[c.name]); err != nil {
		return err
	}
	defer os.Remove(file) //nolint:errcheck // the next run removes the directory
	summary := command(ctx, w.runner.testsummary, file)
	summary.Env = append(os.Environ(), "CI=true")
	err := summary.Run()
	switch summary.ProcessState.ExitCode() {
	case 0:
		c.outcome = passed
		w.part.unrecorded = append(w.part.unrecorded, pass{c, w.events[c.name]})
		return w.runner.recordPasses(ctx, w.part)
	case 1:
		c.markIncomplete("a dependency is missing")
	case 2:
		c.outcome = skipped
	default:
		return fmt.Errorf("run testsummary: %w", err)
	}
	return nil
}

// finish decides the remaining outcomes when go test has exited.
func (w *watcher) finish(succeeded bool) error {
	w.runner.mu.Lock()
	defer w.runner.mu.Unlock()
	for _, test := range slices.Sorted(maps.Keys(w.output)) { // a crash or a timeout has stopped these
		fmt.Fprint(w.runner.out, strings.Join(w.output[test], ""))
	}
	for _, c := range w.part.checks {
		switch {
		case c.outcome != notRun:
		case w.events[c.name] != nil:
			c.outcome = failed
		default:
			c.markIncomplete("it did not start")
		}
	}
	if succeeded || w.part.outcome() == failed {
		return nil
	}
	// The build or TestMain has failed, as for a leak that any of the tests may have caused.
	var err error
	for _, c := range w.part.checks {
		c.outcome = failed
		err = errors.Join(err, forget(c))
	}
	return err
}
