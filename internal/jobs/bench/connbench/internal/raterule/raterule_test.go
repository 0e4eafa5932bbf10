package raterule

import (
	"testing"
	"time"
)

var reconnecting = Clients{Count: 8, Latency: time.Millisecond, Duration: 13 * time.Second}

// The expected counts are what Apache Kafka 4.4.0 admitted in each second, to eight clients that reconnected without a
// pause. A count can differ by two, because a few admissions are close to the end of a second.
func TestTheRuleGivesWhatKafkaAdmits(t *testing.T) {
	for rule, kafka := range map[Rule][]int{
		{10, 11, time.Second}: {109, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 100},
		{10, 2, time.Second}:  {19, 1, 14, 6},
		{20, 3, time.Second}:  {59, 1, 1, 18, 40, 2},
	} {
		got := PerSecond(rule.SimulateListener(reconnecting), len(kafka))
		for i := range kafka {
			if difference := got[i] - kafka[i]; difference < -2 || difference > 2 {
				t.Errorf("%+v admits %v, want about %v", rule, got, kafka)
				break
			}
		}
	}
}

func TestAnAddressGetsItsBurstFirst(t *testing.T) {
	got := PerSecond(Rule{10, 11, time.Second}.SimulateAddress(reconnecting), 3)
	if got[0] < 100 || got[0] > 110 {
		t.Errorf("admissions = %v, want about 100 in the first second", got)
	}
}
