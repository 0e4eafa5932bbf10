package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Program is the user's program, of an exec step or an exec node.
type Program struct {
	Name  string // "" if the program has no name
	Title string // how messages refer to the program
	At    topology.Position

	log       output
	captured  *cappedLog // the same value as log, unless the program is a node
	lab       *netlab.Lab
	envMarker string // an environment variable that only its processes have
	pid       int
	expected  string // the status that a later step expects, if it expects one

	ended  chan struct{}
	status string // the exit status; valid once ended is closed
	err    error  // why the program could not run; valid once ended is closed
	// survivors receives the processes that have outlived a background program.
	survivors chan []process

	endedEarlier bool // it ended before the current step
	noted        bool // the result says that it has exited
	Closed       bool // the result has its verdict
}

// Start starts the program of a step in a lab, in the directory dir.
func Start(ctx context.Context, lab *netlab.Lab, s *plan.Step, dir string) (*Program, error) {
	p := &Program{
		Name: s.Program.Name, Title: fmt.Sprintf("program of line %d", s.At.Line), At: s.At, lab: lab,
		envMarker: "BROKERLAB_STEP=" + strconv.Itoa(s.Number), ended: make(chan struct{}), survivors: make(chan []process, 1),
	}
	if p.Name != "" {
		p.Title = fmt.Sprintf("program %s of line %d", p.Name, s.At.Line)
	}
	var pattern *regexp.Regexp
	if s.ProgramExit != nil {
		p.expect(s.ProgramExit)
		pattern = s.ProgramExit.Output
	}
	log, out, err := newCappedLog(filepath.Join(lab.Folder(), fmt.Sprintf("step-%d.log", s.Number)), pattern)
	if err != nil {
		return nil, err
	}
	p.log = log
	p.captured = log
	release := log.hold()
	log.lines.watch(p.checksOf(s))
	release()
	started := make(chan int, 1)
	c := netlab.Command{Args: s.Program.Cmd, Dir: dir, Stdout: out[stdout], Stderr: out[stderr], Started: func(p *os.Process) { started <- p.Pid }}
	c.Env = []string{"BROKERLAB_LAB=" + lab.Name(), "BROKERLAB_LAB_DIR=" + lab.Folder(), p.envMarker}
	for name, value := range s.Program.Env {
		c.Env = append(c.Env, name+"="+value)
	}
	life := context.WithoutCancel(ctx)
	go func() {
		err := errors.Join(lab.Exec(life, s.Names[0], c), out[stdout].Close(), out[stderr].Close())
		close(started)
		if exit, ran := errors.AsType[*exec.ExitError](err); ran {
			p.status = exit.String()
		} else {
			p.status = cleanExit
			p.err = err
		}
		p.markEnded(life, s.Program.Background)
	}()
	p.pid = <-started
	return p, nil
}

func (p *Program) expect(e *topology.Exit) { p.expected = exitPrefix + strconv.Itoa(e.Status) }

// Tail returns the last lines of the program's output, each after a line break; "" if there are none.
func (p *Program) Tail() string { return p.log.Tail() }

// markEnded records that the program's first process has ended, and then which others outlive it, if those matter.
func (p *Program) markEnded(ctx context.Context, findLeft bool) {
	close(p.ended)
	var left []process
	if findLeft {
		_, _ = wait.Poll(ctx, verdict.SettleTime, func() (bool, error) { // without the wait, more processes count as left
			left = p.processes()
			return len(left) == 0, nil
		})
	}
	p.survivors <- left
}

func (p *Program) processes() []process { return markedProcesses(p.lab, p.envMarker) }

// HasEnded reports whether the program's first process has ended.
func (p *Program) HasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// Wait reports whether the program ends within the limit. It calls tick meanwhile.
func (p *Program) Wait(ctx context.Context, limit time.Duration, tick func() error) (bool, error) {
	return wait.Poll(ctx, limit, func() (bool, error) { return p.HasEnded(), tick() })
}

// couldNotRun returns an error if the program, which has ended, was not found or is not executable.
func (p *Program) couldNotRun() error {
	const notExecutable, notFound = exitPrefix + "126", exitPrefix + "127" // the shell's
	switch {
	case p.err != nil:
		return fmt.Errorf("could not run the %s: %w%s", p.Title, p.err, p.log.Tail())
	case p.status != p.expected && (p.status == notExecutable || p.status == notFound):
		return fmt.Errorf("could not run the %s: %s%s", p.Title, p.status, p.log.Tail())
	}
	return nil
}

// Problem returns nil if the program, which has ended, exited with status 0 or with the one that a later step expects.
func (p *Program) Problem(expected string) error {
	if err := p.couldNotRun(); err != nil || p.status == cleanExit || p.status == p.expected {
		return err
	}
	return verdict.Failf("%s, observed %s%s", expected, p.status, p.log.Tail())
}

// CheckBackground returns an error if a background program has died. Once, it returns a note if the program has ended as it may.
func (p *Program) CheckBackground() (note string, _ error) {
	if p.noted || p.Closed || !p.HasEnded() {
		return "", nil
	}
	status := strings.TrimPrefix(cmp.Or(p.expected, cleanExit), exitPrefix)
	if err := p.Problem(fmt.Sprintf("expected the background %s to run or to exit with status %s", p.Title, status)); err != nil {
		p.Closed = true
		return "", err
	}
	p.noted = true
	return fmt.Sprintf("the background %s has exited with status %s", p.Title, strings.TrimPrefix(p.status, exitPrefix)), nil
}

// EndedUnnoticed reports whether the program has ended, and no note says so.
func (p *Program) EndedUnnoticed() bool { return p.HasEnded() && !p.noted }
