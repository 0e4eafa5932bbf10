package aclimpact

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/acltraffic"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// checkLosses lists the lost permissions that the logs did not exercise, and doubts those whose use they could not have shown.
func (c *logCheck) checkLosses(s Sides, progress func(done, of int)) {
	before, after := s.Policies()
	changes := c.lossesOf(before, after, progress)
	c.checkController(changes)
	lost := newLosses(before, after, changes)
	c.checkStarts(lost)
	c.checkGeneratedNames(lost)
	c.Unexercised = c.unexercised(changes)
	for _, l := range c.traffic.Listers() {
		hidesNew := func(op acl.Operation, r audit.Resource) bool {
			return op == acl.Describe && r.Type == l.Type && r.Others != ""
		}
		if !c.supers[l.Principal] && lost.includes(l.Caller, hidesNew) {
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

// unexercised removes the operations that the result has among its requests.
func (c *logCheck) unexercised(changes []audit.Change) (rest []audit.Change) {
	exercised := map[acl.Query]bool{}
	for i := range c.Requests {
		r := &c.Requests[i]
		exercised[acl.Query{Principal: r.Principal, Operation: r.Operation, Type: r.Type, Name: r.Name}] = true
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
	lost := map[string][]string{}
	asked := map[acl.Query]bool{}
	for i := range changes {
		one := &changes[i]
		for _, op := range one.Denied {
			q := acl.Query{Principal: one.Principal, Client: one.Witness, Operation: op, Type: one.Resource.Type}
			if !asked[q] && c.before.NeedsController(q) {
				lost[one.Principal] = append(lost[one.Principal], op.String())
			}
			asked[q] = true
		}
	}
	for _, who := range slices.Sorted(maps.Keys(lost)) {
		c.Unproven = append(c.Unproven, fmt.Sprintf("%s loses %s, which controllers check, and %s: add it with --log",
			loserText(who), strings.Join(distinct(lost[who]), ", "), missing))
	}
}

func distinct(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }

func loserText(principal string) string {
	if principal == audit.SomebodyElse {
		return "every principal without an ACL of its own"
	}
	return textfmt.Printable(principal)
}

// checkStarts doubts the losses of the clients whose start the logs lack, with one line for each principal.
func (c *logCheck) checkStarts(l *losses) {
	doubted := map[string]bool{}
	for _, u := range c.traffic.Unstarted() {
		mayUse := func(op acl.Operation, r audit.Resource) bool { return u.MayUse(op, r.Type) }
		if !doubted[u.Principal] && !c.supers[u.Principal] && l.includes(u.Caller, mayUse) {
			doubted[u.Principal] = true
			c.Unproven = append(c.Unproven, loserText(u.Principal)+" loses permissions, and "+u.Why())
		}
	}
}

// checkGeneratedNames doubts a change that still allows a generated name of the logs, but no longer the names that may
// follow it. It adds one line for each principal. A topic that the principal only uses gets a warning, because a name such
// as sales-2024 is usually fixed.
func (c *logCheck) checkGeneratedNames(l *losses) {
	const doubt = "loses the pattern that covers names which look generated, so its next name may be denied. " +
		"If they change, keep a prefixed ACL for the fixed start of these names"
	doubts := acltraffic.Remarks{}
	for n := range c.traffic.Allowed() {
		hasLosses := l.byPrincipal[n.Principal] != nil || l.byPrincipal[audit.SomebodyElse] != nil
		if !hasLosses || c.supers[n.Principal] {
			continue
		}
		remarks := doubts
		if n.Type == acl.Topic && n.Operation != acl.Create {
			remarks = c.Warnings
		}
		for name, next := range n.Successors() {
			if c.mayStopWorking(next) && c.after.Met(n) == acltraffic.Allowed {
				remarks.Add(n.Principal, name, doubt)
				break
			}
		}
	}
	c.Unproven = append(c.Unproven, doubts.Lines()...)
}

// mayStopWorking reports whether a request succeeds before the change and may fail after it.
func (c *logCheck) mayStopWorking(n *acltraffic.Need) bool {
	return c.after.Met(n) > acltraffic.Filtered && c.before.Met(n) == acltraffic.Allowed
}

// includes reports whether a client loses a permission that matters.
func (l *losses) includes(c kafkalog.Caller, matters func(acl.Operation, audit.Resource) bool) bool {
	own := l.byPrincipal[c.Principal].at(c.Client)
	others := l.byPrincipal[audit.SomebodyElse].at(c.Client)
	for _, r := range slices.Concat(own.regions, others.regions) {
		for _, resource := range r.resources {
			isLost := func(op acl.Operation) bool {
				q := acl.Query{Principal: c.Principal, Client: c.Client, Operation: op, Type: resource.Type, Name: resource.Name}
				return matters(op, resource) && l.before.Authorize(q) && !l.after.Authorize(q)
			}
			if slices.ContainsFunc(acl.CheckedOperations(resource.Type), isLost) {
				return true
			}
		}
	}
	return false
}
