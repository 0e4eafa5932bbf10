package labconfig

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Change is the kind of a [Difference]. The values appear in JSON.
type Change string

// The kinds of differences.
const (
	Added   Change = "added"
	Changed Change = "changed"
	Removed Change = "removed"
)

// Difference is a recorded value of a config-file that is not as a node's "accepted" has it.
type Difference struct {
	Key    string `json:"key"`
	Change Change `json:"change"`
	Place  string `json:"place"` // "file:line" in the config-file or, for a removed key, in the lab file
	Old    string `json:"old,omitempty"`
	New    string `json:"new,omitempty"`
	Risk   Risk   `json:"risk,omitempty"`
	// Default applies in place of a removed key, and Nearest is the known key that is most like an unknown one.
	Default *string `json:"default,omitempty"`
	Nearest string  `json:"nearest,omitempty"`
	// Record is the "file:line" of the "accepted" key, and Nodes are those that have this difference from it.
	Record string   `json:"record"`
	Nodes  []string `json:"nodes"`
	// Delete and Paste are the indented lines that accept the difference.
	Delete string `json:"delete,omitempty"`
	Paste  string `json:"paste,omitempty"`

	isRecordEmpty bool
	hint          string // says Default or Nearest
}

func (d Difference) String() string {
	text := fmt.Sprintf("changed from %q to %q", d.Old, d.New)
	switch d.Change {
	case Added:
		text = fmt.Sprintf("is %q, and is not under accepted", d.New)
		if d.New == Any {
			text = "uses .env, and is not under accepted; with any, every change of it passes"
		}
	case Removed:
		text = fmt.Sprintf("removed from the config-file, and was %q", d.Old)
	case Changed:
	}
	if d.Risk != "" {
		text = string(d.Risk) + ": " + text
	}
	return fmt.Sprintf("%s: %s: %s", d.Place, d.Key, strings.TrimSuffix(text+"; "+d.hint, "; "))
}

// YAMLEntry returns an entry for a node's "accepted" or "config".
func YAMLEntry(key, value string) string {
	if !isNumberOrSwitch(value) {
		value = textfmt.YAMLQuote(value)
	}
	return textfmt.YAMLQuote(key) + ": " + value
}

// compare returns the differences of a node's record from its "accepted", those with a risk first, and the other entries.
func compare(n *topology.Node, record []Entry) (differences Differences, unchanged []Entry) {
	accepted := sourceOf(n).Accepted
	before := map[string]string{}
	for key, value := range accepted.Values {
		before[key] = value
		recorded := recordedValue(key, value)
		isComparedByDigest := isDigest(value) || isDigest(recorded)
		isVerbatim := value == Any || isComparedByDigest || serverconfig.IsFieldKey(key)
		if !isVerbatim {
			before[key] = recorded
		}
	}
	for _, e := range record {
		switch old, wasThere := before[e.Key]; {
		case !wasThere:
			differences = append(differences, Difference{Key: e.Key, Change: Added, Place: e.Place, New: e.Proposed})
		case e.matches(old), e.matches(digest(old)):
			unchanged = append(unchanged, e)
		default:
			differences = append(differences, Difference{
				Key: e.Key, Change: Changed, Place: e.Place, Old: old,
				New: e.successorOf(old),
			})
		}
		delete(before, e.Key)
	}
	for key, old := range before {
		differences = append(differences, Difference{Key: key, Change: Removed, Place: fileAndLine(accepted.Positions[key]), Old: old})
	}
	indent := indentOf(accepted)
	for i := range differences {
		d := &differences[i]
		explain(d, FileOf(n))
		d.Nodes = []string{n.Name}
		d.Record = fileAndLine(accepted.At)
		d.isRecordEmpty = len(accepted.Values) == 0
		if d.Change != Added {
			d.Delete = indent + YAMLEntry(d.Key, d.Old)
		}
		if d.Change != Removed {
			d.Paste = indent + YAMLEntry(d.Key, d.New)
		}
	}
	slices.SortFunc(differences, func(a, b Difference) int {
		return cmp.Or(min(len(b.Risk), 1)-min(len(a.Risk), 1), cmp.Compare(a.Key, b.Key))
	})
	return differences, unchanged
}

// successorOf returns the value that accepts a change from an old one. It has the values of .env only if that had them.
func (e *Entry) successorOf(old string) string {
	if e.Proposed != Any && strings.Contains(old, container.PlaceholderStart) {
		return e.Proposed
	}
	return e.Value
}

func fileAndLine(p topology.Position) string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// indentOf returns the indentation of the first entry below "accepted", or else two spaces more than that key has.
func indentOf(accepted *topology.Accepted) string {
	first := topology.Position{Column: accepted.At.Column + 2}
	for _, p := range accepted.Positions {
		isEarlier := first.Line == 0 || p.Line < first.Line
		if p.Line > accepted.At.Line && isEarlier {
			first = p
		}
	}
	return strings.Repeat(" ", first.Column-1)
}

// Differences are those of a lab. One that several nodes have from the same record is listed once.
type Differences []Difference

func (all Differences) with(d Difference) Differences {
	i := slices.IndexFunc(all, func(other Difference) bool {
		isSameEdit := other.Delete == d.Delete && other.Paste == d.Paste
		return isSameEdit && other.Record == d.Record
	})
	if i < 0 {
		return append(all, d)
	}
	all[i].Nodes = append(all[i].Nodes, d.Nodes...)
	return all
}

// Lines describes each difference on one line.
func (all Differences) Lines() []string {
	var lines []string
	for i := range all {
		lines = append(lines, all[i].String())
	}
	return lines
}

// Explain adds the differences and their edits to the error of a gate, because one of them is the likely cause.
func (all Differences) Explain(err error) error {
	if len(all) == 0 {
		return err
	}
	return fmt.Errorf("%w\n%s\n%s", err, strings.Join(all.Lines(), "\n"), strings.TrimSuffix(all.Edits(), "\n"))
}

// Edits says which lines of the lab file accept the differences. Those lines must be printed as they are.
func (all Differences) Edits() string {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b Difference) int { return cmp.Compare(a.Key, b.Key) })
	var headings []string
	deleted := map[string]string{}
	pasted := map[string]string{}
	for i := range all {
		d := &all[i]
		heading := fmt.Sprintf("To accept after a review, edit accepted of %s (%s).", strings.Join(d.Nodes, ", "), textfmt.Printable(d.Record))
		if d.isRecordEmpty {
			heading += " Remove its {}."
		}
		headings = appendNew(headings, []string{heading})
		if d.Delete != "" {
			deleted[heading] += d.Delete + "\n"
		}
		if d.Paste != "" {
			pasted[heading] += d.Paste + "\n"
		}
	}
	var text strings.Builder
	for _, heading := range headings {
		text.WriteString(textfmt.Hanging("", heading))
		if deleted[heading] != "" {
			text.WriteString("Delete:\n" + deleted[heading])
		}
		if pasted[heading] != "" {
			text.WriteString("Paste:\n" + pasted[heading])
		}
	}
	return text.String()
}
