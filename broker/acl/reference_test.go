package acl

import (
	"net/netip"
	"slices"
	"strings"
)

// referenceAuthorizer decides by scanning all ACLs. It is slow, and was written from the specification rather than from
// the index.
type referenceAuthorizer struct {
	acls          map[Binding]struct{}
	superUsers    map[string]struct{}
	allowEveryone bool
	ranges        map[string]netip.Prefix // caches the parsed CIDR hosts
}

// authorize is the reference for [Authorizer.Authorize].
func (r *referenceAuthorizer) authorize(q Query) bool {
	if _, ok := r.superUsers[q.Principal]; ok {
		return true
	}
	var covered, allowed bool
	for b := range r.acls {
		if b.Type != q.Type || !covers(b, q.Name) {
			continue
		}
		covered = true
		if !r.matchesClient(b, q) {
			continue
		}
		switch {
		case b.Permission == Deny && (b.Operation == All || b.Operation == q.Operation):
			return false
		case b.Permission == Allow && slices.Contains(implyingOperations(q.Operation), b.Operation):
			allowed = true
		}
	}
	return allowed || (!covered && r.allowEveryone)
}

// decidingACL returns the ACL that Kafka logs for a query: the first matching DENY in Kafka's order, or else the last
// matching ALLOW. It returns "" if no ACL matches.
func (r *referenceAuthorizer) decidingACL(q Query) string {
	var matching []Binding
	for b := range r.acls {
		if WhyNot(b, q) == Applies {
			matching = append(matching, b)
		}
	}
	slices.SortFunc(matching, compareAsKafka)
	for _, b := range matching {
		if b.Permission == Deny {
			return b.String()
		}
	}
	if len(matching) > 0 {
		return matching[len(matching)-1].String()
	}
	return ""
}

func covers(b Binding, name string) bool {
	if b.Kind == Literal {
		return b.Name == name || (b.Name == "*" && !strings.HasPrefix(name, "*"))
	}
	return len(b.Name) <= len(name) && name[:len(b.Name)] == b.Name
}

// matchesClient reports whether the principal and the host of b match the query's client. No ACL matches a user who is
// really named "*".
func (r *referenceAuthorizer) matchesClient(b Binding, q Query) bool {
	if q.Principal == "User:*" || (b.Principal != q.Principal && b.Principal != "User:*") {
		return false
	}
	if b.Host == "*" || b.Host == HostText(q.Client) {
		return true
	}
	if !strings.Contains(b.Host, "/") {
		return false
	}
	p, ok := r.ranges[b.Host]
	if !ok {
		p, _ = referenceParseCIDR(b.Host) // an invalid range gives the zero Prefix, which contains no address
		r.ranges[b.Host] = p
	}
	return p.Contains(q.Client.Unmap().WithZone(""))
}

// implyingOperations returns the operations for which an ALLOW ACL permits o.
func implyingOperations(o Operation) []Operation {
	switch o {
	case Describe:
		return []Operation{All, Describe, Read, Write, Delete, Alter}
	case DescribeConfigs:
		return []Operation{All, DescribeConfigs, AlterConfigs}
	default:
		return []Operation{All, o}
	}
}

// authorizeByType is the reference for [Authorizer.AuthorizeByType]. It follows Kafka's
// Authorizer.authorizeByResourceType step by step.
func (r *referenceAuthorizer) authorizeByType(principal string, client netip.Addr, op Operation, t ResourceType) bool {
	if r.authorize(Query{Principal: principal, Client: client, Operation: op, Type: t, Name: "hardcode"}) {
		return true
	}
	allow, deny := map[Pattern]bool{}, map[Pattern]bool{}
	wildcardAllowed := false
	for b := range r.acls {
		otherOperation := b.Operation != op && b.Operation != All
		if b.Type != t || !r.matchesClient(b, Query{Principal: principal, Client: client}) || otherOperation {
			continue
		}
		isWildcard := b.Kind == Literal && b.Name == "*"
		switch {
		case b.Permission == Deny && isWildcard:
			return false
		case b.Permission == Deny:
			deny[b.Pattern] = true
		case isWildcard:
			wildcardAllowed = true
		default:
			allow[b.Pattern] = true
		}
	}
	if wildcardAllowed {
		return true
	}
	for p := range allow {
		notDenied := p.Kind != Literal || !deny[p]
		for n := 1; n <= len(p.Name); n++ {
			notDenied = notDenied && !deny[Pattern{t, p.Name[:n], Prefixed}]
		}
		if notDenied {
			return true
		}
	}
	return false
}
