package reproduce

import (
	"cmp"
	"fmt"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// Disagreements describes each expected decision that the file's own ACLs contradict, after its place. It needs no
// broker. path is that of the lab file.
func (b *Book) Disagreements(path string) []string {
	applied := b.onVersion(kafkaversion.ForNode(b.Node.Version))
	var lines []string
	for i := range b.Rows {
		row := &b.Rows[i]
		for _, cell := range row.Cells {
			why := b.disagreement(applied, cell, row.query(cell.Operation))
			if why == "" {
				continue
			}
			lines = append(lines, fmt.Sprintf("%s:%d: expect %s %s on %s from %s: expected %s, but %s", cmp.Or(b.files[i], path), b.Lines[i],
				row.Principal, cell.Operation, resourceText(row.Type, row.Name), row.From, decisionText(cell.Allow), why))
		}
	}
	return lines
}

// disagreement says why the ACLs contradict an expected decision, or returns "". A denial that another permission
// bypasses is contradicted too, because the request succeeds.
func (b *Book) disagreement(applied *policy, cell Expected, q acl.Query) string {
	reason := applied.reason(q)
	bypass := applied.bypassReason(q)
	switch {
	case bypass != "" && !cell.Allow:
		return bypass
	case bypass == "" && reason.Allowed != cell.Allow:
		return fmt.Sprintf("the ACLs %s it (%s)", decisionText(reason.Allowed), b.reasonText(reason))
	case cell.Rule > 0 && !b.decides(cell.Rule, q):
		return fmt.Sprintf("ACL %d does not decide", cell.Rule)
	}
	return ""
}

// doubtContradicted makes the results of a lab inconclusive whose expectation the file's ACLs contradict, unless they
// have failed. No request may show such a decision, or a running lab may have other ACLs by now.
func (b *Book) doubtContradicted(results []Result) {
	applied := b.onVersion(kafkaversion.ForNode(b.Node.Version))
	next := 0
	for i := range b.Rows {
		for _, cell := range b.Rows[i].Cells {
			r := &results[next]
			next++
			if why := b.disagreement(applied, cell, r.query); why != "" && !r.Outcome.IsProblem() {
				r.Outcome = outcome.Inconclusive
				r.Why = why + "; correct the expectation or the file's ACLs"
			}
		}
	}
}

// onVersion returns the policy as a Kafka version applies it. Before ranges, an ACL with one matches no client.
func (p *policy) onVersion(version kafkaversion.Version) *policy {
	if version.CIDR || p.authorizer == nil {
		return p
	}
	applied := *p
	applied.authorizer = &acl.Authorizer{Index: acl.NewIndex(), SuperUsers: p.superUsers, AllowEveryone: p.authorizer.AllowEveryone}
	for _, binding := range p.storedACLs() {
		if binding.HasRange() {
			binding.Host = omittedHost
		}
		applied.authorizer.Index.Add(binding)
	}
	return &applied
}
