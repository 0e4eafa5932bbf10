package acltraffic

import (
	"cmp"
	"fmt"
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
	lines := make([]string, len(r))
	for i, key := range r.subjects() {
		lines[i] = r.line(key)
	}
	return lines
}

// GroupedLines is [Remarks.Lines] with one line for a remark that many principals share. That line ends with all of them.
func (r Remarks) GroupedLines() (lines []string) {
	const mostSingle = 5
	subjects := r.subjects()
	principals := map[string][]string{} // by their shared text
	for _, key := range subjects {
		if key.principal != "" {
			text := r.sharedText(key)
			principals[text] = append(principals[text], textfmt.Printable(key.principal))
		}
	}
	for _, key := range subjects {
		text := r.sharedText(key)
		switch sharers := principals[text]; {
		case key.principal == "", len(sharers) <= mostSingle:
			lines = append(lines, r.line(key))
		case sharers[0] == textfmt.Printable(key.principal):
			lines = append(lines, fmt.Sprintf("each of %s: %s. The principals: %s",
				textfmt.Plural(len(sharers), "principal"), textfmt.Printable(text), strings.Join(sharers, "; ")))
		}
	}
	return lines
}

func (r Remarks) subjects() []subject {
	return slices.SortedFunc(maps.Keys(r), func(a, b subject) int {
		return cmp.Or(cmp.Compare(a.principal, b.principal), cmp.Compare(a.cause, b.cause))
	})
}

func (r Remarks) line(key subject) string {
	line := key.cause + r[key].String()
	isNamed := strings.Contains(line, key.principal+" from ") // by an ACL
	if key.principal != "" && !isNamed {
		line = key.principal + ": " + line
	}
	return textfmt.Printable(line)
}

// sharedText returns a remark with a placeholder for the principal of its ACLs.
func (r Remarks) sharedText(key subject) string {
	return strings.ReplaceAll(key.cause+r[key].String(), key.principal+" from ", "PRINCIPAL from ")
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
