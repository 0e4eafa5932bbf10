package metadata

import (
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// aclForHost returns an ACL that allows User:a to read topic t from host.
func aclForHost(host string) acl.Binding {
	return acl.Binding{
		Pattern:   acl.Pattern{Type: acl.Topic, Name: "t", Kind: acl.Literal},
		Principal: "User:a", Host: host, Operation: acl.Read, Permission: acl.Allow,
	}
}

// setVersion returns a record that sets metadata.version to level.
func setVersion(level int16) Record { return SetFeature{Name: MetadataVersion, Level: level} }

func TestCIDRACLsRequireTheFinalizedMetadataVersion(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		changes [][]Record
		want    error
	}{
		"too low":              {[][]Record{{setVersion(31)}, {AddACL{Binding: aclForHost("10.0.0.0/8")}}}, ErrUnsupported},
		"too low, no range":    {[][]Record{{setVersion(31)}, {AddACL{Binding: aclForHost("bad/path")}}}, ErrUnsupported},
		"raised before":        {[][]Record{{setVersion(31)}, {setVersion(32)}, {AddACL{Binding: aclForHost("10.0.0.0/8")}}}, nil},
		"raised in the change": {[][]Record{{setVersion(31)}, {setVersion(32), AddACL{Binding: aclForHost("10.0.0.0/8")}}}, nil},
		"raised after":         {[][]Record{{setVersion(31)}, {AddACL{Binding: aclForHost("10.0.0.0/8")}, setVersion(32)}}, ErrUnsupported},
		"not a range":          {[][]Record{{setVersion(33)}, {AddACL{Binding: aclForHost("bad/path")}}}, ErrInvalid},
		"made before the gate": {[][]Record{{setVersion(30)}, {AddACL{Binding: aclForHost("bad/path"), Ungated: true}}}, nil},
		"address":              {[][]Record{{setVersion(7)}, {AddACL{Binding: aclForHost("10.0.0.1")}}}, nil},
		"gone already":         {[][]Record{{setVersion(33)}, {RemoveACL{Binding: aclForHost("*")}}}, ErrNotFound},
		"gone in the change": {[][]Record{
			{setVersion(33), AddACL{Binding: aclForHost("*")}},
			{RemoveACL{Binding: aclForHost("*")}, RemoveACL{Binding: aclForHost("*")}},
		}, ErrNotFound},
		"twice": {[][]Record{{setVersion(33)}, {AddACL{Binding: aclForHost("*")}, AddACL{Binding: aclForHost("*")}}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, rejected := applyChanges(t, c.changes...)
			if got := asError(rejected); !errors.Is(got, c.want) {
				t.Errorf("verdict = %v, want %v", got, c.want)
			}
		})
	}
}

// asError converts a rejection to an error. A nil pointer becomes a nil error, which a plain conversion would not do.
func asError(rejected *RejectedError) error {
	if rejected == nil {
		return nil
	}
	return rejected
}

func TestACLsOfARejectedChangeAreNeverVisible(t *testing.T) {
	t.Parallel()
	s := open(t, Options{NodeID: 1})
	if err := s.Append(t.Context(), AddACL{Binding: aclForHost("*")}); err != nil {
		t.Fatal(err)
	}
	err := s.Append(t.Context(),
		AddACL{Binding: aclForHost("10.0.0.0/8")}, RemoveACL{Binding: aclForHost("*")}, RemoveACL{Binding: aclForHost("10.9.9.9")})
	if !errors.Is(err, ErrNotFound) {
		t.Fatalf("Append() = %v, want %v", err, ErrNotFound)
	}
	if x := s.ACLs(); x.Len() != 1 || !x.Has(aclForHost("*")) {
		t.Errorf("%d rules after a refused change, want the one from before", x.Len())
	}
}

func TestACLsSurviveARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, Options{Dir: dir, NodeID: 1})
	const many = 10_000
	add := make([]Record, many)
	for i := range add {
		add[i] = AddACL{Binding: aclForHost(fmt.Sprintf("10.%d.%d.0/24", i/256, i%256))}
	}
	if err := s.Append(t.Context(), add...); err != nil {
		t.Fatal(err)
	}
	if err := s.Append(t.Context(), RemoveACL{Binding: aclForHost("10.0.7.0/24")}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	x := open(t, Options{Dir: dir, NodeID: 1}).ACLs()
	if x.Len() != many-1 || x.Has(aclForHost("10.0.7.0/24")) || !x.Has(aclForHost("10.0.8.0/24")) {
		t.Errorf("%d rules after a restart, want %d", x.Len(), many-1)
	}
}

// BenchmarkCreateRules stores 10,000 ACLs durably, in changes of 10,000 ACLs, of 100 ACLs and of a single ACL.
func BenchmarkCreateRules(b *testing.B) {
	const total = 10_000
	for _, size := range []int{total, 100, 1} {
		b.Run(fmt.Sprintf("batch=%d", size), func(b *testing.B) {
			for n := 0; b.Loop(); n++ {
				b.StopTimer()
				s := open(b, Options{Dir: b.TempDir(), NodeID: 1})
				b.StartTimer()
				for from := 0; from < total; from += size {
					records := make([]Record, size)
					for i := range records {
						records[i] = AddACL{Binding: aclForHost(fmt.Sprintf("10.%d.%d.0/24", (from+i)/256, (from+i)%256))}
					}
					if err := s.Append(b.Context(), records...); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed().Milliseconds())/float64(b.N), "ms/10000-rules")
		})
	}
}

// BenchmarkLoadRules opens a log of a million ACLs.
func BenchmarkLoadRules(b *testing.B) {
	const total, size = 1_000_000, 10_000
	dir := b.TempDir()
	s, err := Open(b.Context(), Options{Dir: dir, NodeID: 1})
	if err != nil {
		b.Fatal(err)
	}
	for from := 0; from < total; from += size {
		records := make([]Record, size)
		for i := range records {
			n := from + i
			rule := aclForHost(fmt.Sprintf("10.%d.%d.%d/32", n>>16&255, n>>8&255, n&255))
			rule.Name = fmt.Sprintf("topic-%d", n%1000)
			rule.Principal = fmt.Sprintf("User:u%d", n%97)
			records[i] = AddACL{Binding: rule}
		}
		if err := s.Append(b.Context(), records...); err != nil {
			b.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		before := liveHeapBytes()
		began := time.Now()
		s, err := Open(b.Context(), Options{Dir: dir, NodeID: 1})
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(time.Since(began).Seconds(), "s/load")
		b.ReportMetric(float64(liveHeapBytes()-before)/total, "B/rule")
		if s.ACLs().Len() != total {
			b.Fatalf("%d rules", s.ACLs().Len())
		}
		if err := s.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

// liveHeapBytes runs the garbage collector, and returns the size of the heap objects that remain.
func liveHeapBytes() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The test swaps two sets of ACLs back and forth. Both allow only User:a to use the topic, but they have no ACL in
// common. At every moment, User:a must be allowed and User:b denied.
func TestReplacingACLsKeepsTheDecisionsOnWhichBothSetsAgree(t *testing.T) {
	var sets [2]map[acl.Binding]struct{}
	for i, kind := range []acl.PatternType{acl.Literal, acl.Prefixed} {
		sets[i] = map[acl.Binding]struct{}{}
		for _, operation := range []acl.Operation{acl.Read, acl.Write} {
			pattern := acl.Pattern{Type: acl.Topic, Name: "t", Kind: kind}
			binding := acl.Binding{Pattern: pattern, Principal: "User:a", Host: "*", Operation: operation, Permission: acl.Allow}
			sets[i][binding] = struct{}{}
		}
	}
	s := &Store{acls: acl.NewIndex()}
	s.replaceACLs(sets[0])
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range 5000 {
			s.replaceACLs(sets[i%2])
		}
	}()
	defer func() { <-done }()

	authorizer := acl.Authorizer{Index: s.acls, AllowEveryone: true}
	for {
		for principal, want := range map[string]bool{"User:a": true, "User:b": false} {
			q := acl.Query{Principal: principal, Client: netip.IPv6Loopback(), Operation: acl.Read, Type: acl.Topic, Name: "t"}
			if got := authorizer.Authorize(q); got != want {
				t.Fatalf("Authorize(%s) = %t while the ACLs are replaced, want %t", principal, got, want)
			}
		}
		select {
		case <-done:
			return
		default:
		}
	}
}
