package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// actions has the function of each action. What else follows from an action is in its row of package action.
func (r *run) actions() map[topology.Action]func(context.Context, *plan.Step) error {
	return map[topology.Action]func(context.Context, *plan.Step) error{
		topology.ActionNone:        func(context.Context, *plan.Step) error { return nil },
		topology.ActionConnect:     r.connect,
		topology.ActionDisconnect:  r.disconnect,
		topology.ActionStop:        r.operate,
		topology.ActionKill:        r.operate,
		topology.ActionStart:       r.operate,
		topology.ActionRestart:     r.operate,
		topology.ActionAwait:       r.operate,
		topology.ActionExec:        r.exec,
		topology.ActionPause:       r.setPaused,
		topology.ActionResume:      r.setPaused,
		topology.ActionCut:         func(ctx context.Context, s *plan.Step) error { return r.live.Cut(ctx, s.Names[0], s.Names[1]) },
		topology.ActionHeal:        func(ctx context.Context, s *plan.Step) error { return r.live.Heal(ctx, s.Names[0], s.Names[1]) },
		topology.ActionLink:        r.setLinks,
		topology.ActionConfig:      r.changeConfigs,
		topology.ActionACLs:        r.alterACLs,
		topology.ActionQuota:       r.alterQuota,
		topology.ActionCertificate: r.changeTLS,
		topology.ActionTrust:       r.changeTLS,
		topology.ActionPassword:    r.alterPasswords,
		topology.ActionUsePassword: r.usePasswords,
	}
}

// act carries out the step's action. Unless its traits say otherwise, the action is a change: see [run.markChange].
func (r *run) act(ctx context.Context, s *plan.Step) error {
	r.state = s.After
	err := r.actions()[s.Action](ctx, s)
	if err != nil {
		r.state = s.Before // a cause must not name a limit that was refused
	}
	err = errors.Join(err, r.closeDetours(ctx))
	if s.Does.KeepsResponses {
		return err
	}
	for i := range r.lab.Scenario.Clients {
		if c := &r.lab.Scenario.Clients[i]; s.Disturbs(c, r.lab) {
			r.population.Disturb(c.Name)
		}
	}
	if err != nil {
		return err
	}
	return r.markChange()
}

// markChange reports that the step has just changed the lab. A step may do so several times, as a rolling restart does.
// A success counts only if its request was sent after the step's first change.
func (r *run) markChange() error {
	if err := r.take(); err != nil {
		return err
	}
	switch isFirst := r.ledger.MarkChange(); {
	case isFirst && r.planned.Does.KeepsErrors:
		r.population.ForgetSuccesses()
	case isFirst:
		r.population.ForgetResponses()
	}
	return nil
}

func each(names []string, do func(string) error) error {
	for _, name := range names {
		if err := do(name); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) disconnect(_ context.Context, s *plan.Step) error {
	r.vanished = r.vanished || fleet.How(s.How) == fleet.Vanish
	defer r.ledger.NoteDisconnect()
	return each(s.Names, func(name string) error { return r.population.Disconnect(name, fleet.How(s.How)) })
}

func (r *run) setLinks(ctx context.Context, s *plan.Step) error {
	r.inspected = time.Time{} // the next reading needs the new settings
	return each(s.Names, func(name string) error {
		subnet, err := r.live.Subnet(name)
		if err == nil {
			_, err = subnet.SetLink(ctx, s.Links[name])
		}
		return err
	})
}

// operate ends or starts the step's programs or nodes.
func (r *run) operate(ctx context.Context, s *plan.Step) error {
	if len(s.Programs) > 0 {
		return r.endPrograms(ctx, s)
	}
	return each(s.Names, func(name string) error { return r.operateNode(ctx, s, name) })
}

// operateNode stops, kills, awaits, starts or restarts a node.
func (r *run) operateNode(ctx context.Context, s *plan.Step, name string) error {
	limit := upTime + s.Timeout
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%s %s took more than %v", s.Action, name, limit))
	defer cancel()
	node, err := r.live.Node(name)
	if err != nil {
		return err
	}
	// A new static config can make obsolete a dynamic config that the runner has set. Update the dynamic configs now if
	// the broker responds, and otherwise when it starts.
	changes := r.plan.Changes(s, name)
	before := s.Before.Node(name)
	responds := !before.Stopped && !before.Paused
	if len(changes.Dynamic) > 0 && responds && r.admins[name].mayBeUsed() {
		err = r.alterConfigs(ctx, name, changes.Dynamic)
		changes.Dynamic = nil
	}
	if err == nil && !before.Stopped {
		err = r.end(ctx, node, s)
	}
	if err == nil && !s.Does.KeepsResponses { // the old process has ended, and a new one is about to start
		err = r.markChange()
	}
	if err == nil && s.Addresses != nil {
		err = r.move(ctx, node, s.Addresses)
	}
	if err == nil && s.Does.Starts {
		err = r.start(ctx, node, s.Version, changes)
	}
	if err != nil {
		return err
	}
	_, err = wait.Poll(ctx, settleTime, func() (bool, error) { // wait until the clients have noticed the action
		takeErr := r.take()
		return r.ledger.Tallies.Sum("").Doubted == 0, takeErr
	})
	return err
}

// end stops a node, and makes sure that nothing of its process counts any more.
func (r *run) end(ctx context.Context, node *netlab.Node, s *plan.Step) error {
	k := r.kernels[node.Name]
	if err := errors.Join(r.inspect(ctx), k.closeOverflows(ctx)); err != nil {
		return err
	}
	if pid, isBroker := r.brokerPIDs(ctx)[node.Name]; isBroker {
		r.takeCounters(ctx, node.Name, pid)
	}
	stop := node.Stop
	switch {
	case s.Action == topology.ActionKill:
		stop = node.Kill
	case s.Does.Waits:
		stop = func(ctx context.Context) error { return r.awaitNode(ctx, node, s) }
	case node.Kind == topology.Exec:
		stop = func(ctx context.Context) error { return r.stopExecNode(ctx, node, s) }
	}
	if err := stop(ctx); err != nil {
		return err
	}
	r.stopped[node.Name] = true
	r.endedAt[node.Name] = time.Now()
	r.paused.Delete(node.Name)
	r.population.Doubt(func(t fleet.Target) bool { return t.Name == node.Name }, false)
	r.population.Doubt(func(t fleet.Target) bool { return t.Name != node.Name && r.plan.IsExec(t.Name) }, true) // which may lead there
	return k.resetMarks()
}
