package acltraffic

import (
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/aclneeds"
	"github.com/brokerlab/brokerlab/internal/snapshot/kafkalog"
)

// Lister is a client that lists all resources of a type. What it needs changes when a new one appears, which no log shows.
type Lister struct {
	kafkalog.Caller

	Type    acl.ResourceType
	isSuper bool
}

// Listers returns the clients that list topics, groups or transactions.
func (t *Traffic) Listers() (all []Lister) {
	for _, s := range t.allowed() {
		l := Lister{Caller: s.Caller(), isSuper: s.Rule == "SuperUser"}
		switch {
		case s.Request == "ListGroups":
			l.Type = acl.Group
		case s.Request == "ListTransactions":
			l.Type = acl.TransactionalID
		case s.Request == "Metadata" && t.ListsTopics(l.Caller):
			l.Type = acl.Topic
		default:
			continue
		}
		all = append(all, l)
	}
	return all
}

// SeesNew reports whether a lister may describe a resource that no ACL names.
func (j *Judge) SeesNew(l Lister) bool {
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

// monitors are the principals that list groups. The value is set if a principal does nothing to topics but describe them.
type monitors map[string]bool

func monitorsOf(allowed []*kafkalog.Series) monitors {
	m := monitors{}
	for _, s := range allowed {
		if s.Request == "ListGroups" {
			m[s.Principal] = true
		}
	}
	for _, s := range allowed {
		if m[s.Principal] && s.Type == acl.Topic && s.Operation != acl.Describe {
			m[s.Principal] = false
		}
	}
	return m
}

// follows reports whether a check would also be made for a new group, or for that group's topics. It must have been allowed for new
// names too, so that a wildcard gives the principal nothing that it did not have.
//
// A principal that reads topics gets no wildcard on them. MirrorMaker would see each new topic, and fail to read it.
func (m monitors) follows(d *kafkalog.Decision) bool {
	onlyDescribes, listsGroups := m[d.Principal]
	if !listsGroups || d.Operation != acl.Describe || !isUnrestricted(d) {
		return false
	}
	return d.Type == acl.Group || d.Type == acl.Topic && onlyDescribes && aclneeds.Checks(d.Request, aclneeds.Of(acl.Describe, acl.Group))
}
