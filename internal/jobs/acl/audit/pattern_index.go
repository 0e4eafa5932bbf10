package audit

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// SomebodyElse is a placeholder principal. It represents all principals that the relevant ACLs do not name.
const SomebodyElse = "User:somebody-else"

// Resource is either one named resource or, if Others is set, a class of resource names. For a class, Name is a made-up
// member.
type Resource struct {
	Type acl.ResourceType
	Name string
	// Others is "" for a single resource. For a class it is a prefix followed by "*", such as "orders-*", and the
	// Resource represents all names with that prefix that no narrower pattern covers. The value "*" stands for the
	// names that only the wildcard covers, or no pattern at all.
	Others string
}

// String returns the type and the name, such as "TOPIC orders". For a class of names, it returns "TOPIC orders-* (any
// other)" or "TOPIC (any other)".
func (r Resource) String() string {
	name := r.Name
	switch {
	case r.Others == acl.AnyName:
		name = "(any other)"
	case r.Others != "":
		name = r.Others + " (any other)"
	}
	return r.Type.String() + " " + name
}

// nameOrPrefix returns the name of a single resource, or the prefix of a class of names.
func (r Resource) nameOrPrefix() string {
	if r.Others != "" {
		return strings.TrimSuffix(r.Others, acl.AnyName)
	}
	return r.Name
}

// pattern returns the literal pattern of a single resource, or the prefixed pattern of a class of names.
func (r Resource) pattern() acl.Pattern {
	if r.Others != "" {
		return acl.Pattern{Type: r.Type, Name: r.nameOrPrefix(), Kind: acl.Prefixed}
	}
	return acl.Pattern{Type: r.Type, Name: r.Name, Kind: acl.Literal}
}

// includes reports whether r is a class of names, and the other resource has the same type and a name or prefix that
// starts with r's prefix.
func (r Resource) includes(other Resource) bool {
	return r.Others != "" && r.Type == other.Type && strings.HasPrefix(other.nameOrPrefix(), r.nameOrPrefix())
}

// compareWiderFirst orders resources so that each is directly followed by the resources that it includes.
func compareWiderFirst(a, b Resource) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.nameOrPrefix(), b.nameOrPrefix()),
		cmp.Compare(b.Others, a.Others))
}

// patternIndex holds the ACLs of one or two policies by pattern.
type patternIndex struct {
	// setsByPattern holds the ACLs by pattern, and then by principal.
	setsByPattern map[acl.Pattern]map[string]*aclSet
	// prefixLengths holds the distinct name lengths of the prefixed patterns of each type, in ascending order.
	prefixLengths map[acl.ResourceType][]int
}

// newPatternIndex indexes the ACLs of one or two policies together.
func newPatternIndex(policies ...*Policy) *patternIndex {
	x := &patternIndex{
		setsByPattern: map[acl.Pattern]map[string]*aclSet{}, prefixLengths: map[acl.ResourceType][]int{},
	}
	lengths := map[acl.ResourceType]map[int]struct{}{}
	for i, p := range policies {
		for _, b := range p.Rules {
			if x.setsByPattern[b.Pattern] == nil {
				x.setsByPattern[b.Pattern] = map[string]*aclSet{}
				if b.Kind == acl.Prefixed {
					if lengths[b.Type] == nil {
						lengths[b.Type] = map[int]struct{}{}
					}
					lengths[b.Type][len(b.Name)] = struct{}{}
				}
			}
			byPrincipal := x.setsByPattern[b.Pattern]
			set := byPrincipal[b.Principal]
			if set == nil {
				set = &aclSet{}
				byPrincipal[b.Principal] = set
			}
			set.add(b, i)
		}
	}
	for t, set := range lengths {
		x.prefixLengths[t] = slices.Sorted(maps.Keys(set))
	}
	return x
}

// coveringPatterns returns the patterns in the index that cover a resource name: the literal one, the wildcard, and
// then the prefixes from the shortest to the longest.
func (x *patternIndex) coveringPatterns(t acl.ResourceType, name string) []acl.Pattern {
	var patterns []acl.Pattern
	add := func(p acl.Pattern) {
		if _, ok := x.setsByPattern[p]; ok {
			patterns = append(patterns, p)
		}
	}
	add(acl.Pattern{Type: t, Name: name, Kind: acl.Literal})
	// the wildcard does not cover other names that start with "*"; see [acl.Pattern.Covers]
	if !strings.HasPrefix(name, acl.AnyName) {
		add(acl.Pattern{Type: t, Name: acl.AnyName, Kind: acl.Literal})
	}
	for _, n := range x.prefixLengths[t] {
		if n > len(name) {
			break
		}
		add(acl.Pattern{Type: t, Name: name[:n], Kind: acl.Prefixed})
	}
	return patterns
}

// representativeResources returns one sample resource for each class of names that the ACLs treat alike, sorted by type
// and name. The classes are each literal name, the remaining names under each prefix, and all remaining names of each
// type. The type Cluster has only the resource kafka-cluster. A class is left out if unusedName cannot make up a name
// for it.
func (x *patternIndex) representativeResources() []Resource {
	var resources []Resource
	for p := range x.setsByPattern {
		switch {
		case p.Type == acl.Cluster:
		case p.Kind == acl.Prefixed:
			if name, ok := x.unusedName(p.Type, p.Name); ok {
				resources = append(resources, Resource{p.Type, name, p.Name + acl.AnyName})
			}
		case p.Name != acl.AnyName:
			resources = append(resources, Resource{Type: p.Type, Name: p.Name})
		}
	}
	for t := acl.Topic; t <= acl.User; t++ {
		if t == acl.Cluster {
			resources = append(resources, Resource{Type: t, Name: acl.ClusterName})
		} else if name, ok := x.unusedName(t, ""); ok {
			resources = append(resources, Resource{t, name, acl.AnyName})
		}
	}
	slices.SortFunc(resources, func(a, b Resource) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Others, b.Others))
	})
	return resources
}

// unusedName makes up a name that starts with the given prefix and that no narrower pattern covers. It returns false if
// no suffix of one or two characters gives such a name. Resources of type User are named like principals, so their
// empty prefix becomes "User:".
func (x *patternIndex) unusedName(t acl.ResourceType, prefix string) (string, bool) {
	if t == acl.User && prefix == "" {
		prefix = "User:"
	}
	const letters = "xyzabcdefghijklmnopqrstuvw0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ-_."
	for _, first := range letters {
		if name := prefix + string(first); x.isUnusedName(t, name, len(prefix)) {
			return name, true
		}
	}
	for _, first := range letters {
		for _, second := range letters {
			if name := prefix + string(first) + string(second); x.isUnusedName(t, name, len(prefix)) {
				return name, true
			}
		}
	}
	return "", false
}

// isUnusedName reports whether the index has neither a literal pattern for name, nor a prefixed pattern that covers
// name and is longer than prefixLen bytes.
func (x *patternIndex) isUnusedName(t acl.ResourceType, name string, prefixLen int) bool {
	if _, hasLiteral := x.setsByPattern[acl.Pattern{Type: t, Name: name, Kind: acl.Literal}]; hasLiteral {
		return false
	}
	for _, n := range x.prefixLengths[t] {
		if n <= prefixLen || n > len(name) {
			continue
		}
		if _, narrower := x.setsByPattern[acl.Pattern{Type: t, Name: name[:n], Kind: acl.Prefixed}]; narrower {
			return false
		}
	}
	return true
}

// principals returns the sorted principals that have ACLs on the patterns. The result includes [SomebodyElse], but not
// the wildcard User:*.
func (x *patternIndex) principals(patterns []acl.Pattern) []string {
	set := map[string]struct{}{SomebodyElse: {}}
	for _, p := range patterns {
		for principal := range x.setsByPattern[p] {
			if principal != acl.Everybody {
				set[principal] = struct{}{}
			}
		}
	}
	return slices.Sorted(maps.Keys(set))
}

// sets returns the ACLs that have one of the patterns and are for the given principal or for User:*.
func (x *patternIndex) sets(patterns []acl.Pattern, principal string) []*aclSet {
	var sets []*aclSet
	for _, p := range patterns {
		byPrincipal := x.setsByPattern[p]
		if set := byPrincipal[principal]; set != nil && principal != acl.Everybody {
			sets = append(sets, set)
		}
		if set := byPrincipal[acl.Everybody]; set != nil {
			sets = append(sets, set)
		}
	}
	return sets
}

// patternsByPrincipal returns the patterns on which each principal has ACLs, in no particular order.
func (x *patternIndex) patternsByPrincipal() map[string][]acl.Pattern {
	patterns := map[string][]acl.Pattern{}
	for p, byPrincipal := range x.setsByPattern {
		for principal := range byPrincipal {
			patterns[principal] = append(patterns[principal], p)
		}
	}
	return patterns
}

// hasOwnACL reports whether an ACL with one of the patterns names the principal.
func (x *patternIndex) hasOwnACL(patterns []acl.Pattern, principal string) bool {
	return slices.ContainsFunc(patterns, func(p acl.Pattern) bool { return x.setsByPattern[p][principal] != nil })
}
