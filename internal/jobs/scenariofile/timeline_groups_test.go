package scenariofile

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/spec/labfeed"
)

func TestAGroupsLatencyIsThatOfTheLatestStepWithSamples(t *testing.T) {
	const us = time.Microsecond
	var l stepLatency
	for i, c := range []struct {
		step    int
		samples []time.Duration
		want    labfeed.Latency
	}{
		{1, nil, labfeed.Latency{}},
		{1, []time.Duration{90 * us}, labfeed.Latency{P50: 90, P99: 90}},
		{1, []time.Duration{90 * us, 10 * us, 10 * us}, labfeed.Latency{P50: 10, P99: 90}},
		{2, nil, labfeed.Latency{P50: 10, P99: 90}},
		{3, []time.Duration{20 * us}, labfeed.Latency{P50: 20, P99: 20}},
	} {
		if got := l.update(c.step, c.samples); got != c.want {
			t.Errorf("update %d = %+v, want %+v", i, got, c.want)
		}
	}
}
