package audit

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
)

func topicACL(principal, name string, op acl.Operation, permission acl.Permission, host string) acl.Binding {
	b := topicRead(principal, name, host, permission)
	b.Operation = op
	return b
}

// repeated returns the ACLs of n calls of each. Every call gets its own principal, topic and address in 10.net.0.0/16.
func repeated(n, net int, each func(principal, topic, host string) acl.Binding) (acls []acl.Binding) {
	for i := range n {
		host := fmt.Sprintf("10.%d.%d.%d", net, i%250, 7+2*(i/250))
		acls = append(acls, each(fmt.Sprintf("User:app%d", i), fmt.Sprintf("t%d", i), host))
	}
	return acls
}

func blockedAddresses(n int) []acl.Binding {
	return repeated(n, 9, func(_, _, host string) acl.Binding {
		return topicACL(acl.Everybody, acl.AnyName, acl.All, acl.Deny, host)
	})
}

func writersOfOneTopic(n int) []acl.Binding {
	return repeated(n, 0, func(principal, _, _ string) acl.Binding {
		return topicACL(principal, "orders", acl.Write, acl.Allow, acl.AnyHost)
	})
}

// services returns the ACLs of n principals, each of which may describe all topics and write to five of its own.
func services(n int) []acl.Binding {
	acls := repeated(n, 0, func(principal, _, _ string) acl.Binding {
		return topicACL(principal, acl.AnyName, acl.Describe, acl.Allow, acl.AnyHost)
	})
	for i := range 5 {
		acls = append(acls, repeated(n, 0, func(principal, topic, _ string) acl.Binding {
			return topicACL(principal, fmt.Sprintf("%s-%d", topic, i), acl.Write, acl.Allow, acl.AnyHost)
		})...)
	}
	return acls
}

// diffShape is a change of ACLs at a given scale, with the number of decisions that it changes.
type diffShape struct {
	before, after *Policy
	changes       int
}

func diffShapes(n int) map[string]diffShape {
	policy := func(lists ...[]acl.Binding) *Policy { return &Policy{Rules: slices.Concat(lists...)} }
	writers, blocked := writersOfOneTopic(2*n), blockedAddresses(n)
	pinned := repeated(2*n, 20, func(principal, topic, host string) acl.Binding {
		return topicACL(principal, topic, acl.Write, acl.Allow, host)
	})
	blockedByTopic := repeated(n, 9, func(_, topic, host string) acl.Binding {
		return topicACL(acl.Everybody, topic, acl.All, acl.Deny, host)
	})
	oneWriter := repeated(n, 20, func(_, topic, host string) acl.Binding {
		return topicACL("User:etl", topic, acl.Write, acl.Allow, host)
	})
	subnet := []acl.Binding{topicACL(acl.Everybody, acl.AnyName, acl.Write, acl.Deny, "10.20.0.0/16")}
	public := repeated(n, 0, func(_, topic, _ string) acl.Binding {
		return topicACL(acl.Everybody, topic, acl.Write, acl.Allow, acl.AnyHost)
	})
	serviceACLs := services(4 * n)
	// A principal that gains or loses WRITE on its only topics also has a change for AtLeastOne.
	return map[string]diffShape{
		"grant-removed":     {policy(writers, blocked), policy(writers[1:], blocked), 2},
		"grants-removed":    {policy(writers, blocked), policy(blocked), 4 * n},
		"block-removed":     {policy(writers, blocked), policy(writers, blocked[1:]), 4 * n},
		"own-hosts":         {policy(pinned, blocked), policy(pinned, blocked, subnet), 4 * n},
		"blocks-by-topic":   {policy(pinned, blockedByTopic), policy(pinned, blockedByTopic, subnet), 4 * n},
		"hosts-by-topic":    {policy(oneWriter), policy(oneWriter[1:]), 2},
		"new-wildcard-deny": {policy(serviceACLs), policy(serviceACLs, subnet), 6 * 4 * n},
		// Anybody else loses the public topics, too.
		"public-topics": {policy(writers, public), policy(writers, public, subnet), 4*n + n + 1},
		// Everybody else gains the resources of the five types without ACLs.
		"allow-everyone": {policy(serviceACLs), &Policy{Rules: serviceACLs, AllowEveryone: true}, 5},
	}
}

func TestADiffOfTenTimesTheACLsTakesAtMostFifteenTimesTheWork(t *testing.T) {
	t.Parallel()
	const usual = 20
	work := map[string][]int{}
	for _, n := range []int{usual, 10 * usual} {
		for name, shape := range diffShapes(n) {
			d := newDiffer(shape.before, shape.after)
			if changes, err := d.compare(nil); err != nil || len(changes) != shape.changes {
				t.Errorf("%s at scale %d: Diff = %d changes, %v, want %d", name, n, len(changes), err, shape.changes)
			}
			work[name] = append(work[name], d.clients.work)
		}
	}
	for name, counts := range work {
		if counts[1] > 15*counts[0] {
			t.Errorf("%s: the work grows from %d to %d, want at most 15 times", name, counts[0], counts[1])
		}
	}
}

func TestASummaryEvaluatesWidePermissionsOnceForTopicsWithTheSameACLForEverybody(t *testing.T) {
	t.Parallel()
	work := func(n int) int {
		public := repeated(n, 0, func(_, topic, _ string) acl.Binding {
			return topicACL(acl.Everybody, topic, acl.Describe, acl.Allow, acl.AnyHost)
		})
		s := newSummarizer(&Policy{Rules: slices.Concat(services(n), public)}, MatrixOptions{})
		// Each service has an entry for * and one for its topics. Anybody else has one.
		if summary, err := s.summarize(); err != nil || len(summary.Entries) != 2*n+1 {
			t.Fatalf("Summarize = %v, %v, want %d entries", summary, err, 2*n+1)
		}
		return s.clients.work
	}
	if usual, tenfold := work(20), work(200); tenfold > 15*usual {
		t.Errorf("the work grows from %d to %d, want at most 15 times", usual, tenfold)
	}
}

func TestEntriesOfASummaryShareTheRangesBetweenBlockedAddresses(t *testing.T) {
	t.Parallel()
	s, err := Summarize(&Policy{Rules: slices.Concat(writersOfOneTopic(400), blockedAddresses(200))}, MatrixOptions{})
	if err != nil || len(s.Entries) != 400 {
		t.Fatalf("Summarize = %v, want 400 entries", err)
	}
	first := s.Entries[0].Grants[0].Ranges
	for _, e := range s.Entries {
		// 201 ranges of IPv4 addresses, and all IPv6 addresses
		if ranges := e.Grants[0].Ranges; len(ranges) != 202 || &ranges[0] != &first[0] {
			t.Fatalf("%s has %d ranges at %p, want 202 at %p", e.Principal, len(ranges), ranges, first)
		}
	}
}

func BenchmarkDiff(b *testing.B) {
	for _, n := range []int{200, 2000} {
		shapes := diffShapes(n)
		for _, name := range slices.Sorted(maps.Keys(shapes)) {
			shape := shapes[name]
			b.Run(fmt.Sprintf("%s/%d", name, len(shape.before.Rules)), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					changes, err := Diff(shape.before, shape.after, nil)
					if err != nil {
						b.Fatal(err)
					}
					GroupChanges(changes)
				}
			})
		}
	}
}

func BenchmarkSummarize(b *testing.B) {
	for _, n := range []int{200, 2000} {
		p := &Policy{Rules: slices.Concat(services(4*n), blockedAddresses(n))}
		b.Run(fmt.Sprintf("blocked-addresses/%d", len(p.Rules)), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := Summarize(p, MatrixOptions{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
