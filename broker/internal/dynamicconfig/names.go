package dynamicconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// CheckNames validates the names and value types of the dynamic configs that a resource will have after a change. The
// resource is one broker if perBroker is set, and otherwise the cluster-wide defaults. isReadOnly is called for names
// that Kafka does not define, and reports whether such a config cannot be altered.
func CheckNames(newValues map[string]string, perBroker bool, isReadOnly func(name string) bool) error {
	sortedNames := slices.Sorted(maps.Keys(newValues))
	refuseMatching := func(message string, matches func(name string) bool) error {
		names := slices.DeleteFunc(slices.Clone(sortedNames), func(n string) bool { return !matches(n) })
		if len(names) == 0 {
			return nil
		}
		return &RefusedError{message + ": " + JavaSet(names)}
	}
	err := refuseMatching("Cannot update these configs dynamically", func(name string) bool {
		c, ok := kafkaconfig.Lookup(name)
		return ok && c.Mode == kafkaconfig.ReadOnly || !ok && isReadOnly(name)
	})
	if err != nil {
		return err
	}
	const needsPrefix = "These security configs can be dynamically updated only per-listener using the listener prefix"
	err = refuseMatching(needsPrefix, func(name string) bool {
		c, ok := kafkaconfig.Lookup(name)
		return ok && c.Security
	})
	if err != nil {
		return err
	}
	for _, name := range sortedNames {
		_, baseName, _ := kafkaconfig.SplitListener(name)
		c, ok := kafkaconfig.Lookup(baseName)
		if !ok || c.Mode == kafkaconfig.ReadOnly {
			continue
		}
		if err := checkType(c, newValues[name]); err != nil {
			return err
		}
	}
	if perBroker {
		return nil
	}
	return refuseMatching("Cannot update these configs at default cluster level, broker id must be specified",
		isPerBrokerOnly)
}

// isPerBrokerOnly reports whether a config can be set only for a single broker, and not as a cluster-wide default.
func isPerBrokerOnly(name string) bool {
	_, baseName, prefixed := kafkaconfig.SplitListener(name)
	c, ok := kafkaconfig.Lookup(name)
	return ok && c.Mode == kafkaconfig.PerBroker || prefixed && !isClusterWideListenerConfig(baseName)
}

// isClusterWideListenerConfig reports whether a listener config may also be set as a cluster-wide default.
func isClusterWideListenerConfig(name string) bool {
	return name == MaxConnections || name == ConnectionRate || name == "num.network.threads"
}

// checkType returns a [*RefusedError] if value is not valid for the config c.
func checkType(c kafkaconfig.Config, value string) error {
	// A config of type Class accepts only Kafka's default principal builder, because brokerlab cannot load Java
	// classes.
	const defaultBuilder = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"
	// Kafka validates the provider names only at startup, so any value is accepted here.
	if c.Name == "config.providers" {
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
