package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// CheckBrokerConfigs tells whether the data plane can obey values of [Obeys].
func CheckBrokerConfigs(values map[string]string) error {
	rules := brokerConfigRules()
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		rule, ok := rules[name]
		if !ok {
			errs = append(errs, fmt.Errorf("the engine does not support the property %s", name))
			continue
		}
		if why := rule(values[name]); why != "" {
			errs = append(errs, fmt.Errorf("%s=%s: %s", name, values[name], why))
		}
	}
	if ms, _, _ := (dynamicconfig.Levels{Static: values}).Inherited("log.retention.ms"); ms == "0" && values["log.retention.ms"] == "" {
		errs = append(errs, errors.New("log.retention.hours and log.retention.minutes must be unlimited (-1) or at least 1, not 0"))
	}
	return errors.Join(errs...)
}

// Obeyed returns those of a broker's properties that are in [Obeys].
func Obeyed(properties map[string]string) map[string]string {
	out := map[string]string{}
	for name := range brokerConfigRules() {
		if value, ok := properties[name]; ok {
			out[name] = value
		}
	}
	return out
}

// kfakeConfigs returns the broker configs to give to kfake, which knows no levels. Its cleaner loses records, so it gets a backoff
// of 100 years, whatever is configured; a larger one would overflow. See retention.go.
func kfakeConfigs(levels dynamicconfig.Levels) map[string]string {
	const century = 100 * 365 * 24 * time.Hour
	whole := levels.Whole()
	values := Obeyed(whole)
	values[maxSessionConfig] = whole.Get(maxSessionConfig) // kfake's default is lower than Kafka's
	for name, value := range values {
		values[name] = strings.TrimSpace(value)
	}
	values[backoffConfig] = strconv.FormatInt(century.Milliseconds(), 10)
	return values
}

// brokerConfigs holds the broker configs that topics and groups inherit. Safe for concurrent use.
type brokerConfigs struct {
	changing sync.Mutex // orders changes, so that kfake and levels agree
	levels   atomic.Pointer[dynamicconfig.Levels]
	path     string             // where a [Host] saves the cluster-wide defaults; empty otherwise
	sent     *map[string]string // the cluster-wide defaults that a remote engine has confirmed
}

func (b *brokerConfigs) get() dynamicconfig.Levels { return *b.levels.Load() }

// levels returns the broker configs that an engine starts with.
func (o *Options) levels() dynamicconfig.Levels {
	return dynamicconfig.Levels{Static: o.BrokerConfigs, ClusterWide: o.Dynamic.ClusterWide, PerBroker: o.Dynamic.PerBroker}
}

// DynamicConfigs are the broker configs that were altered at run time.
type DynamicConfigs struct {
	ClusterWide, PerBroker map[string]string
}

// openConfigs puts the configs of o in force, and for a [Host] the cluster-wide defaults that it saved.
func (e *Engine) openConfigs(ctx context.Context, o *Options) error {
	levels := o.levels()
	if len(o.hosted) > 0 && o.Dir != "" {
		e.configs.path = filepath.Join(o.Dir, clusterConfigsFile)
		if err := datadir.ReadJSON(e.configs.path, &levels.ClusterWide); err != nil {
			return fmt.Errorf("read cluster-wide configs: %w", err)
		}
	}
	return e.applyConfigs(ctx, levels)
}

// SetDynamicConfigs replaces [Options].Dynamic. log.cleaner.backoff.ms is read once, at [Open]. A remote brokerlab engine gets only
// the cluster-wide defaults, and Apache Kafka gets nothing.
func (e *Engine) SetDynamicConfigs(ctx context.Context, d DynamicConfigs) error {
	e.configs.changing.Lock()
	defer e.configs.changing.Unlock()
	if e.remote != nil {
		return e.sendClusterConfigs(ctx, d.ClusterWide)
	}
	levels := e.configs.get()
	if maps.Equal(levels.ClusterWide, d.ClusterWide) && maps.Equal(levels.PerBroker, d.PerBroker) {
		return nil
	}
	levels.ClusterWide, levels.PerBroker = d.ClusterWide, d.PerBroker
	return e.applyConfigs(ctx, levels)
}

// applyConfigs puts broker configs in force. It replaces all that kfake has, also those that it saved in an earlier run.
func (e *Engine) applyConfigs(ctx context.Context, levels dynamicconfig.Levels) error {
	if err := CheckBrokerConfigs(Obeyed(levels.Whole())); err != nil {
		return err
	}
	if err := datadir.WriteJSON(e.configs.path, levels.ClusterWide); err != nil {
		return fmt.Errorf("save cluster-wide configs: %w", err)
	}
	if err := alteredBroker(e.ask(ctx, alterBroker(kfakeConfigs(levels)))); err != nil {
		return fmt.Errorf("alter the engine's broker configs: %w", err)
	}
	e.configs.levels.Store(&levels)
	policy, _, _ := levels.Inherited("log.cleanup.policy")
	e.policies.inherit(policy)
	return nil
}

// alterBroker builds the request that replaces the default configs of all brokers.
func alterBroker(values map[string]string) *kmsg.AlterConfigsRequest {
	r := kmsg.NewAlterConfigsRequestResource()
	r.ResourceType = kmsg.ConfigResourceTypeBroker
	for _, name := range slices.Sorted(maps.Keys(values)) {
		r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: new(values[name])})
	}
	req := kmsg.NewPtrAlterConfigsRequest()
	req.Version, req.Resources = 1, []kmsg.AlterConfigsRequestResource{r}
	return req
}

// alteredBroker returns the error of a request made by [alterBroker].
func alteredBroker(resp kmsg.Response, err error) error {
	if err != nil {
		return err
	}
	answer, _ := resp.(*kmsg.AlterConfigsResponse)
	for i := range answer.Resources {
		if r := &answer.Resources[i]; r.ErrorCode != 0 {
			return fmt.Errorf("%s: %w", link.Deref(r.ErrorMessage), kerr.ErrorForCode(r.ErrorCode))
		}
	}
	return nil
}
