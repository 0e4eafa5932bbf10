package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// startTime is how long a background program is watched before its step goes on, to catch one that cannot start.
const startTime = 300 * time.Millisecond

// program is the user's program of an exec step.
type program struct {
	step  *topology.Step
	log   string // the file with its output
	ended chan struct{}
	err   error // how it ended, once ended is closed
	noted bool  // the result says that it has exited
}

// exec runs the step's program. One that is still running when the spec ends gets SIGTERM, and its children end with the lab.
func (r *run) exec(ctx context.Context, s *topology.Step) error {
	p := &program{step: s, log: filepath.Join(r.live.Folder(), fmt.Sprintf("step-%d.log", r.step.Number)), ended: make(chan struct{})}
	out, err := os.Create(p.log)
	if err != nil {
		return err
	}
	c := netlab.Command{Args: s.Program.Cmd, Dir: r.lab.Scenario.Dir, Stdout: out, Stderr: out}
	c.Env = []string{"BROKERLAB_LAB=" + r.live.Name(), "BROKERLAB_LAB_DIR=" + r.live.Folder()}
	for name, value := range s.Program.Env {
		c.Env = append(c.Env, name+"="+value)
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer close(p.ended)
		p.err = errors.Join(r.live.Exec(life, s.Names[0], c), out.Close())
	}()
	ginkgo.DeferCleanup(func() {
		stop()
		<-p.ended
		ginkgo.GinkgoWriter.Printf("--- the program of line %d%s\n", s.At.Line, tail(p.log))
	})
	if s.Program.Background {
		r.programs = append(r.programs, p)
		if _, err = poll(ctx, startTime, func() (bool, error) { return p.hasEnded(), nil }); err != nil {
			return err
		}
		return r.checkPrograms()
	}
	began := time.Now()
	ended, err := poll(ctx, s.Timeout, func() (bool, error) {
		r.progress(fmt.Sprintf("the program is running, %.0fs of %v", time.Since(began).Seconds(), s.Timeout))
		return p.hasEnded(), r.refresh(ctx)
	})
	switch {
	case err != nil:
		return err
	case !ended:
		return failedError{fmt.Errorf("exec: expected exit status 0 within %v, observed a program that is still running%s", s.Timeout, tail(p.log))}
	}
	return p.problem("exec: expected exit status 0")
}

func (p *program) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// problem returns nil if the program, which has ended, exited with status 0.
func (p *program) problem(expected string) error {
	const notExecutable, notFound = 126, 127 // the shell's
	exit, ran := errors.AsType[*exec.ExitError](p.err)
	switch {
	case p.err == nil:
		return nil
	case !ran || exit.ExitCode() == notExecutable || exit.ExitCode() == notFound:
		return fmt.Errorf("could not run the program of line %d: %w%s", p.step.At.Line, p.err, tail(p.log))
	}
	return failedError{fmt.Errorf("%s, observed %w%s", expected, exit, tail(p.log))}
}

// checkPrograms returns an error if a background program has died.
func (r *run) checkPrograms() error {
	for _, p := range r.programs {
		if p.noted || !p.hasEnded() {
			continue
		}
		if err := p.problem(fmt.Sprintf("expected the background program of line %d to run or to exit with status 0", p.step.At.Line)); err != nil {
			return err
		}
		p.noted = true
		r.step.Notes = append(r.step.Notes, fmt.Sprintf("the background program of line %d has exited with status 0", p.step.At.Line))
	}
	return nil
}

// tail returns the last lines of a log, each after a line break; "" if there are none.
func tail(path string) string {
	const mostBytes, mostLines = 4096, 10
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()                       //nolint:errcheck // only read
	_, _ = f.Seek(-mostBytes, io.SeekEnd) // a shorter file is read from its start
	text, _ := io.ReadAll(io.LimitReader(f, mostBytes))
	lines := strings.FieldsFunc(report.Clean(string(text)), func(r rune) bool { return r == '\n' })
	return strings.Join(append([]string{""}, lines[max(len(lines)-mostLines, 0):]...), "\n| ")
}
