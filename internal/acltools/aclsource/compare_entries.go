package aclsource

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// dropLostFiles leaves a file that only one side could read out of both. Its ACLs would otherwise seem to be revoked or granted.
func (c *comparison) dropLostFiles() {
	for _, side := range []*reader{c.before, c.after} {
		lost := map[string]bool{}
		for _, in := range side.inputs {
			if c.lostFiles[in.within] {
				lost[in.path] = true
			}
		}
		if len(lost) > 0 {
			side.Entries = slices.DeleteFunc(side.Entries, func(e Entry) bool { return lost[e.File] })
			side.ACLs = Bindings(side.Entries)
		}
	}
}

// compareEntries looks at the ACLs that only one side has, for effects that the decisions do not show.
func (c *comparison) compareEntries() {
	mayBeSeveral := c.areVersions && (c.before.mayMixClusters || c.after.mayMixClusters)
	if mayBeSeveral {
		c.checkMasking()
	}
	if len(c.before.granted) == 0 && len(c.After.Unread) == 0 {
		return
	}
	removed := missingIn(c.After.Entries, c.Before.Entries)
	c.findKept(removed)
	changed := slices.Concat(missingIn(c.Before.Entries, c.After.Entries), removed)
	deny := slices.IndexFunc(changed, func(e Entry) bool { return e.Permission == acl.Deny })
	if deny >= 0 && len(c.After.Unread) > 0 {
		c.doubt(Minor, changed[deny].Text()+" is new or gone, and may apply to ACLs that were not read")
	}
}

// findKept sets Kept, unless the ACLs may have moved to a place that was not read.
func (c *comparison) findKept(removed []Entry) {
	staysScript := c.areVersions || len(c.after.granted) > 0 || len(c.After.Entries) == 0
	mayHaveMoved := slices.ContainsFunc(c.Doubts, func(d Doubt) bool { return d.Unchecked })
	if !staysScript || mayHaveMoved {
		return
	}
	for _, e := range removed {
		isRemoved := slices.ContainsFunc(c.after.removals, func(m *removal) bool { return m.matches(e) })
		if c.before.granted[e.Binding] && !isRemoved {
			c.Kept = append(c.Kept, e.Binding)
		}
	}
}

// checkMasking reports a file whose ACLs have changed, if the files may be for several clusters. Another's ACLs can hide that change.
func (c *comparison) checkMasking() {
	was := countsByFile(c.Before)
	is := countsByFile(c.After)
	hasOneSource := max(len(was), len(is), len(c.after.destinations)) < 2 && len(c.After.Uncertain) == 0
	if hasOneSource {
		return
	}
	for _, p := range c.pairs {
		before, after := p.sides()
		hasMoved := len(is[after.path]) > 0 && path.Dir(before.within) != path.Dir(after.within)
		if hasMoved || !maps.Equal(was[before.path], is[after.path]) {
			c.doubt(Minor, fmt.Sprintf("the ACLs of %s have changed, and others may hide that if they are not applied to the same cluster: "+
				"review the directory of one cluster, or use --exclude", p.latest().name()))
			return
		}
	}
}

// countsByFile returns how often each file has each ACL.
func countsByFile(s *Setup) map[string]map[acl.Binding]int {
	files := map[string]map[acl.Binding]int{}
	for _, e := range s.Entries {
		if files[e.File] == nil {
			files[e.File] = map[acl.Binding]int{}
		}
		files[e.File][e.Binding]++
	}
	return files
}

// missingIn returns the entries whose ACL a set lacks, each ACL once.
func missingIn(set, entries []Entry) (missing []Entry) {
	has := make(map[acl.Binding]bool, len(set))
	for _, e := range set {
		has[e.Binding] = true
	}
	for _, e := range entries {
		if !has[e.Binding] {
			has[e.Binding] = true
			missing = append(missing, e)
		}
	}
	return missing
}
