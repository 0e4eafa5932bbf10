// Package acltraffic says what the checks in Kafka's authorizer log mean: which permissions the requests need, whether a set of
// ACLs has them, and the least ACLs that do. A logged check is not always a need, because Kafka has fallbacks and filters responses.
package acltraffic

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/aclneeds"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/snapshot/kafkalog"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// Need is a logged check with its meaning. Ask a [Judge] whether ACLs meet it: the decision on its Query is not enough.
type Need struct {
	kafkalog.Check
	meaning

	topics []string // all that a check of CREATE on the cluster hides; nil if the log cannot tell
}

// Needs returns the allowed and the denied checks of a log in its order, without the allowed ones at TRACE, which grant nothing.
// The check for WRITE on any topic becomes IDEMPOTENT_WRITE on the cluster, which has the same meaning.
func Needs(log *kafkalog.Log) (needs []Need) {
	created := createdTopics(log.Checks)
	for _, c := range log.Checks { //nolint:gocritic // the copy is changed
		if anyTopic := c.Request == "InitProducerId" && c.Type == acl.Topic; c.Trace && (c.Allowed || anyTopic) {
			continue
		} else if anyTopic {
			c.Query = with(c.Query, acl.IdempotentWrite, acl.Cluster, acl.ClusterName)
		}
		kafka := aclneeds.Kafka{ZooKeeper: c.Rule == ""}
		n := Need{Check: c, meaning: meaningOf(c.Request, aclneeds.Of(c.Operation, c.Type), kafka)}
		n.mayFilter = n.mayFilter && c.Allowed // a filtered topic is logged at TRACE
		switch {
		case !c.Allowed && (n.onTopics != 0 || n.covered || c.Trace && !n.anyTopic):
			n.meaning = meaning{filters: true} // the next check decides, and has its own entry
		case n.onTopics == acl.Create:
			n.topics = created[c.Principal]
		}
		needs = append(needs, n)
	}
	return needs
}

// createdTopics returns the topics of each principal's CreateTopics requests, which also serve automatic creation. Kafka checks
// DESCRIBE_CONFIGS on each, but logs no denial of it. So a list counts only if that was allowed on all topics, and in every request.
func createdTopics(checks []kafkalog.Check) map[string][]string {
	created, unnamed, partial := map[string][]string{}, map[string]int{}, map[string]bool{}
	for i := range checks {
		switch c := &checks[i]; {
		case c.Request != "CreateTopics" || !c.Allowed:
		case c.Type == acl.Cluster:
			unnamed[c.Principal] += c.Count
		case c.Operation == acl.DescribeConfigs:
			created[c.Principal] = append(created[c.Principal], c.Name)
			unnamed[c.Principal] -= c.Count
			partial[c.Principal] = partial[c.Principal] || !c.Wildcard && c.Rule != "DefaultAllow" && c.Rule != "SuperUser"
		}
	}
	maps.DeleteFunc(created, func(principal string, _ []string) bool { return unnamed[principal] > 0 || partial[principal] })
	return created
}

// Doubt says why the verdict on a need is [Unknown].
func (n *Need) Doubt() string {
	if n.mayFilter {
		return "Metadata fails if it names the topic, but not if it asks for all topics; the log shows both alike"
	}
	return fmt.Sprintf("%s on the topics of %s is enough, but Kafka does not log them if it is allowed on the cluster", n.onTopics, n.Request)
}

func with(q acl.Query, op acl.Operation, t acl.ResourceType, name string) acl.Query {
	return acl.Query{Principal: q.Principal, Client: q.Client, Operation: op, Type: t, Name: name}
}

// Verdict is what happens to a logged request under a set of ACLs.
type Verdict uint8

// The verdicts, from best to worst.
const (
	Allowed  Verdict = iota
	Filtered         // the request succeeds, but its response lacks what the check was about
	Unknown          // the log cannot tell: see [Need.Doubt]
	Denied
)

// Judge evaluates needs under the ACLs, settings and Kafka version of a setup.
type Judge struct {
	*acl.Authorizer

	before28 bool
}

// NewJudge indexes the ACLs of a setup.
func NewJudge(s *aclsource.Setup) *Judge {
	return &Judge{Authorizer: s.Policy().Authorizer(), before28: s.Version.Before(2, 8)}
}

// Met says what would happen to the request, whatever the log says that happened.
func (j *Judge) Met(n *Need) Verdict {
	lacks := func(topic string) bool { return !j.Authorize(with(n.Query, n.onTopics, acl.Topic, topic)) }
	switch {
	case n.covered, j.Authorize(n.Query), n.topics != nil && !slices.ContainsFunc(n.topics, lacks),
		n.onCluster != 0 && j.Authorize(with(n.Query, n.onCluster, acl.Cluster, acl.ClusterName)),
		n.anyTopic && !j.before28 && j.AuthorizeByType(n.Principal, n.Client, acl.Write, acl.Topic):
		return Allowed
	case n.filters:
		return Filtered
	case n.mayFilter, n.onTopics != 0 && n.topics == nil && j.AuthorizeByType(n.Principal, n.Client, n.onTopics, acl.Topic):
		return Unknown
	}
	return Denied
}

// Used returns the ACLs, as stored, that apply to a need or to its fallback. For a fallback to topics, it has all that could apply.
func (j *Judge) Used(needs []Need) map[acl.Binding]bool {
	used := map[acl.Binding]bool{}
	for i := range needs {
		n, matching := &needs[i], j.Index.Matching(needs[i].Query)
		if n.onCluster != 0 {
			matching = append(matching, j.Index.Matching(with(n.Query, n.onCluster, acl.Cluster, acl.ClusterName))...)
		} else if (n.anyTopic || n.onTopics != 0) && !j.Authorize(n.Query) {
			matching = append(matching, slices.DeleteFunc(slices.Collect(j.Index.All()), func(b acl.Binding) bool {
				return acl.WhyNot(b, with(n.Query, cmp.Or(n.onTopics, acl.Write), acl.Topic, b.Name)) != acl.Applies
			})...)
		}
		for _, b := range matching {
			used[b.AsStored()] = true
		}
	}
	return used
}

// OnBrokers reports whether brokers, not controllers, check an operation. The exception is DESCRIBE for DeleteTopics.
func OnBrokers(op acl.Operation, t acl.ResourceType) bool {
	return t != acl.Cluster && (op == acl.Read || op == acl.Write || op == acl.Describe)
}

// HasController reports whether the needs include those of the active controller, which logs a heartbeat of each broker every few
// seconds. With ZooKeeper, where entries name no rule, the brokers check everything.
func HasController(needs []Need) bool {
	return slices.ContainsFunc(needs, func(n Need) bool { return n.Allowed && (n.Request == "BrokerHeartbeat" || n.Rule == "") })
}

// Gaps says why a log cannot show that a change is safe or that an ACL is unused. It returns nil if the log can. A text may have
// several lines, and is safe for a terminal.
func Gaps(log *kafkalog.Log) (gaps []string) {
	const level = ": Kafka logs them if " + kafkalog.AuthorizerLogger + " is at DEBUG."
	hint := "\n" + kafkalog.EnableHint(kafkalog.AuthorizerLogger)
	if total := log.Total(); total.Allowed+total.Denied == 0 {
		gaps = append(gaps, "a request log has no decisions of the authorizer"+level+hint)
		hint = ""
	}
	for _, f := range log.Files {
		coversNode := func(other kafkalog.File) bool { return other.Node == f.Node && other.Allowed > 0 }
		if f.Allowed == 0 && (f.Denied > 0 || f.Node >= 0 && !slices.ContainsFunc(log.Files, coversNode)) {
			gaps = append(gaps, textfmt.Shown(f.Name)+" has no allowed requests"+level+hint)
			hint = ""
		}
	}
	served := func(n Need) bool { return n.Allowed && OnBrokers(n.Operation, n.Type) && n.Request != "DeleteTopics" }
	if gaps == nil && !slices.ContainsFunc(Needs(log), served) {
		gaps = append(gaps, "no logged request was allowed to read, write or describe a topic or a group: give the logs of the brokers, not only of controllers")
	}
	if log.NotUnderstood > 0 {
		gaps = append(gaps, textfmt.Plural(log.NotUnderstood, "log line")+" could not be understood")
	}
	return gaps
}
