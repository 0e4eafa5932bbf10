package acls

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclimpact"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/observe/history"
)

// How much the text lists without --all.
const (
	listedGroups    = 10
	listedItems     = 5 // clients or kinds of loss of a group, and names in a line
	listedAddresses = 20
)

// firstItems returns up to limit items, or all of them if showAll is set, and the number of items that it left out.
func firstItems[T any](items []T, limit int, showAll bool) ([]T, int) {
	if showAll || len(items) <= limit {
		return items, 0
	}
	return items[:limit], len(items) - limit
}

// joinFirst applies format to the first few texts, or to all texts with --all, and joins the results with commas. If
// texts were left out, their number follows.
func (r *impactReport) joinFirst(texts []string, format func(string) string) string {
	listed, omitted := firstItems(texts, listedItems, r.all)
	names := make([]string, len(listed))
	for i, text := range listed {
		names[i] = format(text)
	}
	if omitted > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), omitted)
	}
	return strings.Join(names, ", ")
}

func (r *impactReport) print(out io.Writer) error {
	w := newWrapped(out)
	groups, more := firstItems(r.Groups, listedGroups, r.all)
	for _, g := range groups {
		r.printGroup(w, g)
	}
	if more > 0 {
		var principals []string
		seen, connections := map[string]bool{}, 0
		for _, g := range r.Groups[len(groups):] {
			if connections += g.Connections; !seen[g.Principal] {
				seen[g.Principal], principals = true, append(principals, g.Principal)
			}
		}
		w.line("", fmt.Sprintf("Not shown (--all lists them): %s of %s.", textfmt.Plural(connections, "connection"), r.joinFirst(principals, textfmt.Printable)))
		fmt.Fprintln(w)
	}
	r.printAtRisk(w)
	r.printSummary(w)
	return w.Flush()
}

// printGroup prints the permissions that a group of clients with the same principal would lose, and a table of those
// clients. Both lists are shortened unless --all is given.
func (r *impactReport) printGroup(w wrapped, g *aclimpact.Group) {
	const labelWidth = 9
	unchanged := func(text string) string { return text }
	printField := func(label, text string) { w.line("  "+textfmt.Pad(label, labelWidth), text) }
	w.line("", fmt.Sprintf("%s: %s", textfmt.Printable(g.Principal), textfmt.Plural(g.Connections, "connection")))
	lossGroups, omitted := firstItems(audit.GroupChanges(g.Losses), listedItems, r.all)
	for _, lossGroup := range lossGroups {
		change := &lossGroup.Listed[0]
		if change.Resource.Name == audit.AtLeastOne {
			printField("loses", "WRITE on its last topic, which an idempotent producer needs")
			continue
		}
		names := make([]string, len(lossGroup.Listed))
		for i := range lossGroup.Listed {
			names[i] = changedName(&lossGroup.Listed[i])
		}
		resources := r.joinFirst(names, unchanged)
		printField("loses", fmt.Sprintf("%s on %s %s", operationsText(change.Denied), change.Resource.Type, resources))
		newReason := func(change *audit.ListedChange) acl.Reason { return change.After }
		printField("", "by "+reasonsText(lossGroup.Listed, newReason))
	}
	if omitted > 0 {
		printField("loses", textfmt.Plural(omitted, "more set")+" of operations (--all lists them)")
	}
	clients, omitted := firstItems(g.Clients, listedItems, r.all)
	rows := [][]string{{"  ADDRESS", "CONNECTIONS", "SOFTWARE"}}
	for _, change := range clients {
		software := strings.TrimSuffix(change.Software+"/"+change.Version, "/")
		rows = append(rows, []string{"  " + textfmt.Printable(acl.HostText(change.Address)), strconv.Itoa(change.Connections), textfmt.Printable(software)})
	}
	const truncatedColumn = 2 // the column that is truncated if the table is too wide
	// The caller's w.Flush returns any write error.
	_ = textfmt.PrintTable(w, rows, truncatedColumn)
	if omitted > 0 {
		omittedNetworks := r.joinFirst(networks(g.Clients[len(clients):]), unchanged)
		w.line("  ", fmt.Sprintf("and %d more in %s (--all lists them)", omitted, omittedNetworks))
	}
	fmt.Fprintln(w)
}

// networks returns the CIDR ranges that clients are in, in the order of the clients.
func networks(clients []aclimpact.Client) []string {
	var all []string
	seen := map[string]bool{}
	for _, c := range clients {
		bits := history.PrefixBits4
		if c.Address.Is6() {
			bits = history.PrefixBits6
		}
		if p, err := c.Address.Prefix(bits); err == nil && !seen[p.String()] {
			seen[p.String()], all = true, append(all, p.String())
		}
	}
	return all
}

func (r *impactReport) printAtRisk(w wrapped) {
	outside := slices.IndexFunc(r.AtRisk, func(a aclimpact.Address) bool { return !a.Outside })
	if outside < 0 {
		outside = len(r.AtRisk)
	}
	r.printAddresses(w, "Unknown principal, and outside the new CIDR ranges and hosts", r.AtRisk[:outside])
	r.printAddresses(w, "Unknown principal, and some principals lose a permission from there", r.AtRisk[outside:])
}

// printAddresses prints a titled table of client addresses, which is shortened unless --all is given. Each row names
// the first principal that would lose a permission from the address, and counts the other such principals. If there are
// no addresses, nothing is printed.
func (r *impactReport) printAddresses(w wrapped, title string, addresses []aclimpact.Address) {
	if len(addresses) == 0 {
		return
	}
	w.line("", title+":")
	listed, omitted := firstItems(addresses, listedAddresses, r.all)
	rows := [][]string{{"  ADDRESS", "CONNECTIONS", "LOSES IF IT IS"}}
	for _, a := range listed {
		losers := principalText(a.Losers[0])
		if len(a.Losers) > 1 {
			const principalWidth = 28
			others := textfmt.Plural(len(a.Losers)-1, "other")
			losers = fmt.Sprintf("%s or %s", textfmt.Truncate(losers, principalWidth), others)
		}
		rows = append(rows, []string{"  " + textfmt.Printable(acl.HostText(a.Address)), strconv.Itoa(a.Connections), losers})
	}
	const truncatedColumn = 2 // the column that is truncated if the table is too wide
	// The caller's w.Flush returns any write error.
	_ = textfmt.PrintTable(w, rows, truncatedColumn)
	if omitted > 0 {
		w.line("  ", fmt.Sprintf("and %d more (--all lists them)", omitted))
	}
	fmt.Fprintln(w)
}

// printVerdict writes the outcome of a check, and what keeps it from passing. Those texts must be safe for a terminal.
func printVerdict(w wrapped, ended outcome.Outcome, result string, unproven []string) {
	end := "."
	if ended != outcome.Failed && len(unproven) > 0 {
		end = ", but:"
	}
	w.line("", strings.ToUpper(string(ended))+": "+result+end)
	for _, text := range unproven {
		first, command, _ := strings.Cut(text, "\n")
		w.line("  - ", first)
		if command != "" {
			fmt.Fprintln(w, command)
		}
	}
}

// coverageNote says when and where the snapshot was taken.
func (r *impactReport) coverageNote() string {
	text := "It covers " + r.snapshot.Coverage.String() + "."
	if !r.snapshot.Recorded {
		text += " A list misses clients with short connections: brokerlab connections record sees them."
	}
	return text
}

func (r *impactReport) printSummary(w wrapped) {
	result := fmt.Sprintf("%d of %s would lose a permission", r.Losing, textfmt.Plural(r.Checked, "checked connection"))
	printVerdict(w, r.outcome(), result, shownAll(slices.Clone(r.Unproven)))
	if r.NoZone > 0 {
		w.line("", "Not checked: "+textfmt.Plural(r.NoZone, "connection")+" from a link-local address.")
	}
	if unknown := r.NotChecked - r.NoZone; unknown > 0 {
		text := "Not checked: " + textfmt.Plural(unknown, "connection") + " without a known principal."
		if len(r.AtRisk) == 0 {
			text += " No principal loses a permission from those addresses."
		}
		w.line("", text)
	}
	text := fmt.Sprintf("The snapshot has %s of %s", textfmt.Plural(r.Checked+r.NotChecked, "connection"), textfmt.Plural(len(r.snapshot.Brokers), "node"))
	if r.snapshot.Repeated > 0 {
		text += ", after dropping " + textfmt.Plural(r.snapshot.Repeated, "repeated row")
	}
	w.line("", text+". Clients that are not in it are not covered.")
	w.line("", r.coverageNote())
	if len(r.Absent) > 0 && r.Checked > 0 {
		w.line("", "Principals that lose permissions and have no checked connection: "+r.joinFirst(r.Absent, textfmt.Printable)+".")
	}
	for _, note := range r.notes {
		w.line("", note)
	}
}
