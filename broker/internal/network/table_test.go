package network

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestTableHoldsWhatWasAddedAndNotRemoved(t *testing.T) {
	var tab table
	rng := rand.New(rand.NewPCG(1, 2))
	want := map[*Conn]bool{}
	var conns []*Conn
	for range 30_000 {
		if len(conns) > 0 && rng.IntN(3) == 0 {
			i := rng.IntN(len(conns))
			c := conns[i]
			tab.remove(c)
			delete(want, c)
			conns = slices.Delete(conns, i, i+1)
			if got := tab.find(c.tableSlot, c.generation); got != nil {
				t.Fatalf("find(%d, %d) = %p after remove, want nil", c.tableSlot, c.generation, got)
			}
			continue
		}
		c := new(Conn)
		tab.add(c)
		want[c] = true
		conns = append(conns, c)
		if got := tab.find(c.tableSlot, c.generation); got != c {
			t.Fatalf("find(%d, %d) = %p, want %p", c.tableSlot, c.generation, got, c)
		}
	}
	last := int32(-1)
	for c := range tab.all() {
		if !want[c] {
			t.Fatalf("the walk shows %p, which is not there", c)
		}
		if c.tableSlot <= last {
			t.Fatalf("slot %d comes after %d", c.tableSlot, last)
		}
		last = c.tableSlot
		delete(want, c)
	}
	if len(want) > 0 {
		t.Errorf("the walk missed %d connections", len(want))
	}
	if c := tab.find(-1, 0); c != nil {
		t.Errorf("find(-1) = %p, want nil", c)
	}
	if c := tab.find(1<<30, 0); c != nil {
		t.Errorf("find(1<<30) = %p, want nil", c)
	}
}

func TestIdleListKeepsTheOrderOfActivity(t *testing.T) {
	var list idleList
	conns := make([]*Conn, 100)
	for i := range conns {
		conns[i] = new(Conn)
		list.touch(conns[i], int64(i))
	}
	want := slices.Clone(conns)
	rng := rand.New(rand.NewPCG(3, 4))
	for now := int64(100); now < 1000; now++ {
		c := conns[rng.IntN(len(conns))]
		i := slices.Index(want, c)
		if now%10 == 0 && i >= 0 {
			list.remove(c)
			want = slices.Delete(want, i, i+1)
			continue
		}
		list.touch(c, now) // has no effect on a removed connection
		if i >= 0 {
			want = append(slices.Delete(want, i, i+1), c)
		}
	}
	got, _, _ := list.inactiveSince(1 << 60)
	if !slices.Equal(got, want) {
		t.Errorf("the list has %d connections in another order than their activity, want %d", len(got), len(want))
	}
	half := want[len(want)/2].lastActive.Load()
	due, next, ok := list.inactiveSince(half)
	if len(due) != len(want)/2+1 || !ok || next != want[len(want)/2+1].lastActive.Load() {
		t.Errorf("inactiveSince(%d) = %d connections, next %d %t", half, len(due), next, ok)
	}
}

func TestEveryReasonHasAUniqueName(t *testing.T) {
	seen := map[string]Reason{}
	for _, r := range Reasons() {
		name := r.String()
		if other, ok := seen[name]; ok || name == "" || name == "unknown" || name == "none" {
			t.Errorf("Reason(%d) = %q, which is %v's", r, name, other)
		}
		seen[name] = r
	}
	if got := Reason(200).String(); got != "unknown" {
		t.Errorf("Reason(200) = %q, want unknown", got)
	}
}

func TestProtocolNamesAreKafkas(t *testing.T) {
	for p, want := range []struct {
		name      string
		tls, sasl bool
	}{{"PLAINTEXT", false, false}, {"SSL", true, false}, {"SASL_PLAINTEXT", false, true}, {"SASL_SSL", true, true}} {
		got, err := ParseProtocol(want.name)
		if err != nil || got != Protocol(p) || got.TLS() != want.tls || got.SASL() != want.sasl || got.String() != want.name {
			t.Errorf("ParseProtocol(%q) = %v, %v", want.name, got, err)
		}
	}
	if _, err := ParseProtocol("ssl"); err == nil {
		t.Error("ParseProtocol(ssl) = nil error, want capitals")
	}
}
