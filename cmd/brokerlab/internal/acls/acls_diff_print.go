package acls

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// diffReport is the result of acls diff.
type diffReport struct {
	changes []audit.Change
	same    string // what to say if there are none
	all     bool   // do not group changes

	version *JSONVersion // the Kafka version, if CIDR hosts matter
	note    string       // about that version
	// If the version was assumed and Kafka before 4.4 gives another answer:
	differs     bool
	notBefore44 []bool         // for each change
	only44      int            // how many of those are true
	onlyBefore  []audit.Change // changes that only earlier versions have
}

// compareWithEarlier records how the changes on Kafka before 4.4 differ from the report's.
func (r *diffReport) compareWithEarlier(earlier []audit.Change) {
	r.notBefore44 = audit.Missing(r.changes, earlier)
	for _, missing := range r.notBefore44 {
		if missing {
			r.only44++
		}
	}
	for i, missing := range audit.Missing(earlier, r.changes) {
		if missing {
			r.onlyBefore = append(r.onlyBefore, earlier[i])
		}
	}
	r.differs = r.only44 > 0 || len(r.onlyBefore) > 0
}

// earlierNote sums up the answer before Kafka 4.4.
func (r *diffReport) earlierNote() string {
	var parts []string
	if r.only44 > 0 {
		parts = append(parts, fmt.Sprintf("without %d of these changes", r.only44))
	}
	switch {
	case len(r.onlyBefore) == 0 && r.only44 == len(r.changes):
		return "Before Kafka 4.4 no decision changes."
	case len(r.onlyBefore) > 0 && len(r.changes) == 0:
		return "Before Kafka 4.4 the decisions are not the same: " + textfmt.Plural(len(r.onlyBefore), "change") + "."
	case len(r.onlyBefore) > 0:
		parts = append(parts, "with "+textfmt.Plural(len(r.onlyBefore), "other change"))
	}
	return "Before Kafka 4.4 the result is " + strings.Join(parts, " and ") + "."
}

func (r *diffReport) groups(changes []audit.Change) []audit.ChangeGroup {
	if !r.all {
		return audit.GroupChanges(changes)
	}
	groups := make([]audit.ChangeGroup, len(changes))
	for i := range changes {
		groups[i] = audit.ChangeGroup{Members: []int{i}, Listed: []audit.ListedChange{{Change: changes[i]}}}
	}
	return groups
}

func (r *diffReport) print(out io.Writer) error {
	w := newWrapped(out)
	groups := r.groups(r.changes)
	for _, g := range groups {
		printChangeGroup(w, "", g)
		if r.differs {
			w.line("  "+textfmt.Pad("before 4.4", changeLabelWidth), r.earlierText(g))
		}
	}
	switch {
	case len(groups) == 0:
		w.line("", r.same)
	case len(groups) == len(r.changes):
		w.line("", fmt.Sprintf("Changes: %d.", len(r.changes)))
	default:
		w.line("", fmt.Sprintf("Changes: %d, in %s (--all lists each change).", len(r.changes), textfmt.Plural(len(groups), "group")))
	}
	w.line("", r.note)
	if r.differs {
		r.printEarlier(w)
	}
	return w.Flush()
}

// earlierText says how many changes of a group Kafka before 4.4 lacks; empty for none.
func (r *diffReport) earlierText(g audit.ChangeGroup) string {
	n := 0
	for _, i := range g.Members {
		if r.notBefore44[i] {
			n++
		}
	}
	switch n {
	case 0:
		return ""
	case len(g.Members):
		return "not this change"
	}
	return fmt.Sprintf("not this change on %d of the %d resources", n, len(g.Members))
}

func (r *diffReport) printEarlier(w wrapped) {
	const most = 10
	w.line("", r.earlierNote())
	for i, g := range r.groups(r.onlyBefore) {
		if i == most && !r.all {
			w.line("  ", "and more: --kafka-version 4.3 lists all")
			return
		}
		printChangeGroup(w, "  ", g)
	}
}

const changeLabelWidth = 13

func printChangeGroup(w wrapped, indent string, g audit.ChangeGroup) {
	c := &g.Listed[0]
	names := make([]string, len(g.Listed))
	for i := range g.Listed {
		names[i] = changedName(&g.Listed[i])
	}
	w.heading(indent, c.Principal, c.Resource.Type.String()+" "+strings.Join(names, ", "))
	field := func(label, text string) { w.line(indent+"  "+textfmt.Pad(label, changeLabelWidth), text) }
	field("allowed now", operationsText(c.Allowed))
	field("denied now", operationsText(c.Denied))
	field("from", fromText(c.Ranges))
	field("witness", acl.HostText(c.Witness))
	if c.Resource.Name != audit.AtLeastOne {
		field("was", reasonsText(g.Listed, func(c *audit.ListedChange) acl.Reason { return c.Before }))
		field("is", reasonsText(g.Listed, func(c *audit.ListedChange) acl.Reason { return c.After }))
	}
}

func changedName(c *audit.ListedChange) string {
	name := listedName(c.Resource)
	switch {
	case c.Within > 0:
		return fmt.Sprintf("%s (any other, and %d that ACLs name)", name, c.Within)
	case c.Resource.Others != "":
		return name + " (any other)"
	}
	return name
}

// reasonsText is the reason of the first change, and the number of other reasons.
func reasonsText(changes []audit.ListedChange, reason func(*audit.ListedChange) acl.Reason) string {
	texts := make([]string, len(changes))
	for i := range changes {
		texts[i] = decidedBy(reason(&changes[i]))
	}
	first := texts[0]
	slices.Sort(texts)
	if others := len(slices.Compact(texts)) - 1; others > 0 {
		return first + " (and " + textfmt.Plural(others, "other reason") + ")"
	}
	return first
}

// jsonDecision is a change of --format json.
type jsonDecision struct {
	Principal    string       `json:"principal"`
	ResourceType string       `json:"resourceType"`
	ResourceName string       `json:"resourceName"`
	StandsFor    string       `json:"standsFor,omitempty"` // the pattern of the other names that it stands for
	From         []string     `json:"from"`
	Witness      string       `json:"witness"`          // as Kafka prints it
	Allowed      []string     `json:"allowed"`          // now
	Denied       []string     `json:"denied"`           // now
	Before       string       `json:"before,omitempty"` // the ACL, as Kafka's authorizer logs it; none for a topic "(at least one)"
	After        string       `json:"after,omitempty"`
	Group        int          `json:"group"`                  // from 1: its group in the text output
	KafkaVersion *JSONVersion `json:"kafkaVersion,omitempty"` // if CIDR hosts matter
	NotBefore44  bool         `json:"notBefore44,omitempty"`  // the version is assumed, and earlier ones do not have this change
}

// printJSON writes the changes to standard output, and the notes to standard error.
func (r *diffReport) printJSON(env cli.Env) error {
	rows := make([]jsonDecision, len(r.changes))
	for n, g := range r.groups(r.changes) {
		for _, i := range g.Members {
			c := &r.changes[i]
			rows[i] = jsonDecision{
				Principal: c.Principal, ResourceType: c.Resource.Type.String(), ResourceName: c.Resource.Name, StandsFor: c.Resource.Others,
				From: rangeTexts(c.Ranges), Witness: acl.HostText(c.Witness), Allowed: operationNames(c.Allowed), Denied: operationNames(c.Denied),
				Group: n + 1, KafkaVersion: r.version, NotBefore44: r.differs && r.notBefore44[i],
			}
			if c.Resource.Name != audit.AtLeastOne {
				rows[i].Before, rows[i].After = c.Before.String(), c.After.String()
			}
		}
	}
	notes := newWrapped(env.Stderr)
	notes.line("", r.note)
	if r.differs {
		notes.line("", r.earlierNote()+" Use --kafka-version 4.3 for that result.")
	}
	_ = notes.Flush() // there is nobody to tell
	return printJSONRows(env.Stdout, len(rows), func(i int) jsonDecision { return rows[i] })
}
