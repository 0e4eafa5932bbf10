package audit

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"unique"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// resourceList holds the representative resources of a [patternIndex]. They are sorted by type and name, so the
// resources under a prefix are adjacent.
type resourceList struct {
	resources []Resource
	patterns  [][]acl.Pattern // the patterns that cover each resource
}

func newResourceList(x *patternIndex) resourceList {
	l := resourceList{resources: x.representativeResources()}
	l.patterns = make([][]acl.Pattern, len(l.resources))
	for i, r := range l.resources {
		l.patterns[i] = x.coveringPatterns(r.Type, r.Name)
	}
	return l
}

// spans splits the list wherever one of the patterns begins or ends. Each pattern thus covers all resources of a span,
// or none.
func (l resourceList) spans(patterns []acl.Pattern) iter.Seq[span] {
	cuts := []int{0, len(l.resources)}
	cutAround := func(t acl.ResourceType, name string, matches func(candidate, name string) bool) {
		start, _ := slices.BinarySearchFunc(l.resources, name, func(r Resource, name string) int {
			return cmp.Or(cmp.Compare(r.Type, t), cmp.Compare(r.Name, name))
		})
		count, _ := slices.BinarySearchFunc(l.resources[start:], name, func(r Resource, name string) int {
			if r.Type == t && matches(r.Name, name) {
				return -1 // the matching resources come first
			}
			return 1
		})
		cuts = append(cuts, start, start+count)
	}
	for _, p := range patterns {
		switch {
		case p.Kind == acl.Prefixed:
			cutAround(p.Type, p.Name, strings.HasPrefix)
		case p.Name == acl.AnyName:
			cutAround(p.Type, "", strings.HasPrefix)
			cutAround(p.Type, acl.AnyName, strings.HasPrefix) // the wildcard does not cover these names
		default:
			cutAround(p.Type, p.Name, func(candidate, name string) bool { return candidate == name })
		}
	}
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)
	return func(yield func(span) bool) {
		for i, end := range cuts[1:] {
			if !yield(span{cuts[i], end}) {
				return
			}
		}
	}
}

// sharedAccess is what decides access to a resource, apart from a principal's own ACLs. A principal gets the same
// decisions on two resources if their sharedAccess is equal, and the same ACLs of its own cover both.
type sharedAccess struct {
	resourceType acl.ResourceType
	// everybody identifies the content of the ACLs of User:* that cover the resource.
	everybody unique.Handle[aclChain]
	// isOpen is true, for each policy, if allow.everyone.if.no.acl.found applies to the resource.
	isOpen [2]bool
}

// aclChain is a comparable list of the contents of [aclSet] values.
type aclChain struct {
	set  unique.Handle[string]
	rest unique.Handle[aclChain]
}

// sharedAccessFinder finds the [sharedAccess] of resources under one or two policies.
type sharedAccessFinder struct {
	index *patternIndex
	// closed holds the patterns of each policy that sets allow.everyone.if.no.acl.found, and is nil for another policy.
	closed   [2]map[acl.Pattern]bool
	contents map[*aclSet]unique.Handle[string]
}

// newSharedAccessFinder takes the policies from which the index was built.
func newSharedAccessFinder(x *patternIndex, policies ...*Policy) *sharedAccessFinder {
	f := &sharedAccessFinder{index: x, contents: map[*aclSet]unique.Handle[string]{}}
	for i, p := range policies {
		if !p.AllowEveryone {
			continue
		}
		f.closed[i] = map[acl.Pattern]bool{}
		for _, b := range p.Rules {
			f.closed[i][b.Pattern] = true
		}
	}
	return f
}

// find returns the shared access to a resource of type t that the patterns cover.
func (f *sharedAccessFinder) find(t acl.ResourceType, patterns []acl.Pattern) sharedAccess {
	shared := sharedAccess{resourceType: t}
	for i, closed := range f.closed {
		isClosed := func(p acl.Pattern) bool { return closed[p] }
		shared.isOpen[i] = closed != nil && !slices.ContainsFunc(patterns, isClosed)
	}
	for _, set := range f.index.sets(patterns, acl.Everybody) {
		content, known := f.contents[set]
		if !known {
			content = unique.Make(set.key())
			f.contents[set] = content
		}
		shared.everybody = unique.Make(aclChain{content, shared.everybody})
	}
	return shared
}
