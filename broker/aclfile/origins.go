package aclfile

import (
	"slices"
	"strconv"
	"strings"
)

// origins collects the clusters, or the like, that the ACLs of a file belong to.
type origins struct {
	names []string
	more  bool
	line  int // where the second one first appears
}

func (o *origins) add(line int, name string) {
	const most = 10
	switch {
	case name == "" || slices.Contains(o.names, name):
	case len(o.names) == most:
		o.more = true
	default:
		if o.names = append(o.names, name); len(o.names) == 2 {
			o.line = line
		}
	}
}

func (o *origins) several() bool { return len(o.names) > 1 }

func (o *origins) String() string {
	quoted := make([]string, len(o.names))
	for i, name := range o.names {
		quoted[i] = strconv.Quote(shorten(name))
	}
	if o.more {
		return strings.Join(quoted, ", ") + " and more"
	}
	return strings.Join(quoted, ", ")
}
