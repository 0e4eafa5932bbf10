package report

import (
	_ "embed" // for the script
	"html/template"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/acl/audit"
)

// Grid shows access decisions by principal, network and resource, with filters and the coverage of the ACLs. A page may have one.
type Grid struct {
	Sheets []audit.Sheet
	Cells  [][][]GridCell // by sheet, resource and network

	// Results are the legend. A cell names the last one only if all of its decisions have it.
	Results []GridResult
	// Others is the principal that stands for all without a row for a resource; empty if there is none.
	Others string
	// FilterNote is shown while a principal or resource is typed: what holds for the rows that are hidden.
	FilterNote string

	ACLs      []GridACL
	Covered   string // the heading of the ACLs without a gap
	Uncovered string // that of the others
}

// GridResult is a kind of decision in a [Grid].
type GridResult struct {
	Label  string
	Symbol string
	Colour string // green (allowed), slate or blue (denied; both look alike), red (a failure), amber or grey
	First  bool   // the principals that have it come first
}

// GridCell is the decisions for one principal, network and resource.
type GridCell struct {
	Decisions []GridDecision
	Note      string
}

// GridDecision is the decision on one operation.
type GridDecision struct {
	Operation acl.Operation
	Result    int    // an index of [Grid.Results]
	Text      string // replaces the label of the result, unless empty
	ACLs      []int  // the numbers of the deciding ACLs
	Why       string // shown when the cell is selected
}

// ExplainDecision returns the authorizer's reason for a request, and a decision that names it. That has every matching ACL with
// the winning permission, beginning with the one that Kafka logs. The caller sets the result.
func ExplainDecision(a *acl.Authorizer, numbers map[acl.Binding]int, q acl.Query) (acl.Reason, GridDecision) {
	reason, d := a.Reason(q), GridDecision{Operation: q.Operation}
	switch {
	case reason.Rule == acl.SuperUser:
		d.Why = "a super user: ACLs do not apply"
	case reason.Rule == acl.DefaultAllow:
		d.Why = "the resource has no ACLs, and allow.everyone.if.no.acl.found is true"
	case reason.Rule == acl.DefaultDeny && a.AllowEveryone:
		d.Why = "no ACL matches; the resource has other ACLs, so allow.everyone.if.no.acl.found does not apply"
	case reason.Rule == acl.DefaultDeny:
		d.Why = "no ACL matches"
	default:
		for _, b := range a.Index.Matching(q) {
			if b.Permission == reason.Deciding.Permission && b != *reason.Deciding {
				d.ACLs = append(d.ACLs, numbers[b])
			}
		}
		slices.Sort(d.ACLs)
		d.ACLs = slices.Insert(d.ACLs, 0, numbers[*reason.Deciding])
	}
	return reason, d
}

// GridACL is an ACL in the coverage of a [Grid].
type GridACL struct {
	Number int // 0 if no decision can name it
	Text   string
	Gap    string // why the grid does not cover it; empty if it does
}

//go:embed grid.js
var gridScript template.JS

// gridFuncs are the functions that grid.gohtml uses.
func gridFuncs() template.FuncMap { return template.FuncMap{"gridView": newGridView} }
