package dynamicconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// Change holds a broker's complete configuration before and after a change, including static values.
type Change struct {
	Now, Next Values
	// InterBroker is the name of the inter-broker listener in upper case, or "" if none is required.
	InterBroker string
}

// Check validates the change as Kafka's broker does. Any error is a [*RefusedError].
func (c Change) Check() error {
	if maps.Equal(c.Now, c.Next) {
		return nil
	}
	for _, check := range []func() error{
		c.checkLogRequirements, c.checkAssignmentIntervals, c.checkListeners, c.checkPerIPLimits, c.checkCordonedDirs,
		c.checkPrefixedValues, c.checkMetricReporters, c.checkCleanerThreads, c.checkThreadCounts,
		c.checkLocalRetention, c.checkCopyLag, c.checkRunningListeners, c.checkConnectionLimits, c.checkRemoteLogPools,
	} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// changed reports whether the change alters the value of any of the named configs.
func (c Change) changed(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return c.Now.Get(name) != c.Next.Get(name) })
}

func refuse(format string, args ...any) error { return &RefusedError{fmt.Sprintf(format, args...)} }

func inapplicable(format string, args ...any) error {
	return Inapplicable(fmt.Sprintf(format, args...))
}

// checkLogRequirements checks the requirements on log rolling, retention and cleaner memory from Kafka's
// KafkaConfig.validateValues.
func (c Change) checkLogRequirements() error {
	const hour, threads, buffer = 3_600_000, "log.cleaner.threads", "log.cleaner.dedupe.buffer.size"
	millis := func(inMillis, inHours string) int64 {
		if c.Next[inMillis] != "" {
			return c.Next.Int(inMillis)
		}
		return c.Next.Int(inHours) * hour
	}
	threadCount := c.Next.Int(threads)
	switch {
	case c.changed("log.roll.ms") && millis("log.roll.ms", "log.roll.hours") < 1:
		return refuse("requirement failed: log.roll.ms must be greater than or equal to 1")
	case c.changed("log.roll.jitter.ms") && millis("log.roll.jitter.ms", "log.roll.jitter.hours") < 0:
		return refuse("requirement failed: log.roll.jitter.ms must be greater than or equal to 0")
	case c.changed("log.retention.ms") && c.Next.retentionMillis() == 0:
		return refuse("requirement failed: log.retention.ms must be unlimited (-1) or, greater than or equal to 1")
	case !c.changed(threads, buffer):
	case threadCount == 0:
		return refuse("/ by zero")
	case c.Next.Int(buffer)/threadCount <= 1<<20:
		return refuse("requirement failed: log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread.")
	}
	return nil
}

// checkAssignmentIntervals checks that a changed assignment interval is within the bounds for its group type.
func (c Change) checkAssignmentIntervals() error {
	for _, kind := range []string{"consumer", "share", "streams"} {
		interval := "group." + kind + ".assignment.interval.ms"
		minKey, maxKey := "group."+kind+".min.assignment.interval.ms", "group."+kind+".max.assignment.interval.ms"
		switch newValue := c.Next.Int(interval); {
		case !c.changed(interval):
		case newValue < c.Next.Int(minKey):
			return refuse("%s must be greater than or equal to %s", interval, minKey)
		case newValue > c.Next.Int(maxKey):
			return refuse("%s must be less than or equal to %s", interval, maxKey)
		}
	}
	return nil
}

// checkCleanerThreads checks that the number of log cleaner threads is at most halved or doubled.
func (c Change) checkCleanerThreads() error {
	const name = "log.cleaner.threads"
	oldValue, newValue := c.Now.Int(name), c.Next.Int(name)
	switch {
	case oldValue == newValue:
	case newValue < oldValue/2:
		return inapplicable("Log cleaner threads cannot be reduced to less than half the current value %d", oldValue)
	case newValue > oldValue*2:
		return inapplicable("Log cleaner threads cannot be increased to more than double the current value %d",
			oldValue)
	}
	return nil
}

func (c Change) checkCordonedDirs() error {
	const name = "cordoned.log.dirs"
	if !c.changed(name) || c.Next.Get(name) == "*" {
		return nil
	}
	dirs := kafkaconfig.SplitList(c.Next.Get("log.dirs"))
	if len(dirs) == 0 {
		dirs = kafkaconfig.SplitList(c.Next.Get("log.dir"))
	}
	missing := slices.DeleteFunc(kafkaconfig.SplitList(c.Next.Get(name)), func(d string) bool {
		return slices.Contains(dirs, d)
	})
	if len(missing) > 0 {
		return refuse("requirement failed: All entries in cordoned.log.dirs must be present in log.dirs or log.dir. Missing entries : %s", strings.Join(missing, ", "))
	}
	return nil
}

// checkPrefixedValues validates the new or changed values that have the prefix of a running listener. It covers the
// configs that can be altered only with such a prefix, whose values [CheckNames] does not check.
func (c Change) checkPrefixedValues() error {
	for _, name := range slices.Sorted(maps.Keys(c.Next)) {
		oldValue, wasSet := c.Now[name]
		known, ok := kafkaconfig.Resolve(name)
		listener, rest, prefixed := kafkaconfig.SplitListener(name)
		if !prefixed || wasSet && oldValue == c.Next[name] ||
			!slices.Contains(c.runningListeners(), strings.ToUpper(listener)) {
			continue
		}
		if !ok {
			if known.Config, ok = kafkaconfig.Lookup(rest); !ok {
				continue
			}
		}
		if err := known.Check(c.Next[name]); err != nil {
			return inapplicable("%s", err)
		}
	}
	return nil
}

func (c Change) checkMetricReporters() error {
	const name, jmxReporter = "metric.reporters", "org.apache.kafka.common.metrics.JmxReporter"
	if c.changed(name) &&
		slices.ContainsFunc(kafkaconfig.SplitList(c.Next.Get(name)), func(class string) bool { return class != jmxReporter }) {
		return inapplicable(
			"Validation of dynamic config update of Set(%s) failed with class %s kafka.server.DynamicMetricsReporters",
			name, "class",
		)
	}
	return nil
}

// checkThreadCounts checks that each thread pool is at most halved or doubled.
func (c Change) checkThreadCounts() error {
	for _, name := range []string{"num.io.threads", "num.replica.fetchers", "num.recovery.threads.per.data.dir", "background.threads"} {
		if err := checkThreadCountChange(name, c.Now.Int(name), c.Next.Int(name)); err != nil {
			return err
		}
	}
	for _, listener := range c.keptListeners() {
		const name = "num.network.threads"
		if err := checkThreadCountChange(name, c.Now.IntForListener(listener, name), c.Next.IntForListener(listener, name)); err != nil {
			return err
		}
	}
	return nil
}

func checkThreadCountChange(name string, oldValue, newValue int64) error {
	var reason string
	switch {
	case oldValue == newValue:
		return nil
	case newValue <= 0:
		reason = "value should be at least 1"
	case newValue < oldValue/2:
		reason = fmt.Sprintf("value should be at least half the current value %d", oldValue)
	case newValue > oldValue*2:
		reason = fmt.Sprintf("value should not be greater than double the current value %d", oldValue)
	default:
		return nil
	}
	return inapplicable("Dynamic thread count update validation failed for %s=%d, %s", name, newValue, reason)
}

// checkLocalRetention checks that the local retention of tiered storage does not exceed the total retention.
func (c Change) checkLocalRetention() error {
	for _, r := range []struct {
		local, whole string
		limit        int64
	}{
		{"log.local.retention.ms", "log.retention.ms", c.Next.retentionMillis()},
		{"log.local.retention.bytes", "log.retention.bytes", c.Next.Int("log.retention.bytes")},
	} {
		const inherit = -2
		local := c.Next.Int(r.local)
		switch {
		case r.limit == -1 || local == inherit || c.Now.retentionMillis() == c.Next.retentionMillis() &&
			!c.changed(r.local, r.whole):
		case local == -1:
			return inapplicable("Invalid value -1 for configuration %s: Value must not be -1 as %s value is set as %d.",
				r.local, r.whole, r.limit)
		case local > r.limit:
			return inapplicable(
				"Invalid value %d for configuration %s: Value must not be more than %s property value: %d", local,
				r.local, r.whole, r.limit,
			)
		}
	}
	return nil
}

// checkCopyLag checks that the copy lag of tiered storage does not exceed the local retention.
func (c Change) checkCopyLag() error {
	const inherit = -2
	for _, r := range []struct {
		lag, local string
		whole      int64
	}{
		{"log.remote.copy.lag.ms", "log.local.retention.ms", c.Next.retentionMillis()},
		{"log.remote.copy.lag.bytes", "log.local.retention.bytes", c.Next.Int("log.retention.bytes")},
	} {
		effective := c.Next.Int(r.local)
		if effective == inherit {
			effective = r.whole
		}
		if lag := c.Next.Int(r.lag); c.changed(r.lag) && effective >= 0 && lag > effective {
			return inapplicable("Invalid value %d for configuration %s: Value must not exceed %s (effective value: %d)",
				lag, r.lag, r.local, effective)
		}
	}
	return nil
}

// checkRemoteLogPools checks that each thread pool of tiered storage is at most halved or doubled.
func (c Change) checkRemoteLogPools() error {
	for _, name := range []string{
		"remote.log.reader.threads", "remote.log.manager.copier.thread.pool.size",
		"remote.log.manager.expiration.thread.pool.size", "remote.log.manager.follower.thread.pool.size",
	} {
		if err := checkThreadCountChange(name, c.Now.Int(name), c.Next.Int(name)); err != nil {
			return err
		}
	}
	return nil
}
