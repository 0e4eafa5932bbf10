package aclimpact

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/internal/acltools/acltraffic"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// checkLosses lists the lost permissions that the logs did not exercise, and doubts those whose use they could not have shown.
func (c *logCheck) checkLosses(s Sides, progress func(done, of int)) {
	before, after := s.Policies()
	changes := c.lossesOf(before, after, progress)
	c.checkController(changes)
	c.checkStarts(newLosses(before, after, changes))
	c.Unexercised = c.unexercised(changes)
	for _, l := range c.traffic.Listers() {
		if !c.supers[l.Principal] && c.before.SeesNew(l) && !c.after.SeesNew(l) {
			c.Warnings.Add(l.Principal, "", acltraffic.ListWarning(l.Type))
		}
	}
}

// lossesOf returns the changes that deny something.
func (c *logCheck) lossesOf(before, after *audit.Policy, progress func(done, of int)) []audit.Change {
	changes, err := audit.Diff(before, after, progress)
	if err != nil {
		c.Unproven = append(c.Unproven, fmt.Sprintf("the lost permissions are not known, because %v: compare a part of the ACLs at a time", err))
	}
	return slices.DeleteFunc(changes, func(one audit.Change) bool {
		return len(one.Denied) == 0 || c.supers[one.Principal] || one.Resource.Name == audit.AtLeastOne
	})
}

// unexercised removes the operations that the result has as denied or unknown requests.
func (c *logCheck) unexercised(changes []audit.Change) (rest []audit.Change) {
	exercised := map[acl.Query]bool{}
	for i := range c.Requests {
		if r := &c.Requests[i]; r.Effect != Filtered {
			exercised[acl.Query{Principal: r.Principal, Operation: r.Operation, Type: r.Type, Name: r.Name}] = true
		}
	}
	for i := range changes {
		one := changes[i]
		one.Allowed = nil
		one.Denied = slices.DeleteFunc(slices.Clone(one.Denied), func(op acl.Operation) bool {
			return exercised[acl.Query{Principal: one.Principal, Operation: op, Type: one.Resource.Type, Name: one.Resource.Name}]
		})
		if len(one.Denied) > 0 {
			rest = append(rest, one)
		}
	}
	slices.SortStableFunc(rest, func(a, b audit.Change) int { return cmp.Compare(a.Principal, b.Principal) })
	return rest
}

// checkController doubts the losses that only a controller's log could show, with one line for each principal.
func (c *logCheck) checkController(changes []audit.Change) {
	missing := c.traffic.MissingController()
	if missing == "" {
		return
	}
	var principals []string
	lost := map[string][]string{}
	asked := map[acl.Query]bool{}
	for i := range changes {
		one := &changes[i]
		for _, op := range one.Denied {
			q := acl.Query{Principal: one.Principal, Client: one.Witness, Operation: op, Type: one.Resource.Type}
			if !asked[q] && c.before.NeedsController(q) {
				principals = append(principals, one.Principal)
				lost[one.Principal] = append(lost[one.Principal], op.String())
			}
			asked[q] = true
		}
	}
	for _, who := range distinct(principals) {
		c.Unproven = append(c.Unproven, fmt.Sprintf("%s loses %s, which controllers check, and %s: add it with --log",
			loserText(who), strings.Join(distinct(lost[who]), ", "), missing))
	}
}

func distinct(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }

func loserText(principal string) string {
	if principal == audit.SomebodyElse {
		return "every principal without an ACL of its own"
	}
	return textfmt.Shown(principal)
}

// checkStarts doubts the losses of the clients whose start the logs lack, with one line for each principal.
func (c *logCheck) checkStarts(l *losses) {
	doubted := map[string]bool{}
	for _, u := range c.traffic.Unstarted() {
		if !doubted[u.Principal] && !c.supers[u.Principal] && l.mayHarmStart(u) {
			doubted[u.Principal] = true
			c.Unproven = append(c.Unproven, loserText(u.Principal)+" loses permissions, and "+u.Why())
		}
	}
}

// mayHarmStart reports whether a client loses a permission that its start may use.
func (l *losses) mayHarmStart(u acltraffic.Unstarted) bool {
	own := l.byPrincipal[u.Principal].at(u.Client)
	others := l.byPrincipal[audit.SomebodyElse].at(u.Client)
	for _, r := range slices.Concat(own.regions, others.regions) {
		for _, resource := range r.resources {
			mayUse := func(op acl.Operation) bool { return u.MayUse(op, resource.Type) }
			if slices.ContainsFunc(l.confirm(u.Principal, u.Client, resource).Denied, mayUse) {
				return true
			}
		}
	}
	return false
}
