package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// population is the clients of a scenario, in this process or in worker processes.
type population interface {
	evidence

	Connect(cohorts ...fleet.Cohort) error
	Disconnect(name string, how fleet.How) error
	Renew(g fleet.Group) error
	Move(host fleet.Host)
	Doubt(match func(fleet.Target) bool, probe bool)
	Disturb(name string)
	Take() (map[string]*fleet.Tally, error)
	Connections() ([]fleet.Connection, error)
}

// evidence has the methods that discard what clients saw before a change. See [fleet.Population].
type evidence interface {
	ForgetResponses()
	ForgetSuccesses()
	ForgetWork()
}

// clientGroups starts, stops and renews the clients of a scenario's groups.
type clientGroups struct {
	plan  *plan.Plan
	live  *netlab.Lab
	nodes *nodeSet
	step  *currentStep

	population *withReal
	whyWorkers string // "" if the clients run in this process
	vanished   bool   // some clients have left without a packet, so brokers may still hold their slots
	// keptPEMs has, by group, the certificate and key that it has kept while its user got new ones.
	keptPEMs map[string]string
}

// start creates the population, without clients. With 0 workers, the clients run in this process.
func (cg *clientGroups) start(ctx context.Context, s *stage.Stage, workers int, seed int64) error {
	if workers == 0 {
		return cg.prepareReal(ctx, fleet.NewPopulation(s.NewFleet(), seed))
	}
	started, err := s.StartWorkers(ctx, workers)
	return errors.Join(err, cg.prepareReal(ctx, fleet.NewWorkerPopulation(started, seed)))
}

// connect starts the step's groups. One that still runs is locked out, and starts again.
func (cg *clientGroups) connect(ctx context.Context, s *plan.Step) error {
	running := slices.DeleteFunc(slices.Clone(s.Names), func(name string) bool { return !s.Before.Group(name).Running })
	if err := each(running, func(name string) error { return cg.population.Disconnect(name, fleet.FIN) }); err != nil {
		return err
	}
	groups, err := cg.connectReal(ctx, s.Names)
	if err != nil || len(groups) == 0 {
		return err
	}
	if cg.whyWorkers != "" {
		cg.step.note(cg.whyWorkers)
	}
	cohorts := make([]fleet.Cohort, len(groups))
	for i, name := range groups {
		if cohorts[i], err = cg.cohort(cg.plan.Group(name)); err != nil {
			return fmt.Errorf("group %s: %w", name, err)
		}
	}
	return cg.population.Connect(cohorts...)
}

// renew gives a group its current certificate, trust and password. Plain clients use them from their next connection on, and
// applications after disconnect and connect. The group need not be running.
func (cg *clientGroups) renew(group string) error {
	cohort, err := cg.cohort(cg.plan.Group(group))
	if err != nil {
		return fmt.Errorf("group %s: %w", group, err)
	}
	return cg.population.Renew(cohort.Group)
}

func (cg *clientGroups) disconnect(s *plan.Step) error {
	cg.vanished = cg.vanished || fleet.How(s.How) == fleet.Vanish
	return each(s.Names, func(name string) error { return cg.population.Disconnect(name, fleet.How(s.How)) })
}

// usePasswords gives the step's groups the passwords of its state.
func (cg *clientGroups) usePasswords(_ context.Context, s *plan.Step) error {
	return each(s.Names, cg.renew)
}
