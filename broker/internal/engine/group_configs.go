package engine

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// isKfakeGroupConfig reports whether kfake knows a group config and acts on it.
func isKfakeGroupConfig(name string) bool {
	switch name {
	case "consumer.heartbeat.interval.ms", "consumer.session.timeout.ms", "share.auto.offset.reset",
		"share.delivery.count.limit",
		"share.heartbeat.interval.ms", "share.isolation.level", "share.max.share.sessions", "share.max.size",
		"share.partition.max.record.locks",
		"share.record.lock.duration.ms", "share.session.timeout.ms":
		return true
	}
	return false
}

// groupConfigs stores the configs of groups, including configs that kfake does not know. It saves all of them before a
// change is acknowledged, because kfake saves configs only at a clean stop. The zero value is empty and has no file. A
// groupConfigs is safe for concurrent use.
type groupConfigs struct {
	path string // the file in which the configs are saved; empty for an engine without a data directory

	mu     sync.Mutex
	values map[string]map[string]string // config values by group and name
}

// load reads the saved configs from dir, if there are any.
func (g *groupConfigs) load(dir string) error {
	g.path = filepath.Join(dir, datadir.GroupConfigsFile)
	if err := datadir.ReadJSON(g.path, &g.values); err != nil {
		return fmt.Errorf("read group configs: %w", err)
	}
	return nil
}

// alter applies the group changes of req that succeeded according to resp, and saves the file if there were any.
func (g *groupConfigs) alter(
	req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse,
) error {
	if req.ValidateOnly {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	changed := false
	for i := range min(len(req.Resources), len(resp.Resources)) {
		r := &req.Resources[i]
		if r.ResourceType == kmsg.ConfigResourceTypeGroupConfig && resp.Resources[i].ErrorCode == 0 {
			changed = true
			g.apply(r)
		}
	}
	if !changed {
		return nil
	}
	return datadir.WriteJSON(g.path, g.values)
}

// apply sets or deletes the configs of one group, in memory only. The caller must hold g.mu.
func (g *groupConfigs) apply(r *kmsg.IncrementalAlterConfigsRequestResource) {
	if g.values == nil {
		g.values = map[string]map[string]string{}
	}
	values := g.values[r.ResourceName]
	if values == nil {
		values = map[string]string{}
		g.values[r.ResourceName] = values
	}
	for _, c := range r.Configs {
		if c.Op == kmsg.IncrementalAlterConfigOpSet && c.Value != nil {
			values[c.Name] = *c.Value
		} else {
			delete(values, c.Name)
		}
	}
	if len(values) == 0 {
		delete(g.values, r.ResourceName)
	}
}

// addToDescription adds a group's configs that kfake does not know to the group's DescribeConfigs result.
func (g *groupConfigs) addToDescription(r *kmsg.DescribeConfigsResponseResource) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(g.values[r.ResourceName])) {
		if isKfakeGroupConfig(name) {
			continue
		}
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		c.Name, c.Value, c.Source = name, new(g.values[r.ResourceName][name]), kmsg.ConfigSourceGroupConfig
		r.Configs = append(r.Configs, c)
	}
}

// groupNames returns the sorted names of the groups that have configs.
func (g *groupConfigs) groupNames() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.values))
}

// planListConfigResources replaces the groups in kfake's response with those that currently have configs. kfake would
// also list groups whose configs have all been deleted.
func planListConfigResources(e *Engine, req *kmsg.ListConfigResourcesRequest) (requestPlan, error) {
	return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		const groupType = int8(kmsg.ConfigResourceTypeGroupConfig)
		r, _ := resp.(*kmsg.ListConfigResourcesResponse)
		wantsGroups := req.Version > 0 && (len(req.ResourceTypes) == 0 || slices.Contains(req.ResourceTypes, groupType))
		r.ConfigResources = slices.DeleteFunc(r.ConfigResources,
			func(c kmsg.ListConfigResourcesResponseConfigResource) bool { return c.Type == groupType })
		if r.ErrorCode != 0 || !wantsGroups {
			return r, nil
		}
		for _, group := range e.groupConfigs.groupNames() {
			c := kmsg.NewListConfigResourcesResponseConfigResource()
			c.Name, c.Type = group, groupType
			r.ConfigResources = append(r.ConfigResources, c)
		}
		return r, nil
	}}, nil
}

// restoreGroupConfigs sends the saved group configs to kfake at startup, except for those that kfake does not know.
func (e *Engine) restoreGroupConfigs(ctx context.Context) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	for _, group := range slices.Sorted(maps.Keys(e.groupConfigs.values)) {
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
		for name, value := range e.groupConfigs.values[group] {
			if !isKfakeGroupConfig(name) {
				continue
			}
			c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
			c.Name, c.Op, c.Value = name, kmsg.IncrementalAlterConfigOpSet, &value
			r.Configs = append(r.Configs, c)
		}
		req.Resources = append(req.Resources, r)
	}
	if len(req.Resources) == 0 {
		return nil
	}
	resp, err := e.rawRequest(ctx, req)
	if err != nil {
		return err
	}
	altered, _ := resp.(*kmsg.IncrementalAlterConfigsResponse)
	for i := range altered.Resources {
		if err := kerr.ErrorForCode(altered.Resources[i].ErrorCode); err != nil {
			return fmt.Errorf("group %q: %w", altered.Resources[i].ResourceName, err)
		}
	}
	return nil
}
