package connbench

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// outlasting is a ramp of five seconds against a broker that closes idle clients after two.
func outlasting(t *testing.T, protocol fleet.Protocol) *Options {
	t.Helper()
	o := against(t, protocol, "connections.max.idle.ms=2000")
	o.Steps = []int{10, 50}
	o.Rate = 10
	return o
}

func TestARampThatOutlastsTheIdleTimeoutKeepsItsClients(t *testing.T) {
	t.Parallel()
	o := outlasting(t, fleet.SSL)
	o.AtLimit = true // its clients are in this process
	r := ran(t, o)
	if r.Verdict.Kind != EndMax || r.Totals.Connected != 50 || r.Totals.Dropped != 0 {
		t.Errorf("verdict %+v with totals %+v, want all 50 clients up", r.Verdict, r.Totals)
	}
	if s := r.Steps[1]; s.First.Count != int64(s.New) {
		t.Errorf("%d first responses of %d new clients, want no keep-alive among them", s.First.Count, s.New)
	}
}

func TestAnIdleTimeoutThatCannotBeReadIsACandidate(t *testing.T) {
	t.Parallel()
	o := outlasting(t, fleet.Plaintext)
	o.Targets[0].Control = nil
	o.Targets[0].PID = 0
	v := ran(t, o).Verdict
	if v.Kind != EndUndetermined || len(v.Candidates) != 1 || v.Candidates[0].Name != maxIdleKey {
		t.Errorf("verdict %+v, want %s as the candidate", v, maxIdleKey)
	}
}

func TestClientsSendNothingBeforeHalfOfTheIdleTimeout(t *testing.T) {
	for maxIdle, want := range map[time.Duration]time.Duration{0: 5 * time.Minute, time.Minute: 30 * time.Second, -time.Millisecond: 0} {
		if got := keepAliveInterval(maxIdle); got != want {
			t.Errorf("keepAliveInterval(%v) = %v, want %v", maxIdle, got, want)
		}
	}
}
