package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/lab/labclient"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// This file finds the dynamic configs and quotas that a user's program has changed. They count like the steps that
// would have changed them.

const (
	// settingsTime bounds the reading of one broker's settings.
	settingsTime = 5 * time.Second
	// applyTime is how long a broker may need to apply a change after its response. Kafka's fetch of the metadata log
	// waits for up to half of it.
	applyTime = time.Second
)

// brokerSettings is what a broker had at its latest reading, and what steps have changed since.
type brokerSettings struct {
	configs map[string]string
	quotas  []topology.Quota
	unread  error // why the latest reading has failed, or nil
}

func (a *adminConn) readSettings(ctx context.Context) (*brokerSettings, error) {
	if !a.mayBeUsed() {
		return nil, a.evicted()
	}
	ctx, cancel := context.WithTimeout(ctx, settingsTime)
	defer cancel()
	configs, err := labclient.DynamicConfigs(ctx, a, a.node)
	if err != nil {
		return nil, err
	}
	quotas, err := labclient.Quotas(ctx, a)
	if err != nil {
		return nil, err
	}
	return &brokerSettings{configs: configs, quotas: quotas}, nil
}

// watchSettings makes the first reading, before any step.
func (a *adminConn) watchSettings(ctx context.Context) (err error) {
	a.settings, err = a.readSettings(ctx)
	return err
}

// noteProgramChanges tells the ledger what programs have changed since the last call.
func (r *run) noteProgramChanges(ctx context.Context) error {
	if !r.plan.WatchesPrograms() || !r.programs.hasStarted() {
		return nil
	}
	return each(r.lab.ClientBrokers(), func(name string) error {
		if r.nodes.isStopped(name) || r.nodes.isPaused(name) || r.step.expectsEnd(name) {
			return nil
		}
		a := r.admins.to(name)
		before := a.settings
		var now *brokerSettings
		if now, before.unread = a.readSettings(ctx); now == nil { // a later reading may succeed
			return nil
		}
		a.settings = now
		now.unread = r.noteACLs(ctx, name)
		for _, change := range r.step.planned.AsQuotaSteps(before.quotas, now.quotas) {
			r.noteProgramChange(change)
		}
		change := r.step.planned.AsConfigStep(name, before.configs, now.configs)
		if change == nil {
			return nil
		}
		r.noteProgramChange(change)
		return r.adoptConfigs(ctx, change, name)
	})
}

// noteACLs gives the ledger a broker's ACLs, if a group has two address families that those may treat differently.
func (r *run) noteACLs(ctx context.Context, broker string) error {
	if !slices.ContainsFunc(r.lab.Scenario.Clients, func(c topology.Clients) bool { return c.Families().Both() }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, settingsTime)
	defer cancel()
	acls, err := admin.ACLs(r.admins.to(broker)).Describe(ctx, acl.AnyFilter())
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		return nil
	case err == nil:
		r.ledger.NoteACLs(broker, acls)
	}
	return err
}

// adoptConfigs records a program's change of a broker's configs, and keeps the room that the runner has after a config step.
// It leaves a default of the cluster as it is, because a value for the broker would hide that default's later changes.
func (r *run) adoptConfigs(ctx context.Context, change *plan.Step, node string) error {
	ac := r.admins
	a := ac.to(node)
	room := ac.plan.RunnerRoom(change, node)
	for _, c := range change.Configs {
		config := labclient.Config{Key: c.Key}
		if c.Value != "" {
			config.Value = &c.Value
		}
		ac.timeline.Configure(node, c.Key, config.Value)
		if room[c.Key] == "" {
			continue
		}
		isOwn, err := labclient.HasConfigs(ctx, a, a.node, []labclient.Config{config})
		if err != nil {
			return err
		}
		if isOwn {
			continue
		}
		delete(room, c.Key)
		if limit, notANumber := strconv.Atoi(c.Value); notANumber == nil && r.mayFill(limit) {
			return fmt.Errorf("a program set %s=%d as the cluster's default, so the runner's connection would take a slot "+
				"that the clients need: set it for each broker, as with --broker %s, or in a config step", c.Key, limit, a.node.Config["node.id"])
		}
	}
	return ac.alterConfigs(ctx, node, room)
}

// mayFill reports whether the file's clients may have so many connections at one time.
func (r *run) mayFill(limit int) bool {
	return slices.ContainsFunc(r.demands(), func(d demand) bool { return max(d.total, d.everywhere) >= limit })
}

func (r *run) noteProgramChange(change *plan.Step) {
	if note := "a program " + change.Change(); !slices.Contains(r.step.Notes, note) { // each broker of a cluster has its quotas
		r.step.note(note)
		r.ledger.NoteProgramChange(change)
		r.programChanges = append(r.programChanges, change)
	}
}

// afterProgram is [run.noteProgramChanges] for an action that has waited for the end of a program. Like a config step, it
// ends when the brokers have applied the changes: only a standalone brokerlab broker does so before it responds.
func (r *run) afterProgram(ctx context.Context) error {
	appliesLate := func(name string) bool {
		n := r.lab.NodeNamed(name)
		return n.Kind == topology.Kafka || n.Cluster != ""
	}
	if r.plan.WatchesPrograms() && slices.ContainsFunc(r.lab.ClientBrokers(), appliesLate) {
		if err := wait.Sleep(ctx, applyTime); err != nil {
			return err
		}
	}
	return r.noteProgramChanges(ctx)
}

// unreadSettings describes the brokers whose latest reading has failed.
func (ac *adminConns) unreadSettings() []string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(ac.byNode)) {
		if settings := ac.byNode[name].settings; settings != nil && settings.unread != nil {
			lines = append(lines, fmt.Sprintf("the configs of %s, which a program may have changed: %v; "+
				"end the file with a step after which that broker has room and responds", name, settings.unread))
		}
	}
	return lines
}

// acceptConfigs records that the runner itself has changed these dynamic configs.
func (a *adminConn) acceptConfigs(ctx context.Context, changed map[string]string) error {
	if a.settings == nil {
		return nil
	}
	now, err := labclient.DynamicConfigs(ctx, a, a.node)
	if err != nil {
		return err
	}
	for key := range changed {
		delete(a.settings.configs, key)
		if value, isSet := now[key]; isSet {
			a.settings.configs[key] = value
		}
	}
	return nil
}

// acceptQuota records a quota step in the settings of all brokers, also of those that get it at their start.
func (ac *adminConns) acceptQuota(change *topology.Quota) {
	for _, a := range ac.byNode {
		if a.settings == nil {
			continue
		}
		values := map[string]float64{}
		a.settings.quotas = slices.DeleteFunc(a.settings.quotas, func(q topology.Quota) bool {
			isSame := maps.Equal(q.Entity, change.Entity)
			if isSame {
				maps.Copy(values, q.Set)
			}
			return isSame
		})
		maps.Copy(values, change.Set)
		maps.DeleteFunc(values, func(name string, _ float64) bool { return slices.Contains(change.Remove, name) })
		a.settings.quotas = append(a.settings.quotas, topology.Quota{Entity: change.Entity, Set: values})
	}
}
