package acl

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"time"
)

// workload generates a set of n ACLs, and random queries against it.
type workload struct {
	name  string
	acls  func(n int) []Binding
	query func(r *rand.Rand, n int) Query
}

// topicACL returns an ACL on a topic pattern for the principal "User:u<user>".
func topicACL(name string, kind PatternType, user int, host string, op Operation, p Permission) Binding {
	return Binding{Pattern{Topic, name, kind}, fmt.Sprintf("User:u%d", user), host, op, p}
}

func address(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
}

// workloads returns three workloads that resemble the ACLs of real clusters, and one worst case.
func workloads() []workload {
	const nested = 25     // the number of nested prefixes in the workload "nested"
	const rangeUsers = 97 // the number of principals in the workload "ranges"
	return []workload{
		{
			// A single topic has one /32 range per ACL. Half of the queries come from an address that is in no range.
			name: "ranges",
			acls: func(n int) []Binding {
				acls := make([]Binding, n)
				for i := range acls {
					acls[i] = topicACL("t", Literal, i%rangeUsers, address(i*2).String()+"/32", Read, Allow)
				}
				return acls
			},
			query: func(r *rand.Rand, n int) Query {
				i := r.IntN(2 * n)
				return Query{fmt.Sprintf("User:u%d", i/2%rangeUsers), address(i), Read, Topic, "t"}
			},
		}, {
			// Each topic has ten ACLs, for the users 0 to 9. Half of the queries come from other users.
			name: "topics",
			acls: func(n int) []Binding {
				acls := make([]Binding, n)
				for i := range acls {
					acls[i] = topicACL(fmt.Sprintf("topic-%d", i/10), Literal, i%10, AnyHost, Read, Allow)
				}
				return acls
			},
			query: func(r *rand.Rand, n int) Query {
				return Query{fmt.Sprintf("User:u%d", r.IntN(20)), address(1), Read, Topic, fmt.Sprintf("topic-%d", r.IntN(n/10))}
			},
		}, {
			// Literal and prefixed names, with prefixes nested four deep. The hosts are "*" and CIDR ranges of both
			// families. A few DENY ACLs apply to every principal.
			name: "mixed",
			acls: func(n int) []Binding {
				r := rand.New(rand.NewPCG(1, 1))
				acls := make([]Binding, n)
				for i := range acls {
					team := i % 1000
					host := fmt.Sprintf("10.%d.%d.0/24", team%256, r.IntN(256))
					switch r.IntN(4) {
					case 0:
						host = AnyHost
					case 1:
						host = fmt.Sprintf("2001:db8:%x:%x::/64", team, r.IntN(1<<16))
					}
					switch {
					case i < 20:
						acls[i] = Binding{Pattern{Topic, AnyName, Literal}, Everybody, fmt.Sprintf("192.168.%d.0/24", i), All, Deny}
					case i%5 == 0:
						name := fmt.Sprintf("team-%03d.app-%d.", team, r.IntN(50))
						const shortest = len("team-000")
						prefixLen := shortest + r.IntN(4)*(len(name)-shortest)/3
						acls[i] = topicACL(name[:prefixLen], Prefixed, r.IntN(5000), host, Write, Allow)
					default:
						name := fmt.Sprintf("team-%03d.app-%d.topic-%d", team, r.IntN(50), r.IntN(20))
						acls[i] = topicACL(name, Literal, r.IntN(5000), host, Read, Allow)
					}
				}
				return acls
			},
			query: func(r *rand.Rand, _ int) Query {
				team := r.IntN(1000)
				name := fmt.Sprintf("team-%03d.app-%d.topic-%d", team, r.IntN(50), r.IntN(20))
				client := netip.AddrFrom4([4]byte{10, byte(team), byte(r.IntN(256)), 7})
				return Query{fmt.Sprintf("User:u%d", r.IntN(5000)), client, Read, Topic, name}
			},
		}, {
			// The worst case: the querying principal has ACLs on prefixes of 1 to 25 characters and no DENY, so a
			// decision must check all 25 prefixes of the topic name.
			name: "nested",
			acls: func(n int) []Binding {
				acls := make([]Binding, n)
				for i := range acls {
					name := fmt.Sprintf("%025d", i/nested%4)[:1+i%nested]
					subnet := i / nested / 4 % (1 << 16) // each /24 subnet gets all prefixes of the four names
					host := address(subnet<<8).String() + "/24"
					acls[i] = topicACL(name, Prefixed, 1, host, Write, Allow)
				}
				return acls
			},
			query: func(r *rand.Rand, n int) Query {
				subnet := r.IntN(max(1, n/nested/4))
				client := address(subnet<<8 + 9)
				return Query{"User:u1", client, Read, Topic, fmt.Sprintf("%025d", r.IntN(4)) + "-tail"}
			},
		},
	}
}

const million = 1_000_000

// BenchmarkAuthorize measures decisions among a million ACLs. The "cold" case cycles through 32,768 queries, and the
// "hot" case through only 1,000, which favors the CPU caches. The workload "ranges" also runs at the smaller sizes at
// which scenarios/bench times Kafka's authorizer.
func BenchmarkAuthorize(b *testing.B) {
	for _, w := range workloads() {
		sizes := []int{million}
		if w.name == "ranges" {
			sizes = []int{100, 10_000, million}
		}
		for _, n := range sizes {
			a := &Authorizer{Index: NewIndex()}
			a.Index.Add(w.acls(n)...)
			allQueries := randomQueries(w, n)
			for name, queries := range map[string][]Query{"cold": allQueries, "hot": allQueries[:1000]} {
				b.Run(fmt.Sprintf("%s/%d/%s", w.name, n, name), func(b *testing.B) {
					b.ReportAllocs()
					for i := 0; b.Loop(); i++ {
						a.Authorize(queries[i%len(queries)])
					}
				})
			}
		}
	}
}

// randomQueries returns 32,768 reproducible queries against a workload of n ACLs.
func randomQueries(w workload, n int) []Query {
	r := rand.New(rand.NewPCG(7, 7))
	queries := make([]Query, 1<<15)
	for i := range queries {
		queries[i] = w.query(r, n)
	}
	return queries
}

// BenchmarkIndex builds an index of a million ACLs.
func BenchmarkIndex(b *testing.B) {
	for _, w := range workloads() {
		b.Run(w.name, func(b *testing.B) {
			acls := w.acls(million)
			for b.Loop() {
				before := liveHeapBytes()
				began := time.Now()
				x := NewIndex()
				x.Add(acls...)
				b.ReportMetric(time.Since(began).Seconds(), "s/build")
				b.ReportMetric(float64(liveHeapBytes()-before)/float64(x.Len()), "B/rule")
			}
		})
	}
}

// liveHeapBytes runs the garbage collector and returns the size of the heap objects that remain.
func liveHeapBytes() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// BenchmarkChange measures adding and removing single ACLs on a topic that has ACLs for a million CIDR ranges. In the
// "wide" case the added ranges, such as 0.0.0.0/0, contain many of the existing ranges. In the "narrow" case they
// contain few or none.
func BenchmarkChange(b *testing.B) {
	x := NewIndex()
	acls := make([]Binding, million)
	for i := range acls {
		acls[i] = topicACL("t", Literal, 1, address(i*2).String()+"/32", Read, Allow)
	}
	x.Add(acls...)
	for name, hosts := range map[string][]string{
		"wide":   {"0.0.0.0/0", "0.0.0.0/1", "8.0.0.0/6", "10.0.0.0/8", "10.0.0.0/9", "10.4.0.0/16"},
		"narrow": {"10.0.0.1/32", "10.7.7.0/24", "10.9.8.0/28", "11.0.0.0/8", "2001:db8::/32"},
	} {
		changedACLs := make([]Binding, len(hosts))
		for i, h := range hosts {
			changedACLs[i] = topicACL("t", Literal, 1, h, Read, Deny)
		}
		b.Run(name, func(b *testing.B) {
			var addTime, removeTime, slowestAdd time.Duration
			addCount := 0
			for b.Loop() {
				for _, rule := range changedACLs {
					began := time.Now()
					x.Add(rule)
					took := time.Since(began)
					addTime += took
					slowestAdd = max(slowestAdd, took)
					addCount++
				}
				began := time.Now()
				for _, rule := range slices.Backward(changedACLs) {
					x.Remove(rule)
				}
				removeTime += time.Since(began)
			}
			b.ReportMetric(float64(addTime.Nanoseconds())/float64(addCount), "ns/add")
			b.ReportMetric(float64(slowestAdd.Microseconds()), "max-us/add")
			b.ReportMetric(float64(removeTime.Nanoseconds())/float64(addCount), "ns/remove")
		})
	}
}
