package aclsource

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// dropLostFiles leaves a file that only one side could read out of both. Its ACLs would otherwise seem to be revoked or granted.
func (c *comparison) dropLostFiles() {
	for _, side := range []*reader{c.before, c.after} {
		files := side.byPath()
		isLost := func(e Entry) bool { return files[e.File] != nil && c.lostFiles[files[e.File].within] }
		side.Entries = slices.DeleteFunc(side.Entries, isLost)
		side.ACLs = Bindings(side.Entries)
	}
}

// findKept sets Kept, unless the ACLs may have moved to a place that was not read.
func (c *comparison) findKept() {
	staysScript := c.areVersions || len(c.after.granted) > 0 || len(c.After.Entries) == 0
	mayHaveMoved := slices.ContainsFunc(c.Doubts, func(d Doubt) bool { return d.Unchecked })
	if len(c.before.granted) == 0 || !staysScript || mayHaveMoved {
		return
	}
	isListed := map[acl.Binding]bool{}
	for _, b := range c.After.ACLs {
		isListed[b] = true
	}
	for _, e := range c.Before.Entries {
		isRemoved := func(m *removal) bool { return m.matches(e) }
		if c.before.granted[e.Binding] && !isListed[e.Binding] && !slices.ContainsFunc(c.after.removals, isRemoved) {
			isListed[e.Binding] = true
			c.Kept = append(c.Kept, e.Binding)
		}
	}
}
