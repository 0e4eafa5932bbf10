package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/api"
	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/pushpolicy/fault"
	pushlog "github.com/brokerlab/brokerlab/broker/internal/pushpolicy/log"
	"github.com/brokerlab/brokerlab/broker/internal/pushpolicy/store"
)

// Two keys of KIP-1324 (pushed client configurations), and log.dirs, whose value is passed to config push policies.
const (
	configMaxBytesKey = "client.config.max.bytes"
	configPolicyKey   = "client.config.policy.class.name"
	logDirsKey        = "log.dirs"
)

// policyDir is the subdirectory of log.dirs that config push policies may write to. It is not created until a policy
// needs it.
const policyDir = store.Dir

// loadConfigPush reads and validates the settings for the configurations that clients push (KIP-1324).
func (c *Config) loadConfigPush(l *configLoader, p properties) {
	c.ConfigPolicy = strings.TrimSpace(p.ConfigPolicy)
	// In KIP-1324, the value "null" disables pushes. A policy that is registered under that name takes precedence.
	if _, registered := configpush.Lookup(c.ConfigPolicy); c.ConfigPolicy == "null" && !registered {
		c.ConfigPolicy = ""
	}
	if c.ConfigPolicy != "" && !slices.Contains(configpush.Names(), c.ConfigPolicy) {
		l.addProblem(configPolicyKey, "unknown policy %q (allowed: empty, %s)",
			c.ConfigPolicy, strings.Join(configpush.Names(), ", "))
	}
	if p.ConfigPolicyTimeout < 1 {
		l.addProblem("client.config.policy.timeout.ms", "%d must be at least 1", p.ConfigPolicyTimeout)
	}
	c.ConfigPolicyTimeout = time.Duration(p.ConfigPolicyTimeout) * time.Millisecond
	if p.ConfigStoreMax < 1 {
		l.addProblem(store.MaxInstances, "%d must be at least 1", p.ConfigStoreMax)
	}
	for name, selectors := range map[string]string{
		fault.Panic: p.ConfigFaultPanic, fault.Fail: p.ConfigFaultFail, fault.Sleep: p.ConfigFaultSleep,
	} {
		if err := fault.CheckRules(selectors); err != nil {
			l.addProblem(name, "%v", err)
		}
	}
	if sleepMillis := p.ConfigFaultSleepMillis; sleepMillis < 0 || sleepMillis > fault.MaxSleepMillis {
		l.addProblem(fault.SleepMillis, "%d is out of range (allowed: 0 to %d)", sleepMillis, fault.MaxSleepMillis)
	}
}

// openPolicy creates and configures the config push policy. It returns nil if no policy is set. If configuring fails or
// panics, openPolicy closes the policy and returns an error.
func (b *Broker) openPolicy() (configpush.Policy, error) {
	name := b.cfg.ConfigPolicy
	var newPolicy func() configpush.Policy
	switch name {
	case "":
		return nil, nil // having no policy is not an error
	case configpush.Log:
		newPolicy = func() configpush.Policy { return pushlog.New(b.log) }
	case configpush.Store:
		newPolicy = func() configpush.Policy { return store.New(b.log) }
	case configpush.Fault:
		newPolicy = func() configpush.Policy { return fault.New(b.log) }
	default:
		var ok bool
		if newPolicy, ok = configpush.Lookup(name); !ok {
			return nil, fmt.Errorf("%s: unknown policy %q (allowed: %s)",
				configPolicyKey, name, strings.Join(configpush.Names(), ", "))
		}
	}
	var policy configpush.Policy
	err := api.CatchPanic(func() error {
		if policy = newPolicy(); policy == nil {
			return errors.New("the policy's constructor returned nil")
		}
		return policy.Configure(b.policyProperties(b.cfg.Properties))
	})
	if err == nil {
		return policy, nil
	}
	if policy != nil {
		err = errors.Join(err, api.CatchPanic(policy.Close))
	}
	return nil, fmt.Errorf("%s: configure %s: %w", configPolicyKey, name, err)
}

// policyProperties returns the properties to pass to the config push policy. The result is a copy of values, with
// defaults for the push limits that values lacks, and with the broker's log.dirs.
func (b *Broker) policyProperties(values map[string]string) map[string]string {
	timeout := cmp.Or(b.cfg.ConfigPolicyTimeout, api.DefaultPolicyTimeout)
	merged := map[string]string{
		configMaxBytesKey:                 strconv.Itoa(configpush.DefaultMaxBytes),
		store.MaxInstances:                strconv.Itoa(store.DefaultMaxInstances),
		"client.config.policy.timeout.ms": strconv.FormatInt(timeout.Milliseconds(), 10),
	}
	maps.Copy(merged, values)
	merged[logDirsKey] = strings.Join(b.cfg.LogDirs, ",")
	return merged
}

// connectPolicyObserver gives the config push policy access to the open connections, if the policy implements
// [configpush.Observer]. A panic in the policy is only logged.
func (b *Broker) connectPolicyObserver() {
	observer, ok := b.policy.(configpush.Observer)
	if !ok {
		return
	}
	err := api.CatchPanic(func() error {
		observer.Observe(b.api.AuthenticatedConnections)
		return nil
	})
	if err != nil {
		b.log.Error("the client config policy cannot observe connections", slog.Any("error", err))
	}
}

// closePolicy waits until the config push policy has processed its last push, and then closes the policy. If ctx ends
// first, closePolicy returns an error and leaves the policy open. If ctx has no deadline, shutdownTimeout applies, so
// that a policy that hangs in a push cannot keep the data directory locked.
func (b *Broker) closePolicy(ctx context.Context) error {
	if b.policy == nil {
		return nil
	}
	if faulty, ok := b.policy.(*fault.Policy); ok {
		_ = faulty.Close() // ends its sleeps; it never fails, and can be called again
	}
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, shutdownTimeout)
		defer cancel()
	}
	if b.api != nil {
		if err := b.api.WaitForPolicy(ctx); err != nil {
			return fmt.Errorf("the client config policy was not closed because it is still processing a push: %w", err)
		}
	}
	if err := api.CatchPanic(b.policy.Close); err != nil {
		return fmt.Errorf("close the client config policy: %w", err)
	}
	return nil
}

// applyPushConfigs applies client.config.max.bytes from the given config values. If valuesChanged is set, it also
// passes the values to the config push policy.
func (b *Broker) applyPushConfigs(values dynamicconfig.Values, valuesChanged bool) {
	b.api.SetConfigMaxBytes(values.Int(configMaxBytesKey))
	if valuesChanged {
		b.api.Reconfigure(b.policyProperties(values))
	}
}
