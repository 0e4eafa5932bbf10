package acltraffic

import (
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// Prefixes decides which prefix to offer for a name that looks generated. It is not safe for concurrent use.
type Prefixes struct {
	claims   map[claim]bool
	byName   []claim        // the same claims, sorted by name
	prefixed []claim        // those of prefixed ACLs
	isNarrow map[claim]bool // the prefixes that were judged
}

// claim says that a principal has an ACL for a pattern, or uses that name.
type claim struct {
	acl.Pattern

	principal string
}

// NewPrefixes indexes whose names the ACLs and the logs show.
func NewPrefixes(t *Traffic, acls []acl.Binding) *Prefixes {
	p := &Prefixes{claims: map[claim]bool{}, isNarrow: map[claim]bool{}}
	for _, b := range acls {
		p.add(claim{b.Pattern, b.Principal})
	}
	for _, s := range append(t.allowed(), t.denied()...) {
		if !claimsNames(s) {
			continue
		}
		for c := range s.Checks() {
			p.add(claim{acl.Pattern{Type: s.Type, Name: c.Name, Kind: acl.Literal}, s.Principal})
		}
	}
	slices.SortFunc(p.byName, func(a, b claim) int { return strings.Compare(a.Name, b.Name) })
	return p
}

// claimsNames reports whether the checks are for names that their principal uses, or tries to. A monitor describes those of others.
func claimsNames(s *kafkalog.Series) bool {
	onlyDescribes := s.Operation == acl.Describe || s.Operation == acl.DescribeConfigs
	need := Need{Check: kafkalog.Check{Decision: s.Decision}}
	isDeniedAtStart := !s.Allowed && len(need.PossibleRoles()) > 0
	return !s.Trace && (!onlyDescribes || isDeniedAtStart)
}

func (p *Prefixes) add(c claim) {
	if p.claims[c] {
		return
	}
	p.claims[c] = true
	p.byName = append(p.byName, c)
	if c.Kind == acl.Prefixed {
		p.prefixed = append(p.prefixed, c)
	}
}

// For reports whether the name of a group, transactional ID or topic looks generated, and returns the prefix that also
// covers the principal's next name. That is "" if it is too short, or would cover a name of another principal.
func (p *Prefixes) For(principal string, kind acl.ResourceType, name string) (prefix string, isGenerated bool) {
	if kind != acl.Group && kind != acl.TransactionalID && kind != acl.Topic {
		return "", false
	}
	prefix, isGenerated = generatedPrefix(name)
	isOfTool := kind == acl.Group && toolGroup.MatchString(name) // all users of the tool share its prefix
	if prefix == "" || isOfTool {
		return prefix, isGenerated
	}
	grant := claim{acl.Pattern{Type: kind, Name: prefix, Kind: acl.Prefixed}, principal}
	if _, isJudged := p.isNarrow[grant]; !isJudged {
		p.isNarrow[grant] = !p.coversNameOfOthers(grant)
	}
	if !p.isNarrow[grant] {
		return "", true
	}
	return prefix, true
}

// coversNameOfOthers reports whether a prefix overlaps the claim of another principal. Producers and consumers share
// topics, so a topic does not count if the principal uses it too, and neither does a prefix that covers all of its own.
func (p *Prefixes) coversNameOfOthers(grant claim) bool {
	isOfOthers := func(c claim) bool { return c.Type == grant.Type && c.principal != grant.principal }
	isWider := func(c claim) bool { return c.Kind == acl.Prefixed && strings.HasPrefix(grant.Name, c.Name) }
	isTopic := grant.Type == acl.Topic
	start, _ := slices.BinarySearchFunc(p.byName, grant.Name, func(c claim, name string) int { return strings.Compare(c.Name, name) })
	for _, c := range p.byName[start:] {
		if !strings.HasPrefix(c.Name, grant.Name) {
			break
		}
		isShared := isTopic && (isWider(c) || p.claims[claim{c.Pattern, grant.principal}])
		if isOfOthers(c) && !isShared {
			return true
		}
	}
	return !isTopic && slices.ContainsFunc(p.prefixed, func(c claim) bool { return isOfOthers(c) && isWider(c) })
}
