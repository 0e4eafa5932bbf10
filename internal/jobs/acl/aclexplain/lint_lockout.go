package aclexplain

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// jaasUser matches the user name of a JAAS entry for PLAIN or SCRAM, unless it is a placeholder.
var jaasUser = regexp.MustCompile(`\busername\s*=\s*["']?([\w.@-]+)["';\s]`)

// nodeLink is a listener to which the cluster's own nodes connect.
type nodeLink struct {
	listener          string
	key, mechanismKey string // the configs that name the listener and its mechanism
	effect            string // of a lockout
	toController      bool
	isRemote          bool // the listener is another node's
}

func nodeLinks(c *serverconfig.Config) []nodeLink {
	links := []nodeLink{{
		listener: c.InterBroker, key: "inter.broker.listener.name", mechanismKey: "sasl.mechanism.inter.broker.protocol",
		effect: "replication and transactions fail",
	}}
	if names := serverconfig.ControllerNames(c.Properties); len(names) > 0 {
		links = append(links, nodeLink{
			listener: names[0], key: "controller.listener.names", mechanismKey: "sasl.mechanism.controller.protocol",
			effect: "no broker can start", toController: true, isRemote: !strings.Contains(c.Properties["process.roles"], "controller"),
		})
	}
	return links
}

// principal returns the principal that the nodes have on the listener, or "" if the settings do not show it.
func (link nodeLink) principal(c *serverconfig.Config) string {
	mechanism := strings.ToLower(c.Properties[link.mechanismKey])
	login := jaasUser.FindStringSubmatch(c.Properties[serverconfig.Prefix(link.listener)+mechanism+".sasl.jaas.config"])
	for _, o := range slices.Concat(c.Listeners, c.Controllers) {
		mayUseCertificate := o.UsesCertificate() || o.TLS() && link.isRemote // a broker's file lacks a controller's ssl.client.auth
		switch {
		case o.Name != link.listener || c.HasCustomBuilder():
		case o.SASL() && login != nil:
			return "User:" + login[1]
		case !o.SASL() && !mayUseCertificate:
			return principal.Anonymous
		}
	}
	return ""
}

// NodePrincipals returns the principal of the cluster's nodes on each listener to which they connect. It is "" if the
// settings do not show it.
func NodePrincipals(c *serverconfig.Config) map[string]string {
	principals := map[string]string{}
	for _, link := range nodeLinks(c) {
		principals[link.listener] = link.principal(c)
	}
	return principals
}

// Lockout is a finding of [BrokerLockout]. Principal is that of the nodes, or "" if the settings do not show it.
type Lockout struct{ Text, Principal string }

// Lockouts returns those findings of [LintSettings] that assume nothing about the settings of a remote controller.
func Lockouts(s *aclsource.Setup) []Lockout {
	if !s.Config.ListenersSet || !isKafkaClass(s.Config.Authorizer) {
		return nil
	}
	var all []Lockout
	for _, link := range nodeLinks(s.Config) {
		l := &linter{Setup: s, cluster: clusterPolicy(s)}
		l.lockout(link)
		if len(l.Findings) > 0 && !link.isRemote {
			all = append(all, Lockout{Text: l.Findings[0].Text, Principal: link.principal(s.Config)})
		}
	}
	return all
}

// lockout checks that the principal with which nodes connect to a listener has CLUSTER_ACTION.
func (l *linter) lockout(link nodeLink) {
	p := l.Config.Properties
	who := link.principal(l.Config)
	effect := link.effect
	if link.isRemote {
		effect += ", assuming that the controllers have the same settings"
	}
	text := "the nodes' principal on listener " + link.listener + " (" + cmp.Or(who, "whichever it is") + ") "
	const fix = "let the nodes authenticate there, and add their principal to super.users"
	quorum := link.toController && strings.Contains(cmp.Or(p["controller.quorum.voters"], p["controller.quorum.bootstrap.servers"]), ",")
	switch _, super := l.SuperUsers[who]; {
	case super:
	case who == "" && (len(l.SuperUsers) > 0 || !quorum && slices.ContainsFunc(l.cluster.Rules, grantsClusterAction)):
		l.note("Not checked: the permissions of brokers on listener " + link.listener + ". The settings do not show their principal.")
	case quorum:
		l.ofSetting(BrokerLockout, link.key, text+"is not a super user. Controllers admit no other until they have elected a leader, so "+effect, fix)
	case !l.granted(cmp.Or(who, audit.SomebodyElse), acl.ClusterAction).Allowed:
		l.ofSetting(BrokerLockout, link.key, text+"lacks CLUSTER_ACTION on the cluster, so "+effect, fix)
	case link.toController && !l.AllowEveryone && !l.granted(cmp.Or(who, audit.SomebodyElse), acl.Create).Allowed:
		topics := slices.DeleteFunc([]string{"__consumer_offsets", "__transaction_state"}, func(topic string) bool {
			cells, _ := audit.Matrix(l.Policy(), audit.Want{Principal: cmp.Or(who, audit.SomebodyElse), Type: acl.Topic, Name: topic})
			return slices.ContainsFunc(cells, func(c audit.Cell) bool { return slices.Contains(c.Allowed, acl.Create) })
		})
		if len(topics) > 0 {
			l.ofSetting(BrokerLockout, link.key, text+"lacks CREATE on the cluster or the topic, so brokers cannot create "+strings.Join(topics, " and "), fix)
		}
	}
}
