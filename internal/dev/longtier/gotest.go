package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// testCommand returns the go test of a part, which runs as root.
func (r *runner) testCommand(ctx context.Context, p *part) *exec.Cmd {
	first := p.checks[0]
	args := []string{"env", longVariable + "=1", seedVariable + "=" + r.seed}
	if p.sharesMachine() {
		args = append(args, "BROKERLAB_WAIT=no") // suites would wait for those beside them
	}
	args = append(args, goProgram(), "test", "-json", "-count=1", "-timeout=6h", first.pkg)
	var names, seeds []string
	for _, c := range p.checks {
		names = append(names, c.name)
		args = append(args, c.flags...)
	}
	if first.name != "" {
		args = append(args, "-run", anyOf(names))
	}
	for _, record := range recordedSeeds(first) {
		seeds = append(seeds, filepath.Base(record))
	}
	if len(seeds) > 0 {
		args = append(args, "-skip", anyOf(names)+"/"+anyOf(seeds))
	}
	cmd := command(ctx, r.asRoot, args...)
	cmd.Stderr = os.Stderr
	return cmd
}

// anyOf returns a pattern that matches only the names.
func anyOf(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, regexp.QuoteMeta(name))
	}
	return "^(" + strings.Join(quoted, "|") + ")$"
}

// runTests runs a part's tests, and returns their command. A failure of the tests is no error.
func (r *runner) runTests(ctx context.Context, p *part) (*exec.Cmd, error) {
	name := regexp.MustCompile(`\W+`).ReplaceAllString(p.name, "-")
	name = filepath.Join(eventsDir, strings.Trim(name, "-")+".json")
	if err := os.MkdirAll(eventsDir, 0o750); err != nil {
		return nil, fmt.Errorf("keep the events: %w", err)
	}
	file, err := os.Create(name)
	if err != nil {
		return nil, fmt.Errorf("keep the events: %w", err)
	}
	defer file.Close() //nolint:errcheck // each write is checked
	seeds := recordedSeeds(p.checks[0])
	r.mu.Lock()
	r.eventFiles = append(append(r.eventFiles, seeds...), name)
	r.mu.Unlock()
	w, err := newWatcher(r, p, seeds)
	if err != nil {
		return nil, err
	}

	cmd := r.testCommand(ctx, p)
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start go test: %w", err)
	}
	err = watch(ctx, w, io.TeeReader(stdout, file))
	_, _ = io.Copy(io.Discard, stdout) // after an error, the tests must still end and remove their labs
	succeeded := cmd.Wait() == nil
	if err == nil && ctx.Err() == nil {
		err = w.finish(succeeded)
	}
	return cmd, err
}

// watch gives each line to w. It drops those after an interrupt, which makes tests fail or skip.
func watch(ctx context.Context, w *watcher, events io.Reader) error {
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && ctx.Err() == nil {
			err = w.handle(ctx, line)
		}
		if err != nil {
			return fmt.Errorf("follow go test: %w", err)
		}
	}
}
