package fleet

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestRecordsStayWithinTheirCommandWhenAWorkersClockDrifts(t *testing.T) {
	draw := rand.New(rand.NewPCG(1, 1))
	travel := func() time.Duration { return time.Duration(draw.Int64N(int64(50 * time.Millisecond))) }
	for _, drift := range []time.Duration{0, time.Second, -time.Second} { // between two commands
		var clock workerClock
		var records []Record
		var windows [][2]time.Time
		now := time.Now()
		onWorker := time.Hour
		for id := range 50 {
			there := travel()
			back := travel()
			from := onWorker + there
			received := now.Add(there + time.Second + back)
			opened := workerResponse{Elapsed: &commandTimes{from, from + time.Second}, Progress: &Progress{Begun: id + 1}}
			clock.convert(&command{Plan: &Plan{}}, &opened, now, received)
			records = append(records, Record{ID: id, Started: wireEpoch().Add(from), Ended: wireEpoch().Add(from + time.Second)})
			windows = append(windows, [2]time.Time{now, received})
			onWorker += received.Sub(now) + time.Minute + drift
			now = received.Add(time.Minute)
		}
		clock.convert(&command{}, &workerResponse{Elapsed: &commandTimes{onWorker, onWorker}, Records: records}, now, now)
		for id := range records {
			if r := &records[id]; r.Started.Before(windows[id][0]) || r.Ended.After(windows[id][1]) {
				t.Fatalf("with a drift of %v, client %d ran from %v to %v, want within %v", drift, id, r.Started, r.Ended, windows[id])
			}
		}
	}
}
