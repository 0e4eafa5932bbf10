package scenariofile

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Kafka applies a listener's security settings when it creates the listener. At a start it does that before it replays the metadata
// log, with only the dynamic configs of its latest snapshot, and of those only the keys without a listener prefix.
const snapshotBytesKey = "metadata.log.max.record.bytes.between.snapshots"

// checkRestarts finds the configs of the first step that Kafka would not have applied when something is checked. They are problems on
// Kafka, and warnings on a brokerlab broker, which applies them at once. The nodes of current have the versions that they run in that step.
func (s *Scenario) checkRestarts(current *topology.Lab, steps []topology.Step) (problems []string) {
	for _, c := range steps[0].Configs {
		config, known := kafkaconfig.Resolve(c.Key)
		if !known || !config.NeedsRestart() {
			continue
		}
		n := s.lab.NodeNamed(c.Node)
		kafka := n.Kind == topology.Kafka
		version, restarts := restartsFirst(steps, c.Node)
		text := fmt.Sprintf("%s: Apache Kafka applies %s only after a restart", c.At, c.Key)
		remedy := fmt.Sprintf(": add a step with restart: %s before anything is checked", c.Node)
		switch {
		case c.Key == "ssl.client.auth":
			problems = append(problems, fmt.Sprintf("%s: ssl.client.auth has no effect, because the lab sets listener.name.NAME.ssl.client.auth", c.At))
			continue
		case config.Listener != "" || kafka && kafkahome.Before(cmp.Or(version, current.NodeNamed(c.Node).Version), 4, 4):
			text, remedy = text+", and only from server.properties", ": set it in the node's config or with a restart, or compare values with --set"
		case restarts:
			if kafka {
				n.Config[snapshotBytesKey] = cmp.Or(n.Config[snapshotBytesKey], "1")
				s.Warnings = append(s.Warnings, fmt.Sprintf("%s, and only once a metadata snapshot has it: %s runs with %s=%s",
					text, n.Name, snapshotBytesKey, n.Config[snapshotBytesKey]))
			}
			continue
		}
		switch {
		case !kafka:
			s.Warnings = append(s.Warnings, text+", but brokerlab's broker applies it at once"+remedy)
		case changesListeners(steps, c.Node):
			s.Warnings = append(s.Warnings, text+", or to a listener that is added afterwards")
		default:
			problems = append(problems, text+remedy)
		}
	}
	return problems
}

// restartsFirst reports whether a node of the first step starts again before anything is checked, and with which new version, if any.
// The conditions of steps that stop or start one of that step's nodes do not count: they are those of a rolling restart.
func restartsFirst(steps []topology.Step, node string) (version string, restarts bool) {
	changed := func(name string) bool { return slices.Contains(steps[0].Names, name) }
	for i := range steps {
		step := &steps[i]
		starts := step.Action == topology.ActionStart || step.Action == topology.ActionRestart
		stops := step.Action == topology.ActionStop || step.Action == topology.ActionKill
		switch {
		case starts && slices.Contains(step.Names, node):
			return step.Version, true
		case (starts || stops) && slices.ContainsFunc(step.Names, changed):
		case len(step.Until)+len(step.Assert) > 0, step.Exit != nil, step.Action == topology.ActionExec && !step.Program.Background:
			return "", false
		}
	}
	return "", false
}

func changesListeners(steps []topology.Step, node string) bool {
	for i := range steps {
		if slices.ContainsFunc(steps[i].Configs, func(c topology.ConfigChange) bool { return c.Node == node && c.Key == "listeners" }) {
			return true
		}
	}
	return false
}

// buildsLab reports whether the lab's ports, storage or cluster, or the runner's access, depend on a config.
func buildsLab(key string) bool {
	return slices.Contains([]string{
		"listeners", "listener.security.protocol.map", "inter.broker.listener.name", "security.inter.broker.protocol", metricsKey,
		"node.id", "broker.id", "process.roles", "controller.listener.names", "controller.quorum.voters", "controller.quorum.bootstrap.servers",
		"log.dir", "log.dirs", "metadata.log.dir", "metadata.version", topology.EngineServers, "metadata.bootstrap.servers",
	}, key)
}

// lastChange returns the latest change of a node's config before a step, dynamic or static. Without a change, a static config
// has the value of the file.
func lastChange(lab *topology.Lab, before *topology.Step, node, key string, dynamic bool) (last topology.ConfigChange) {
	if !dynamic {
		last.Value = lab.NodeNamed(node).Config[key]
	}
	steps := lab.Scenario.Steps
	for i := 0; i < len(steps) && &steps[i] != before; i++ {
		for _, c := range steps[i].Configs {
			if c.Node == node && c.Key == key && dynamic == (steps[i].Action == topology.ActionConfig) {
				last = c
			}
		}
	}
	return last
}

// restartable applies the key with to a node in a copy of the lab, and returns why the broker would refuse or ignore the change.
func (s *Scenario) restartable(lab *topology.Lab, step *topology.Step, node string) error {
	n, settings := lab.NodeNamed(node), s.settings(step, node)
	switch {
	case step.Version == "":
	case n.Kind != topology.Kafka:
		return fmt.Errorf("%s: %s is a brokerlab broker, which has no Kafka version to change: use kind: kafka", step.At, node)
	case n.Version == step.Version:
		return fmt.Errorf("%s: %s already runs Kafka %s: start it with another version", step.At, node, n.Version)
	default:
		n.Version = step.Version
	}
	changes, initial := step.Version != "", netlab.BrokerProperties(s.lab, s.lab.NodeNamed(node))
	for _, c := range settings {
		if buildsLab(c.key) {
			return fmt.Errorf("%s: %s cannot be changed by a restart, because the lab is built from it", c.where, c.key)
		}
		if value, set := s.Result.Configs[c.key]; set {
			return fmt.Errorf("%s: with would replace --set %s=%s: remove the key here, or compare another one", c.where, c.key, value)
		}
		last := lastChange(s.lab, step, node, c.key, false)
		changes = changes || c.value != last.Value || c.deleted && last.Key == "" && initial[c.key] != "" // or removes a default of the lab
		if d := lastChange(s.lab, step, node, c.key, true); d.Value != "" {
			s.Warnings = append(s.Warnings, fmt.Sprintf("%s: %s: the dynamic config of line %d overrides it on %s", c.where, c.key, d.At.Line, node))
		}
	}
	if err := setConfigs(lab, n, step.At.String(), settings); err != nil || changes {
		return err
	}
	return fmt.Errorf("%s: with changes nothing: %s already has these static configs", step.At, node)
}
