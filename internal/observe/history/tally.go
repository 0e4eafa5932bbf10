package history

import (
	"math"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
)

// Tally counts the connections that open and close from one sample to the next. The zero value is ready to use.
type Tally struct {
	brokers    map[int32]*brokerState
	lastSample time.Time // the time of the last sample
}

// brokerState holds one broker's connections as of the last sample.
type brokerState struct {
	open        map[string]bool // by connection ID
	vanished    map[string]bool // no longer listed, but not yet reported as closed
	incarnation int64
	sequence    int64
}

// Change counts the connections that opened and closed between two samples.
type Change struct {
	Open           int
	Opened, Closed observe.Count // unknown for the first sample
	elapsed        time.Duration
}

// LastSequences returns each broker's last seen sequence number, so that the caller can request only the connections that
// closed since the last sample.
func (t *Tally) LastSequences() map[int32]int64 {
	sequences := map[int32]int64{}
	for node, s := range t.brokers {
		sequences[node] = s.sequence
	}
	return sequences
}

// Update records a new sample and returns the change since the previous one. open and closed come from the brokers that
// responded. listed names further nodes that responded, even if they have no open or closed connections.
func (t *Tally) Update(now time.Time, open []*Row, closed []*protocol.DescribeClosedConnectionsResponse, listed ...int32) Change {
	zero := observe.Count{Known: !t.lastSample.IsZero()}
	change := Change{Open: len(open), Opened: zero, Closed: zero, elapsed: now.Sub(t.lastSample)}
	if t.brokers == nil {
		t.brokers = map[int32]*brokerState{}
	}
	t.lastSample = now
	current := map[int32]map[string]bool{}
	for _, node := range listed {
		current[node] = map[string]bool{}
	}
	for i := range open {
		ids := current[open[i].NodeID]
		if ids == nil {
			ids = map[string]bool{}
			current[open[i].NodeID] = ids
		}
		ids[open[i].Key()] = true
	}
	responses := map[int32]*protocol.DescribeClosedConnectionsResponse{}
	for _, resp := range closed {
		responses[resp.NodeID] = resp
		if current[resp.NodeID] == nil {
			current[resp.NodeID] = map[string]bool{}
		}
	}
	for node, ids := range current {
		previous := t.brokers[node]
		if previous != nil {
			opened, closedCount, isLowerBound := previous.countChanges(ids, responses[node])
			change.Opened.N, change.Closed.N, change.Opened.Lower = change.Opened.N+int64(opened), change.Closed.N+int64(closedCount), change.Opened.Lower || isLowerBound
		} else if zero.Known {
			change.Opened.Lower = true // this broker has no earlier sample
		}
		t.brokers[node] = previous.next(ids, responses[node])
	}
	change.Closed.Lower = change.Opened.Lower
	return change
}

// countChanges counts the connections that opened and closed since s was recorded. ids holds the connections that are
// open now, and resp, which may be nil, lists those that have closed.
func (s *brokerState) countChanges(ids map[string]bool, resp *protocol.DescribeClosedConnectionsResponse) (opened, closed int, isLowerBound bool) {
	closedIDs := map[string]bool{}
	if resp != nil {
		for i := range resp.Connections {
			if id := resp.Connections[i].ConnectionID; id != "" && !s.vanished[id] {
				closedIDs[id] = true
			}
		}
		isLowerBound = resp.Incarnation != s.incarnation || resp.Sequence-s.sequence > int64(resp.Capacity)
	}
	for id := range s.open {
		if !ids[id] {
			closedIDs[id] = true
		}
	}
	for id := range ids {
		if !s.open[id] {
			opened++
		}
	}
	for id := range closedIDs {
		if !s.open[id] && !ids[id] {
			opened++
		}
	}
	return opened, len(closedIDs), isLowerBound || resp == nil
}

// next returns the state to keep for the next sample. s may be nil.
func (s *brokerState) next(ids map[string]bool, resp *protocol.DescribeClosedConnectionsResponse) *brokerState {
	n := &brokerState{open: ids, vanished: map[string]bool{}}
	if s != nil {
		for id := range s.open {
			if !ids[id] {
				n.vanished[id] = true
			}
		}
	}
	if resp == nil {
		return n
	}
	n.incarnation, n.sequence = resp.Incarnation, resp.Sequence
	for i := range resp.Connections { // these are closed now, and will not be reported again
		delete(n.open, resp.Connections[i].ConnectionID)
		delete(n.vanished, resp.Connections[i].ConnectionID)
	}
	return n
}

// PerSecond returns the rate of Opened or Closed to one decimal, or nil if that is unknown.
func (ch *Change) PerSecond(c observe.Count) *float64 {
	const tenth = 10
	if !c.Known {
		return nil
	}
	return new(math.Round(float64(c.N)/max(ch.elapsed.Seconds(), time.Millisecond.Seconds())*tenth) / tenth)
}
