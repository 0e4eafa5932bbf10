package connbench

import (
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	maxIdleKey     = "connections.max.idle.ms"
	defaultMaxIdle = 10 * time.Minute // Kafka's
)

// maxIdle is the broker's idle timeout: 0 if it is not known, and negative if there is none.
func (b brokerConfigs) maxIdle() time.Duration {
	const longest = 24 * time.Hour // the config can exceed a Duration
	millis, _ := b.Number(maxIdleKey)
	return time.Duration(min(millis, float64(longest.Milliseconds()))) * time.Millisecond
}

func (k *known) maxIdleRead() bool { return k != nil && k.limits != nil && k.limits.maxIdle != 0 }

// keepAlive is after how long a client of the target sends a request to stay connected: half of the idle timeout. A shorter run
// sends none.
func (k *known) keepAlive() time.Duration {
	if !k.maxIdleRead() {
		return defaultMaxIdle / 2
	}
	return max(0, k.limits.maxIdle/2)
}

// suspectIdleTimeout names the idle timeout in a verdict about clients that a target closed, if that config could not be read.
func (r *run) suspectIdleTimeout(records []fleet.Record) {
	v := &r.result.Verdict
	if v.Kind != EndUnexplained || len(v.Failures) == 0 {
		return
	}
	first := failedSince(records, r.batches[0].begin)[0]
	closed := first.Phase == fleet.Held && first.Outcome == fleet.ClosedByBroker
	if !closed || r.known[first.Group].maxIdleRead() {
		return
	}
	why := "it could not be read, and the client had been connected for " + first.Ended.Sub(first.Started).Round(time.Second).String()
	v.Kind = EndUndetermined
	v.Candidates = []Candidate{{Name: maxIdleKey, Why: why}}
	v.Text += ". The cause may be " + maxIdleKey + ": " + why + ". Grant DESCRIBE_CONFIGS on the cluster, or use --behaviour metadata"
}
