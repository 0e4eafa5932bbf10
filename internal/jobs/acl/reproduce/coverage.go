package reproduce

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclexplain"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

// Coverage counts how many of a lab file's ACLs a run exercised. An ACL is exercised when a request that it matches was
// allowed or denied as the ACL specifies, even if another ACL gives the same decision.
type Coverage struct {
	ACLs         int   `json:"acls"` // the total, including omitted ACLs
	Exercised    int   `json:"exercised"`
	NotExercised []Gap `json:"notExercised"`
}

// String returns "N of M ACLs exercised".
func (c Coverage) String() string { return fmt.Sprintf("%d of %d ACLs exercised", c.Exercised, c.ACLs) }

// withoutACLs says what a run did not check if its file has no ACLs.
const withoutACLs = "the file has no ACLs, so none was tested"

// GapKind classifies why an ACL is not exercised.
type GapKind string

// The kinds of gaps.
const (
	Unmatchable  GapKind = "unmatchable"  // no request can match the ACL, in the lab or in the cluster
	Overridden   GapKind = "overridden"   // a DENY or super.users decides every request that the ACL matches
	Unobservable GapKind = "unobservable" // the ACL may have an effect in the cluster, but a lab cannot show that
	Untested     GapKind = "untested"     // a request could exercise the ACL, but this run observed none
)

// Gap is an ACL that is not exercised, and the reason.
type Gap struct {
	Number int     `json:"number,omitempty"` // the ACL's number in the lab file, starting at 1; 0 for an omitted ACL
	ACL    string  `json:"acl"`
	Kind   GapKind `json:"kind"`
	Reason string  `json:"reason"`
	File   string  `json:"file,omitempty"` // the file that contains the ACL
	Line   int     `json:"line,omitempty"`

	text      string // the ACL as [aclsource.Text] prints it
	denyCount int    // the number of DENY ACLs that override this ACL
	// denyTexts holds the texts of the first maxListedDenials overriding ACLs, one per line. It is not a slice, so that
	// Gap stays comparable.
	denyTexts string
}

// maxListedDenials is the largest number of overriding ACLs that a reason lists.
const maxListedDenials = 5

// Text returns the ACL in a form for people: with its file and line, as "brokerlab acls lint" prints it.
func (g Gap) Text() string {
	return aclsource.Placed(g.File, g.Line, cmp.Or(g.text, textfmt.Printable(g.ACL)))
}

// Why returns the Reason field in a form for people: an overriding ACL has its file and line instead of its number.
func (g Gap) Why() string {
	switch g.denyCount {
	case 0:
		return g.Reason
	case 1:
		return "always overridden by " + g.denyTexts
	}
	return "always overridden by one of " + strings.ReplaceAll(g.denyTexts, "\n", "; ") + g.moreSuffix()
}

// moreSuffix returns " and N more" for the overriding ACLs that a reason does not list, or "".
func (g Gap) moreSuffix() string {
	if unlisted := g.denyCount - maxListedDenials; unlisted > 0 {
		return fmt.Sprintf(" and %d more", unlisted)
	}
	return ""
}

// addLocations adds a file and line to each gap's ACL and to its overriding ACLs. Each location comes from the first
// entry with the same ACL.
func addLocations(gaps []Gap, entries []aclsource.Entry) {
	firstEntry := make(map[string]*aclsource.Entry, len(entries))
	for i := range slices.Backward(entries) {
		firstEntry[aclsource.Text(entries[i].Binding)] = &entries[i]
	}
	for i := range gaps {
		g := &gaps[i]
		if e := firstEntry[g.text]; e != nil {
			g.File, g.Line = e.File, e.Line
		}
		denying := strings.Split(g.denyTexts, "\n")
		for k, text := range denying {
			if e := firstEntry[text]; e != nil {
				denying[k] = e.Text()
			}
		}
		g.denyTexts = strings.Join(denying, "\n")
	}
}

// Locate adds to the setup's gaps the file and line of their ACLs. The entries must be the ACLs that the setup was
// planned from.
func (s *Setup) Locate(entries []aclsource.Entry) { addLocations(s.Gaps, entries) }

// Title returns the ACL with its number, or marked as omitted.
func (g Gap) Title() string {
	if g.Number == 0 {
		return "omitted: " + g.ACL
	}
	return fmt.Sprintf("%d: %s", g.Number, g.ACL)
}

func unmatchable(reason string) *Gap  { return &Gap{Kind: Unmatchable, Reason: reason} }
func unobservable(reason string) *Gap { return &Gap{Kind: Unobservable, Reason: reason} }

// forACL returns a copy of g for the given ACL and its number.
func (g Gap) forACL(number int, b acl.Binding) Gap {
	g.Number = number
	g.ACL = aclSummary(b)
	g.text = aclsource.Text(b)
	return g
}

// explainOmittedACL returns why an ACL that the lab omits is not exercised.
func explainOmittedACL(b acl.Binding) Gap {
	_, noMatchReason := hostRange(b.Host)
	isKerberosName := strings.ContainsAny(b.Principal, "@/")
	var reason string
	switch {
	case noMatchReason != "":
		reason = noMatchReason
	case b.HasRange():
		reason = "a CIDR host matches no client before Kafka 4.4"
	case isKerberosName:
		reason = aclexplain.KerberosNamesAreShort
	default:
		return Gap{Kind: Untested, Reason: "the lab file omits it: see the notes"}.forACL(0, b)
	}
	return unmatchable("has no effect: "+reason).forACL(0, b)
}

// Coverage counts the ACLs that the results of [Book.CheckLab] or [Book.CheckCluster] exercised, and explains each of
// the others.
func (b *Book) Coverage(results []Result) Coverage {
	exercised, missed := b.findExercised(results)
	coverage := Coverage{ACLs: len(b.acls) + len(b.omitted), NotExercised: []Gap{}}
	var finder *requestFinder
	for i, binding := range b.acls {
		if gap := b.observed.inactive[binding]; gap != nil {
			coverage.NotExercised = append(coverage.NotExercised, gap.forACL(i+1, binding))
			continue
		}
		if exercised[binding] {
			coverage.Exercised++
			continue
		}
		if finder == nil {
			finder = newRequestFinder(b.policy, b.clientListeners(), families())
		}
		_, gap := finder.findRequest(binding)
		if gap == nil {
			gap = &Gap{Kind: Untested, Reason: "the lab file expects no decision with its permission that it matches"}
			if reason := missed[binding]; reason != "" {
				gap.Reason = reason
			}
		}
		coverage.NotExercised = append(coverage.NotExercised, gap.forACL(i+1, binding))
	}
	for _, binding := range b.omitted {
		coverage.NotExercised = append(coverage.NotExercised, explainOmittedACL(binding))
	}
	addLocations(coverage.NotExercised, b.entries)
	return coverage
}

// findExercised returns the set of ACLs that the results exercised. The second map has the ACLs that an expected
// decision should have exercised but did not, each with an explanation.
func (b *Book) findExercised(results []Result) (exercised map[acl.Binding]bool, missed map[acl.Binding]string) {
	exercised = map[acl.Binding]bool{}
	missed = map[acl.Binding]string{}
	if b.authorizer == nil {
		return exercised, missed
	}
	for i := range results {
		r := &results[i]
		matching := b.authorizer.Index.Matching(r.query)
		if b.isSuperUser(r.Principal) { // a super user's requests do not exercise the ACLs for User:*
			matching = slices.DeleteFunc(matching, func(binding acl.Binding) bool {
				return binding.Principal != r.Principal
			})
		}
		for _, binding := range matching {
			permission := decisionText(binding.Permission == acl.Allow)
			switch {
			case permission == r.Seen && r.Seen == decisionText(b.authorizer.Authorize(r.query)):
				exercised[binding] = true
			case permission == r.Expected && r.Why != "":
				missed[binding] = fmt.Sprintf("its request was not observed with its permission (%s): %s",
					JSONName(r.Outcome), r.Why)
			}
		}
	}
	return exercised, missed
}
