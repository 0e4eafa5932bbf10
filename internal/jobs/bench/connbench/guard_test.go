package connbench

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestOnlyARecordThatNamesABrokerCountsAsOurs(t *testing.T) {
	t.Parallel()
	o := &Options{Targets: []Target{{Name: "kafka1:9092"}}}
	for wantForeign, values := range map[bool][]string{
		false: {"kafka1:9092-0", "kafka1:9093-17", "kafka2:9092-1", "localhost:1-1", "10.0.0.1:9094-1", "[::1]:9094-1"},
		true:  {"", "order-1", "order:created-1001", "order:1001-7", "12:30-45", "a:b:1-1", "to kafka1:9092-1"},
	} {
		for _, value := range values {
			if got := o.isForeignRecord(&kgo.Record{Value: []byte(value)}); got != wantForeign {
				t.Errorf("isForeignRecord(%q) = %t", value, got)
			}
		}
	}
}

func TestThePartsOfPlansAddUpToThem(t *testing.T) {
	t.Parallel()
	counts := [][]int{{5, 0}, {1, 7}, {4, 4}}
	const total = 21
	var plans []fleet.Plan
	for _, c := range counts {
		plans = append(plans, fleet.Plan{Groups: []fleet.Group{{Count: c[0]}, {Count: c[1]}}})
	}
	for n := 1; n <= total; n++ {
		part, rest := splitPlans(plans, n, total)
		taken := 0
		for i := range counts {
			for k, want := range counts[i] {
				now, later := part[i].Groups[k].Count, rest[i].Groups[k].Count
				if now < 0 || later < 0 || now+later != want {
					t.Errorf("splitPlans(%d) divides a group of %d into %d and %d", n, want, now, later)
				}
				taken += now
			}
		}
		if taken != n {
			t.Errorf("splitPlans(%d) takes %d clients", n, taken)
		}
	}
}

// The counts at which Kafka 4.4.0 ran out of heap are those of docs/internals/benchmark.md and of [targetOutOfMemory].
func TestTheRoomOfAHeapIsSomewhatBelowWhatFilledIt(t *testing.T) {
	t.Parallel()
	for mebibytes, full := range map[int64]int{256: 1455, 512: 6143, 1024: 15524} {
		for _, used := range []int64{0, 140 << 20} {
			if room := heapRoom(mebibytes<<20, used, true); room >= full || room < full*2/3 {
				t.Errorf("heapRoom(%d MiB, %d) = %d, want somewhat below %d", mebibytes, used, room, full)
			}
		}
	}
}

func TestTheListenerOfAnotherProgramIsFoundAndIsNoBroker(t *testing.T) {
	t.Parallel()
	for network, address := range map[string]string{"tcp4": "0.0.0.0:0", "tcp": ":0"} {
		l, err := new(net.ListenConfig).Listen(t.Context(), network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		port := netip.MustParseAddrPort(l.Addr().String()).Port()
		pid, err := FindBroker(netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port))
		if pid != 0 || err == nil || !strings.Contains(err.Error(), "connbench.test") {
			t.Errorf("FindBroker() at %s = %d, %v, want an error that names this program", l.Addr(), pid, err)
		}
	}
}
