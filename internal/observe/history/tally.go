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
	open        map[string]bool // the IDs of the open connections
	vanished    map[string]bool // the IDs of connections that left the list before the broker reported them as closed
	incarnation int64
	sequence    int64
}

// Change counts the connections that opened and closed between two samples.
type Change struct {
	Open           int
	Opened, Closed observe.Count // unknown for the first sample
	elapsed        time.Duration
}

// LastSequences returns, by node ID, the last sequence number seen in each broker's history of closed connections. With
// it the caller can request only the connections that closed since the last sample.
func (t *Tally) LastSequences() map[int32]int64 {
	sequences := map[int32]int64{}
	for node, s := range t.brokers {
		sequences[node] = s.sequence
	}
	return sequences
}

// Update records a new sample and returns the change since the previous one. The open and closed parameters hold the
// connections of the brokers that responded. The listed parameter names further nodes that responded, but may have no
// connections.
func (t *Tally) Update(now time.Time, open []*Row, closed []*protocol.DescribeClosedConnectionsResponse, listed ...int32) Change {
	initialCount := observe.Count{Known: !t.lastSample.IsZero()}
	change := Change{Open: len(open), Opened: initialCount, Closed: initialCount, elapsed: now.Sub(t.lastSample)}
	if t.brokers == nil {
		t.brokers = map[int32]*brokerState{}
	}
	t.lastSample = now
	openByNode := map[int32]map[string]bool{}
	for _, node := range listed {
		openByNode[node] = map[string]bool{}
	}
	for i := range open {
		ids := openByNode[open[i].NodeID]
		if ids == nil {
			ids = map[string]bool{}
			openByNode[open[i].NodeID] = ids
		}
		ids[open[i].Key()] = true
	}
	responses := map[int32]*protocol.DescribeClosedConnectionsResponse{}
	for _, resp := range closed {
		responses[resp.NodeID] = resp
		if openByNode[resp.NodeID] == nil {
			openByNode[resp.NodeID] = map[string]bool{}
		}
	}
	for node, ids := range openByNode {
		previous := t.brokers[node]
		if previous != nil {
			opened, closedCount, isLowerBound := previous.countChanges(ids, responses[node])
			change.Opened.N += int64(opened)
			change.Closed.N += int64(closedCount)
			change.Opened.Lower = change.Opened.Lower || isLowerBound
		} else if initialCount.Known {
			change.Opened.Lower = true // this broker has no earlier sample
		}
		t.brokers[node] = previous.next(ids, responses[node])
	}
	change.Closed.Lower = change.Opened.Lower
	return change
}

// countChanges counts the connections that opened and closed since s was recorded. openIDs holds the connections that
// are open now, and resp lists those that have closed. The counts are a lower bound if resp is nil, if the broker has
// restarted, or if its history of closed connections has overflowed.
func (s *brokerState) countChanges(openIDs map[string]bool, resp *protocol.DescribeClosedConnectionsResponse) (opened, closed int, isLowerBound bool) {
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
		if !openIDs[id] {
			closedIDs[id] = true
		}
	}
	for id := range openIDs {
		if !s.open[id] {
			opened++
		}
	}
	for id := range closedIDs {
		// This connection both opened and closed between the two samples.
		if !s.open[id] && !openIDs[id] {
			opened++
		}
	}
	return opened, len(closedIDs), isLowerBound || resp == nil
}

// next returns the state to keep for the next sample. s may be nil.
func (s *brokerState) next(openIDs map[string]bool, resp *protocol.DescribeClosedConnectionsResponse) *brokerState {
	state := &brokerState{open: openIDs, vanished: map[string]bool{}}
	if s != nil {
		for id := range s.open {
			if !openIDs[id] {
				state.vanished[id] = true
			}
		}
	}
	if resp == nil {
		return state
	}
	state.incarnation, state.sequence = resp.Incarnation, resp.Sequence
	// these connections are counted as closed already, so the next sample must not count them again
	for i := range resp.Connections {
		delete(state.open, resp.Connections[i].ConnectionID)
		delete(state.vanished, resp.Connections[i].ConnectionID)
	}
	return state
}

// PerSecond returns the rate of Opened or Closed to one decimal, or nil if that is unknown.
func (ch *Change) PerSecond(c observe.Count) *float64 {
	const tenth = 10
	if !c.Known {
		return nil
	}
	return new(math.Round(float64(c.N)/max(ch.elapsed.Seconds(), time.Millisecond.Seconds())*tenth) / tenth)
}
