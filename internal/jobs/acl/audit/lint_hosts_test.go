package audit

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// oddHost returns a host in one of the forms for which lint proposes another.
func (g generator) oddHost() string {
	n := g.IntN(64)
	return pick(g,
		fmt.Sprintf("2001:db8::%x", n), fmt.Sprintf(" 10.0.0.%d", n), fmt.Sprintf("10.0.%d.*", n%2), "0.0.0.0",
		fmt.Sprintf("10.0.0.%d-10.0.1.%d", n, 254-n), fmt.Sprintf("10.0.0.%d/255.255.255.240", n),
		fmt.Sprintf("::ffff:10.0.0.%d/124", n), fmt.Sprintf("::10.0.0.%d/%d", n, pick(g, 8, 24, 124)),
	)
}

// hostsOfOneACL returns ACLs that differ only in their host.
func (g generator) hostsOfOneACL() (acls []acl.Binding) {
	b := acl.Binding{
		Pattern:   acl.Pattern{Type: acl.Topic, Name: "t", Kind: acl.Literal},
		Principal: "User:a", Operation: acl.Write, Permission: acl.Allow,
	}
	for range 1 + g.IntN(pick(g, 6, 30)) {
		b.Host = pick(g, g.host(), g.oddHost(), fmt.Sprint("10.0.0.", g.IntN(16)))
		acls = append(acls, b)
	}
	return acls
}

// proposedHosts returns the hosts in a suggestion, once for each alternative.
func proposedHosts(instead string) (alternatives [][]string) {
	isProse := func(word string) bool {
		_, err := netip.ParseAddr(strings.Split(word, "/")[0])
		return err != nil && word != acl.AnyHost
	}
	for alternative := range strings.SplitSeq(instead, " or ") {
		words := strings.Fields(strings.ReplaceAll(alternative, ",", ""))
		if hosts := slices.DeleteFunc(words, isProse); len(hosts) > 0 {
			alternatives = append(alternatives, hosts)
		}
	}
	return alternatives
}

// followAdvice returns the ACLs with hosts in place of those that a finding is about.
func followAdvice(acls []acl.Binding, f Finding, hosts []string) (changed []acl.Binding) {
	if f.Code != Foldable {
		changed = slices.Delete(slices.Clone(acls), f.Rule, f.Rule+1)
	}
	b := acls[f.Rule]
	for _, b.Host = range hosts {
		changed = append(changed, b)
	}
	return changed
}

func TestTheHostsThatLintProposesAllowEveryClientThatWasAllowed(t *testing.T) {
	t.Parallel()
	followed := map[Code]int{}
	for seed := range uint64(300) {
		acls := generator{rand.New(rand.NewPCG(seed, 7))}.hostsOfOneACL()
		for _, f := range Lint(acls, LintOptions{DualStack: true}) {
			for _, hosts := range proposedHosts(f.Instead) {
				followed[f.Code]++
				changes, err := Diff(&Policy{Rules: acls}, &Policy{Rules: followAdvice(acls, f, hosts)}, nil)
				isWrong := func(c Change) bool { return len(c.Denied) > 0 || f.Code == Foldable }
				if err != nil || slices.ContainsFunc(changes, isWrong) {
					t.Fatalf("seed %d: %+v for %v changes %+v, %v", seed, f, acls, changes, err)
				}
			}
		}
	}
	for _, code := range []Code{
		HostSpelling, HostZone, HostPattern, HostRange, RangeUnparsed, RangeMapped, RangeV4Compat, RangeHostBits,
		Foldable,
	} {
		if followed[code] == 0 {
			t.Errorf("no finding %s proposed a host", code)
		}
	}
	t.Log(followed)
}
