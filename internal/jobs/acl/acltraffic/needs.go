// Package acltraffic interprets the checks in Kafka's authorizer log, for the ACL commands "suggest", "diff", "lint"
// and "explain".
//
// A [Traffic] turns logged checks into needs, which are the permissions that a client requires. Checks and needs
// differ, because Kafka tries alternative permissions and filters responses. A Traffic also records which requests the
// logs could not have shown. A [Judge] decides whether a set of ACLs meets a need, a [Proposer] finds an ACL that would
// meet it, and [Suggest] collects a minimal set of ACLs for all needs.
package acltraffic

import (
	"fmt"
	"iter"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// Traffic is the requests of some logs.
type Traffic struct {
	*kafkalog.Log

	// AllNodes says that a node without logs is reported elsewhere, because the logs are compared with a live cluster.
	AllNodes bool

	meanings    map[*kafkalog.Series]meaning
	creators    map[string]*creator // by principal
	unstarted   []Unstarted
	controllers controllerLogs
}

// New analyses a log.
func New(log *kafkalog.Log) *Traffic {
	t := &Traffic{Log: log, meanings: map[*kafkalog.Series]meaning{}}
	t.creators = creatorsOf(t.allowed())
	t.unstarted = unstartedOf(t.allowed())
	t.controllers = controllerLogsOf(t.allowed())
	for _, s := range log.Series {
		q := normalized(&s.Decision)
		t.meanings[s] = meaningOf(s.Request, aclneeds.Of(q.Operation, q.Type), aclneeds.Kafka{ZooKeeper: s.Rule == ""})
	}
	return t
}

// allowed returns the series of allowed requests. Those at TRACE only fill in a response's authorized operations.
func (t *Traffic) allowed() (series []*kafkalog.Series) {
	for _, s := range t.Series {
		if s.Allowed && !s.Trace {
			series = append(series, s)
		}
	}
	return series
}

func (t *Traffic) denied() (series []*kafkalog.Series) {
	for _, s := range t.Series {
		isProbe := s.Trace && asksForAnyTopic(&s.Decision) // Kafka then searches the ACLs
		if !s.Allowed && !isProbe {
			series = append(series, s)
		}
	}
	return series
}

// Need is a logged check with its meaning. Ask a [Judge] whether ACLs meet it: the decision on its Query is not enough.
type Need struct {
	kafkalog.Check
	meaning

	topics []string // all that a check of CREATE on the cluster hides; nil if the log cannot tell
}

// Allowed returns the needs of the allowed requests. There can be millions, so each is valid only until the next.
func (t *Traffic) Allowed() iter.Seq[*Need] { return t.needs(t.allowed()) }

// Denied is [Traffic.Allowed] for the denials.
func (t *Traffic) Denied() iter.Seq[*Need] { return t.needs(t.denied()) }

func (t *Traffic) needs(series []*kafkalog.Series) iter.Seq[*Need] {
	return func(yield func(*Need) bool) {
		var n Need
		for _, s := range series {
			m := t.meanings[s]
			for c := range s.Checks() {
				n = Need{Check: c, meaning: m}
				n.Query = normalized(&n.Decision)
				if n.Allowed {
					t.refineAllowed(&n)
				} else {
					n.refineDenied()
				}
				if !yield(&n) {
					return
				}
			}
		}
	}
}

func asksForAnyTopic(d *kafkalog.Decision) bool {
	return d.Request == "InitProducerId" && d.Type == acl.Topic
}

// normalized turns the check for WRITE on any topic into IDEMPOTENT_WRITE on the cluster, which has the same meaning.
func normalized(d *kafkalog.Decision) acl.Query {
	if asksForAnyTopic(d) {
		return with(d.Query, acl.IdempotentWrite, acl.Cluster, acl.ClusterName)
	}
	return d.Query
}

// refineAllowed adds what the rest of the log shows about an allowed check.
func (t *Traffic) refineAllowed(n *Need) {
	switch {
	case n.mayFilter && !n.quiet: // whoever asks for all offsets of a group wants all of them
		n.mayFilter = false
	case n.mayFilter:
		n.applyScope()
	case n.onTopics == acl.Create:
		n.topics = t.creators[n.Principal].allTopics()
	case n.readsCreation() && t.creators[n.Principal].sendsCreateTopics:
		n.meaning = meaning{mayFilter: true}
	}
}

// refineDenied adds what the level of a denial shows.
func (n *Need) refineDenied() {
	hasNextCheck := n.onTopics != 0 || n.covered // which decides, and has its own entry
	switch {
	case hasNextCheck, n.Trace && !n.anyTopic:
		n.meaning = meaning{filters: true}
	case n.quiet, n.Request == "": // Kafka would have logged a filter at TRACE
		n.mayFilter = false
	case n.mayFilter:
		n.applyScope()
	}
}

// applyScope decides between a request that names its topics and one for all topics, if the logs show which it was.
func (n *Need) applyScope() {
	n.filters = n.Scope == kafkalog.Listed
	n.mayFilter = n.Scope == kafkalog.UnknownScope
}

// readsCreation reports whether the check decides if the response to CreateTopics describes the new topic.
func (n *Need) readsCreation() bool {
	return n.Request == "CreateTopics" && n.Operation == acl.DescribeConfigs
}

// IsListed reports whether the topic was only in the response to a request for all topics.
func (n *Need) IsListed() bool { return n.filters && n.Scope == kafkalog.Listed }

// Doubt says why the verdict on a need is [Unknown].
func (n *Need) Doubt() string {
	switch {
	case n.readsCreation():
		return "the topic is still created, but a client that reads its ID, partitions or configs from the response fails"
	case n.mayFilter:
		return n.Request + " fails if it names the topic. If it asks for all topics, this is only a filter. The request log of that time shows which"
	}
	return fmt.Sprintf("%s on the topics of %s is enough, but Kafka does not log them if it is allowed on the cluster", n.onTopics, n.Request)
}

// isUnrestricted reports whether what allowed a check would allow it for a new name too.
func isUnrestricted(d *kafkalog.Decision) bool {
	needsNoACL := d.Rule == "DefaultAllow" || d.Rule == "SuperUser"
	return d.Allowed && (d.Wildcard || needsNoACL)
}

func with(q acl.Query, op acl.Operation, t acl.ResourceType, name string) acl.Query {
	return acl.Query{Principal: q.Principal, Client: q.Client, Operation: op, Type: t, Name: name}
}
