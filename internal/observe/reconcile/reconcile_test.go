package reconcile

import (
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func remote(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr("10.1.0.7"), port)
}

func conn(id string, cookie uint64, port uint16) Conn {
	return Conn{ID: id, Cookie: cookie, Remote: remote(port)}
}

// cmpOptions returns options for comparing results: nil and empty slices are equal, and addresses are compared with ==.
func cmpOptions() []cmp.Option {
	return []cmp.Option{cmpopts.EquateEmpty(), cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })}
}

// checkBalanced checks that the classes sum to the difference between the kernel's and the broker's counts.
func checkBalanced(t *testing.T, r *Result) {
	t.Helper()
	sum := r.AcceptQueue + r.Held + r.Queued + r.Closing + r.Changed + r.KernelOnly - r.Uncounted - r.BrokerOnly
	if r.Kernel-r.Broker != sum {
		t.Errorf("kernel - broker = %d, the classes are %d: %+v", r.Kernel-r.Broker, sum, r)
	}
}

func TestCompareClassifiesEveryDifference(t *testing.T) {
	for _, tt := range []struct {
		name string
		in   Counts
		want Result
	}{
		{name: "nothing"},
		{
			name: "in the accept queue, held, queued and closing",
			in:   Counts{Kernel: 6, Unlisted: Unlisted{AcceptQueue: 1, Held: 1, Queued: 1, Closing: 3}},
			want: Result{Kernel: 6, AcceptQueue: 1, Held: 1, Queued: 1, Closing: 3},
		},
		{name: "more than the known states hold", in: Counts{Kernel: 3, Unlisted: Unlisted{AcceptQueue: 1}}, want: Result{Kernel: 3, AcceptQueue: 1, KernelOnly: 2}},
		{
			name: "changes explain only as many as changed",
			in:   Counts{Kernel: 1, Broker: 2, Unmatched: []Conn{conn("a", 7, 7), conn("b", 8, 8)}, Changed: 2},
			want: Result{Kernel: 1, Broker: 2, BrokerOnly: 1, BrokerConns: []Conn{conn("b", 8, 8)}},
		},
		{name: "listed as closing, gone in the kernel", in: Counts{Broker: 1, Unmatched: []Conn{{ID: "a", Closing: true}}}, want: Result{Broker: 1, Closing: -1}},
		{name: "a lower bound may lack a socket", in: Counts{Broker: 1, Unmatched: []Conn{conn("a", 1, 1)}, LowerBound: true}, want: Result{Broker: 1, Uncounted: 1}},
		{name: "equal", in: Counts{Kernel: 5, Broker: 5, Handshaking: 2}, want: Result{Kernel: 5, Broker: 5, Matched: 5, Handshaking: 2}},
		{
			name: "known states",
			in:   Counts{Kernel: 9, Broker: 5, Unlisted: Unlisted{AcceptQueue: 1, Held: 1, Queued: 5}},
			want: Result{Kernel: 9, Broker: 5, Matched: 5, AcceptQueue: 1, Held: 1, Queued: 2},
		},
		{name: "a leak", in: Counts{Kernel: 6, Broker: 5}, want: Result{Kernel: 6, Broker: 5, Matched: 5, KernelOnly: 1}},
		{name: "a ghost", in: Counts{Kernel: 4, Broker: 5}, want: Result{Kernel: 4, Broker: 5, Matched: 4, BrokerOnly: 1}},
		{
			name: "a ghost does not hide a leak",
			in:   Counts{Kernel: 5, Broker: 5, Unmatched: []Conn{{ID: "a"}}},
			want: Result{Kernel: 5, Broker: 5, Matched: 4, KernelOnly: 1, BrokerOnly: 1, BrokerConns: []Conn{{ID: "a"}}},
		},
		{name: "came meanwhile", in: Counts{Kernel: 8, Broker: 5, Changed: 3}, want: Result{Kernel: 8, Broker: 5, Matched: 5, Changed: 3}},
		{name: "went meanwhile", in: Counts{Kernel: 3, Broker: 5, Changed: 3}, want: Result{Kernel: 3, Broker: 5, Matched: 3, Changed: -2}},
		{
			name: "a lower bound", in: Counts{Kernel: 3, Broker: 5, LowerBound: true},
			want: Result{Kernel: 3, Broker: 5, Matched: 3, Uncounted: 2},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Compare(&tt.in)
			if diff := cmp.Diff(tt.want, got, cmpOptions()...); diff != "" {
				t.Errorf("Compare() (-want +got):\n%s", diff)
			}
			checkBalanced(t, &got)
		})
	}
}

func TestConfirmKeepsOnlyPersistentDifferences(t *testing.T) {
	first := Compare(&Counts{Kernel: 1, Broker: 2, Unmatched: []Conn{conn("x", 8, 8), conn("y", 9, 9)}})
	second := Compare(&Counts{Kernel: 2, Broker: 2, Unmatched: []Conn{conn("y", 9, 9), conn("z", 7, 7)}})
	got := Confirm(&first, &second)
	if got.KernelOnly != 1 || got.BrokerOnly != 1 || len(got.BrokerConns) != 1 || got.BrokerConns[0].ID != "y" || got.Explained() {
		t.Errorf("Confirm() = %+v, want one socket and connection y", got)
	}
	checkBalanced(t, &got)
	if again := second; again.KernelOnly != 2 || again.BrokerOnly != 2 {
		t.Errorf("Confirm changed its argument: %+v", again)
	}
	clean := Compare(&Counts{})
	if got = Confirm(&clean, &second); !got.Explained() || len(got.BrokerConns) > 0 {
		t.Errorf("Confirm(nothing, some) = %+v, want everything explained", got)
	}
	checkBalanced(t, &got)

	leak, less := Compare(&Counts{Kernel: 9, Broker: 5}), Compare(&Counts{Kernel: 7, Broker: 5})
	if got = Confirm(&leak, &less); got.KernelOnly != 2 {
		t.Errorf("Confirm(4 more, 2 more) = %+v, want 2", got)
	}
	ghost := Compare(&Counts{Kernel: 3, Broker: 5})
	if got = Confirm(&leak, &ghost); !got.Explained() {
		t.Errorf("Confirm(more, fewer) = %+v, want explained: they are not the same connections", got)
	}
	checkBalanced(t, &got)
}

func TestStringOmitsEmptyClasses(t *testing.T) {
	r := Compare(&Counts{Listener: "SSL", Port: 9093, Kernel: 7, Broker: 5, Unlisted: Unlisted{AcceptQueue: 1}})
	if got, want := r.String(), "SSL (port 9093): kernel 7, broker 5, 1 in the accept queue, 1 UNEXPLAINED in the kernel only"; got != want {
		t.Errorf("String() = %q, want %q", got, want)
	}
	r = Compare(&Counts{Listener: "SSL", Kernel: 5, Broker: 5})
	if strings.Contains(r.String(), "UNEXPLAINED") {
		t.Errorf("String() = %q, want nothing unexplained", r.String())
	}
}

// For random counts, the classes sum to the difference, and the matched, uncounted and unexplained counts are never
// negative.
func TestClassesAlwaysSumToTheDifference(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	n := func() int64 { return rnd.Int64N(6) }
	counts := func() *Counts {
		c := &Counts{
			Kernel: n() + n(), Broker: n() + n(), Changed: n(), LowerBound: n() == 0,
			Unlisted: Unlisted{AcceptQueue: n(), Held: n(), Queued: n(), Closing: n()},
		}
		for range min(n(), c.Broker) {
			c.Unmatched = append(c.Unmatched, Conn{Cookie: uint64(n()), Closing: n() == 0})
		}
		return c
	}
	for range 20000 {
		c := counts()
		compared, other := Compare(c), Compare(counts())
		confirmed := Confirm(&other, &compared)
		for _, r := range []*Result{&compared, &confirmed} {
			checkBalanced(t, r)
			if r.KernelOnly < 0 || r.BrokerOnly < 0 || r.Matched < 0 || r.Uncounted < 0 {
				t.Fatalf("negative class in %+v of %+v", r, c)
			}
		}
		if t.Failed() {
			t.Fatalf("of %+v", c)
		}
	}
}
