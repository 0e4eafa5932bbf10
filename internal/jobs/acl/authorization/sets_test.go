//go:build linux

package authorization

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
)

// sender is the principal of every set. On a broker, each set has its own user instead.
const sender = "User:sender"

// aclSet holds all the ACLs of the user who sends a request.
type aclSet []acl.Binding

// String returns the same text for sets with the same ACLs, in any order.
func (s aclSet) String() string {
	var texts []string
	for _, b := range s {
		texts = append(texts, fmt.Sprintf("%s %s on %s", b.Permission, b.Operation, b.Type))
	}
	slices.Sort(texts)
	return "[" + strings.Join(texts, ", ") + "]"
}

func (s aclSet) policy() *audit.Policy { return &audit.Policy{Rules: s} }

// with returns a copy of s plus an ACL that allows or denies p. The ACL covers all resources of p's type that the
// probes use. If s has that ACL already, with returns s itself.
func (s aclSet) with(permission acl.Permission, p aclneeds.Permission) aclSet {
	q := queryFor(p)
	pattern := acl.Pattern{Type: q.Type, Name: q.Name, Kind: acl.Prefixed}
	switch q.Type {
	case acl.Cluster:
		pattern.Kind = acl.Literal
	case acl.DelegationToken, acl.User:
		pattern = acl.Pattern{Type: q.Type, Name: acl.AnyName, Kind: acl.Literal}
	default:
	}
	b := acl.Binding{Pattern: pattern, Principal: sender, Host: acl.AnyHost, Operation: q.Operation, Permission: permission}
	if slices.Contains(s, b) {
		return s
	}
	return append(slices.Clone(s), b)
}

func (s aclSet) without(i int) aclSet { return slices.Delete(slices.Clone(s), i, i+1) }

// queryFor returns the authorizer query in which the sender needs permission p on the resource named "app", or on the
// cluster.
func queryFor(p aclneeds.Permission) acl.Query {
	q := acl.Query{Principal: sender, Client: netip.MustParseAddr("127.0.0.1"), Name: "app"}
	q.Operation = acl.Operation(p.Operation)
	q.Type = acl.ResourceType(p.Resource)
	if q.Type == acl.Cluster {
		q.Name = acl.ClusterName
	}
	return q
}

// A permissionChooser returns the permissions to try for a row of the table.
type permissionChooser func(aclneeds.Request) []aclneeds.Permission

// everyPermission returns each operation on each resource type, even the combinations that kafka-acls.sh refuses.
func everyPermission(aclneeds.Request) (permissions []aclneeds.Permission) {
	for resource := acl.Topic; resource.String() != "UNKNOWN"; resource++ {
		for operation := acl.All; operation.String() != "UNKNOWN"; operation++ {
			permissions = append(permissions, aclneeds.Of(operation, resource))
		}
	}
	return permissions
}

// likelyPermissions returns the row's own permissions, and ALL on the cluster.
func likelyPermissions(row aclneeds.Request) []aclneeds.Permission {
	return append(row.Permissions(), aclneeds.Of(acl.All, acl.Cluster))
}

// sufficientACLs returns an ALLOW for the permission of each of the row's checks, in their order.
func sufficientACLs(row aclneeds.Request) (set aclSet) {
	for _, check := range row.Checks {
		set = set.with(acl.Allow, check.Permission)
	}
	return set
}

// generateSets returns the distinct ACL sets to try for a row, smallest first. Besides the empty set, there are these
// for each permission P:
//   - only an ALLOW for P
//   - the row's sufficient ACLs, plus a DENY for P
//   - for each of the row's checks, the sufficient ACLs with an ALLOW for P in place of that check's ACL
//   - the same, plus a DENY for that check's permission
func generateSets(row aclneeds.Request, permissions []aclneeds.Permission) []aclSet {
	sets := map[string]aclSet{}
	add := func(s aclSet) { sets[s.String()] = s }
	sufficient := sufficientACLs(row)
	add(nil)
	for _, p := range permissions {
		add(aclSet{}.with(acl.Allow, p))
		add(sufficient.with(acl.Deny, p))
		for i, check := range row.Checks {
			replaced := sufficient.without(i).with(acl.Allow, p)
			add(replaced)
			add(replaced.with(acl.Deny, check.Permission))
		}
	}
	var sorted []aclSet
	for _, name := range slices.Sorted(maps.Keys(sets)) {
		sorted = append(sorted, sets[name])
	}
	slices.SortStableFunc(sorted, func(a, b aclSet) int { return len(a) - len(b) })
	return sorted
}

// outcome is what happens to a request.
type outcome string

const (
	served   outcome = "served"
	filtered outcome = "filtered"
	denied   outcome = "denied"
)

// predict returns the outcome according to the table.
func predict(row aclneeds.Request, set aclSet) outcome {
	authorizer := set.policy().Authorizer()
	result := served
	for _, check := range row.Checks {
		switch {
		case authorizer.Authorize(queryFor(check.Permission)):
		case check.Or != nil && authorizer.Authorize(queryFor(check.Or.Permission)):
		case check.Denial == aclneeds.Refuses:
			return denied
		default:
			result = filtered
		}
	}
	return result
}
