package denial

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
)

// ExplainAllowed says what allows the clients that have all the permissions that they need after a step. Each result is
// a denial that did not happen. It leaves out requests that nobody has tried to deny.
func ExplainAllowed(p *plan.Plan, last *plan.Step, requests []Request) []Denial {
	h := newHistory(p, last)
	var reasons []reason
	allowed := map[reason][]Request{}
	for _, r := range h.onlyTargeted(h.withoutDeniedClients(requests)) {
		why := reason{Query: r.Query}
		why.Client = netip.Addr{}
		if deciding := h.decide(last.Number, r).Deciding; deciding != nil {
			why.deciding = *deciding
		}
		if allowed[why] == nil {
			reasons = append(reasons, why)
		}
		allowed[why] = append(allowed[why], r)
	}
	var all []Denial
	for i := range reasons {
		all = append(all, h.describeAllowed(reasons[i], allowed[reasons[i]]))
	}
	return all
}

// withoutDeniedClients returns the requests of the clients for which all are known to be allowed. It leaves out
// DESCRIBE, which READ and WRITE imply.
func (h *history) withoutDeniedClients(requests []Request) []Request {
	type client struct {
		group   string
		address netip.Addr
	}
	mayBeDenied := map[client]bool{}
	for _, r := range requests {
		if h.setupAfter(h.last.Number, r.Broker) == nil || !h.decide(h.last.Number, r).Allowed {
			mayBeDenied[client{r.Group, r.Client}] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(requests), func(r Request) bool {
		return mayBeDenied[client{r.Group, r.Client}] || r.Operation == acl.Describe
	})
}

// onlyTargeted returns the requests that a DENY covers in their group's other address family. Of a group without such a
// DENY, it returns those with the principal and the resource type of a revocation, if a step has one.
func (h *history) onlyTargeted(requests []Request) []Request {
	var revocations []acl.Binding
	for i := range h.last.Number {
		revocations = append(revocations, h.plan.Steps[i].Revocations()...)
	}
	bypassesDeny := func(r Request) bool { return h.familyGap(r, acl.Deny) != "" }
	hasBypass := map[string]bool{} // by group
	for _, r := range requests {
		hasBypass[r.Group] = hasBypass[r.Group] || bypassesDeny(r)
	}
	return slices.DeleteFunc(slices.Clone(requests), func(r Request) bool {
		if hasBypass[r.Group] {
			return !bypassesDeny(r)
		}
		return len(revocations) > 0 && !slices.ContainsFunc(revocations, func(b acl.Binding) bool {
			return b.Type == r.Type && (b.Principal == r.Principal || b.Principal == acl.Everybody)
		})
	})
}

func (h *history) describeAllowed(why reason, requests []Request) Denial {
	first := requests[0]
	d := h.newDenial(why, requests)
	d.What = fmt.Sprintf("is allowed %s on %s %s: ", why.Operation, strings.ToLower(why.Type.String()), why.Name)
	switch rule, gap := h.decide(h.last.Number, first).Rule, h.familyGap(first, acl.Deny); {
	case h.setupAfter(h.last.Number, first.Broker).Config.Authorizer == "":
		d.What += first.Broker + " has no authorizer"
	case rule == acl.SuperUser:
		d.What += "it is in super.users"
	case gap != "":
		d.What += gap
		d.IsOfOneFamily = true
	case rule == acl.DefaultAllow:
		d.What += "the resource has no ACL, and allow.everyone.if.no.acl.found is true"
	default:
		d.What += "the ACL " + quoted(why.deciding) + " allows it"
		d.Details = []string{h.originOfACL(why, first)}
	}
	return d
}
