package dynamicconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// maxThreads limits each thread count. Kafka has no limit, and starts threads until the machine has no memory.
const maxThreads = 4096

// CheckThreadLimit returns an error if a config, with or without a listener prefix, is a thread count above the limit.
func CheckThreadLimit(name, value string) error {
	_, name, _ = kafkaconfig.SplitListener(name)
	_, isKafkas := kafkaconfig.Lookup(name)
	countsThreads := isKafkas && (strings.Contains(name, ".thread") || name == "num.replica.fetchers")
	if countsThreads && parseInt(value) > maxThreads {
		return fmt.Errorf("%s: too many threads (allowed: up to %d)", value, maxThreads)
	}
	return nil
}

// checkThreadLimits applies [CheckThreadLimit] to the changed configs. Doubling a count again and again would pass
// Kafka's checks.
func (c Change) checkThreadLimits() error {
	for _, name := range slices.Sorted(maps.Keys(c.Next)) {
		if err := CheckThreadLimit(name, c.Next[name]); err != nil && c.changed(name) {
			return inapplicable("%s=%s", name, err)
		}
	}
	return nil
}
