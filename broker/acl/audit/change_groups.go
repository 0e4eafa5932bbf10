package audit

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// ChangeGroup holds the changes of one principal, on resources of one type, that have the same operations and
// addresses.
type ChangeGroup struct {
	Members []int          // indexes into the list of changes
	Listed  []ListedChange // the members to show; each other member is counted in the Within of one of these
}

// ListedChange is a change that is shown in place of others in its group. Within is the number of those other changes:
// their names are under its prefix, and the same ACLs decide them.
type ListedChange struct {
	Change

	Within int
}

// changeEffect is a comparable summary of a [Change], without the resource name and the deciding ACLs.
type changeEffect struct {
	principal    string
	resourceType acl.ResourceType
	anyTopic     bool
	// key encodes the ranges and the allowed and denied operations.
	key string
}

func (c *Change) effect() changeEffect {
	return changeEffect{
		c.Principal, c.Resource.Type, c.Resource.Name == AtLeastOne,
		string(appendKey(appendKey(nil, c.Ranges, c.Allowed), nil, c.Denied)),
	}
}

// reasonKey is a form of [acl.Reason] that compares the deciding ACL by value.
type reasonKey struct {
	rule     acl.Rule
	deciding acl.Binding
}

func newReasonKey(r acl.Reason) reasonKey {
	if r.Deciding == nil {
		return reasonKey{rule: r.Rule}
	}
	return reasonKey{r.Rule, *r.Deciding}
}

// GroupChanges groups the result of [Diff] for people to read. Each change is a member of exactly one group.
func GroupChanges(changes []Change) []ChangeGroup {
	indexes := make([]int, len(changes))
	for i := range indexes {
		indexes[i] = i
	}
	var groups []ChangeGroup
	for _, members := range groupBy(indexes, func(i int) changeEffect { return changes[i].effect() }) {
		g := ChangeGroup{Members: members}
		for _, sameReasons := range groupBy(members, func(i int) [2]reasonKey {
			return [2]reasonKey{newReasonKey(changes[i].Before), newReasonKey(changes[i].After)}
		}) {
			slices.SortFunc(sameReasons, func(i, j int) int {
				return compareWiderFirst(changes[i].Resource, changes[j].Resource)
			})
			for n, i := range sameReasons {
				if last := len(g.Listed) - 1; n > 0 && g.Listed[last].Resource.includes(changes[i].Resource) {
					g.Listed[last].Within++
				} else {
					g.Listed = append(g.Listed, ListedChange{Change: changes[i]})
				}
			}
		}
		slices.SortFunc(g.Listed, func(a, b ListedChange) int { return compareWiderFirst(a.Resource, b.Resource) })
		groups = append(groups, g)
	}
	return groups
}
