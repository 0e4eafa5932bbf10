package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/reproduce"
)

// alterConfigs makes those changes that are for the node, in one request.
func (r *run) alterConfigs(ctx context.Context, node string, changes []topology.ConfigChange) error {
	a := r.admins[node]
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: a.node.Config["node.id"]}
	for _, c := range changes {
		one := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Key, Op: kmsg.IncrementalAlterConfigOpDelete}
		if c.Value != "" {
			one.Op, one.Value = kmsg.IncrementalAlterConfigOpSet, new(r.own.adjust(c.Key, c.Value))
		}
		if c.Node == node {
			resource.Configs = append(resource.Configs, one)
		}
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, a)
	if err != nil {
		return err
	}
	for _, one := range resp.Resources {
		if err := refusal(one.ErrorCode, one.ErrorMessage); err != nil {
			return fmt.Errorf("%s refused the config change: %w", node, err)
		}
	}
	for _, c := range changes {
		if c.Node == node {
			r.sampler.Configure(node, c.Key, c.Value)
		}
	}
	for _, c := range resource.Configs {
		labfeed.SetConfig(r.live.Name(), node, c.Name, c.Value)
	}
	return a.applied(ctx, func() (bool, error) { return a.hasConfigs(ctx, &resource) })
}

func (a *adminConn) hasConfigs(ctx context.Context, want *kmsg.IncrementalAlterConfigsRequestResource) (bool, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: want.ResourceType, ResourceName: want.ResourceName})
	resp, err := req.RequestWith(ctx, a)
	if err != nil || len(resp.Resources) == 0 {
		return false, err
	}
	dynamic := map[string]*string{}
	for _, c := range resp.Resources[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicBrokerConfig {
			dynamic[c.Name] = c.Value
		}
	}
	for _, c := range want.Configs {
		config, _ := kafkaconfig.Resolve(c.Name)
		value, set := dynamic[c.Name] // nil for a sensitive config
		if set != (c.Value != nil) || value != nil && config.Canonical(*value) != config.Canonical(*c.Value) {
			return false, nil
		}
	}
	return true, refusal(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

func (r *run) alterACLs(ctx context.Context, s *topology.Step) error {
	add, errAdd := reproduce.Bindings(s.AddACLs)
	remove, errRemove := reproduce.Bindings(s.RemoveACLs)
	if err := errors.Join(errAdd, errRemove); err != nil {
		return err
	}
	change := func(a *adminConn) error { return errors.Join(a.createACLs(ctx, add), a.deleteACLs(ctx, remove)) }
	return r.changeClusters(ctx, change, func(a *adminConn) (bool, error) {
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

func (r *run) alterQuota(ctx context.Context, q *topology.Quota) error {
	var entry kmsg.AlterClientQuotasRequestEntry
	describe := kmsg.NewPtrDescribeClientQuotasRequest()
	describe.Strict = true
	for kind, name := range q.Entity {
		component := kmsg.DescribeClientQuotasRequestComponent{EntityType: kind, MatchType: kmsg.QuotasMatchTypeDefault}
		if name != topology.DefaultEntity {
			component.MatchType, component.Match = kmsg.QuotasMatchTypeExact, &name
		}
		describe.Components = append(describe.Components, component)
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: component.Match})
	}
	for key, value := range q.Set {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: value})
	}
	for _, key := range q.Remove {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
	}
	return r.changeClusters(ctx,
		func(a *adminConn) error { return a.setQuota(ctx, entry) },
		func(a *adminConn) (bool, error) { return a.hasQuota(ctx, describe, entry.Ops) })
}

func (a *adminConn) setQuota(ctx context.Context, entry kmsg.AlterClientQuotasRequestEntry) error {
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = append(req.Entries, entry)
	resp, err := req.RequestWith(ctx, a)
	if err != nil {
		return err
	}
	for _, one := range resp.Entries {
		if err := refusal(one.ErrorCode, one.ErrorMessage); err != nil {
			return fmt.Errorf("%s refused the quota: %w", a.node.Name, err)
		}
	}
	return nil
}

func (a *adminConn) hasQuota(ctx context.Context, req *kmsg.DescribeClientQuotasRequest, ops []kmsg.AlterClientQuotasRequestEntryOp) (bool, error) {
	resp, err := req.RequestWith(ctx, a)
	if err != nil {
		return false, err
	}
	values := map[string]float64{}
	for _, entry := range resp.Entries {
		for _, v := range entry.Values {
			values[v.Key] = v.Value
		}
	}
	differs := slices.ContainsFunc(ops, func(op kmsg.AlterClientQuotasRequestEntryOp) bool { return values[op.Key] != op.Value })
	return !differs, refusal(resp.ErrorCode, resp.ErrorMessage)
}
