package acltraffic

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Remarks collects one line for each principal and cause, with some examples.
type Remarks map[subject]*examples

type subject struct{ principal, cause string }

type examples struct {
	first   []string
	hasMore bool
}

// Add adds an example of each cause. The principal and the example may be "".
func (r Remarks) Add(principal, example string, causes ...string) {
	const most = 5
	for _, cause := range causes {
		key := subject{principal, cause}
		if r[key] == nil {
			r[key] = &examples{}
		}
		switch e := r[key]; {
		case example == "" || slices.Contains(e.first, example):
		case len(e.first) < most:
			e.first = append(e.first, example)
		default:
			e.hasMore = true
		}
	}
}

// Lines returns the remarks by principal. They are safe for a terminal.
func (r Remarks) Lines() []string {
	keys := slices.SortedFunc(maps.Keys(r), func(a, b subject) int {
		return cmp.Or(cmp.Compare(a.principal, b.principal), cmp.Compare(a.cause, b.cause))
	})
	lines := make([]string, len(keys))
	for i, key := range keys {
		line := key.cause + r[key].String()
		isNamed := strings.Contains(line, key.principal+" from ") // by an ACL
		if key.principal != "" && !isNamed {
			line = key.principal + ": " + line
		}
		lines[i] = textfmt.Printable(line)
	}
	return lines
}

func (e *examples) String() string {
	if e.first == nil {
		return ""
	}
	text := ": " + strings.Join(e.first, "; ")
	if e.hasMore {
		text += "; and more"
	}
	return text
}
