package acl

import (
	"cmp"
	"slices"
	"strings"
)

// radixNode is a node of a radix tree that holds prefixed patterns by name. The edges from the root to a node spell the
// node's name. The tree finds all patterns that are prefixes of a resource name.
type radixNode struct {
	edge     string
	pattern  *patternACLs // the pattern whose name ends at this node, or nil
	children []*radixNode // sorted by the first byte of their edges
}

// findChild returns the index of the child whose edge starts with the byte b, and true. If there is no such child, it
// returns the index at which that child would be inserted, and false.
func (r *radixNode) findChild(b byte) (int, bool) {
	return slices.BinarySearchFunc(r.children, b, func(c *radixNode, b byte) int { return cmp.Compare(c.edge[0], b) })
}

// visitPrefixes calls yield for each pattern whose name is a prefix of name, shortest first, until yield returns false.
func (r *radixNode) visitPrefixes(name string, yield func(*patternACLs) bool) {
	for {
		if r.pattern != nil && !yield(r.pattern) {
			return
		}
		if name == "" {
			return
		}
		i, ok := r.findChild(name[0])
		if !ok || !strings.HasPrefix(name, r.children[i].edge) {
			return
		}
		r = r.children[i]
		name = name[len(r.edge):]
	}
}

// get returns the pattern with exactly the given name, or nil.
func (r *radixNode) get(name string) *patternACLs {
	for name != "" {
		i, ok := r.findChild(name[0])
		if !ok || !strings.HasPrefix(name, r.children[i].edge) {
			return nil
		}
		r = r.children[i]
		name = name[len(r.edge):]
	}
	return r.pattern
}

// put stores a pattern under a name, and replaces any pattern that has this name. It adds nodes as needed.
func (r *radixNode) put(name string, p *patternACLs) {
	for name != "" {
		i, ok := r.findChild(name[0])
		if !ok {
			r.children = slices.Insert(r.children, i, &radixNode{edge: name, pattern: p})
			return
		}
		child := r.children[i]
		commonLen := commonPrefixLen(child.edge, name)
		if commonLen < len(child.edge) {
			// The name diverges or ends inside the edge, so split the edge with a new node.
			split := &radixNode{edge: child.edge[:commonLen], children: []*radixNode{child}}
			child.edge = child.edge[commonLen:]
			r.children[i] = split
			child = split
		}
		r = child
		name = name[commonLen:]
	}
	r.pattern = p
}

func commonPrefixLen(a, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// remove removes the pattern with the given name. It deletes or merges the nodes that are no longer needed.
func (r *radixNode) remove(name string) {
	if name == "" {
		r.pattern = nil
		return
	}
	i, ok := r.findChild(name[0])
	if !ok || !strings.HasPrefix(name, r.children[i].edge) {
		return
	}
	child := r.children[i]
	child.remove(name[len(child.edge):])
	switch {
	case child.pattern != nil: // the child is still needed
	case len(child.children) == 0:
		r.children = slices.Delete(r.children, i, i+1)
	case len(child.children) == 1: // merge the child with its only child
		grandchild := child.children[0]
		grandchild.edge = child.edge + grandchild.edge
		r.children[i] = grandchild
	}
}

// visitAll calls yield for every pattern in the subtree. It stops and returns false if yield returns false.
func (r *radixNode) visitAll(yield func(*patternACLs) bool) bool {
	if r.pattern != nil && !yield(r.pattern) {
		return false
	}
	for _, c := range r.children {
		if !c.visitAll(yield) {
			return false
		}
	}
	return true
}
