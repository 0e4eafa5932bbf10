package scenariofile

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// How long a program has after SIGTERM at the end of the scenario.
const (
	namedStopTime   = 30 * time.Second
	unnamedStopTime = 5 * time.Second
)

// ending is how a program came to its end.
type ending struct {
	limit     time.Duration
	signalled bool      // it was running, and got SIGTERM
	children  []string  // how the processes below a wrapper ended
	late      bool      // it still ran after the limit
	left      []process // that ran after the limit, or that outlived the program and have an unknown exit status
}

// finish waits for the program, after SIGTERM if stop is set. It then ends what is left of it.
func (p *program) finish(ctx context.Context, stop bool, limit time.Duration, tick func() error) (*ending, error) {
	e := &ending{limit: limit, signalled: stop && !p.hasEnded()}
	stopping, cancel := context.WithCancel(ctx)
	defer cancel()
	children := make(chan []string, 1)
	if e.signalled {
		go func() { children <- process{pid: p.pid}.terminate(stopping) }()
	} else {
		close(children)
	}
	ended, err := p.wait(ctx, limit, tick)
	cancel()
	e.children, e.late = <-children, !ended
	switch {
	case err != nil:
		return nil, err
	case e.late:
		e.left = p.kill()
		return e, nil
	}
	left := <-p.left
	if len(left) > 0 {
		limited, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		terminateAll(limited, p.processes())
		p.kill()
	}
	// SIGTERM is a normal end for a process that does not handle it.
	e.left = slices.DeleteFunc(left, func(l process) bool { return e.signalled && !l.handlesTerm })
	return e, nil
}

// kill sends SIGKILL to all processes of the program, and returns them.
func (p *program) kill() []process {
	all := p.processes()
	if !p.hasEnded() { // it may have replaced its environment
		all = append(all, readProcess(p.pid))
	}
	for _, one := range all {
		one.signal(syscall.SIGKILL)
	}
	return all
}

// observed returns how the program has ended, and whether that meets the expected status. For a wrapper, its children decide.
func (e *ending) observed(p *program, expected int) (string, bool) {
	switch {
	case e.late && e.signalled:
		return fmt.Sprintf("still running %v after SIGTERM", e.limit), false
	case e.late:
		return fmt.Sprintf("still running after %v", e.limit), false
	}
	all := slices.Concat(e.children, []string{p.status})
	want := exitPrefix + strconv.Itoa(expected)
	failures := slices.DeleteFunc(slices.Clone(all), func(s string) bool {
		return s == cleanExit || e.signalled && (s == terminated || s == terminatedExit)
	})
	slices.Sort(failures)
	switch {
	case len(failures) > 0:
		text := strings.Join(slices.Compact(failures), " and ")
		return text, text == want
	case slices.Contains(all, cleanExit):
		return cleanExit, expected == 0
	}
	return "ended by SIGTERM", expected == 0 || want == terminatedExit
}

// judgeEnding adds the checks of a program's status and output to the step, and its last lines unless they pass.
func (r *run) judgeEnding(ctx context.Context, kind string, p *program, want *topology.Exit, e *ending) error {
	p.closed = true
	if !e.late {
		if err := p.couldNotRun(); err != nil {
			return err
		}
	}
	check := func(key string, at topology.Position, expected, observed string, passed bool) CheckResult {
		c := CheckResult{
			Kind: kind, Line: at.Line, Column: at.Column, Metric: strings.TrimPrefix(p.name+"."+key, "."),
			Expected: expected, Observed: observed, Outcome: Failed, Note: "the " + p.title,
		}
		if passed {
			c.Outcome = Passed
		}
		return c
	}
	observed, passed := e.observed(p, want.Status)
	status := check("status", want.StatusAt, "= "+strconv.Itoa(want.Status), strings.ReplaceAll(observed, exitPrefix, ""), passed)
	switch {
	case want.AnyStatus:
		status.Expected, status.Observed, status.Outcome = "any", observed, Passed
	case e.late:
		status.Observed, status.Note = "still running", fmt.Sprintf("the %s, %s", p.title, strings.TrimPrefix(observed, "still running "))
		if len(e.left) > 0 {
			status.Note += "; killed " + processNames(e.left)
		}
	case passed && len(e.left) > 0:
		status.Outcome, status.Observed = Inconclusive, ""
		status.Note = fmt.Sprintf("the %s ended before %s, whose exit status is lost: start it with exec, or wait for it", p.title, processNames(e.left))
	}
	checks := []CheckResult{status}
	if want.Output != nil {
		line, err := p.log.find(ctx, want.Output, func(percent int64) { r.progress(fmt.Sprintf("searching the output, %d%%", percent)) })
		if err != nil {
			return fmt.Errorf("read the output of the %s: %w", p.title, err)
		}
		observed = "no such line"
		if line > 0 {
			observed = fmt.Sprintf("line %d", line)
		}
		checks = append(checks, check("output", want.OutputAt, "matching "+shortPattern(want.Output.String()), observed, line > 0))
	}
	r.step.Checks = append(r.step.Checks, checks...)
	if worstOf(checks) != Passed {
		r.step.Notes = append(r.step.Notes, p.lastLines()...)
	}
	return nil
}

// shortPattern returns a regular expression for a table cell.
func shortPattern(pattern string) string {
	const most = 30
	if letters := []rune(pattern); len(letters) > most {
		pattern = string(letters[:most-3]) + "..."
	}
	return "/" + report.Clean(pattern) + "/"
}

// lastLines returns the end of the program's output under a heading.
func (p *program) lastLines() []string {
	if tail := p.log.tail(); tail != "" {
		return strings.Split("the last output of the "+p.title+":"+tail, "\n")
	}
	return []string{"the " + p.title + " printed nothing"}
}

// endPrograms carries out stop and await on named programs.
func (r *run) endPrograms(ctx context.Context, s *topology.Step) error {
	return each(s.Programs, func(name string) error {
		p := r.programs[slices.IndexFunc(r.programs, func(p *program) bool { return p.name == name && !p.closed })]
		if p.hasEnded() && !p.noted && s.Action == topology.ActionStop {
			r.step.Notes = append(r.step.Notes, fmt.Sprintf("the %s had ended before stop", p.title))
		}
		return r.endAndJudge(ctx, p, s)
	})
}

func (r *run) endAndJudge(ctx context.Context, p *program, s *topology.Step) error {
	p.closed = true
	e, err := p.finish(ctx, s.Action == topology.ActionStop, s.Timeout, r.whileWaiting(ctx, p, s.Timeout))
	if err != nil {
		r.step.Notes = append(r.step.Notes, p.lastLines()...)
		return err
	}
	return r.judgeEnding(ctx, string(s.Action), p, s.Exit, e)
}

// nodeProgram returns the current program of a node, without its process.
func (r *run) nodeProgram(node *netlab.Node) *program {
	return &program{
		name: node.Name, title: "node " + node.Name, log: programLog{node.LogPath(), r.logStarts[node.Name]}, lab: r.live,
		mark: "BROKERLAB_NODE_DIR=" + filepath.Dir(node.LogPath()), ended: make(chan struct{}), left: make(chan []process, 1),
	}
}

// stopExecNode stops a node of kind exec. If the step has status or output, they decide. Otherwise a failure is a warning.
func (r *run) stopExecNode(ctx context.Context, node *netlab.Node, s *topology.Step) error {
	p := r.nodeProgram(node)
	status, err := node.Status(ctx)
	if status.State == netlab.StatePaused { // it could not handle SIGTERM
		err = node.Resume(ctx)
	}
	if err != nil {
		return err
	}
	p.pid = status.PID
	if s.Exit == nil {
		if err = node.Stop(ctx); err == nil {
			status, err = node.Status(ctx)
			p.status = cmp.Or(status.Reason, cleanExit)
			r.warnOfFailure(p, &ending{signalled: true}, "to check it, use stop with status: 0")
		}
		return err
	}
	r.stopped[node.Name] = true
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	watch := func() {
		_, p.err = poll(watching, upTime, func() (bool, error) {
			now, err := node.Status(watching)
			p.status = now.Reason
			return now.PID == 0, err
		})
		p.markEnded(watching, true)
	}
	if p.pid == 0 {
		watch()
	} else {
		go watch()
	}
	if err := r.endAndJudge(ctx, p, s); err != nil {
		return err
	}
	return node.Stop(ctx)
}

// warnOfFailure notes a program that did not end normally, where that does not decide the verdict.
func (r *run) warnOfFailure(p *program, e *ending, remedy string) {
	if observed, passed := e.observed(p, 0); !passed {
		r.step.Notes = append(r.step.Notes, fmt.Sprintf("warning: the %s did not stop normally (%s); %s", p.title, observed, remedy))
		r.step.Notes = append(r.step.Notes, p.lastLines()...)
	}
}

// closePrograms completes the result of the scenario's last step. If that has passed, it stops the background programs, the latest
// first, and the named ones decide the outcome. Otherwise it adds their last lines to the message.
func (r *run) closePrograms(ctx context.Context) {
	s := r.step
	open := slices.DeleteFunc(slices.Clone(r.programs), func(p *program) bool { return p.closed })
	if s.Outcome != Passed {
		for _, p := range open {
			if p.log.tail() != "" {
				s.Message += "\n" + strings.Join(p.lastLines(), "\n")
			}
		}
		return
	}
	var lines []string
	checked := len(s.Checks)
	for _, p := range slices.Backward(open) {
		if err := r.closeProgram(ctx, p); err != nil {
			s.Outcome, lines = Inconclusive, append(lines, fmt.Sprintf("%s: %v", p.at, err))
		}
	}
	for i := checked; i < len(s.Checks); i++ {
		if c := &s.Checks[i]; c.Outcome != Passed {
			s.Outcome, lines = condition.Worst(s.Outcome, c.Outcome), append(lines, c.problem(r.Result.File))
		}
	}
	if len(lines) > 0 {
		s.Message = strings.Join(append(lines, s.Notes...), "\n")
	}
}

func (r *run) closeProgram(ctx context.Context, p *program) error {
	limit := namedStopTime
	if p.name == "" {
		limit = unnamedStopTime
	}
	e, err := p.finish(ctx, true, limit, r.showWaiting(p, limit))
	switch {
	case err != nil:
		return err
	case p.name == "":
		r.warnOfFailure(p, e, "give it a name to make that fail the scenario")
		return nil
	}
	return r.judgeEnding(ctx, "end", p, &topology.Exit{StatusAt: p.at}, e)
}
