package dualstack

import (
	"fmt"

	"github.com/brokerlab/brokerlab/internal/base/cidr"
)

// Use is what a group's clients did in a step.
type Use struct {
	Dialled, Connected cidr.Families // of their attempts, and of their open connections
	// WasDenied and WasServed say that a client was denied, and that one had all the permissions that it needs.
	WasDenied, WasServed bool
}

func (u *Use) add(other Use) {
	u.Dialled.AddAll(other.Dialled)
	u.Connected.AddAll(other.Connected)
	u.WasDenied = u.WasDenied || other.WasDenied
	u.WasServed = u.WasServed || other.WasServed
}

// trial is what a group did in all steps that had a gap.
type trial struct {
	Gap
	Use
	group    *Group
	closedIn int // the first step without the gap, if no later one had it; otherwise 0
}

// used returns the families in which the clients have met the rule.
func (t *trial) used() cidr.Families {
	used := t.Dialled
	if t.isACL {
		used.AddAll(t.Connected)
	}
	return used
}

// unchecked describes the trial and its ways out, or returns "" if the clients have met both sides of the rule.
func (t *trial) unchecked() string {
	problem := t.problem()
	if problem == "" {
		return ""
	}
	when, remedy := "", t.remedy
	if t.closedIn > 0 {
		when = fmt.Sprintf("before step %d, ", t.closedIn)
		remedy = "change both families in one step"
	}
	return fmt.Sprintf("both address families of group %s: %s%s, and %s; %s, or %s", t.group.Name, when, t.Gap, problem, remedy, t.pin())
}

// problem says what the clients have left untried, or returns "". An application needs several connections, which need
// different permissions, so one of each family does not show what either family can do.
func (t *trial) problem() string {
	switch used, isApp := t.used(), t.group.App != nil; {
	case used == cidr.Families{}: // other rules ask for a new connection, where the change needs one
		return ""
	case !used.IPv6:
		return "no connection used IPv6"
	case !used.IPv4:
		return "no connection used IPv4"
	case t.lacksClient:
		return fmt.Sprintf("only a count of %d or more is sure to meet both sides", t.group.enoughClients())
	case isApp && t.isACL && !t.WasDenied:
		return "no application happened to be denied"
	case isApp && !t.WasServed:
		return "no application happened to be served"
	}
	return ""
}

// pin returns the edit that leaves the group the family that it has used, or else the one that the rule covers.
func (t *trial) pin() string {
	pinned := t.group.pairs[0].ipv4.from
	if used := t.used(); !used.IPv4 || used.Both() && t.Missing.Addr().Is4() {
		pinned = t.group.pairs[0].ipv6.from
	}
	edit := fmt.Sprintf("give the group {from: %q}", pinned)
	if len(t.group.Addresses) > 0 {
		edit = "give the group addresses of one family"
	}
	return fmt.Sprintf("%s if the real clients have only %s", edit, cidr.FamilyName(pinned.Addr().Is6()))
}

// enoughClients returns the count with which each range has a client, and without an application one for each target.
func (g *Group) enoughClients() int {
	if g.App != nil {
		return len(g.Origins())
	}
	return len(g.Origins()) * len(g.To)
}
