package aclexplain

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/acltools/acltraffic"
	"github.com/brokerlab/brokerlab/internal/snapshot/kafkalog"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// Logged is a denial in a log.
type Logged struct {
	Request  string   `json:"request"`
	Count    int      `json:"count"`
	Fails    bool     `json:"fails"`              // the request fails under the setup's ACLs
	Fix      string   `json:"fix,omitempty"`      // a shell command that adds the missing ACL
	Warnings []string `json:"warnings,omitempty"` // what else that ACL allows
}

// Denials answers each distinct denial of a log under the setup's ACLs. An error says why there may have been others.
func (e *Explainer) Denials(log *kafkalog.Log) (answers []Answer, err error) {
	proposer := acltraffic.NewProposer(e.setup, acltraffic.Options{})
	needs := acltraffic.Needs(log)
	for i := range needs {
		if n := &needs[i]; !n.Allowed {
			answers = append(answers, e.denial(n, proposer))
		}
	}
	if total := log.Total(); total.Allowed+total.Denied == 0 || log.NotUnderstood > 0 {
		err = errors.New("there may be other denials: the log is a request log, or has lines that could not be understood")
	}
	return answers, err
}

func (e *Explainer) denial(n *acltraffic.Need, proposer *acltraffic.Proposer) Answer {
	verdict := proposer.Met(n)
	a := e.Explain(Query{Query: n.Query, Identity: &Identity{Principal: n.Principal}})
	a.Logged = &Logged{Request: n.Request, Count: n.Count, Fails: verdict == acltraffic.Denied}
	request := cmp.Or(n.Request, "an unnamed request, possibly only for a list of all topics or groups,")
	a.Notes = []string{fmt.Sprintf("%s was denied %s, first at %s:%d", request, textfmt.Plural(n.Count, "time"), n.File, n.Line)}
	switch verdict {
	case acltraffic.Filtered:
		a.Notes = append(a.Notes, "harmless: Kafka went on to another check, or left something out of the response")
	case acltraffic.Allowed:
		a.Notes = append(a.Notes, "under today's ACLs the request succeeds, by this check or by its fallback")
	case acltraffic.Denied, acltraffic.Unknown:
		a.noteCauses(n)
		a.advise(n, proposer.Propose(n, n.Query))
	}
	return a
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
	a.Logged.Fix = aclsource.CommandText("--add", p.ACL)
	a.Logged.Warnings = p.Warnings
}
