// Package aclmask finds the changes of one group of ACLs that another group may hide. A comparison decides with all groups
// together, as if they were applied to one cluster. If they are not, the ACLs of dev can hide a change of prod.
package aclmask

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
)

// maxComparisons limits how many pairs of ACLs are compared.
const maxComparisons = 50_000_000

// Source is a group of ACLs that is certainly applied as a whole.
type Source struct {
	File   string // its path in the reviewed directory
	Target string // what selects the cluster of a command, such as its bootstrap server
}

// Entry is an ACL of a source.
type Entry struct {
	aclfile.Entry
	Source

	Path string // the file, as messages name it
}

// Settings are the broker's settings that can hide a change.
type Settings struct {
	SuperUsers    map[string]struct{}
	AllowEveryone bool // any ACL then closes its resource to everybody else
}

// Cause is why a change may be hidden.
type Cause int

// The causes.
const (
	OtherACL  Cause = iota
	SuperUser       // the principal is one
	TooMany         // the search was given up
)

// Change is an ACL that came or went, and whose effect the decisions may not show.
type Change struct {
	Entry

	IsNew     bool
	OnlyGains bool // it takes no permission from anybody
	Cause     Cause
	Other     Entry // for [OtherACL]
}

// Find returns a hidden change of each source that has one. It prefers one that may take a permission away.
func Find(before, after []Entry, settings Settings) []*Change {
	s := &search{Settings: settings, groups: groupsOf(slices.Concat(after, before))}
	var found []*Change
	indexes := map[Source]int{}
	for _, change := range slices.Concat(missingIn(before, after, true), missingIn(after, before, false)) {
		change.OnlyGains = change.IsNew == (change.Permission == acl.Allow) && !settings.AllowEveryone
		i, hasOne := indexes[change.Source]
		isWorse := hasOne && found[i].OnlyGains && !change.OnlyGains
		switch {
		case hasOne && !isWorse, !s.isHidden(change):
		case isWorse:
			found[i] = change
		default:
			indexes[change.Source] = len(found)
			found = append(found, change)
		}
	}
	return found
}

// missingIn returns the entries that the same source lacks on the other side.
func missingIn(others, entries []Entry, areNew bool) (missing []*Change) {
	has := map[Source]map[acl.Binding]bool{}
	for i := range others {
		e := &others[i]
		if has[e.Source] == nil {
			has[e.Source] = map[acl.Binding]bool{}
		}
		has[e.Source][e.Binding] = true
	}
	for i := range entries {
		if e := &entries[i]; !has[e.Source][e.Binding] {
			missing = append(missing, &Change{Entry: *e, IsNew: areNew})
		}
	}
	return missing
}

// groupsOf splits entries where their source changes.
func groupsOf(entries []Entry) (groups [][]Entry) {
	first := 0
	for i := range entries {
		if i+1 == len(entries) || entries[i+1].Source != entries[i].Source {
			groups = append(groups, entries[first:i+1])
			first = i + 1
		}
	}
	return groups
}

// search looks through the ACLs of both sides.
type search struct {
	Settings

	groups      [][]Entry
	comparisons int
}

// isHidden reports whether anything outside of its source may decide in place of a changed ACL, and sets the cause.
func (s *search) isHidden(change *Change) bool {
	if _, isSuperUser := s.SuperUsers[change.Principal]; isSuperUser {
		change.Cause = SuperUser
		return true
	}
	for _, group := range s.groups {
		if group[0].Source == change.Source {
			continue
		}
		s.comparisons += len(group)
		if s.comparisons > maxComparisons {
			change.Cause = TooMany
			return true
		}
		for i := range group {
			if s.mayHide(&group[i].Binding, &change.Binding) {
				change.Other = group[i]
				return true
			}
		}
	}
	return false
}

func (s *search) mayHide(other, b *acl.Binding) bool {
	if other.Type != b.Type {
		return isFallback(other, b)
	}
	sharesResource := other.Covers(b.Name) || b.Covers(other.Name)
	return sharesResource && (s.AllowEveryone || decidesInstead(other, b))
}

// decidesInstead reports whether one ACL may decide a request that another decides, if both cover its resource.
func decidesInstead(other, b *acl.Binding) bool {
	overrides := b.Permission == acl.Deny && other.Permission == acl.Allow
	if overrides || !sharePrincipal(other, b) {
		return false
	}
	isRange := func(host string) bool { return host == acl.AnyHost || acl.IsCIDR(host) }
	shareHost := other.Host == b.Host || isRange(other.Host) || isRange(b.Host)
	decideBoth := func(op acl.Operation) bool {
		allowing := acl.ImpliedBy(op)
		return slices.Contains(allowing, other.Operation) && slices.Contains(allowing, b.Operation)
	}
	return shareHost && slices.ContainsFunc(acl.CheckedOperations(b.Type), decideBoth)
}

func sharePrincipal(a, b *acl.Binding) bool {
	return a.Principal == b.Principal || a.Principal == acl.Everybody || b.Principal == acl.Everybody
}

// isFallback reports whether an ACL on the cluster may allow the creation or deletion of a topic that another is about.
func isFallback(other, b *acl.Binding) bool {
	if other.Type != acl.Cluster || b.Type != acl.Topic || !sharePrincipal(other, b) {
		return false
	}
	operations := []acl.Operation{acl.Create, acl.Delete, acl.All}
	return slices.Contains(operations, other.Operation) && slices.Contains(operations, b.Operation)
}
