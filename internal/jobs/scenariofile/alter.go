package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/reproduce"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/lab/labclient"
)

// changeConfigs carries out a config step.
func (ac *adminConns) changeConfigs(ctx context.Context, s *plan.Step) error {
	return each(s.Names, func(name string) error {
		return ac.alterConfigs(ctx, name, ac.plan.Changes(s, name).Dynamic)
	})
}

// alterConfigs changes dynamic configs of a node in one request. "" deletes a key.
func (ac *adminConns) alterConfigs(ctx context.Context, node string, changes map[string]string) error {
	if len(changes) == 0 {
		return nil
	}
	a := ac.byNode[node]
	var configs []labclient.Config
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		one := labclient.Config{Key: key}
		if value := changes[key]; value != "" {
			one.Value = &value
		}
		configs = append(configs, one)
	}
	refusal, err := labclient.AlterConfigs(ctx, a, a.node, configs)
	if refusal.Code != 0 {
		return fmt.Errorf("%s refused the config change: %w", node, refusal.Err())
	}
	if err != nil {
		return err
	}
	for _, c := range configs {
		ac.timeline.Configure(node, c.Key, c.Value)
	}
	if err := a.applied(ctx, func() (bool, error) { return labclient.HasConfigs(ctx, a, a.node, configs) }); err != nil {
		return err
	}
	return a.acceptConfigs(ctx, changes)
}

func (ac *adminConns) alterACLs(ctx context.Context, s *plan.Step) error {
	add, errAdd := reproduce.Bindings(s.AddACLs)
	remove, errRemove := reproduce.Bindings(s.RemoveACLs)
	if err := errors.Join(errAdd, errRemove); err != nil {
		return err
	}
	change := func(a *adminConn) error { return errors.Join(a.createACLs(ctx, add), a.deleteACLs(ctx, remove)) }
	return ac.changeClusters(ctx, change, func(a *adminConn) (bool, error) {
		for _, b := range slices.Concat(add, remove) {
			found, err := admin.ACLs(a).Describe(ctx, b.Filter())
			if err != nil || len(found) > 0 == slices.Contains(remove, b) {
				return false, err
			}
		}
		return true, nil
	})
}

func (a *adminConn) createACLs(ctx context.Context, acls []acl.Binding) error {
	if len(acls) == 0 {
		return nil
	}
	refused, err := admin.ACLs(a).Create(ctx, acls...)
	for i := range refused {
		if refused[i] != nil {
			return fmt.Errorf("%s refused ACL %d of add: %w", a.node.Name, i+1, refused[i])
		}
	}
	return err
}

func (a *adminConn) deleteACLs(ctx context.Context, acls []acl.Binding) error {
	for i, b := range acls {
		deleted, err := admin.ACLs(a).Delete(ctx, b.Filter())
		if err != nil {
			return fmt.Errorf("delete ACL %d of remove: %w", i+1, err)
		}
		if len(deleted) == 0 {
			return fmt.Errorf("ACL %d of remove does not exist: write it exactly as it was created", i+1)
		}
	}
	return nil
}

func (ac *adminConns) alterQuota(ctx context.Context, s *plan.Step) error {
	q := &s.Quota
	ac.acceptQuota(q)
	change := func(a *adminConn) error {
		refusal, err := labclient.AlterQuota(ctx, a, q)
		if refusal.Code != 0 {
			return fmt.Errorf("%s refused the quota: %w", a.node.Name, refusal.Err())
		}
		return err
	}
	return ac.changeClusters(ctx, change, func(a *adminConn) (bool, error) { return labclient.HasQuota(ctx, a, q) })
}
