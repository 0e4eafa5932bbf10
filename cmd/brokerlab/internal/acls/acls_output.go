package acls

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// withProgress runs work, and returns its error. work calls report with its progress, which is shown on standard error,
// such as "3 of 10 resources" for the unit "resources".
func withProgress(env cli.Env, unit string, work func(report func(done, total int)) error) error {
	progress := cli.NewProgress(env.Stderr)
	defer progress.Stop()
	return work(func(done, total int) { progress.Set(fmt.Sprintf("%d of %d %s", done, total, unit)) })
}

// wrapped buffers lines that are wrapped to the width of a terminal. Flush returns the first error.
type wrapped struct{ *bufio.Writer }

func newWrapped(w io.Writer) wrapped { return wrapped{bufio.NewWriter(w)} }

// line prints lead followed by text, which is wrapped with a hanging indent. It prints nothing if text is empty.
func (w wrapped) line(lead, text string) {
	if text != "" {
		_ = textfmt.PrintHanging(w, lead, text) // the caller's w.Flush returns any write error
	}
}

// heading prints a principal and resources: on one line if they fit, else with the resources indented below.
func (w wrapped) heading(indent, principal, resources string) {
	who := principalText(principal) + " on"
	if textfmt.Width(indent+who+" "+resources) <= textfmt.HelpWidth {
		w.line(indent, who+" "+resources)
		return
	}
	w.line(indent, who)
	w.line(indent+"    ", resources)
}

// cidrNote says how a Kafka version treats CIDR hosts.
func cidrNote(v kafkaversion.Version) string {
	switch {
	case !v.Known:
		return "Kafka " + v.Name + " is assumed (set --kafka-version): CIDR hosts match nobody before 4.4."
	case v.CIDR:
		return v.String() + ": CIDR hosts match their addresses."
	}
	return v.String() + ": CIDR hosts match nobody. See what 4.4 changes with: brokerlab acls diff --upgrade"
}

// listedName is a resource's name in a list. A prefix ends with *; a name that could be mistaken is quoted.
func listedName(r audit.Resource) string {
	name, suffix := r.Name, ""
	if r.Others != "" {
		name, suffix = strings.TrimSuffix(r.Others, acl.AnyName), acl.AnyName
	}
	switch {
	case name == "" || name == audit.AtLeastOne:
		return name + suffix
	case strings.ContainsAny(name, ` ,*"`):
		return strconv.Quote(name) + suffix
	}
	return textfmt.Printable(name) + suffix
}

func rangeTexts(ranges []audit.Range) []string {
	texts := make([]string, len(ranges))
	for i, r := range ranges {
		texts[i] = r.String()
	}
	return texts
}

func operationNames(ops []acl.Operation) []string {
	names := make([]string, len(ops))
	for i, op := range ops {
		names[i] = op.String()
	}
	return names
}

func operationsText(ops []acl.Operation) string { return strings.Join(operationNames(ops), ", ") }

// summarizeRanges lists the first 12 address ranges, followed by the number of those that it left out.
func summarizeRanges(ranges []audit.Range) string {
	const maxShown = 12
	text := strings.Join(rangeTexts(ranges[:min(len(ranges), maxShown)]), ", ")
	if len(ranges) > maxShown {
		text += fmt.Sprintf(" and %d more (see --format json)", len(ranges)-maxShown)
	}
	return text
}

// principalText formats a principal for display. The placeholder [audit.SomebodyElse] becomes "anybody else".
func principalText(name string) string {
	if name == audit.SomebodyElse {
		return "anybody else"
	}
	return textfmt.Printable(name)
}
