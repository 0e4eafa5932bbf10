// Package labconfig checks the broker properties of a lab's nodes before the lab is built. It joins netlab, which knows what
// each node is told, and broker, which knows what is valid.
package labconfig

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Check returns what the lab's brokers would warn of, and as the error what they would refuse, one line each, with file and line
// where those are known. What several nodes have from the same place is reported once.
func Check(lab *topology.Lab) (warnings []string, err error) {
	var problems []string
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		if !n.Serves() {
			continue
		}
		found, refused := checkNode(lab, n)
		warnings = appendNew(warnings, found)
		if refused != nil {
			problems = appendNew(problems, strings.Split(refused.Error(), "\n"))
		}
	}
	if len(problems) > 0 {
		return warnings, errors.New(strings.Join(problems, "\n"))
	}
	return warnings, nil
}

func checkNode(lab *topology.Lab, n *topology.Node) (warnings []string, err error) {
	source := cmp.Or(n.ConfigSource, &topology.ConfigSource{})
	where := func(key string) string { return cmp.Or(source.Places[key], "node "+n.Name) }
	if n.Kind == topology.Kafka {
		config, ignored := asInKafka44(n, where)
		warnings, err = broker.CheckKafkaProperties(config, netlab.KafkaListenerNames(n), where)
		warnings, err = append(warnings, ignored...), errors.Join(err, checkRelease(n))
	} else {
		warnings, err = broker.CheckProperties(netlab.BrokerProperties(lab, n), where)
	}
	return slices.Concat(source.Warnings, warnings), err
}

func appendNew(all, more []string) []string {
	for _, text := range more {
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return all
}
