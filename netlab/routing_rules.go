package netlab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Priorities of the router's policy routing rules, which restrict traffic between nodes and subnets. The kernel
// evaluates them in ascending order, before the main routing table. A rule that depends on the sender matches the
// packet's incoming interface, which the sender cannot forge.
const (
	cutPriority         = 50  // drops all packets between two members
	engineAllowPriority = 100 // lets a broker reach its engine
	engineDenyPriority  = 101 // rejects all other packets to an engine
)

// Actions of a routing rule, from linux/fib_rules.h.
const (
	actionBlackhole = 6
	actionProhibit  = 8
)

// routerLinkName returns the name of the router's interface to the i-th member.
func routerLinkName(i int) string { return fmt.Sprintf("n%d", i+1) }

// newRule returns a routing rule that matches packets whose destination is in the given prefix. The caller sets its
// action.
func newRule(priority int, to netip.Prefix) *netlink.Rule {
	r := netlink.NewRule()
	r.Priority = priority
	r.Dst = toIPNet(to)
	r.Family = netlink.FAMILY_V4
	if to.Addr().Is6() {
		r.Family = netlink.FAMILY_V6
	}
	return r
}

// restrictEngineAccess adds routing rules so that each engine node can be reached only by the brokers of its cluster.
// It must run in the router's namespace.
func restrictEngineAccess(lab *topology.Lab, members []member) error {
	memberIndex := func(name string) int {
		return slices.IndexFunc(members, func(m member) bool { return m.name == name })
	}
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		if n.Kind != topology.Engine {
			continue
		}
		for _, to := range members[memberIndex(n.Name)].prefixes {
			clusterBrokers := lab.With(n, topology.Broker)
			for _, broker := range clusterBrokers {
				r := newRule(engineAllowPriority, to)
				r.IifName = routerLinkName(memberIndex(broker.Name))
				r.Table = unix.RT_TABLE_MAIN
				if err := netlink.RuleAdd(r); err != nil {
					return fmt.Errorf("let %s reach %s: %w", broker.Name, n.Name, err)
				}
			}
			r := newRule(engineDenyPriority, to)
			r.Type = actionProhibit
			if err := netlink.RuleAdd(r); err != nil {
				return fmt.Errorf("block access to %s: %w", n.Name, err)
			}
		}
	}
	return nil
}

// Cut partitions two nodes or subnets from each other: the router silently drops all packets between them, in both
// directions. Their traffic with the rest of the lab is not affected. Cut is idempotent.
func (l *Lab) Cut(ctx context.Context, a, b string) error {
	return l.forEachCutRule(ctx, "cut", a, b, func(r *netlink.Rule) error {
		if err := netlink.RuleAdd(r); err != nil && !errors.Is(err, unix.EEXIST) {
			return err
		}
		return nil
	})
}

// Heal undoes [Lab.Cut]. It does nothing if a and b are not partitioned.
func (l *Lab) Heal(ctx context.Context, a, b string) error {
	return l.forEachCutRule(ctx, "heal", a, b, func(r *netlink.Rule) error {
		if err := netlink.RuleDel(r); err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
		return nil
	})
}

// forEachCutRule calls apply, in the router's namespace, with each of the blackhole rules that partition the nodes or
// subnets a and b from each other. verb names the operation in errors.
func (l *Lab) forEachCutRule(ctx context.Context, verb, a, b string, apply func(*netlink.Rule) error) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	members := labMembers(l.state.Lab)
	var memberIndexes [2]int
	for i, name := range []string{a, b} {
		memberIndexes[i] = slices.IndexFunc(members, func(m member) bool { return m.name == name })
		if memberIndexes[i] < 0 {
			return fmt.Errorf("%s %s and %s: %w", verb, a, b, l.unknownMemberError(name))
		}
	}
	if a == b {
		return fmt.Errorf("%s %s and %s: want two different nodes or subnets", verb, a, b)
	}
	router, err := l.dir.openNetns(routerName)
	if err != nil {
		return err
	}
	defer router.Close() //nolint:errcheck // opened only for this call
	return router.Do(func() error {
		for i, sourceIndex := range memberIndexes {
			destination := &members[memberIndexes[1-i]] // the other of the two members
			// Include spare addresses, so that the cut still holds after a move.
			for _, to := range slices.Concat(destination.prefixes, destination.spare) {
				r := newRule(cutPriority, to)
				r.IifName = routerLinkName(sourceIndex)
				r.Type = actionBlackhole
				if err := apply(r); err != nil {
					return fmt.Errorf("%s %s and %s: %w", verb, a, b, err)
				}
			}
		}
		return nil
	})
}

// listCuts returns the pairs of nodes or subnets that are partitioned from each other, in the order of the lab's
// members. It reads them from the router's routing rules.
func (l *Lab) listCuts() ([]Cut, error) {
	router, err := l.dir.openNetns(routerName)
	if err != nil {
		return nil, nil // a lab that is coming up or going down may have no router, and so no cuts
	}
	defer router.Close() //nolint:errcheck // opened only for this call
	var rules []netlink.Rule
	err = router.Do(func() error {
		for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
			familyRules, listErr := netlink.RuleList(family)
			// Ignore EOPNOTSUPP and EAFNOSUPPORT, which mean that the kernel has no IPv6.
			if listErr != nil && !errors.Is(listErr, unix.EOPNOTSUPP) && !errors.Is(listErr, unix.EAFNOSUPPORT) {
				return fmt.Errorf("list the router's rules: %w", listErr)
			}
			rules = append(rules, familyRules...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	rules = slices.DeleteFunc(rules, func(r netlink.Rule) bool { return r.Priority != cutPriority })
	members := labMembers(l.state.Lab)
	var cuts []Cut
	for i, a := range members {
		for j := i + 1; j < len(members); j++ {
			if slices.ContainsFunc(rules, func(r netlink.Rule) bool {
				return isCutRule(&r, i, members[j].prefixes) || isCutRule(&r, j, a.prefixes)
			}) {
				cuts = append(cuts, Cut{a.name, members[j].name})
			}
		}
	}
	return cuts, nil
}

// isCutRule reports whether r, the rule of a cut, drops packets from the i-th member to one of these prefixes.
func isCutRule(r *netlink.Rule, i int, to []netip.Prefix) bool {
	return r.IifName == routerLinkName(i) && r.Dst != nil &&
		slices.ContainsFunc(to, func(p netip.Prefix) bool { return toIPNet(p).String() == r.Dst.String() })
}
