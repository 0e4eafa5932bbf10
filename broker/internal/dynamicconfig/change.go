package dynamicconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Change holds a broker's complete configuration before and after a change, including static values.
type Change struct {
	Now, Next Values
	// InterBroker is the name of the inter-broker listener in upper case, or "" if none is required.
	InterBroker string
}

// Check validates the change as Kafka's broker does, and limits thread counts. Any error is a [*RefusedError].
func (c Change) Check() error {
	return c.firstError(
		c.checkLogRequirements, c.checkAssignmentIntervals, c.checkListeners, c.checkPerIPLimits, c.checkCordonedDirs,
		c.checkPrefixedValues, c.checkMetricReporters, c.checkCleanerThreads, c.checkThreadCounts,
		c.checkLocalRetention, c.checkCopyLag, c.checkRunningListeners, c.checkConnectionLimits, c.checkRemoteLogPools,
		c.checkThreadLimits,
	)
}

// CheckNumbers is the part of [Change.Check] that needs no knowledge of the broker's addresses, directories or classes.
func (c Change) CheckNumbers() error {
	return c.firstError(
		c.checkLogRequirements, c.checkAssignmentIntervals, c.checkCleanerThreads, c.checkThreadCounts,
		c.checkLocalRetention, c.checkCopyLag, c.checkConnectionLimits, c.checkRemoteLogPools, c.checkThreadLimits,
	)
}

func (c Change) firstError(checks ...func() error) error {
	if maps.Equal(c.Now, c.Next) {
		return nil
	}
	for _, check := range checks {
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

// refuse returns a [*RefusedError] with the formatted message.
func refuse(format string, args ...any) error { return &RefusedError{fmt.Sprintf(format, args...)} }

// inapplicable is [Inapplicable] with a formatted message.
func inapplicable(format string, args ...any) error {
	return Inapplicable(fmt.Sprintf(format, args...))
}

// checkLogRequirements checks the requirements on log rolling, retention and cleaner memory from Kafka's
// KafkaConfig.validateValues.
func (c Change) checkLogRequirements() error {
	const (
		millisPerHour = 3_600_000
		mebibyte      = 1 << 20
		threadsConfig = "log.cleaner.threads"
		bufferConfig  = "log.cleaner.dedupe.buffer.size"
	)
	millis := func(inMillis, inHours string) int64 {
		if c.Next[inMillis] != "" {
			return c.Next.Int(inMillis)
		}
		return c.Next.Int(inHours) * millisPerHour
	}
	threadCount := c.Next.Int(threadsConfig)
	switch {
	case c.changed("log.roll.ms") && millis("log.roll.ms", "log.roll.hours") < 1:
		return refuse("requirement failed: log.roll.ms must be greater than or equal to 1")
	case c.changed("log.roll.jitter.ms") && millis("log.roll.jitter.ms", "log.roll.jitter.hours") < 0:
		return refuse("requirement failed: log.roll.jitter.ms must be greater than or equal to 0")
	case c.changed("log.retention.ms") && c.Next.retentionMillis() == 0:
		return refuse("requirement failed: log.retention.ms must be unlimited (-1) or, greater than or equal to 1")
	case !c.changed(threadsConfig, bufferConfig):
	case threadCount == 0:
		// Kafka divides the buffer size by the thread count and reports the resulting exception.
		return refuse("/ by zero")
	case c.Next.Int(bufferConfig)/threadCount <= mebibyte:
		return refuse("requirement failed: log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread.")
	}
	return nil
}

// checkAssignmentIntervals checks that a changed assignment interval is within the bounds for its group type.
func (c Change) checkAssignmentIntervals() error {
	for _, groupType := range []string{"consumer", "share", "streams"} {
		intervalKey := "group." + groupType + ".assignment.interval.ms"
		minKey := "group." + groupType + ".min.assignment.interval.ms"
		maxKey := "group." + groupType + ".max.assignment.interval.ms"
		switch newValue := c.Next.Int(intervalKey); {
		case !c.changed(intervalKey):
		case newValue < c.Next.Int(minKey):
			return refuse("%s must be greater than or equal to %s", intervalKey, minKey)
		case newValue > c.Next.Int(maxKey):
			return refuse("%s must be less than or equal to %s", intervalKey, maxKey)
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

// checkCordonedDirs checks that a changed cordoned.log.dirs is "*" or names only the broker's log directories.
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

// checkPrefixedValues validates the new or changed values of configs that have the prefix of a running listener. This
// covers the configs that can be altered only with such a prefix, whose values [CheckNames] does not check. Unknown
// names are skipped.
func (c Change) checkPrefixedValues() error {
	for _, name := range slices.Sorted(maps.Keys(c.Next)) {
		oldValue, wasSet := c.Now[name]
		definition, known := kafkaconfig.Resolve(name)
		listener, baseName, prefixed := kafkaconfig.SplitListener(name)
		unchanged := wasSet && oldValue == c.Next[name]
		if !prefixed || unchanged || !slices.Contains(c.runningListeners(), strings.ToUpper(listener)) {
			continue
		}
		if !known {
			definition.Config, known = kafkaconfig.Lookup(baseName)
		}
		if !known {
			continue
		}
		if err := definition.Check(c.Next[name]); err != nil {
			return inapplicable("%s", err)
		}
	}
	return nil
}

// checkMetricReporters refuses a changed metric.reporters that names any class but Kafka's JMX reporter, because
// brokerlab cannot load Java classes.
func (c Change) checkMetricReporters() error {
	const name, jmxReporter = "metric.reporters", "org.apache.kafka.common.metrics.JmxReporter"
	isOtherClass := func(class string) bool { return class != jmxReporter }
	if c.changed(name) && slices.ContainsFunc(kafkaconfig.SplitList(c.Next.Get(name)), isOtherClass) {
		// Kafka's message has the word "class" twice.
		return inapplicable(
			"Validation of dynamic config update of Set(%s) failed with class %s kafka.server.DynamicMetricsReporters",
			name, "class",
		)
	}
	return nil
}

// checkThreadCounts checks that the broker's main thread pools, and each listener's network threads, are at most halved
// or doubled.
func (c Change) checkThreadCounts() error {
	for _, name := range []string{
		"num.io.threads", "num.replica.fetchers", "num.recovery.threads.per.data.dir", "background.threads",
	} {
		if err := checkThreadCountChange(name, c.Now.Int(name), c.Next.Int(name)); err != nil {
			return err
		}
	}
	for _, listener := range c.keptListeners() {
		const name = "num.network.threads"
		oldValue, newValue := c.Now.IntForListener(listener, name), c.Next.IntForListener(listener, name)
		if err := checkThreadCountChange(name, oldValue, newValue); err != nil {
			return err
		}
	}
	return nil
}

// checkThreadCountChange checks that a changed thread count is positive and is at most halved or doubled.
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

// checkLocalRetention checks that the local retention of tiered storage does not exceed the total retention, in time or
// in bytes. A value of -1 means unlimited, and a local value of -2 inherits the total.
func (c Change) checkLocalRetention() error {
	for _, retention := range []struct {
		local, total string
		limit        int64
	}{
		{"log.local.retention.ms", "log.retention.ms", c.Next.retentionMillis()},
		{"log.local.retention.bytes", "log.retention.bytes", c.Next.Int("log.retention.bytes")},
	} {
		const inherit = -2
		local := c.Next.Int(retention.local)
		unchanged := c.Now.retentionMillis() == c.Next.retentionMillis() && !c.changed(retention.local, retention.total)
		switch {
		case retention.limit == -1 || local == inherit || unchanged:
		case local == -1:
			return inapplicable("Invalid value -1 for configuration %s: Value must not be -1 as %s value is set as %d.",
				retention.local, retention.total, retention.limit)
		case local > retention.limit:
			return inapplicable(
				"Invalid value %d for configuration %s: Value must not be more than %s property value: %d", local,
				retention.local, retention.total, retention.limit,
			)
		}
	}
	return nil
}

// checkCopyLag checks that a changed copy lag of tiered storage does not exceed the local retention, in time or in
// bytes. A local retention of -2 inherits the total retention.
func (c Change) checkCopyLag() error {
	const inherit = -2
	for _, r := range []struct {
		lag, local     string
		totalRetention int64
	}{
		{"log.remote.copy.lag.ms", "log.local.retention.ms", c.Next.retentionMillis()},
		{"log.remote.copy.lag.bytes", "log.local.retention.bytes", c.Next.Int("log.retention.bytes")},
	} {
		localRetention := c.Next.Int(r.local)
		if localRetention == inherit {
			localRetention = r.totalRetention
		}
		lag := c.Next.Int(r.lag)
		if c.changed(r.lag) && localRetention >= 0 && lag > localRetention {
			return inapplicable("Invalid value %d for configuration %s: Value must not exceed %s (effective value: %d)",
				lag, r.lag, r.local, localRetention)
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
