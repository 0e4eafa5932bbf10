package scenariofile

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/program"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// judgeEnding adds the checks of a program's status and output to the step, and its last lines unless they pass.
func (ps *programSet) judgeEnding(
	ctx context.Context, kind string, p *program.Program, want *topology.Exit, e *program.Ending,
) error {
	show := func(percent int64) { ps.step.progress(fmt.Sprintf("searching the output, %d%%", percent)) }
	checks, err := p.Judge(ctx, kind, want, e, show)
	ps.step.Checks = append(ps.step.Checks, checks...)
	if verdict.WorstOf(checks) != outcome.Passed {
		ps.step.note(p.LastLines()...)
	}
	return err
}

// end carries out stop and await on named programs.
func (ps *programSet) end(ctx context.Context, s *plan.Step, refresh refreshFunc) error {
	return each(s.Programs, func(name string) error {
		isNamed := func(p *program.Program) bool { return p.Name == name && !p.Closed }
		p := ps.background[slices.IndexFunc(ps.background, isNamed)]
		if p.EndedUnnoticed() && s.Does.Signals() && !s.Exit.MustRun {
			ps.step.note(fmt.Sprintf("the %s had ended before stop", p.Title))
		}
		return ps.endAndJudge(ctx, p, s, refresh)
	})
}

func (ps *programSet) endAndJudge(ctx context.Context, p *program.Program, s *plan.Step, refresh refreshFunc) error {
	p.Closed = true
	e, err := p.Finish(ctx, s.Does.Signals(), s.Timeout, ps.whileWaiting(ctx, p, s.Timeout, refresh))
	if err != nil {
		ps.step.note(p.LastLines()...)
		return err
	}
	return ps.judgeEnding(ctx, string(s.Action), p, s.Exit, e)
}

// closeAll completes the result of the scenario's last step. If that has passed, it stops the background programs, the
// latest first, and their endings decide the outcome. Otherwise it adds their last lines to the message.
func (ps *programSet) closeAll(ctx context.Context) {
	s := ps.step
	open := slices.DeleteFunc(slices.Clone(ps.background), func(p *program.Program) bool { return p.Closed })
	if s.Outcome != outcome.Passed {
		for _, p := range open {
			if p.Tail() != "" {
				s.Message += "\n" + strings.Join(p.LastLines(), "\n")
			}
		}
		return
	}
	var lines []string
	checked := len(s.Checks)
	for _, p := range slices.Backward(open) {
		if err := ps.stopNormally(ctx, "end", p, p.At, ps.showWaiting(p, stopTime)); err != nil {
			s.Outcome, lines = outcome.Inconclusive, append(lines, fmt.Sprintf("%s: %v", p.At, err))
		}
	}
	for i := checked; i < len(s.Checks); i++ {
		if c := &s.Checks[i]; c.Outcome != outcome.Passed {
			s.Outcome = outcome.Worst(s.Outcome, c.Outcome)
			lines = append(lines, c.Problem(ps.file))
		}
	}
	if len(lines) > 0 {
		s.Message = strings.Join(append(lines, s.Notes...), "\n")
	}
}

// stopNormally stops a program of which no step says how it must end. It must exit with status 0, or by the signal.
func (ps *programSet) stopNormally(ctx context.Context, kind string, p *program.Program, at topology.Position, tick func() error) error {
	e, err := p.Finish(ctx, true, stopTime, tick)
	if err != nil {
		return err
	}
	return ps.judgeEnding(ctx, kind, p, &topology.Exit{StatusAt: at}, e)
}
