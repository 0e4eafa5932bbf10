package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// enabledMechanisms returns the SASL mechanisms that the file gives a listener. Without any it has PLAIN and SCRAM.
func enabledMechanisms(n *topology.Node, listener string) []string {
	return kafkaconfig.SplitList(n.Config[serverconfig.ListenerKey(n.Config, listener, "sasl.enabled.mechanisms")])
}

func isSCRAM(mechanism string) bool { return strings.HasPrefix(mechanism, "SCRAM-") }

// Mechanism returns the SASL mechanism of a group, or "" if it uses no SASL or has none of its listener's.
func (p *Plan) Mechanism(c *topology.Clients) string {
	n, named := p.File.NodeNamed(c.Broker), c.Mechanism
	if c.App != nil {
		named = cmp.Or(named, c.App.Properties["sasl.mechanism"], c.App.Properties["sasl.mechanisms"])
	}
	switch usual, enabled := netlab.Mechanism(n, c.Listener), enabledMechanisms(n, c.Listener.Name); {
	case !c.UsesSASL():
	case named != "" || len(enabled) == 0 || slices.Contains(enabled, usual):
		return cmp.Or(named, usual)
	case slices.Contains(enabled, fleet.OAuthBearer):
		return fleet.OAuthBearer
	}
	return ""
}

// checkLogins refuses groups that cannot authenticate as the file says, and password steps that no group would notice.
func (p *checker) checkLogins() error {
	var problems []error
	for i := range p.File.Scenario.Clients {
		problems = append(problems, p.checkMechanism(&p.File.Scenario.Clients[i]))
	}
	for i := range p.Steps {
		step := &p.Steps[i]
		for _, name := range step.Names {
			usesSCRAM := func(c topology.Clients) bool { return p.affects(step, name, &c) }
			switch {
			case step.Action == topology.ActionPassword && !slices.ContainsFunc(p.File.Scenario.Clients, usesSCRAM):
				problems = append(problems, fmt.Errorf("%s: password changes a SCRAM credential, and no group of user %.100q uses one: "+
					"give a group that user and mechanism: SCRAM-SHA-256 or SCRAM-SHA-512", step.At, name))
			case step.Action == topology.ActionUsePassword && slices.Contains([]string{"", fleet.OAuthBearer}, p.Mechanism(p.Group(name))):
				problems = append(problems, fmt.Errorf("%s: group %s sends no password: use-password needs PLAIN or SCRAM on a SASL listener", step.At, name))
			}
		}
	}
	return errors.Join(problems...)
}

func (p *checker) checkMechanism(c *topology.Clients) error {
	switch n, mechanism := p.File.NodeNamed(c.Broker), p.Mechanism(c); {
	case mechanism == "" && c.UsesSASL():
		return fmt.Errorf("%s: listener %s has only %s, which client groups do not have: enable PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER",
			c.At, c.Listener.Name, strings.Join(enabledMechanisms(n, c.Listener.Name), ", "))
	case mechanism == fleet.OAuthBearer && n.Kind != topology.Kafka:
		return fmt.Errorf("%s: %s is a brokerlab broker, which does not have OAUTHBEARER: use kind: kafka, or --target kafka", c.At, n.Name)
	case mechanism == fleet.OAuthBearer && !slices.Contains(p.File.Users, c.User) && c.User.Name != "":
		return fmt.Errorf("%s: password has no effect with OAUTHBEARER: remove it", c.At)
	case mechanism == fleet.OAuthBearer && c.App != nil && !c.App.Java() && strings.ContainsAny(c.User.SASLName(), ` "`):
		return fmt.Errorf("%s: librdkafka's unsecured tokens cannot have a login with a space or a quote: use a Java app", c.At)
	case c.TokenLifetime > 0 && cmp.Or(mechanism, c.Mechanism) != fleet.OAuthBearer:
		return fmt.Errorf("%s: token-lifetime has no effect without mechanism: OAUTHBEARER", c.At)
	}
	return nil
}

// acceptTokens gives a broker's OAUTHBEARER listeners the login module that they lack. Kafka's default validator takes unsecured tokens.
func acceptTokens(n *topology.Node) {
	for _, l := range n.Listeners {
		if key := serverconfig.Prefix(l.Name) + "oauthbearer.sasl.jaas.config"; slices.Contains(enabledMechanisms(n, l.Name), fleet.OAuthBearer) {
			n.Config[key] = cmp.Or(n.Config[key], jaas.OAuthBearerLoginModule+" required;")
		}
	}
}

// SCRAMUsers returns the users who need SCRAM credentials: their groups name such a mechanism, or a password step names them.
func (p *Plan) SCRAMUsers() []topology.User {
	return slices.DeleteFunc(slices.Clone(p.File.Users), func(u topology.User) bool {
		rotates := p.anyStep(func(step *Step) bool { return step.Action == topology.ActionPassword && step.IsAbout(u.Name) })
		logsIn := slices.ContainsFunc(p.groups(), func(c *topology.Clients) bool { return c.User.Name == u.Name && isSCRAM(c.Mechanism) })
		return !rotates && !logsIn
	})
}
