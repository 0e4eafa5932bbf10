package audit

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// ChangeGroup holds the changes of one principal, on resources of one type, in which the same addresses gain and lose
// the same operations.
type ChangeGroup struct {
	Members []int // indexes into the list of changes
	// Listed holds the members to show. Every other member is counted in the Within field of a listed change.
	Listed []ListedChange
}

// ListedChange is a change that is shown on behalf of other changes in its group. Within is the number of those other
// changes: their resource names start with this change's prefix, and the same ACLs decide them.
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

// effect returns the key by which changes are grouped and compared. See [changeEffect].
func (c *Change) effect(keys rangeKeys) changeEffect {
	key := keys.appendKey(nil, c.Ranges, c.Allowed)
	key = keys.appendKey(key, nil, c.Denied)
	return changeEffect{
		principal:    c.Principal,
		resourceType: c.Resource.Type,
		anyTopic:     c.Resource.Name == AtLeastOne,
		key:          string(key),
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

// GroupChanges groups the result of [Diff] for people to read. Each change is a member of exactly one group. Within a
// group, a change is not listed if a change for an enclosing prefix has the same deciding ACLs before and after.
func GroupChanges(changes []Change) []ChangeGroup {
	indexes := make([]int, len(changes))
	for changeIndex := range indexes {
		indexes[changeIndex] = changeIndex
	}
	keys := newRangeKeys()
	effectAt := func(i int) changeEffect { return changes[i].effect(keys) }
	reasonsOf := func(i int) [2]reasonKey {
		return [2]reasonKey{newReasonKey(changes[i].Before), newReasonKey(changes[i].After)}
	}
	widerFirst := func(i, j int) int { return compareWiderFirst(changes[i].Resource, changes[j].Resource) }
	var groups []ChangeGroup
	for _, members := range groupBy(indexes, effectAt) {
		group := ChangeGroup{Members: members}
		for _, sameReasons := range groupBy(members, reasonsOf) {
			slices.SortFunc(sameReasons, widerFirst)
			for position, changeIndex := range sameReasons {
				change := changes[changeIndex]
				last := len(group.Listed) - 1
				if position > 0 && group.Listed[last].Resource.includes(change.Resource) {
					group.Listed[last].Within++
				} else {
					group.Listed = append(group.Listed, ListedChange{Change: change})
				}
			}
		}
		slices.SortFunc(group.Listed, func(a, b ListedChange) int { return compareWiderFirst(a.Resource, b.Resource) })
		groups = append(groups, group)
	}
	return groups
}
