package labconfig

import (
	"errors"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// checkSharedRules returns what a Kafka node would refuse by rules that Kafka's table of configs does not express, such
// as the syntax inside a string. brokerlab's broker has those rules too, so its checks find them.
func checkSharedRules(lab *topology.Lab, n *topology.Node) error {
	properties := netlab.BrokerProperties(lab, n)
	// Kafka has more listeners than the node names. brokerlab's broker skips those of controllers.
	internal := slices.DeleteFunc(netlab.KafkaListenerNames(n), func(name string) bool {
		return strings.Contains(","+properties["listeners"], ","+name+"://")
	})
	properties["controller.listener.names"] = strings.Join(internal, ",")
	_, err := broker.CheckProperties(properties, placeIn(n))
	var shared []error
	for _, e := range PropertyErrors(err) {
		if isSharedRule(e.Key, properties) {
			shared = append(shared, e)
		}
	}
	return errors.Join(shared...)
}

// isSharedRule reports whether every release of Kafka refuses the values of a key that brokerlab's broker refuses.
// That is not so for mapping rules, because Java's patterns can do more than Go's.
func isSharedRule(key string, properties map[string]string) bool {
	switch config, _ := kafkaconfig.Resolve(key); config.Name {
	case "max.connections.per.ip.overrides", "advertised.listeners", "connection.failed.authentication.delay.ms":
		return true
	default:
		return key == "super.users" && strings.HasSuffix(properties["authorizer.class.name"], ".StandardAuthorizer")
	}
}

// PropertyErrors returns the errors about keys that err joins, at any depth.
func PropertyErrors(err error) []*broker.PropertyError {
	var all []*broker.PropertyError
	if joined, isJoined := err.(interface{ Unwrap() []error }); isJoined {
		for _, inner := range joined.Unwrap() {
			all = append(all, PropertyErrors(inner)...)
		}
	} else if e, isAboutKey := errors.AsType[*broker.PropertyError](err); isAboutKey {
		all = append(all, e)
	}
	return all
}
