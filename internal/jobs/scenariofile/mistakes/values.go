package mistakes

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// checkValues applies the checks of a lab's brokers to the file's own values.
func (c *checker) checkValues() {
	values := maps.Clone(c.values)
	maps.DeleteFunc(values, func(key, _ string) bool { return c.isFromFile(key) && c.file.IsOnlyForKafka3(key) })
	if values[listenersKey] != "" && c.hasAdvertisedAddresses() {
		// Only brokerlab's broker advertises the listeners that advertised.listeners leaves out.
		values[listenersKey] = strings.ReplaceAll(values[listenersKey], "://0.0.0.0:", "://127.0.0.1:")
	}
	kafka := &topology.Node{Kind: topology.Kafka, Version: c.version(), Listeners: c.node.Listeners, Config: values}
	_, errKafka := labconfig.CheckKafkaValues(kafka)
	_, errBrokerlab := broker.CheckProperties(values, c.place)
	shared := slices.DeleteFunc(labconfig.PropertyErrors(errBrokerlab), func(e *broker.PropertyError) bool { return !c.isKafkasRule(e.Key) })
	for _, e := range slices.Concat(emptyValues(values), labconfig.PropertyErrors(errKafka), shared) {
		if !c.isUnknown[e.Key] {
			c.refuse(e.Key, e.Err.Error(), c.overrideFor(e.Key))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if c.isFromFile(key) && c.file.IsBelowBoundOfKafka3(key) {
			c.refuse(key, values[key]+" is too low, also for Kafka 3", emptied(key))
		}
	}
}

// hasAdvertisedAddresses reports whether the broker may advertise other addresses than those of its listeners.
func (c *checker) hasAdvertisedAddresses() bool {
	isSet := c.values[advertisedKey] != "" || c.settings["advertised.host.name"].Value != ""
	mayBeSupplied := c.isUnknown[advertisedKey] || c.file.IsStrimzi() || !c.file.IsComplete()
	return isSet || mayBeSupplied
}

// version returns a release whose bounds apply to the file. Kafka 4 allows fewer values than Kafka 3.
func (c *checker) version() string {
	runsKafka3 := c.node.Version != "" && kafkahome.Before(c.node.Version, 4, 0)
	if c.usesZooKeeper() || c.file.IsBefore(4, 0) || runsKafka3 {
		return "3.9.1"
	}
	return kafkahome.Default
}

// isKafkasRule reports whether Kafka refuses the values of a key that brokerlab's broker refuses. For other keys, that
// broker may only lack a feature, a user or a store.
func (c *checker) isKafkasRule(key string) bool {
	switch keyclass.Of(key) {
	case keyclass.NodeID, keyclass.Quorum, keyclass.Replicas, keyclass.Limits, keyclass.Directories:
		return true
	case keyclass.Listeners, keyclass.Hosts, keyclass.InterBroker:
		knowsListeners := c.values[listenersKey] != "" && !c.isUnknown[protocolsKey]
		return knowsListeners && !strings.HasSuffix(key, "sasl.enabled.mechanisms")
	default:
		return false
	}
}

// emptyValues returns an error for each number, switch or choice that is empty. A lab takes such a key as unset.
func emptyValues(values map[string]string) []*broker.PropertyError {
	var all []*broker.PropertyError
	for _, key := range slices.Sorted(maps.Keys(values)) {
		config, known := kafkaconfig.Resolve(key)
		needsValue := known && config.Type != kafkaconfig.List && !keyclass.IsFreeText(&config.Config)
		if needsValue && values[key] == "" {
			all = append(all, &broker.PropertyError{Key: key, Err: errors.New("the value is empty")})
		}
	}
	return all
}

// overrideFor returns the override with which a lab runs in spite of an invalid value.
func (c *checker) overrideFor(key string) map[string]string {
	namesInterBrokerListener := key == "inter.broker.listener.name" || key == "security.inter.broker.protocol"
	switch {
	case key == listenersKey:
		return nil
	case key == protocolsKey:
		return c.completeProtocolMap()
	case namesInterBrokerListener && slices.Contains(c.listenerNames(), strings.ToUpper(c.values[key])):
		return emptied(advertisedKey) // it lacks that listener
	case keyclass.Of(key) == keyclass.Replicas: // an empty value would select Kafka's default
		return map[string]string{key: "1"}
	}
	return emptied(key)
}
