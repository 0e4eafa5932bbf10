package acls

import (
	"fmt"
	"io"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
)

// The limits of one part of a pull request comment. GitHub allows 65,536 characters in all.
const (
	commentRows  = 30
	commentBytes = 12_000
)

// printMarkdown writes the report as a pull request comment.
func (r *diffReport) printMarkdown(out io.Writer) error {
	text := "### ACL changes\n\n**" + r.summary() + "**\n\n"
	rows := [][]string{{"Changed setting"}}
	for _, s := range r.settings {
		rows = append(rows, []string{s.String()})
	}
	if len(rows) > 1 {
		text += textfmt.MarkdownTable(rows, commentRows, commentBytes)
	}
	rows = [][]string{{"Who", "Resource", "Allowed now", "Denied now", "From"}}
	add := func(who string, g audit.ChangeGroup) {
		c := &g.Listed[0]
		rows = append(rows, []string{who, changedResources(g), operationsText(c.Allowed), operationsText(c.Denied), summarizeRanges(c.Ranges)})
	}
	for _, l := range r.logins {
		for _, g := range audit.GroupChanges(l.Changes) {
			add(l.String(), g)
		}
	}
	for _, g := range r.groups(r.changes) {
		add(principalText(g.Listed[0].Principal), g)
	}
	if len(rows) > 1 {
		text += textfmt.MarkdownTable(rows, commentRows, 2*commentBytes, 0, 1)
	}
	if note, commands := r.removals(); note != "" && len(commands) < commentBytes/2 {
		text += textfmt.MarkdownText(note) + "\n\n    " + strings.ReplaceAll(strings.TrimSpace(commands), "\n", "\n    ") + "\n\n"
	} else if note != "" {
		text += textfmt.MarkdownText(note) + " see the output without `--format`.\n\n"
	}
	inputs, _ := firstItems(r.inputs, listedItems, false)
	notes := append(r.notes(), inputs...)
	for i, note := range notes {
		notes[i] = textfmt.MarkdownText(textfmt.Truncate(note, 600)) + "\n\n"
	}
	_, err := io.WriteString(out, text+strings.Join(notes, ""))
	return err
}

// printCheck writes the result of --connections or --log in the chosen format. In Markdown it is the text as a code block.
func (o *aclsDiffOptions) printCheck(out io.Writer, ended outcome.Outcome, asText, asJSON func(io.Writer) error) error {
	if o.format == cli.FormatJSON {
		return asJSON(out)
	} else if o.format != cli.FormatMarkdown {
		return asText(out)
	}
	var b strings.Builder
	_ = asText(&b) // a Builder does not fail
	text := b.String()
	if len(text) > 2*commentBytes { // the verdict is at the end
		text = text[:strings.LastIndexByte(text[:commentBytes], '\n')+1] + "…" + text[strings.LastIndexByte(text[:len(text)-commentBytes], '\n')+1:]
	}
	_, err := fmt.Fprintf(out, "### ACL check: %s\n\n    %s\n", ended, strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n    "))
	return err
}
