package recording

import (
	"net/netip"
	"runtime"
	"strconv"
	"testing"

	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

func connection(id int, state, principal, software string) *observe.Row {
	r := &observe.Row{Local: netip.MustParseAddrPort("10.0.0.1:9092"), Remote: netip.MustParseAddrPort("10.1.0.5:4000")}
	r.ConnectionID, r.State, r.Principal, r.SoftwareName, r.BytesOut = "10.0.0.1:9092-10.1.0.5:4000-"+strconv.Itoa(id), state, principal, software, 1
	if state == "closed" {
		r.Local, r.End = netip.AddrPort{}, &kafkalist.End{}
	}
	return r
}

func TestAConnectionIsIdentifiedAtMostOnce(t *testing.T) {
	t.Parallel()
	open, closed := connection(1, "open", "User:a", "kgo"), connection(1, "closed", "User:a", "kgo")
	unknown := connection(1, kafkalist.StateNoChannel, "", "")
	for name, c := range map[string]struct {
		polls []*observe.Row // one connection in each, or none
		want  int64
	}{
		"in every poll":                  {[]*observe.Row{open, open, open, open, open, open}, 1},
		"missed by two polls":            {[]*observe.Row{open, nil, nil, open}, 1},
		"without its channel for a time": {[]*observe.Row{open, unknown, unknown, unknown, unknown, unknown, open}, 1},
		"late in the history":            {[]*observe.Row{open, nil, closed}, 1},
		"only in the history":            {[]*observe.Row{closed}, 1},
		"software comes later":           {[]*observe.Row{connection(1, "open", "User:a", ""), open}, 1},
		"two connections":                {[]*observe.Row{open, connection(2, "open", "User:a", "kgo")}, 2},
		"never authenticated":            {[]*observe.Row{connection(1, "handshaking", "User:ANONYMOUS", "")}, 0},
		"a shortened principal":          {[]*observe.Row{connection(1, "closed", "User:a…", "kgo")}, 0},
	} {
		all := newTally()
		for _, r := range c.polls {
			if r == nil {
				all.see(nil)
			} else {
				all.see([]*observe.Row{r})
			}
		}
		all.retire(0)
		if all.counts[*rowOf(open)] != c.want || len(all.counts) > int(min(c.want, 1)) {
			t.Errorf("%s: counts = %v, want %d of User:a with kgo", name, all.counts, c.want)
		}
	}
}

func TestOnlyTheConnectionsOfTheFirstPollWereOpenAtTheStart(t *testing.T) {
	t.Parallel()
	open := func(id int) *observe.Row { return connection(id, "open", "User:a", "kgo") }
	all := newTally()
	all.see([]*observe.Row{open(1), connection(2, "handshaking", "User:ANONYMOUS", "")})
	all.see([]*observe.Row{open(1), open(2), open(3)})
	all.retire(0)
	if row := *rowOf(open(1)); all.counts[row] != 3 || all.atStart[row] != 2 {
		t.Errorf("the tally has %d connections and %d at the start, want 3 and 2", all.counts[row], all.atStart[row])
	}
}

// churn polls a thousand new connections each time, from at most this many addresses.
func churn(all *tally, polls, addresses int) {
	rows := make([]*observe.Row, 1000)
	for poll := range polls {
		for i := range rows {
			id := poll*len(rows) + i
			a := id % addresses
			rows[i] = connection(id, "open", "User:client-"+strconv.Itoa(a), "librdkafka")
			rows[i].Remote = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(a >> 16), byte(a >> 8), byte(a)}), 4000)
		}
		all.see(rows)
	}
}

func TestTheTallyStopsGrowingAtItsLimit(t *testing.T) {
	t.Parallel()
	all := newTally()
	churn(all, 110, 2*MaxRows)
	if len(all.counts) != MaxRows || len(all.recent) > 4000 {
		t.Errorf("the tally has %d rows and %d connections, want %d and those of four polls at most", len(all.counts), len(all.recent), MaxRows)
	}
}

// BenchmarkTallyMemory reports the heap after a million identified connections.
func BenchmarkTallyMemory(b *testing.B) {
	for _, addresses := range []int{1000, 2 * MaxRows} {
		b.Run(strconv.Itoa(addresses)+" addresses", func(b *testing.B) {
			var memory runtime.MemStats
			for b.Loop() {
				all := newTally()
				churn(all, 1000, addresses)
				runtime.GC()
				runtime.ReadMemStats(&memory)
				runtime.KeepAlive(all)
			}
			b.ReportMetric(float64(memory.HeapAlloc)/1e6, "heap-MB")
		})
	}
}
