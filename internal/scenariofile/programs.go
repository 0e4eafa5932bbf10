package scenariofile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// startTime is how long a background program is watched before its step goes on, to catch one that cannot start.
const startTime = 300 * time.Millisecond

// program is the user's program, of an exec step or an exec node.
type program struct {
	name     string // "": it has none
	title    string // in messages
	at       topology.Position
	log      programOutput
	lab      *netlab.Lab
	mark     string // an environment variable that only its processes have
	pid      int
	expected string // the status that a later step expects, if it expects one

	ended  chan struct{}
	status string // how it ended, once ended is closed
	err    error  // why it could not run, once ended is closed
	// left receives the processes that have outlived a named program.
	left chan []process

	noted  bool // the result says that it has exited
	closed bool // the result has its verdict
}

// exec runs the step's program.
func (r *run) exec(ctx context.Context, s *topology.Step) error {
	p, err := r.startProgram(ctx, s)
	if err != nil {
		return err
	}
	if s.Program.Background {
		r.programs = append(r.programs, p)
		if _, err = poll(ctx, startTime, func() (bool, error) { return p.hasEnded(), nil }); err != nil {
			return err
		}
		return r.checkPrograms()
	}
	ended, err := p.wait(ctx, s.Timeout, r.whileWaiting(ctx, p, s.Timeout))
	switch {
	case err != nil:
		return err
	case s.Exit != nil:
		return r.judgeEnding(ctx, string(s.Action), p, s.Exit, &ending{late: !ended, limit: s.Timeout})
	case !ended:
		return failedError{fmt.Errorf("exec: expected exit status 0 within %v, observed a program that is still running%s", s.Timeout, p.log.tail())}
	}
	return p.problem("exec: expected exit status 0")
}

// startProgram starts the step's program. One that still runs when the spec ends is stopped without a verdict.
func (r *run) startProgram(ctx context.Context, s *topology.Step) (*program, error) {
	p := &program{
		name: s.Program.Name, title: fmt.Sprintf("program of line %d", s.At.Line), at: s.At, lab: r.live,
		mark: "BROKERLAB_STEP=" + strconv.Itoa(r.step.Number), ended: make(chan struct{}), left: make(chan []process, 1),
	}
	if p.name != "" {
		p.title = fmt.Sprintf("program %s of line %d", p.name, s.At.Line)
	}
	var pattern *regexp.Regexp
	later := r.lab.Scenario.Steps[r.step.Number-1:]
	for i := range later {
		if later[i].Exit != nil && (i == 0 || slices.Contains(later[i].Programs, p.name)) {
			p.expected, pattern = exitPrefix+strconv.Itoa(later[i].Exit.Status), later[i].Exit.Output
			break
		}
	}
	log, out, err := newCappedLog(filepath.Join(r.live.Folder(), fmt.Sprintf("step-%d.log", r.step.Number)), pattern)
	if err != nil {
		return nil, err
	}
	p.log = log
	started := make(chan int, 1)
	c := netlab.Command{Args: s.Program.Cmd, Dir: r.lab.Scenario.Dir, Stdout: out, Stderr: out, Started: func(p *os.Process) { started <- p.Pid }}
	c.Env = []string{"BROKERLAB_LAB=" + r.live.Name(), "BROKERLAB_LAB_DIR=" + r.live.Folder(), p.mark}
	for name, value := range s.Program.Env {
		c.Env = append(c.Env, name+"="+value)
	}
	life := context.WithoutCancel(ctx)
	go func() {
		err := errors.Join(r.live.Exec(life, s.Names[0], c), out.Close())
		close(started)
		if exit, ran := errors.AsType[*exec.ExitError](err); ran {
			p.status = exit.String()
		} else {
			p.status, p.err = cleanExit, err
		}
		p.markEnded(life, p.name != "" && s.Program.Background)
	}()
	p.pid = <-started
	ginkgo.DeferCleanup(func() {
		if !p.hasEnded() {
			_, _ = p.finish(life, true, unnamedStopTime, func() error { return nil }) // nothing can cut it short
		}
		ginkgo.GinkgoWriter.Printf("--- the %s%s\n", p.title, p.log.tail())
	})
	return p, nil
}

// markEnded records that the program's first process has ended, and then which others outlive it, if those matter.
func (p *program) markEnded(ctx context.Context, findLeft bool) {
	close(p.ended)
	var left []process
	if findLeft {
		_, _ = poll(ctx, settleTime, func() (bool, error) { // without the wait, more processes count as left
			left = p.processes()
			return len(left) == 0, nil
		})
	}
	p.left <- left
}

func (p *program) processes() []process { return markedProcesses(p.lab, p.mark) }

func (p *program) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// wait reports whether the program ends within the limit. It calls tick meanwhile.
func (p *program) wait(ctx context.Context, limit time.Duration, tick func() error) (bool, error) {
	return poll(ctx, limit, func() (bool, error) { return p.hasEnded(), tick() })
}

// whileWaiting returns the tick of a step that waits for a program.
func (r *run) whileWaiting(ctx context.Context, p *program, limit time.Duration) func() error {
	show := r.showWaiting(p, limit)
	return func() error { return errors.Join(show(), r.refresh(ctx)) }
}

func (r *run) showWaiting(p *program, limit time.Duration) func() error {
	began := time.Now()
	return func() error {
		r.progress(fmt.Sprintf("%s is running, %.0fs of %v", cmp.Or(p.name, "the program"), time.Since(began).Seconds(), limit))
		return nil
	}
}

// couldNotRun returns an error if the program, which has ended, was not found or is not executable.
func (p *program) couldNotRun() error {
	const notExecutable, notFound = exitPrefix + "126", exitPrefix + "127" // the shell's
	switch {
	case p.err != nil:
		return fmt.Errorf("could not run the %s: %w%s", p.title, p.err, p.log.tail())
	case p.status != p.expected && (p.status == notExecutable || p.status == notFound):
		return fmt.Errorf("could not run the %s: %s%s", p.title, p.status, p.log.tail())
	}
	return nil
}

// problem returns nil if the program, which has ended, exited with status 0 or with the one that a later step expects.
func (p *program) problem(expected string) error {
	if err := p.couldNotRun(); err != nil || p.status == cleanExit || p.status == p.expected {
		return err
	}
	return failedError{fmt.Errorf("%s, observed %s%s", expected, p.status, p.log.tail())}
}

// checkPrograms returns an error if a background program has died.
func (r *run) checkPrograms() error {
	for _, p := range r.programs {
		if p.noted || p.closed || !p.hasEnded() {
			continue
		}
		status := cmp.Or(p.expected, cleanExit)[len(exitPrefix):]
		if err := p.problem(fmt.Sprintf("expected the background %s to run or to exit with status %s", p.title, status)); err != nil {
			p.closed = true
			return err
		}
		p.noted = true
		r.step.Notes = append(r.step.Notes, fmt.Sprintf("the background %s has exited with status %s", p.title, p.status[len(exitPrefix):]))
	}
	return nil
}
