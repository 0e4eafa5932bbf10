package acltraffic

import (
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// Lister is a client that lists all resources of a type. What it needs changes when a new one appears, which no log shows.
type Lister struct {
	kafkalog.Caller

	Type    acl.ResourceType
	isSuper bool
}

// Listers returns the clients that list topics, groups or transactions.
func (t *Traffic) Listers() (all []Lister) {
	seen := map[Lister]bool{}
	for _, s := range t.allowed() {
		l := Lister{Caller: s.Caller(), isSuper: s.Rule == "SuperUser"}
		switch {
		case s.Request == "ListGroups":
			l.Type = acl.Group
		case s.Request == "ListTransactions":
			l.Type = acl.TransactionalID
		case s.Type == acl.Topic && t.ListsTopics(l.Caller):
			l.Type = acl.Topic
		default:
			continue
		}
		if !seen[l] {
			seen[l] = true
			all = append(all, l)
		}
	}
	return all
}

// seesNew reports whether a lister may describe a resource that no ACL names.
func (j *Judge) seesNew(l Lister) bool {
	return j.Authorize(acl.Query{Principal: l.Principal, Client: l.Client, Operation: acl.Describe, Type: l.Type, Name: acl.AnyName})
}

// ListWarning says what happens to a principal that lists resources of a type and may not describe all.
func ListWarning(t acl.ResourceType) string {
	switch t {
	case acl.Topic:
		return "lists all topics: new ones and others outside its ACLs will be hidden, and no regular expression will match them"
	case acl.Group:
		return "lists all groups (ListGroups): new ones and others outside its ACLs will be hidden, or fail when it describes them"
	default:
		return "lists all transactions: new ones and others outside its ACLs will be hidden"
	}
}

// monitors are the principals that list groups.
type monitors struct {
	onlyDescribes map[string]bool           // by principal: it does nothing else to topics
	denied        map[acl.Query]bool        // by principal and resource type
	hasACLs       map[acl.ResourceType]bool // allow.everyone.if.no.acl.found does not reach all resources of the type
}

func monitorsOf(t *Traffic, acls []acl.Binding) monitors {
	m := monitors{map[string]bool{}, map[acl.Query]bool{}, map[acl.ResourceType]bool{}}
	for _, b := range acls {
		m.hasACLs[b.Type] = true
	}
	for _, l := range t.Listers() {
		if l.Type == acl.Group {
			m.onlyDescribes[l.Principal] = true
		}
	}
	for _, s := range t.allowed() {
		m.hasACLs[s.Type] = m.hasACLs[s.Type] || s.Rule == "MatchingAcl"
		if m.onlyDescribes[s.Principal] && s.Type == acl.Topic && s.Operation != acl.Describe {
			m.onlyDescribes[s.Principal] = false
		}
	}
	for _, s := range t.denied() {
		m.hasACLs[s.Type] = true
		if s.Operation == acl.Describe {
			m.denied[acl.Query{Principal: s.Principal, Type: s.Type}] = true
		}
	}
	return m
}

// hadWildcard reports whether, as far as is known, a check would have been allowed for every name.
func (m monitors) hadWildcard(d *kafkalog.Decision) bool {
	isPartlyClosed := d.Rule == "DefaultAllow" && m.hasACLs[d.Type]
	return isUnrestricted(d) && !isPartlyClosed && !m.denied[acl.Query{Principal: d.Principal, Type: d.Type}]
}

// follows reports whether a check would also be made for a new group, or for that group's topics. A wildcard must give the
// principal nothing that it did not have.
//
// A principal that reads topics gets no wildcard on them. MirrorMaker would see each new topic, and fail to read it.
func (m monitors) follows(d *kafkalog.Decision) bool {
	onlyDescribes, listsGroups := m.onlyDescribes[d.Principal]
	if !listsGroups || d.Operation != acl.Describe || !m.hadWildcard(d) {
		return false
	}
	isTopicOfGroup := d.Type == acl.Topic && aclneeds.Checks(d.Request, aclneeds.Of(acl.Describe, acl.Group))
	return d.Type == acl.Group || isTopicOfGroup && onlyDescribes
}
