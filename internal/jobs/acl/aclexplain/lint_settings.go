package aclexplain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// LintSettings returns the findings of [Lint] that concern the broker's configuration, and what it could not check.
func LintSettings(s *aclsource.Setup) LintResult {
	l := &linter{Setup: s, cluster: clusterPolicy(s)}
	c := s.Config
	l.openCluster()
	for _, u := range UnmatchedSuperUsers(s) {
		l.ofSetting(audit.WhoPattern, "super.users", u.Text, u.Instead)
	}
	switch {
	case !c.ListenersSet:
		l.note("Not checked without the listeners of --properties: the authorizer, the permissions of brokers, and which principals clients can have.")
	case c.IgnoresACLs():
		l.ofSetting(OpenCluster, "authorizer.class.name", "is not set, so the broker ignores all ACLs and allows every request",
			"set it to org.apache.kafka.metadata.authorizer.StandardAuthorizer (in Strimzi, authorization type simple)")
	case !isKafkaClass(c.Authorizer):
		l.note("Not checked without one of Kafka's own authorizers in the settings: the permissions of brokers.")
	default:
		for _, link := range nodeLinks(c) {
			l.lockout(link)
		}
	}
	l.interBrokerOnly()
	return l.LintResult
}

// granted returns why a principal has an operation on the cluster from some address. The reason is not Allowed if there is none.
func (l *linter) granted(who string, op acl.Operation) acl.Reason {
	cells, err := audit.Matrix(l.cluster, audit.Want{Principal: who, Type: acl.Cluster, Name: acl.ClusterName})
	if err != nil {
		l.note(fmt.Sprintf("Not checked: whether %s has %s on the cluster: %v.", who, op, err))
	}
	if i := slices.IndexFunc(cells, func(c audit.Cell) bool { return slices.Contains(c.Allowed, op) }); i >= 0 {
		return l.cluster.Authorizer().Reason(acl.Query{Principal: who, Client: cells[i].Witness, Operation: op, Type: acl.Cluster, Name: acl.ClusterName})
	}
	return acl.Reason{}
}

// openCluster reports it if all users, or anonymous clients, have ALTER on the cluster.
func (l *linter) openCluster() {
	report := func(code audit.Code, r acl.Reason, clients string) {
		switch text := clients + " can create and delete any ACL"; {
		case !r.Allowed:
		case r.Deciding != nil:
			l.ofACL(code, slices.Index(l.ACLs, *r.Deciding), text, "allow ALTER on the cluster only to administrators who authenticate")
		case r.Rule == acl.SuperUser:
			l.ofSetting(code, "super.users", text+", as "+principal.Anonymous, "require authentication there, and make only the nodes' principal a super user")
		default:
			l.ofSetting(code, aclsource.AllowEveryoneKey, text+": the cluster resource has no ACL", "set it to false, or add ACLs on the cluster for brokers and administrators")
		}
	}
	c, everybody, anonymous := l.Config, l.granted(audit.SomebodyElse, acl.Alter), l.granted(principal.Anonymous, acl.Alter)
	report(OpenCluster, everybody, "every client")
	if len(l.cluster.Rules) == 0 && l.AllowEveryoneAssumed() {
		l.note("Assumed: " + aclsource.AllowEveryoneKey + "=false. With true, as on Amazon MSK, every client could change the ACLs; " + aclsource.AllowEveryoneRemedy + ".")
	}
	open := slices.DeleteFunc(slices.Concat(c.Listeners, c.Controllers), func(o serverconfig.Listener) bool { return !o.AdmitsAnonymous() })
	public := slices.DeleteFunc(slices.Clone(open), func(o serverconfig.Listener) bool {
		_, err := c.Listener(o.Name)
		return err != nil || o.Name == c.InterBroker && len(c.Listeners) > 1 && slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, o.Host)
	})
	switch {
	case anonymous.String() == everybody.String():
	case !c.ListenersSet:
		report(OpenCluster, anonymous, "assuming that a listener admits them, anonymous clients")
	case len(public) > 0:
		report(OpenCluster, anonymous, "anonymous clients of "+describeListeners(public))
	case len(open) > 0:
		report(OpenInternal, anonymous, "anybody who can reach "+describeListeners(open))
	}
}

func grantsClusterAction(b acl.Binding) bool {
	return b.Permission == acl.Allow && (b.Operation == acl.ClusterAction || b.Operation == acl.All)
}

// interBrokerOnly reports each principal, other than a broker's, that only the inter-broker listener can give. A listener that is
// named after its protocol usually serves applications too.
func (l *linter) interBrokerOnly() {
	name, others, done, code := l.Config.InterBroker, *l.Config, map[string]bool{}, InterBrokerOnly
	if own, err := l.Config.Listener(name); err == nil && own.SASL() {
		code = InternalUser
	}
	others.Listeners = slices.DeleteFunc(slices.Clone(others.Listeners), func(o serverconfig.Listener) bool { return o.Name == name && name != o.Protocol })
	for _, b := range l.cluster.Rules {
		done[b.Principal] = done[b.Principal] || grantsClusterAction(b)
	}
	for i, b := range l.ACLs {
		if _, super := l.SuperUsers[b.Principal]; super || done[b.Principal] || len(others.Listeners) == 0 {
			continue
		}
		done[b.Principal] = true
		without, _ := Impossible(&others, b.Principal)
		if with, _ := Impossible(l.Config, b.Principal); with == "" && without != "" {
			l.ofACL(code, i, "only the inter-broker listener "+name+" can give this principal, and it may admit only brokers",
				"a principal of another listener ("+describeListeners(others.Listeners)+"), or a listener for this kind of client")
		}
	}
}

func isKafkaClass(name string) bool {
	return strings.HasPrefix(name, "org.apache.kafka.") || strings.HasPrefix(name, "kafka.security.")
}
