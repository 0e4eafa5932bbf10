package aclexplain

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclcommand"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/acltraffic"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// Logged is a denial in a log.
type Logged struct {
	Request  string   `json:"request"`
	Count    int      `json:"count"`
	Fails    bool     `json:"fails"`              // the request fails under the setup's ACLs
	Fix      string   `json:"fix,omitempty"`      // a shell command that adds the missing ACL
	Warnings []string `json:"warnings,omitempty"` // what else that ACL allows

	Rule        string `json:"rule,omitempty"`        // that decided in the log: DefaultDeny, MatchingAcl, or Response for the request log
	WithoutACLs bool   `json:"withoutAcls,omitempty"` // none were given, so only the log's decision is known

	position int
}

// Denials answers each distinct denial of a log under the setup's ACLs, in the log's order. If hasACLs is not set, the log's
// decisions stand. An error says why requests may fail although no answer says so.
func (e *Explainer) Denials(t *acltraffic.Traffic, hasACLs bool) (answers []Answer, err error) {
	proposer := acltraffic.NewProposer(t, e.setup, acltraffic.Options{})
	for n := range t.Denied() {
		a := e.Explain(Query{Query: n.Query, Identity: &Identity{Principal: n.Principal}})
		a.Logged = &Logged{Request: n.Request, Count: n.Count, Rule: n.Rule, WithoutACLs: !hasACLs, position: n.Position}
		request := cmp.Or(n.Request, "an unnamed request, possibly only for a list of all topics or groups,")
		a.Notes = []string{fmt.Sprintf("%s was denied %s, first at %s", request, textfmt.Plural(n.Count, "time"), t.Place(n.Position))}
		if !a.Allowed {
			a.Notes = append(a.Notes, e.nearPrincipals(n.Query)...)
		}
		if a.judge(n, proposer) == acltraffic.Unknown {
			err = errors.New("a denial may have been only a filter: add the request log, which shows whether the request failed")
		}
		answers = append(answers, a)
	}
	slices.SortFunc(answers, func(a, b Answer) int { return a.Logged.position - b.Logged.position })
	switch total := t.Total(); {
	case total.Allowed+total.Denied == 0:
		err = errors.New("there may be other denials: the logs have no entry of " + kafkalog.AuthorizerLogger)
	case t.NotUnderstood > 0:
		err = errors.New("there may be other denials: the logs have lines that could not be understood")
	}
	return answers, err
}

// UnseenDenials names the denials that the logs cannot have, or returns "".
func UnseenDenials(log *kafkalog.Log) string {
	if total := log.Total(); total.Requests > total.Deprecated {
		return ""
	}
	return `Without the request log, one denial cannot be seen: InitProducerId fails with "Cluster authorization failed" ` +
		"if an idempotent producer has WRITE on no topic. The authorizer logs that only at TRACE."
}

// judge adds what a denial means under the proposer's ACLs.
func (a *Answer) judge(n *acltraffic.Need, proposer *acltraffic.Proposer) acltraffic.Verdict {
	verdict := proposer.Met(n)
	a.Logged.Fails = verdict == acltraffic.Denied
	switch {
	case verdict == acltraffic.Filtered:
		a.Notes = append(a.Notes, "harmless: Kafka went on to another check, or filtered the response")
	case verdict == acltraffic.Allowed:
		a.Notes = append(a.Notes, "under today's ACLs the request succeeds, by this check or by its fallback")
	case verdict == acltraffic.Unknown:
		a.Notes = append(a.Notes, "it may be harmless: "+n.Doubt())
	case a.Logged.WithoutACLs && n.Rule == "MatchingAcl":
		a.Notes = append(a.Notes, "a DENY decided, which that line names; it overrides every ALLOW")
	default:
		a.noteCauses(n)
		a.advise(n, proposer.Propose(n, n.Query))
	}
	return verdict
}

// noteCauses names the ALLOW ACLs that nearly apply, and a DENY that only the log has.
func (a *Answer) noteCauses(n *acltraffic.Need) {
	for _, c := range a.Candidates {
		nearMiss := c.Mismatch >= acl.PrincipalCase && c.Mismatch != acl.OtherOperation
		if nearMiss && c.Binding.Permission == acl.Allow {
			a.Notes = append(a.Notes, aclsource.Text(c.Binding)+": "+c.Mismatch.String())
		}
	}
	if a.Deciding == nil && n.Rule == "MatchingAcl" {
		a.Notes = append(a.Notes, "in the log a DENY decided that is not among these ACLs: check that the cluster no longer has it")
	}
}

// advise adds the command for a proposed ACL, or the reason why there is none.
func (a *Answer) advise(n *acltraffic.Need, p acltraffic.Proposal) {
	if p.Refusal != nil {
		a.Notes = append(a.Notes, p.Refusal.Reason)
		return
	}
	a.Notes = append(a.Notes, p.Notes...)
	describesTopic := n.Request == "Metadata" && n.Operation == acl.Describe
	if n.Request == "FindCoordinator" || describesTopic {
		a.Notes = append(a.Notes, "a consumer needs READ next, and a producer WRITE; both imply DESCRIBE")
	}
	a.Logged.Fix = aclcommand.Text("--add", p.ACL)
	a.Logged.Warnings = p.Warnings
}
