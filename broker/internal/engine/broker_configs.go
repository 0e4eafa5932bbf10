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
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// CheckBrokerConfigs validates the values of broker properties for the engine, and returns all problems in one error. A
// name that is not in [SupportedConfigNames] is an error too.
func CheckBrokerConfigs(values map[string]string) error {
	validators := brokerConfigValidators()
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		validate, ok := validators[name]
		if !ok {
			errs = append(errs, fmt.Errorf("the engine does not support the property %s", name))
			continue
		}
		if message := validate(values[name]); message != "" {
			errs = append(errs, fmt.Errorf("%s=%s: %s", name, values[name], message))
		}
	}
	// A retention of 0 may be set in milliseconds, but must not be inherited from the hours or minutes property.
	levels := dynamicconfig.Levels{Static: values}
	retentionMillis, _, _ := levels.Inherited("log.retention.ms")
	if retentionMillis == "0" && values["log.retention.ms"] == "" {
		errs = append(errs,
			errors.New("log.retention.hours and log.retention.minutes must be unlimited (-1) or at least 1, not 0"))
	}
	return errors.Join(errs...)
}

// FilterSupportedConfigs returns the properties whose names are in [SupportedConfigNames].
func FilterSupportedConfigs(properties map[string]string) map[string]string {
	out := map[string]string{}
	for name := range brokerConfigValidators() {
		if value, ok := properties[name]; ok {
			out[name] = value
		}
	}
	return out
}

// kfakeConfigs merges the config levels into the broker configs for kfake. kfake's log cleaner loses records, so it is
// disabled with a backoff of 100 years (a much larger value would overflow). The engine applies retention itself, in
// retention.go.
func kfakeConfigs(levels dynamicconfig.Levels) map[string]string {
	const century = 100 * 365 * 24 * time.Hour
	merged := levels.Merged()
	values := FilterSupportedConfigs(merged)
	values[maxSessionConfig] = merged.Get(maxSessionConfig) // always set, because kfake's default is lower than Kafka's
	for name, value := range values {
		values[name] = strings.TrimSpace(value)
	}
	values[backoffConfig] = strconv.FormatInt(century.Milliseconds(), 10)
	return values
}

// brokerConfigs holds the broker configs that topics and groups inherit. Safe for concurrent use.
type brokerConfigs struct {
	changeMu sync.Mutex // serializes changes, so that kfake ends up with the same configs as the levels field
	levels   atomic.Pointer[dynamicconfig.Levels]
	// the file in which a [Host] with a data directory saves the cluster-wide defaults; otherwise empty
	path string
	// the cluster-wide defaults that a remote engine has acknowledged; nil if its current defaults are unknown
	confirmed *map[string]string
}

// get returns the current static and dynamic broker configs.
func (b *brokerConfigs) get() dynamicconfig.Levels { return *b.levels.Load() }

// levels returns the static and dynamic broker configs that an engine starts with.
func (o *Options) levels() dynamicconfig.Levels {
	return dynamicconfig.Levels{
		Static: o.BrokerConfigs, ClusterWide: o.Dynamic.ClusterWide, PerBroker: o.Dynamic.PerBroker,
	}
}

// DynamicConfigs holds the broker configs that were altered at run time.
type DynamicConfigs struct {
	ClusterWide, PerBroker map[string]string
}

// loadConfigs applies the broker configs of o. For a [Host] with a data directory, it first loads the saved
// cluster-wide defaults.
func (e *Engine) loadConfigs(ctx context.Context, o *Options) error {
	levels := o.levels()
	isHost := len(o.nodeAddrs) > 0
	if isHost && o.Dir != "" {
		e.configs.path = filepath.Join(o.Dir, clusterConfigsFile)
		if err := datadir.ReadJSON(e.configs.path, &levels.ClusterWide); err != nil {
			return fmt.Errorf("read cluster-wide configs: %w", err)
		}
	}
	return e.applyConfigs(ctx, levels)
}

// SetDynamicConfigs replaces [Options].Dynamic at run time. It does not change the interval between retention checks,
// which is read once, at [Open]. A remote brokerlab engine is sent only the cluster-wide defaults, and Apache Kafka is
// sent nothing.
func (e *Engine) SetDynamicConfigs(ctx context.Context, dynamic DynamicConfigs) error {
	e.configs.changeMu.Lock()
	defer e.configs.changeMu.Unlock()
	if e.remote != nil {
		return e.sendClusterConfigs(ctx, dynamic.ClusterWide)
	}
	levels := e.configs.get()
	if maps.Equal(levels.ClusterWide, dynamic.ClusterWide) && maps.Equal(levels.PerBroker, dynamic.PerBroker) {
		return nil
	}
	levels.ClusterWide, levels.PerBroker = dynamic.ClusterWide, dynamic.PerBroker
	return e.applyConfigs(ctx, levels)
}

// applyConfigs validates broker configs, saves the cluster-wide defaults if the engine has a file for them, and applies
// the configs. They replace all of kfake's broker configs, including any that it saved in an earlier run.
func (e *Engine) applyConfigs(ctx context.Context, levels dynamicconfig.Levels) error {
	if err := CheckBrokerConfigs(FilterSupportedConfigs(levels.Merged())); err != nil {
		return err
	}
	if err := e.stopIfWriteFailed(datadir.WriteJSON(e.configs.path, levels.ClusterWide)); err != nil {
		return fmt.Errorf("save cluster-wide configs: %w", err)
	}
	req := newAlterBrokerConfigsRequest(kfakeConfigs(levels))
	if err := alterConfigsError(e.rawRequest(ctx, req)); err != nil {
		return fmt.Errorf("alter the engine's broker configs: %w", err)
	}
	e.configs.levels.Store(&levels)
	e.settings.setDefaults(defaultSettings(levels))
	return nil
}

// newAlterBrokerConfigsRequest builds the request that replaces the default configs of all brokers.
func newAlterBrokerConfigsRequest(values map[string]string) *kmsg.AlterConfigsRequest {
	r := kmsg.NewAlterConfigsRequestResource()
	r.ResourceType = kmsg.ConfigResourceTypeBroker
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := wire.ShortenList(values[name]) // earlier releases let APPEND store a list of any length
		r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req := kmsg.NewPtrAlterConfigsRequest()
	req.Version, req.Resources = 1, []kmsg.AlterConfigsRequestResource{r}
	return req
}

// alterConfigsError returns err, or else the first error in an AlterConfigs response.
func alterConfigsError(resp kmsg.Response, err error) error {
	if err != nil {
		return err
	}
	altered, _ := resp.(*kmsg.AlterConfigsResponse)
	for i := range altered.Resources {
		if r := &altered.Resources[i]; r.ErrorCode != 0 {
			return fmt.Errorf("%s: %w", link.Deref(r.ErrorMessage), kerr.ErrorForCode(r.ErrorCode))
		}
	}
	return nil
}
