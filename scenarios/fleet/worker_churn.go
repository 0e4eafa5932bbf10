package fleet

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Churn runs churns[i] in worker i for the given duration, as [Fleet.Churn] does. It returns when the time is over and
// no client is still connecting.
func (w *Workers) Churn(churns []Churn, duration time.Duration) error {
	if len(churns) != len(w.workers) {
		return fmt.Errorf("%d churns for %d fleet workers", len(churns), len(w.workers))
	}
	_, err := w.broadcast(func(i int) command { return command{Op: "churn", Churn: &churns[i], Lasting: duration} })
	return err
}

// churn executes the command that [Workers.Churn] sends.
func (s *workerServer) churn(cmd *receivedCommand) error {
	if cmd.Churn == nil {
		return errors.New("no churn to begin")
	}
	if err := s.addCredentials(cmd.ctx, &cmd.Churn.Plan); err != nil {
		return err
	}
	if err := s.resolveSources(&cmd.Churn.Plan); err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(cmd.ctx, cmd.Lasting)
	defer stop()
	return s.fleet.Churn(ctx, *cmd.Churn)
}

// resolveSources creates the sources of a plan's groups from their descriptions.
func (s *workerServer) resolveSources(plan *Plan) error {
	for i := range plan.Groups {
		g := &plan.Groups[i]
		if g.From == nil {
			continue
		}
		source, err := s.resolve(*g.From)
		if err != nil {
			return fmt.Errorf("group %q: %w", g.Name, err)
		}
		g.Source = source
	}
	return nil
}
