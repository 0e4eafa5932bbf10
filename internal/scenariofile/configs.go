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
		for _, c := range s.lab.Scenario.Steps[i].Configs {
			if err := alterable(&changed, &c); err != nil {
				problems = append(problems, err.Error())
			}
		}
	}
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

// alterable applies a config step's change to a copy of the lab, and returns why the broker would refuse or ignore it.
func alterable(lab *topology.Lab, c *topology.ConfigChange) error {
	config, known := kafkaconfig.Resolve(c.Key)
	switch {
	case known && config.Mode == kafkaconfig.ReadOnly:
		return fmt.Errorf("%s: %s cannot be changed while a broker runs: set it in the node's config", c.At, c.Key)
	case known && config.OnlyDynamic:
		return nil
	}
	return setConfig(lab, lab.NodeNamed(c.Node), c.At.String(), c.Key, c.Value)
}

// setConfig sets a key in a copy of the node's config, and returns why the broker would refuse or ignore it.
func setConfig(lab *topology.Lab, n *topology.Node, where, key, value string) error {
	if err := missingInKafka(n, key); err != nil {
		return fmt.Errorf("%s: %w", where, err)
	}
	changed := *n
	source := *cmp.Or(n.ConfigSource, &topology.ConfigSource{Places: map[string]string{}})
	source.Places = maps.Clone(source.Places)
	changed.Config, changed.ConfigSource = maps.Clone(n.Config), &source
	changed.Config[key], source.Places[key] = value, where
	before := *n
	*n = changed
	warnings, err := labconfig.Check(lab)
	_, known := kafkaconfig.Resolve(key)
	switch idle, unused := withoutEffect(warnings, where, key), ignored(lab, n, key); {
	case err != nil:
	case len(idle) > 0:
		err = errors.New(idle[0])
	case unused != nil:
		err = fmt.Errorf("%s: %w", where, unused)
	case !known && (n.Kind == topology.Kafka || value == ""):
		err = fmt.Errorf("%s: unknown broker config %s", where, key)
	}
	if err != nil {
		*n = before
	}
	return err
}
