package audit

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// ChangeGroup is the changes of one principal on resources of one type that have the same operations and addresses.
type ChangeGroup struct {
	Members []int          // indexes into the list of changes
	Listed  []ListedChange // the members that no other member stands for
}

// ListedChange is a change that stands for Within others: those of names under its prefix that the same ACLs decide.
type ListedChange struct {
	Change

	Within int
}

// effect is what a change does, apart from its resource's name.
type effect struct {
	principal string
	t         acl.ResourceType
	anyTopic  bool
	key       string
}

func (c *Change) effect() effect {
	return effect{c.Principal, c.Resource.Type, c.Resource.Name == AtLeastOne, string(appendKey(appendKey(nil, c.Ranges, c.Allowed), nil, c.Denied))}
}

// cause is an [acl.Reason] that can be compared.
type cause struct {
	rule     acl.Rule
	deciding acl.Binding
}

func causeOf(r acl.Reason) cause {
	if r.Deciding == nil {
		return cause{rule: r.Rule}
	}
	return cause{r.Rule, *r.Deciding}
}

// GroupChanges groups the result of [Diff] for people to read. Each change is a member of exactly one group.
func GroupChanges(changes []Change) []ChangeGroup {
	indexes := make([]int, len(changes))
	for i := range indexes {
		indexes[i] = i
	}
	var groups []ChangeGroup
	for _, members := range groupBy(indexes, func(i int) effect { return changes[i].effect() }) {
		g := ChangeGroup{Members: members}
		for _, alike := range groupBy(members, func(i int) [2]cause { return [2]cause{causeOf(changes[i].Before), causeOf(changes[i].After)} }) {
			slices.SortFunc(alike, func(i, j int) int { return widerFirst(changes[i].Resource, changes[j].Resource) })
			for n, i := range alike {
				if last := len(g.Listed) - 1; n > 0 && g.Listed[last].Resource.includes(changes[i].Resource) {
					g.Listed[last].Within++
				} else {
					g.Listed = append(g.Listed, ListedChange{Change: changes[i]})
				}
			}
		}
		slices.SortFunc(g.Listed, func(a, b ListedChange) int { return widerFirst(a.Resource, b.Resource) })
		groups = append(groups, g)
	}
	return groups
}
