package aclfile

import "github.com/brokerlab/brokerlab/broker/acl"

// resourceHistory is what a pasted terminal has shown of one resource. kafka-acls.sh --add prints the ACLs that it
// adds, and in many releases then lists the resource.
type resourceHistory struct {
	shown  map[acl.Binding]bool // in any block
	listed definition           // the latest listing; its line is 0 if there is none
}

// record adds entries to the history, and returns those whose ACLs it did not have.
func (h *resourceHistory) record(entries []Entry) (fresh []Entry) {
	for _, e := range entries {
		if !h.shown[e.Binding] {
			h.shown[e.Binding] = true
			fresh = append(fresh, e)
		}
	}
	return fresh
}

// followAdditions finishes a block of a resource to which ACLs were added, and keeps each ACL once. A listing may be the
// previous one plus what was added.
func (l *listingReader) followAdditions(history *resourceHistory, block *resourceBlock, entries []Entry) {
	fresh := history.record(entries)
	l.entries = append(l.entries[:block.firstEntry], fresh...)
	if !block.isCurrent {
		return
	}
	previous := history.listed
	history.listed = definition{location{l.name, block.line}, entries}
	shared, _ := compareEntries(previous.entries, entries)
	isExplained := shared == len(previous.entries) && len(fresh) == 0
	if previous.line > 0 && !isExplained {
		l.reportRepetition(block, previous, entries)
	}
	key := listingKey{l.principal, block.resource}
	if first, seen := l.set.listedResources[key]; !seen || first.file == l.name { // a rejected file must not change another's
		l.set.listedResources[key] = history.listed
	}
}

// historyOf returns the history of a block's resource, or nil if nothing has been added to it.
func (l *listingReader) historyOf(block *resourceBlock) *resourceHistory {
	key := listingKey{l.principal, block.resource}
	if l.histories[key] == nil && block.isAddition {
		history := &resourceHistory{shown: map[acl.Binding]bool{}, listed: l.set.listedResources[key]}
		history.record(history.listed.entries)
		l.histories[key] = history
	}
	return l.histories[key]
}
