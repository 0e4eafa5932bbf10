package acl

import (
	"context"
	"strings"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// decisionTable collects expected and actual authorization decisions for a table in the report.
type decisionTable struct{ rows [][]string }

// check sends the probe from each of the clients' addresses and adds a row to the table. It fails the spec unless the
// broker allows exactly the wanted addresses.
func (table *decisionTable) check(
	ctx context.Context, description string, clients *userClients, p probe, want ...string,
) {
	GinkgoHelper()
	got := clients.allowedAddresses(ctx, p)
	table.rows = append(table.rows, []string{
		description, strings.Join(clients.addresses, " "), strings.Join(want, " "), strings.Join(got, " "),
	})
	clients.expectDecisions(description, p, got, want)
}

// attach adds the table to the report.
func (table *decisionTable) attach() {
	report.Attach(report.Table{
		Name:    "decisions",
		Columns: []string{"ACLs and request", "sent from", "expected to be allowed", "allowed by the broker"},
		Rows:    table.rows,
	})
}

// byACLs starts a step that names the ACLs in force, which are written in the syntax of stage.Rule.
func byACLs(rules ...string) {
	GinkgoHelper()
	if len(rules) == 0 {
		By("sending requests without any ACL")
		return
	}
	By("sending requests with these ACLs: " + strings.Join(rules, "; "))
}

// reportDecisionCount adds a figure to the report: the number of authorization decisions that the spec checked.
func reportDecisionCount(n int, note string) {
	report.Attach(report.Figure{Name: "decisions", Value: float64(n), Note: note})
}
