package scenariofile

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func TestAFittedHistogramGivesTheFiguresOfAFullOne(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	cases := [][]time.Duration{{0}, {time.Microsecond}, {2048 * time.Microsecond}, {time.Hour}, {0, time.Hour}}
	for range 200 {
		durations := make([]time.Duration, 1+random.IntN(5))
		for i := range durations {
			durations[i] = time.Duration(random.Int64N(1 << (10 + random.IntN(30))))
		}
		cases = append(cases, durations)
	}
	for _, durations := range cases {
		full := fleet.NewHistogram()
		for _, d := range durations {
			if err := full.RecordValue(min(d.Microseconds(), full.HighestTrackableValue())); err != nil {
				t.Fatal(err)
			}
		}
		got := report.NewLatency("", histogramOf(durations, full))
		if want := report.NewLatency("", full); !reflect.DeepEqual(got, want) {
			t.Errorf("the latency of %v = %+v, want %+v", durations, got, want)
		}
	}
}
