package scenariofile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/labconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// A limit that is silently ignored would let a scenario pass without having been tested. So what lab up only warns about is an
// error here, wherever the scenario itself names the config.

// checkConfigs refuses misspelled keys of the file, keys that Kafka lacks, and config steps that would fail or have no effect.
func (s *Scenario) checkConfigs() error {
	var problems []string
	for _, name := range s.lab.ClientBrokers() {
		n := s.lab.NodeNamed(name)
		for _, key := range slices.Sorted(maps.Keys(n.Config)) {
			problems = append(problems, s.staticProblems(n, key)...)
		}
	}
	changed := *s.lab
	changed.Nodes = slices.Clone(s.lab.Nodes)
	for i := range s.lab.Scenario.Steps {
		step := &s.lab.Scenario.Steps[i]
		apply := s.restartable
		if step.Action == topology.ActionConfig {
			apply, problems = s.alterable, append(problems, s.checkRestarts(&changed, s.lab.Scenario.Steps[i:])...)
		} else if len(step.Configs) == 0 && step.Version == "" {
			continue
		}
		for _, name := range step.Names {
			if err := apply(&changed, step, name); err != nil {
				problems = append(problems, strings.Split(err.Error(), "\n")...)
			}
		}
	}
	s.Result.Target = strings.Join(slices.Compact([]string{title(s.lab), title(&changed)}), ", then ")
	if len(problems) == 0 {
		return nil
	}
	slices.Sort(problems)
	return errors.New(strings.Join(slices.Compact(problems), "\n"))
}

func (s *Scenario) staticProblems(n *topology.Node, key string) []string {
	where := cmp.Or(n.ConfigSource, &topology.ConfigSource{}).Places[key]
	if err := missingInKafka(n, key); err != nil {
		return []string{where + ": " + err.Error()}
	}
	if !strings.HasPrefix(where, s.Result.File+":") { // a production server.properties has many keys that do not matter here
		return nil
	}
	if err := ignored(s.lab, n, key); err != nil {
		if w := where + ": " + err.Error(); !slices.Contains(s.Warnings, w) {
			s.Warnings = append(s.Warnings, w)
		}
	}
	return withoutEffect(s.Warnings, where, key)
}

// withoutEffect returns the warnings that say that a key, set at a place, is unknown or has no effect at all.
func withoutEffect(warnings []string, where, key string) []string {
	_, known := kafkaconfig.Resolve(key)
	return slices.DeleteFunc(slices.Clone(warnings), func(w string) bool {
		text, about := strings.CutPrefix(w, where+": "+key+": ")
		return !about || known && (!strings.HasPrefix(text, "has no effect") || strings.HasPrefix(text, "has no effect on"))
	})
}

func ignored(lab *topology.Lab, n *topology.Node, key string) error {
	if n.Kind == topology.Broker && slices.Contains(broker.IgnoredProperties(netlab.BrokerProperties(lab, n)), key) {
		return fmt.Errorf("%s: has no effect on a brokerlab broker; Apache Kafka uses it (--target kafka)", key)
	}
	return nil
}

func missingInKafka(n *topology.Node, key string) error {
	if n.Kind == topology.Kafka && (key == "max.ssl.connections" || strings.HasPrefix(key, "client.config.")) {
		return fmt.Errorf("%s is Apache Kafka, which has no %s and would ignore it", n.Name, key)
	}
	return nil
}

// setting is a value for a broker config, and where it was given.
type setting struct {
	where, key, value string
	deleted           bool // for a dynamic config, value is the static one, which applies again
}

// settings returns what a step changes on one node.
func (s *Scenario) settings(step *topology.Step, node string) []setting {
	var all []setting
	for _, c := range step.Configs {
		one := setting{c.At.String(), c.Key, c.Value, c.Value == ""}
		if one.deleted && step.Action == topology.ActionConfig {
			one.value = lastChange(s.lab, step, node, c.Key, false).Value
		}
		if c.Node == node {
			all = append(all, one)
		}
	}
	return all
}

// withSettings returns a changed copy of a node.
func withSettings(n *topology.Node, settings []setting) topology.Node {
	changed := *n
	source := *cmp.Or(n.ConfigSource, &topology.ConfigSource{Places: map[string]string{}})
	source.Places = maps.Clone(source.Places)
	changed.Config, changed.ConfigSource = maps.Clone(n.Config), &source
	for _, c := range settings {
		changed.Config[c.key], source.Places[c.key] = c.value, c.where
	}
	return changed
}

// alterable applies a config step to a node in a copy of the lab, and returns why the broker would refuse or ignore it. The broker
// gets the step's keys in one request, so only their combined result must be valid.
func (s *Scenario) alterable(lab *topology.Lab, step *topology.Step, node string) error {
	var problems []error
	settings := slices.DeleteFunc(s.settings(step, node), func(c setting) bool {
		config, known := kafkaconfig.Resolve(c.key)
		if known && config.Mode == kafkaconfig.ReadOnly {
			problems = append(problems, fmt.Errorf("%s: %s cannot be changed while a broker runs: set it in the node's config, or with a restart", c.where, c.key))
		}
		return known && (config.Mode == kafkaconfig.ReadOnly || config.OnlyDynamic)
	})
	return errors.Join(append(problems, setConfigs(lab, lab.NodeNamed(node), step.At.String(), settings))...)
}

// setConfigs gives the node a changed copy of its config, or returns why the broker would refuse or ignore the change.
func setConfigs(lab *topology.Lab, n *topology.Node, where string, settings []setting) error {
	for _, c := range settings {
		if err := missingInKafka(n, c.key); err != nil {
			return fmt.Errorf("%s: %w", c.where, err)
		}
	}
	before := *n
	*n = withSettings(n, settings)
	warnings, err := labconfig.Check(lab)
	if err == nil {
		for _, c := range settings {
			err = errors.Join(err, c.unused(lab, n, warnings))
		}
	} else if !slices.ContainsFunc(settings, func(c setting) bool { return strings.HasPrefix(err.Error(), c.where+": ") }) {
		err = fmt.Errorf("%s: %w", where, err) // the error is about a key that the change leaves as it is
	}
	if err != nil {
		*n = before
	}
	return err
}

// unused returns why a node that has the setting would not use it.
func (c setting) unused(lab *topology.Lab, n *topology.Node, warnings []string) error {
	if idle := withoutEffect(warnings, c.where, c.key); len(idle) > 0 {
		return errors.New(idle[0])
	}
	if err := ignored(lab, n, c.key); err != nil {
		return fmt.Errorf("%s: %w", c.where, err)
	}
	if _, known := kafkaconfig.Resolve(c.key); !known && (n.Kind == topology.Kafka || c.deleted) {
		return fmt.Errorf("%s: unknown broker config %s", c.where, c.key)
	}
	return nil
}
