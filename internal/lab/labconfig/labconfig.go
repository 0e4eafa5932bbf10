// Package labconfig validates the broker properties of a lab's nodes before the lab is built. It takes each node's
// properties from netlab, and the validation rules from broker. It also lists what a lab does not test of a
// config-file, and compares those values with the node's "accepted".
package labconfig

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/engineconfig"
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
		found, refused := CheckNode(lab, n)
		warnings = appendNew(warnings, found)
		if refused != nil {
			problems = appendNew(problems, strings.Split(refused.Error(), "\n"))
			problems = appendNew(problems, joinedLines(n))
		}
	}
	if len(problems) > 0 {
		return warnings, errors.New(strings.Join(problems, "\n"))
	}
	return warnings, nil
}

// joinedLines names the values of a node's config-file that have a stray or missing backslash, which is a likely cause
// of a refusal.
func joinedLines(n *topology.Node) []string {
	var lines []string
	if file := FileOf(n); file != nil {
		for _, j := range file.Joined() {
			lines = append(lines, j.Where+": "+j.Key+": "+j.Why)
		}
	}
	return lines
}

// CheckNode is [Check] for one node, which may differ from the lab's node of that name.
func CheckNode(lab *topology.Lab, n *topology.Node) (warnings []string, err error) {
	if n.Kind == topology.Kafka {
		if warnings, err = CheckKafkaValues(n); err == nil {
			err = checkSharedRules(lab, n)
		}
	} else {
		warnings, err = broker.CheckProperties(netlab.BrokerProperties(lab, n), placeIn(n))
	}
	if err == nil && reasonOfUpstream(lab, n) == notByEngine {
		// A shared engine accepts the same values as a standalone broker.
		_, err = broker.CheckProperties(engineconfig.Shared(n.Config), placeIn(n))
	}
	return slices.Concat(sourceOf(n).Warnings, warnings), err
}

// CheckKafkaValues checks each config of a Kafka node by itself, against the table of the node's release.
func CheckKafkaValues(n *topology.Node) (warnings []string, err error) {
	config, ignored := asInKafka44(n, placeIn(n))
	warnings, err = broker.CheckKafkaProperties(config, netlab.KafkaListenerNames(n), placeIn(n))
	for _, key := range slices.Sorted(maps.Keys(ignored)) {
		warnings = append(warnings, ignored[key])
	}
	return warnings, errors.Join(err, checkRelease(n))
}

// Ineffective returns, by key, the warnings of [CheckNode] that say that the key is unknown or has no effect at all.
func Ineffective(lab *topology.Lab, n *topology.Node) map[string]string {
	all := map[string]string{}
	var found map[string]broker.IneffectiveProperty
	if n.Kind == topology.Kafka {
		config, ignored := asInKafka44(n, placeIn(n))
		maps.Copy(all, ignored)
		found = broker.IneffectiveProperties(config, append([]string{}, netlab.KafkaListenerNames(n)...), placeIn(n))
	} else {
		found = broker.IneffectiveProperties(netlab.BrokerProperties(lab, n), nil, placeIn(n))
	}
	for key, p := range found {
		all[key] = cmp.Or(all[key], p.Warning)
	}
	return all
}

func sourceOf(n *topology.Node) *topology.ConfigSource {
	return cmp.Or(n.ConfigSource, &topology.ConfigSource{})
}

// IsSetIn reports whether a line of the lab file at path sets a key of a node.
func IsSetIn(path string, n *topology.Node, key string) bool {
	return strings.HasPrefix(sourceOf(n).Places[key], path+":")
}

// placeIn returns a function that says where a key of the node was set.
func placeIn(n *topology.Node) func(key string) string {
	return func(key string) string { return cmp.Or(sourceOf(n).Places[key], "node "+n.Name) }
}

func appendNew[S ~[]E, E comparable](all, more S) S {
	for _, item := range more {
		if !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	return all
}
