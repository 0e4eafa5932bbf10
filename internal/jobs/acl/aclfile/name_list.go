package aclfile

import (
	"slices"
	"strconv"
	"strings"
)

// nameList collects up to ten distinct names for a message, such as the clusters or namespaces that the ACLs belong to.
type nameList struct {
	names      []string
	truncated  bool
	secondLine int // the line on which the second name first appears
}

// add records a name, unless it is empty or already recorded. The line is kept only for the second distinct name.
func (n *nameList) add(line int, name string) {
	const maxNames = 10
	switch {
	case name == "" || slices.Contains(n.names, name):
	case len(n.names) == maxNames:
		n.truncated = true
	default:
		n.names = append(n.names, name)
		if len(n.names) == 2 {
			n.secondLine = line
		}
	}
}

func (n *nameList) hasSeveral() bool { return len(n.names) > 1 }

// String returns the quoted names, separated by commas, and adds "and more" if names were dropped.
func (n *nameList) String() string {
	quoted := make([]string, len(n.names))
	for i, name := range n.names {
		quoted[i] = strconv.Quote(shorten(name))
	}
	if n.truncated {
		return strings.Join(quoted, ", ") + " and more"
	}
	return strings.Join(quoted, ", ")
}
