package reproduce

import (
	"cmp"
	"fmt"

	"github.com/brokerlab/brokerlab/broker/acl"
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
			q := row.query(cell.Operation)
			reason := applied.reason(q)
			succeedsAnyway := applied.bypassReason(q) != ""
			var why string
			switch {
			case reason.Allowed != cell.Allow && !succeedsAnyway:
				why = fmt.Sprintf("the ACLs %s it (%s)", decisionText(reason.Allowed), b.reasonText(reason))
			case cell.Rule > 0 && !b.decides(cell.Rule, q):
				why = fmt.Sprintf("ACL %d does not decide", cell.Rule)
			default:
				continue
			}
			lines = append(lines, fmt.Sprintf("%s:%d: expect %s %s on %s from %s: expected %s, but %s", cmp.Or(b.files[i], path), b.Lines[i],
				row.Principal, cell.Operation, resourceText(row.Type, row.Name), row.From, decisionText(cell.Allow), why))
		}
	}
	return lines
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
