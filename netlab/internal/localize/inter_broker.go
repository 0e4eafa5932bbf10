package localize

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// NodeUser is the user as which Kafka nodes log in on a config-file's inter-broker listener.
const NodeUser = "brokerlab-node"

const (
	interBrokerKey       = "inter.broker.listener.name"
	interBrokerProtocol  = "security.inter.broker.protocol"
	interBrokerMechanism = "sasl.mechanism.inter.broker.protocol"
)

// configureInterBroker keeps the file's inter-broker listener, which is exempt from broker-wide limits, and gives Kafka
// nodes the lab's identity on it.
func (n *node) configureInterBroker() {
	key := interBrokerKey
	if n.Config[interBrokerProtocol] != "" {
		key = interBrokerProtocol
	}
	name := strings.ToUpper(n.Config[key])
	isDefault := name == "" && n.hasFileListeners()
	if isDefault {
		name = "PLAINTEXT" // Kafka's default
	}
	i := slices.IndexFunc(n.Listeners, func(l topology.Listener) bool { return l.Name == name })
	if i < 0 && isDefault {
		n.reportMistake(key, keyclass.Quorum, "Kafka would not start, because this is not set and no listener is named PLAINTEXT")
	}
	if i >= 0 {
		n.checkInterBrokerMechanism(n.Listeners[i])
	}
	hasBothKeys := n.Config[interBrokerKey] != "" && key == interBrokerProtocol
	if i < 0 || n.isOverridden(key) || hasBothKeys {
		return
	}
	l := n.Listeners[i]
	n.Config[key] = name
	switch {
	case len(n.Listeners) == 1 && (!n.isKafka() || n.isOnlyBroker()):
		// Kafka does not exempt its only listener, but it would once the lab has added one.
		delete(n.Config, key)
	case !n.isKafka():
	case strings.HasPrefix(l.Protocol, "SASL"):
		n.setInterBrokerLogin(l)
	case !n.setPeerPrincipals(l) && !n.isOnlyBroker():
		delete(n.Config, key)
		n.leaveUnchecked(key, keyclass.Quorum, "the nodes replicate over the lab's listener, because they may not be "+
			"authorized on "+name+"; add the brokers' CLUSTER_ACTION under acls (not acl-file), or a mapping rule")
	}
}

// checkInterBrokerMechanism notices that the file's brokers could not log in to each other, which a lab may never try.
func (n *node) checkInterBrokerMechanism(l topology.Listener) {
	written := n.written.Config
	enabled := written[serverconfig.ListenerKey(written, l.Name, mechanismsKey)]
	mechanism := cmp.Or(written[interBrokerMechanism], gssapi)
	isKnown := enabled != "" && !providerReference.MatchString(enabled+mechanism)
	if strings.HasPrefix(l.Protocol, "SASL") && isKnown && !slices.Contains(kafkaconfig.SplitList(enabled), mechanism) {
		n.reportMistake(interBrokerMechanism, keyclass.Quorum, "Kafka would not start, because listener "+l.Name+" lacks "+mechanism)
	}
}

// setInterBrokerLogin makes the node log in to other brokers as [NodeUser].
func (n *node) setInterBrokerLogin(l topology.Listener) {
	mechanism := cmp.Or(n.Config[interBrokerMechanism], gssapi)
	_, listWasReplaced := n.replaced[n.listenerKey(l, mechanismsKey)]
	if listWasReplaced && !slices.Contains(n.mechanisms(l), mechanism) && !n.isOverridden(interBrokerMechanism) {
		mechanism = n.mechanisms(l)[0]
		n.replace(interBrokerMechanism, mechanism, keyclass.Secrets)
	}
	key := n.jaasKey(l, mechanism)
	hasOwnHandler := n.Config[n.listenerKey(l, strings.ToLower(mechanism)+".sasl.server.callback.handler.class")] != ""
	if n.isOverridden(key) || hasOwnHandler {
		return
	}
	user := topology.User{Name: NodeUser, Password: topology.DefaultPassword(NodeUser)}
	module := n.Config[key]
	options := fmt.Sprintf(" username=%q password=%q", user.Name, user.Password)
	switch {
	case mechanism == plain:
		module = cmp.Or(module, PlainLogins(n.lab.Users))
		options += userOptions([]topology.User{user})
	case mechanism == oauthBearer:
		options = fmt.Sprintf(" unsecuredLoginStringClaim_sub=%q", user.Name)
	case slices.Contains(passwordMechanisms(), mechanism):
		module = cmp.Or(module, jaas.ScramLoginModule+" required;")
	default:
		return
	}
	if n.written.IsFromFile(key) {
		n.recordReplaced(key, keyclass.Secrets)
	}
	n.setJAAS(l, mechanism, withOptions(module, options))
	n.Peers = []string{"User:" + NodeUser}
	if !slices.Contains(n.lab.Users, user) {
		n.lab.Users = append(n.lab.Users, user)
	}
}

// setPeerPrincipals sets the principals that the nodes' certificates get on a listener without SASL, and reports
// whether the nodes can replicate there. A principal that clients could have too, such as the anonymous one, is not
// set.
func (n *node) setPeerPrincipals(l topology.Listener) bool {
	security := principal.Listener{Name: l.Name, Protocol: l.Protocol}
	security.ClientAuth = n.Config[serverconfig.ClientAuthKey(n.Config, l.Name, l.Protocol)]
	if rules := n.Config[n.listenerKey(l, "ssl.principal.mapping.rules")]; rules != "" {
		security.Rules, _ = principal.ParseRules(rules) // the broker reports the error
	}
	for _, peer := range n.lab.With(n.Node, topology.Kafka) {
		name, err := security.Principal(principal.Credential{Subject: "CN=" + peer.Name})
		isOwnName := name == "User:CN="+peer.Name || strings.EqualFold(name, "User:"+peer.Name)
		if !isOwnName {
			return err == nil && n.mayActAsBroker(name)
		}
		n.Peers = append(n.Peers, name)
	}
	return true
}

// mayActAsBroker reports whether the config or the lab file's own ACLs could let a principal act as a broker.
func (n *node) mayActAsBroker(name string) bool {
	isOpen := n.Config[authorizerKey] == "" || strings.EqualFold(n.Config["allow.everyone.if.no.acl.found"], "true")
	superUsers := strings.Split(n.Config["super.users"], ";") // a comma is a part of a name, as in a DN
	isSuperUser := slices.ContainsFunc(superUsers, func(user string) bool { return strings.TrimSpace(user) == name })
	hasACL := slices.ContainsFunc(n.lab.ACLs, func(a topology.ACL) bool {
		isForBrokers := a.Resource.Type == "CLUSTER" && (a.Operation == "CLUSTER_ACTION" || a.Operation == "ALL")
		return isForBrokers && a.Permission == "ALLOW" && (a.Principal == name || a.Principal == "User:*")
	})
	return isOpen || isSuperUser || hasACL
}
