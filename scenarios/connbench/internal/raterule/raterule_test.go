package raterule

import (
	"slices"
	"testing"
	"time"
)

// The expected counts are what Apache Kafka 4.4.0 admitted per second, at 10/s, to eight clients that reconnected
// without a pause.
func TestTheRuleGivesWhatKafkaAdmits(t *testing.T) {
	clients := Clients{Count: 8, Latency: time.Millisecond, Duration: 13 * time.Second}
	got := PerSecond(Rule{10, 11, time.Second}.SimulateListener(clients), 13)
	if got[0] < 100 || got[0] > 112 || slices.Max(got[1:11]) > 2 || got[11]+got[12] < 90 {
		t.Errorf("with eleven windows: %v, Kafka 109, 1 (x 11), 100", got)
	}
	got = PerSecond(Rule{10, 2, time.Second}.SimulateListener(clients), 4)
	if got[0] < 18 || got[0] > 21 || got[1] > 3 || got[2] < 15 || got[3] > 3 {
		t.Errorf("with two windows: %v, Kafka 19, 1, 19, 1", got)
	}
	got = PerSecond(Rule{10, 11, time.Second}.SimulateAddress(clients), 3)
	if got[0] < 100 || got[0] > 110 {
		t.Errorf("an address: %v, want about 100 at first", got)
	}
}
