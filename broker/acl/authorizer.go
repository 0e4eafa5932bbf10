package acl

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
)

// Everybody is the wildcard principal: an ACL for it applies to clients of any name, except to a user who is really
// named "*". The wildcard exists only with the type User, so "Group:*" is an ordinary principal.
const Everybody = "User:*"

// Authorizer decides whether a principal may perform an operation on a resource, as Kafka's StandardAuthorizer does.
// Once it is in use, its fields must not be changed, but ACLs may still be added to and removed from the index.
type Authorizer struct {
	Index *Index
	// SuperUsers holds the principals, as Type:name, that may perform every operation from every address.
	SuperUsers map[string]struct{}
	// AllowEveryone is the property allow.everyone.if.no.acl.found. If it is set, every client may access a resource
	// for which no principal has an ACL.
	AllowEveryone bool
}

// ParseSuperUsers parses the property super.users, a list of Type:name entries separated by semicolons. The error lists
// every malformed entry.
func ParseSuperUsers(text string) (map[string]struct{}, error) {
	users := map[string]struct{}{}
	var errs []error
	for entry := range strings.SplitSeq(text, ";") {
		entry = strings.TrimSpace(entry)
		if entry == "" {
			continue
		}
		if _, _, ok := SplitPrincipal(entry); !ok {
			errs = append(errs, fmt.Errorf("expected a string in format principalType:principalName but got %s", entry))
		}
		users[entry] = struct{}{}
	}
	return users, errors.Join(errs...)
}

// Authorize reports whether the query is allowed. It does not allocate.
func (a *Authorizer) Authorize(q Query) bool {
	if a.isSuperUser(q.Principal) {
		return true
	}
	result := a.Index.decide(q)
	return result.allowed || (!result.covered && a.AllowEveryone)
}

func (a *Authorizer) isSuperUser(principal string) bool {
	_, ok := a.SuperUsers[principal]
	return ok
}

// ProbeResourceName is the made-up name that Kafka authorizes first when it checks access to any resource of a type
// (Authorizer.authorizeByResourceType).
const ProbeResourceName = "hardcode"

// AuthorizeByType reports whether a principal may perform op on at least one resource of type t. An idempotent producer
// needs this for WRITE on topics. The method follows Kafka's Authorizer.authorizeByResourceType, with the fix for
// KAFKA-20816: it first authorizes a resource with a made-up name. If that resource is denied, the method searches the
// ACLs whose operation is op or ALL. The search ignores implied operations, so an ACL for READ does not count for
// DESCRIBE.
func (a *Authorizer) AuthorizeByType(principal string, client netip.Addr, op Operation, t ResourceType) bool {
	if a.Authorize(Query{Principal: principal, Client: client, Operation: op, Type: t, Name: ProbeResourceName}) {
		return true
	}
	return a.Index.allowsAnyResource(principal, client, op, t)
}

// Bypass checks whether the principal has an alternative permission with which Kafka serves the request even if q is
// denied. For example, DELETE on the cluster replaces DELETE on a topic. It returns a description of that permission,
// or "" if the principal has none. It assumes a KRaft cluster, and that a query for DELETE on a topic stands for a
// DeleteTopics request, not for DeleteRecords.
func (a *Authorizer) Bypass(q Query) string {
	// Overridden lists the checks in which an alternative permission, check.Or, can replace check.Permission.
	for _, check := range aclneeds.Overridden() {
		if check.Permission != aclneeds.Of(q.Operation, q.Type) {
			continue
		}
		alternative := Query{
			Principal: q.Principal,
			Client:    q.Client,
			Operation: Operation(check.Or.Operation),
			Type:      ResourceType(check.Or.Resource),
			Name:      ClusterName,
		}
		onCluster := alternative.Type == Cluster && a.Authorize(alternative)
		onAnyTopic := alternative.Type == Topic &&
			a.AuthorizeByType(q.Principal, q.Client, alternative.Operation, Topic)
		if onCluster || onAnyTopic {
			return check.Or.Override
		}
	}
	return ""
}
