package acltraffic

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// The texts of a [Proposal].
const (
	unauthenticated = "no ACL, because the client did not authenticate; configure SASL or a client certificate, and check the listener's security protocol"
	overridden      = "no ACL, because a DENY overrides every ALLOW; remove or narrow the DENY if the request is legitimate"
	unnamedTopic    = "no ACL, because the log does not name the topic: an idempotent producer needs WRITE on the topic that it sends to"
	inexact         = "no ACL for a name or principal that is * or empty, or has control characters or outer spaces"

	keepsHost = "the host is the client's address, because * would undo a host restriction"
	hasZone   = "the zone after % numbers an interface of one node, and can change when it restarts"
	toolWorks = "kafka-topics.sh --describe works without this ACL, because it ignores a denied ListPartitionReassignments"

	anonymous      = "the client did not authenticate, so this applies to every client without credentials; in production, use the application's principal"
	changesACLs    = "ALTER on the cluster lets a principal change every ACL and SCRAM credential; for WriteTxnMarkers, CLUSTER_ACTION is enough"
	actsAsBroker   = "CLUSTER_ACTION lets a principal act as a broker, which can read every topic; grant it only to brokers and controllers"
	changesBrokers = "ALTER_CONFIGS on the cluster lets a principal change how brokers authenticate clients, and so act as a broker"
	deletesTopics  = "DELETE on the cluster lets a principal delete every topic, even against a DENY, and kafka-acls.sh refuses to add it; prefer DELETE on the topics"
	showsACLs      = "DESCRIBE on the cluster lets a principal list every ACL, group and SCRAM user"
	coversAll      = "a wildcard covers every resource of its type, and with " + aclsource.AllowEveryoneKey + " closes them all to other principals"
	actsAsUser     = "CREATE_TOKENS lets a principal log in as that user, who may be a broker or an administrator"
)

// Proposal is the ACL that would allow a request, and what to know before adding it. Its texts are safe for a terminal.
type Proposal struct {
	ACL      acl.Binding // the zero value if there is a refusal
	Refusal  *Refusal
	Warnings []string // what else the ACL allows
	Notes    []string
}

// Refusal explains why no ACL is proposed for a request.
type Refusal struct {
	Reason  string
	Subject string // describes the request, or the ACL that blocks the request
}

// Proposer is the one source of the ACLs that brokerlab advises for logged requests.
type Proposer struct {
	*Judge

	options      Options
	restrictions restrictions
}

// NewProposer indexes the ACLs of a setup. Of the options, it uses those that shape an ACL: Prefixes and Bits.
func NewProposer(t *Traffic, setup *aclsource.Setup, o Options) *Proposer {
	p := &Proposer{Judge: NewJudge(setup), options: o, restrictions: restrictionsOf(setup.ACLs)}
	p.restrictions.addLogged(t)
	return p
}

// Propose returns the ACL that allows q, and judges it. q is the check of n or its fallback, and is not allowed yet.
func (p *Proposer) Propose(n *Need, q acl.Query) Proposal {
	pattern, _ := p.pattern(q)
	return p.propose(n, q, pattern)
}

// ProposePrefix is [Proposer.Propose] for all names with a prefix.
func (p *Proposer) ProposePrefix(n *Need, q acl.Query, prefix string) Proposal {
	return p.propose(n, q, acl.Pattern{Type: q.Type, Name: prefix, Kind: acl.Prefixed})
}

func (p *Proposer) propose(n *Need, q acl.Query, pattern acl.Pattern) Proposal {
	request := textfmt.Printable(fmt.Sprintf("%s from %s: %s on %s %s", q.Principal, acl.HostText(q.Client), q.Operation, q.Type, q.Name))
	if q.Principal == principal.Anonymous && !n.Allowed {
		return Proposal{Refusal: &Refusal{unauthenticated, request}}
	}
	if !n.Allowed && p.NeedsSomeTopic(n) { // IDEMPOTENT_WRITE would only move the failure to its first record
		return Proposal{Refusal: &Refusal{unnamedTopic, request}}
	}
	if deny := p.Reason(q).Deciding; deny != nil {
		return Proposal{Refusal: &Refusal{overridden, aclsource.Text(*deny)}}
	}
	b := acl.Binding{Pattern: pattern, Principal: q.Principal, Host: p.host(q.Client), Operation: q.Operation, Permission: acl.Allow}
	var notes []string
	if b.Host == acl.AnyHost && p.restrictions.undoneBy(n, b.Pattern) {
		b.Host = acl.HostText(q.Client)
		notes = append(notes, keepsHost)
	}
	if q.Name == acl.AnyName || !isExact(b) {
		return Proposal{Refusal: &Refusal{inexact, aclsource.Text(b)}}
	}
	if strings.Contains(b.Host, "%") {
		notes = append(notes, hasZone)
	}
	if n.Request == "ListPartitionReassignments" {
		notes = append(notes, toolWorks)
	}
	return Proposal{ACL: b, Warnings: warnings(b), Notes: notes}
}

// pattern returns the prefix of the options that covers a resource, or else its name.
func (p *Proposer) pattern(q acl.Query) (_ acl.Pattern, isGiven bool) {
	for _, prefix := range p.options.Prefixes {
		if prefix.Type == q.Type && prefix.Covers(q.Name) {
			return prefix, true
		}
	}
	return acl.Pattern{Type: q.Type, Name: q.Name, Kind: acl.Literal}, false
}

func (p *Proposer) host(client netip.Addr) string {
	switch bits := p.options.Bits[client.BitLen()]; bits {
	case 0:
		return acl.AnyHost
	case client.BitLen():
		return acl.HostText(client)
	default:
		return netip.PrefixFrom(client, bits).Masked().String()
	}
}

// isExact reports whether an ACL can be shown, is for one principal, and stays the same if a tool trims its values.
func isExact(b acl.Binding) bool {
	changes := func(s string) bool { return s != textfmt.Printable(strings.TrimSpace(s)) }
	return b.Principal != acl.Everybody && !slices.ContainsFunc([]string{b.Name, b.Principal, b.Host}, changes)
}

// warnings says how an ALLOW ACL can open the cluster.
func warnings(b acl.Binding) (texts []string) {
	if b.Principal == principal.Anonymous {
		texts = append(texts, anonymous)
	}
	if b.Name == acl.AnyName {
		texts = append(texts, coversAll)
	}
	for _, risk := range []struct {
		resource  acl.ResourceType
		operation acl.Operation
		text      string
	}{
		{acl.Cluster, acl.Alter, changesACLs},
		{acl.Cluster, acl.ClusterAction, actsAsBroker},
		{acl.Cluster, acl.AlterConfigs, changesBrokers},
		{acl.Cluster, acl.Delete, deletesTopics},
		{acl.Cluster, acl.Describe, showsACLs},
		{acl.User, acl.CreateTokens, actsAsUser},
	} {
		if b.Type == risk.resource && b.Operation == risk.operation {
			texts = append(texts, risk.text)
		}
	}
	return texts
}

// allows reports whether the operation of an ALLOW ACL is op or implies it.
func allows(b acl.Binding, op acl.Operation) bool {
	return slices.Contains(acl.ImpliedBy(op), b.Operation)
}
