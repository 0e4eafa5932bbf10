package history

import (
	"fmt"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

func TestATallyCountsEachConnectionOnce(t *testing.T) {
	t.Parallel()
	type sample struct {
		open, closed string // one letter per connection ID
		want         string // the opened and closed counts
	}
	for name, samples := range map[string][]sample{
		"open and close":             {{"ab", "", "0 0"}, {"abc", "", "1 0"}, {"c", "ab", "0 2"}, {"c", "", "0 0"}},
		"between two looks":          {{"", "", "0 0"}, {"", "ab", "2 2"}},
		"closed after it was listed": {{"a", "", "0 0"}, {"a", "a", "0 1"}, {"", "", "0 0"}},
		"told of late":               {{"a", "", "0 0"}, {"", "", "0 1"}, {"", "a", "0 0"}},
		"new, closed after listing":  {{"", "", "0 0"}, {"a", "a", "1 1"}, {"", "", "0 0"}},
	} {
		tally := &Tally{}
		sequence := int64(0)
		for i, step := range samples {
			resp := &protocol.DescribeClosedConnectionsResponse{NodeID: 1, Capacity: 10}
			for _, id := range step.closed {
				sequence++
				resp.Connections = append(resp.Connections, protocol.DescribeClosedConnectionsResponseConnection{ConnectionID: string(id), Sequence: sequence})
			}
			resp.Sequence = sequence
			change := tally.Update(timeAt(i), rowsOf(step.open), []*protocol.DescribeClosedConnectionsResponse{resp})
			if got := fmt.Sprint(change.Opened.N, " ", change.Closed.N); got != step.want || change.Closed.Lower || change.Opened.Known != (i > 0) || change.Open != len(step.open) {
				t.Errorf("%s: look %d = %s (%+v), want %s", name, i, got, change, step.want)
			}
		}
	}
}

func TestTallyIsALowerBoundIfItMayHaveMissedConnections(t *testing.T) {
	t.Parallel()
	for name, second := range map[string]*protocol.DescribeClosedConnectionsResponse{
		"more than it remembers": {NodeID: 1, Capacity: 2, Sequence: 3},
		"restarted":              {NodeID: 1, Capacity: 2, Incarnation: 9},
		"no answer":              nil,
	} {
		tl := &Tally{}
		tl.Update(timeAt(0), rowsOf("a"), []*protocol.DescribeClosedConnectionsResponse{{NodeID: 1, Capacity: 2}})
		var answers []*protocol.DescribeClosedConnectionsResponse
		if second != nil {
			answers = append(answers, second)
		}
		if ch := tl.Update(timeAt(1), rowsOf("a"), answers); !ch.Closed.Lower {
			t.Errorf("%s: %+v is no lower bound", name, ch)
		}
	}
}

// timeAt returns the time that is this many seconds after an arbitrary fixed start.
func timeAt(second int) time.Time { return time.Unix(1_790_000_000+int64(second), 0) }

func rowsOf(ids string) []*Row {
	var rows []*Row
	for _, id := range ids {
		row := new(Row)
		row.NodeID, row.ConnectionID = 1, string(id)
		rows = append(rows, row)
	}
	return rows
}
