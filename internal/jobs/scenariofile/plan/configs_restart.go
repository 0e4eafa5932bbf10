package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Kafka applies a listener's security settings when it creates the listener. At a start it does that before it replays the metadata
// log, with only the dynamic configs of its latest snapshot, and of those only the keys without a listener prefix.
const snapshotBytesKey = "metadata.log.max.record.bytes.between.snapshots"

// snapshotBytes is the value of that config on a broker that needs a snapshot after each change.
func snapshotBytes(n *topology.Node) string { return cmp.Or(n.Config[snapshotBytesKey], "1") }

// timing is when Apache Kafka applies a dynamic config.
type timing int

const (
	atOnce       timing = iota
	atRestart           // and a restart comes before anything is checked
	tooLate             // at a restart, but something is checked before one
	onlyFromFile        // at a restart, and only from server.properties
)

// timingOf returns when Kafka would apply a change of a config step.
func (p *Plan) timingOf(s *Step, c *topology.ConfigChange) timing {
	config, known := kafkaconfig.Resolve(c.Key)
	if !known || !config.NeedsRestart() {
		return atOnce
	}
	restart := p.restartBeforeChecks(s, c.Node)
	n := cmp.Or(restart, s).After.Node(c.Node).Static
	readsSnapshot := n.Kind != topology.Kafka || !kafkahome.Before(n.Version, 4, 4)
	switch {
	case config.Listener != "" || !readsSnapshot:
		return onlyFromFile
	case restart != nil:
		return atRestart
	}
	return tooLate
}

// needsSnapshot reports whether a Kafka node applies a config of the step only if its next start finds it in a metadata snapshot.
func (p *Plan) needsSnapshot(s *Step, node string) bool {
	if s.Does.Starts || p.File.NodeNamed(node).Kind != topology.Kafka {
		return false
	}
	return slices.ContainsFunc(s.Configs, func(c topology.ConfigChange) bool { return c.Node == node && p.timingOf(s, &c) == atRestart })
}

// checkRestarts finds the configs of a config step that Kafka would not have applied when something is checked. They are problems on
// Kafka, and doubts on a brokerlab broker, which applies them at once.
func (p *checker) checkRestarts(s *Step) error {
	problems := make([]error, len(s.Configs))
	for i := range s.Configs {
		problems[i] = p.checkTiming(s, &s.Configs[i])
	}
	return errors.Join(problems...)
}

func (p *checker) checkTiming(s *Step, c *topology.ConfigChange) error {
	n := p.File.NodeNamed(c.Node)
	isKafka := n.Kind == topology.Kafka
	text := fmt.Sprintf("%s: Apache Kafka applies %s only after a restart", c.At, c.Key)
	remedy := fmt.Sprintf("add a step with restart: %s before anything is checked", c.Node)
	switch when := p.timingOf(s, c); {
	case when == atOnce:
		return nil
	case c.Key == "ssl.client.auth":
		return fmt.Errorf("%s: ssl.client.auth has no effect, because the lab sets listener.name.NAME.ssl.client.auth", c.At)
	case when == onlyFromFile:
		text += ", and only from server.properties"
		remedy = "set it in the node's config or with a restart, or compare values with --set"
	case when == atRestart && isKafka && n.Config[snapshotBytesKey] == "":
		p.doubt("%s, and only once a metadata snapshot has it, which the lab forces: move the key to the restart's with, "+
			"or give %s the config %s: %s", text, n.Name, snapshotBytesKey, snapshotBytes(n))
		return nil
	case when == atRestart:
		return nil
	}
	switch {
	case !isKafka:
		p.doubt("%s, but brokerlab's broker applies it at once: %s", text, remedy)
	case p.changesListeners(s, c.Node):
		p.warn("%s, or to a listener that is added afterwards", text)
	default:
		return fmt.Errorf("%s: %s", text, remedy)
	}
	return nil
}

// restartBeforeChecks returns the step that starts a node of a config step again, or nil if something is checked before that. The
// conditions of steps that stop or start one of the config step's nodes do not count: they are those of a rolling restart.
func (p *Plan) restartBeforeChecks(config *Step, node string) *Step {
	for i := config.Number - 1; i < len(p.Steps); i++ {
		s := &p.Steps[i]
		rolling := (s.Does.Starts || s.Does.Signals()) && slices.ContainsFunc(s.Names, config.IsAbout)
		switch {
		case s.Does.Starts && s.IsAbout(node):
			return s
		case !rolling && s.checksSomething():
			return nil
		}
	}
	return nil
}

// changesListeners reports whether a step or a later one changes a node's listeners.
func (p *Plan) changesListeners(from *Step, node string) bool {
	return p.anyStep(func(s *Step) bool {
		return s.Number >= from.Number && slices.ContainsFunc(s.settings(node), func(c setting) bool { return c.key == "listeners" })
	})
}

// buildsLab reports whether the lab's ports, storage or cluster, or the runner's access, depend on a config.
func buildsLab(key string) bool {
	return slices.Contains([]string{
		"listeners", "listener.security.protocol.map", "inter.broker.listener.name", "security.inter.broker.protocol", MetricsKey,
		"node.id", "broker.id", "process.roles", "controller.listener.names", "controller.quorum.voters", "controller.quorum.bootstrap.servers",
		"log.dir", "log.dirs", "metadata.log.dir", "metadata.version", topology.EngineServers, "metadata.bootstrap.servers",
	}, key)
}

// checkStart returns why a broker would refuse or ignore the key with of a step that starts it.
func (p *checker) checkStart(s *Step, node string) error {
	before := s.Before.Node(node)
	switch {
	case s.Version == "":
	case before.Static.Kind != topology.Kafka:
		return fmt.Errorf("%s: %s is a brokerlab broker, which has no Kafka version to change: use kind: kafka", s.At, node)
	case before.Static.Version == s.Version:
		return fmt.Errorf("%s: %s already runs Kafka %s: start it with another version", s.At, node, s.Version)
	}
	changes := s.Version != "" || s.Addresses != nil
	withDefaults := netlab.BrokerProperties(p.File, before.Static)
	for _, c := range s.settings(node) {
		if buildsLab(c.key) {
			return fmt.Errorf("%s: %s cannot be changed by a restart, because the lab is built from it", c.where, c.key)
		}
		if value, set := p.set[c.key]; set {
			return fmt.Errorf("%s: with would replace --set %s=%s: remove the key here, or compare another one", c.where, c.key, value)
		}
		removesDefault := c.deleted && withDefaults[c.key] != ""
		changes = changes || removesDefault || c.value != before.Static.Config[c.key]
		dynamic, isOverridden := before.Dynamic[c.key]
		_, staysOverridden := p.Steps[len(p.Steps)-1].After.Node(node).Dynamic[c.key]
		if isOverridden && staysOverridden && dynamic.Value != c.value {
			p.doubt(`%s: %s: the dynamic config of line %d overrides it on %s: add the step {config: {%[4]s: {%[2]s: ""}}} before step %[5]d`,
				c.where, c.key, dynamic.At.Line, node, s.Number)
		}
	}
	n := before.inEffect()
	n.Version = s.After.Node(node).Static.Version
	if err := checkSettings(p.File, n, s.At.String(), s.settings(node)); err != nil || changes {
		return err
	}
	return fmt.Errorf("%s: with changes nothing: %s already has these static configs", s.At, node)
}
