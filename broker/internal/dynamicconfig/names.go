package dynamicconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// CheckNames validates the names and value types of the dynamic configs that a resource will have after a change. The
// resource is one broker if perBroker is set, and otherwise the cluster-wide defaults. fixed reports whether a config
// that Kafka does not have is read-only.
func CheckNames(after map[string]string, perBroker bool, fixed func(name string) bool) error {
	all := slices.Sorted(maps.Keys(after))
	refuseMatching := func(message string, matches func(name string) bool) error {
		names := slices.DeleteFunc(slices.Clone(all), func(n string) bool { return !matches(n) })
		if len(names) == 0 {
			return nil
		}
		return &RefusedError{message + ": " + JavaSet(names)}
	}
	err := refuseMatching("Cannot update these configs dynamically", func(name string) bool {
		c, ok := kafkaconfig.Lookup(name)
		return ok && c.Mode == kafkaconfig.ReadOnly || !ok && fixed(name)
	})
	if err == nil {
		err = refuseMatching("These security configs can be dynamically updated only per-listener using the listener prefix", func(name string) bool {
			c, ok := kafkaconfig.Lookup(name)
			return ok && c.Security
		})
	}
	for i := 0; i < len(all) && err == nil; i++ {
		_, base, _ := kafkaconfig.SplitListener(all[i])
		if c, ok := kafkaconfig.Lookup(base); ok && c.Mode != kafkaconfig.ReadOnly {
			err = checkType(c, after[all[i]])
		}
	}
	if err == nil && !perBroker {
		err = refuseMatching("Cannot update these configs at default cluster level, broker id must be specified",
			isPerBrokerOnly)
	}
	return err
}

// isPerBrokerOnly reports whether a config can be set only for a single broker, and not as a cluster-wide default.
func isPerBrokerOnly(name string) bool {
	_, base, prefixed := kafkaconfig.SplitListener(name)
	c, ok := kafkaconfig.Lookup(name)
	return ok && c.Mode == kafkaconfig.PerBroker || prefixed && !isClusterWideListenerConfig(base)
}

// isClusterWideListenerConfig reports whether a listener config may also be set as a cluster-wide default.
func isClusterWideListenerConfig(name string) bool {
	return name == MaxConnections || name == ConnectionRate || name == "num.network.threads"
}

func checkType(c kafkaconfig.Config, value string) error {
	// The only class that is accepted. It is Kafka's default, which brokerlab does not need to load.
	const defaultBuilder = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"
	if c.Name == "config.providers" { // Kafka validates these names only at startup
		return nil
	}
	if err := c.Check(value); err != nil {
		return &RefusedError{err.Error()}
	}
	if c.Type == kafkaconfig.Class && strings.TrimSpace(value) != defaultBuilder {
		return &RefusedError{
			"Invalid value " + value + " for configuration " + c.Name + ": Class " + value + " could not be found.",
		}
	}
	return nil
}
