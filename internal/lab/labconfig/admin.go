package labconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// The listeners and the super users that a scenario's runner and [WithAdmin] add.
const (
	RunnerListener = "LAB_RUNNER"
	RunnerUser     = "brokerlab-runner"
	AdminListener  = "LAB_ADMIN"
	AdminUser      = "brokerlab-admin"
)

const (
	superUsersKey = "super.users"
	authorizerKey = "authorizer.class.name"
)

// WithAdmin is netlab.Localize for a lab without a scenario's runner. The super users and SCRAM credentials of a
// config-file's cluster are not here, so such a broker gets a listener and a user that can create topics, ACLs and
// credentials.
func WithAdmin(written *topology.Lab) *topology.Lab {
	lab := netlab.Localize(written)
	for _, name := range lab.ClientBrokers() {
		n := lab.NodeNamed(name)
		if !needsAdmin(n) {
			continue
		}
		AddAdmin(lab, n)
		if n.Kind == topology.Broker && n.Config["inter.broker.listener.name"]+n.Config["security.inter.broker.protocol"] == "" {
			n.Config["inter.broker.listener.name"] = AdminListener // the default would exempt a client listener from limits
		}
	}
	return lab
}

// AddAdmin gives a broker of the lab the [AdminListener], on which [AdminUser] logs in with PLAIN as a super user.
func AddAdmin(lab *topology.Lab, n *topology.Node) {
	l := topology.Listener{Name: AdminListener, Protocol: "SASL_PLAINTEXT", Port: FreePort(n.Ports)}
	n.Listeners = append(n.Listeners, l)
	n.Ports = append(n.Ports, l.Port)
	slices.Sort(n.Ports)
	AdmitSuperUser(n, AdminListener, AdminUser)
	if admin := (topology.User{Name: AdminUser, Password: topology.DefaultPassword(AdminUser)}); !slices.Contains(lab.Users, admin) {
		lab.Users = append(lab.Users, admin)
	}
}

func needsAdmin(n *topology.Node) bool {
	hasOwnIdentities := n.KafkaDefaults || n.IsFromFile(superUsersKey)
	hasSASL := slices.ContainsFunc(n.Listeners, func(l topology.Listener) bool { return strings.HasPrefix(l.Protocol, "SASL") })
	return hasOwnIdentities && n.Config[authorizerKey] != "" || n.KafkaDefaults && hasSASL
}

// FreePort returns a port for a listener that brokerlab adds to a node.
func FreePort(taken []uint16) uint16 {
	port := uint16(9970)
	for slices.Contains(taken, port) {
		port++
	}
	return port
}

// AdmitSuperUser makes a user of the lab a super user, who logs in with PLAIN on a SASL listener.
func AdmitSuperUser(n *topology.Node, listener, user string) {
	n.Config[serverconfig.Prefix(listener)+"sasl.enabled.mechanisms"] = "PLAIN"
	others, set := n.Config[superUsersKey]
	if !set {
		others = netlab.SuperUsers
	}
	n.Config[superUsersKey] = strings.TrimPrefix(others+";User:"+user, ";")
}

// DefaultSuperUser returns a line for the unchecked results if a principal bypasses the ACLs of a node in the lab, but
// not under its config-file. Otherwise it returns "".
func DefaultSuperUser(n *topology.Node, principal string) string {
	_, namesSuperUsers := n.Config[superUsersKey]
	hasDefault := n.KafkaDefaults && n.Config[authorizerKey] != "" && !namesSuperUsers
	if !hasDefault || principal != netlab.SuperUsers {
		return ""
	}
	return fmt.Sprintf("%s is a super user only by the lab's default, and not in the config-file; use another user, "+
		`or set super.users: "" under config`, principal)
}

// Unchecked returns the reasons why a broker with one of the lab's config-files may decide otherwise than the lab does
// about the expected decisions.
func Unchecked(written *topology.Lab) []string {
	lab := netlab.Localize(written)
	keepsDecisions := func(r topology.Replacement) bool {
		return r.Key != authorizerKey && keyclass.Of(r.Key) != keyclass.Access
	}
	lines := slices.DeleteFunc(Replaced(lab), keepsDecisions).Unchecked()
	for _, name := range lab.ClientBrokers() {
		n := lab.NodeNamed(name)
		for i := range lab.Expect {
			if line := DefaultSuperUser(n, lab.Expect[i].Principal); line != "" {
				lines = appendNew(lines, []string{line})
			}
		}
	}
	return lines
}
