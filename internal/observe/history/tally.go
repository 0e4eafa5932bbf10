package history

import (
	"math"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
)

// Tally follows the connections of brokers from one sample to the next. The zero value has seen none.
type Tally struct {
	brokers map[int32]*seen
	at      time.Time // of the last look
}

// seen is what the last look at a broker showed.
type seen struct {
	open        map[string]bool // by connection id
	vanished    map[string]bool // gone from the list, and not yet told of as closed
	incarnation int64
	sequence    int64
}

// Change is what happened between two looks.
type Change struct {
	Open           int
	Opened, Closed observe.Count // unknown for the first sample
	elapsed        time.Duration
}

// After is what the brokers are asked for: only what closed since the last look.
func (t *Tally) After() map[int32]int64 {
	all := map[int32]int64{}
	for node, s := range t.brokers {
		all[node] = s.sequence
	}
	return all
}

// Look takes the lists of those brokers that answered, and what they told of closed connections. listed are nodes that
// answered although they may have neither.
func (t *Tally) Look(now time.Time, open []*Row, closed []*protocol.DescribeClosedConnectionsResponse, listed ...int32) Change {
	none := observe.Count{Known: !t.at.IsZero()}
	ch := Change{Open: len(open), Opened: none, Closed: none, elapsed: now.Sub(t.at)}
	if t.brokers == nil {
		t.brokers = map[int32]*seen{}
	}
	t.at = now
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
	told := map[int32]*protocol.DescribeClosedConnectionsResponse{}
	for _, a := range closed {
		told[a.NodeID] = a
		if current[a.NodeID] == nil {
			current[a.NodeID] = map[string]bool{}
		}
	}
	for node, ids := range current {
		before := t.brokers[node]
		if before != nil {
			opened, ended, lower := before.until(ids, told[node])
			ch.Opened.N, ch.Closed.N, ch.Opened.Lower = ch.Opened.N+int64(opened), ch.Closed.N+int64(ended), ch.Opened.Lower || lower
		} else if none.Known {
			ch.Opened.Lower = true // a broker that was not there before
		}
		t.brokers[node] = before.next(ids, told[node])
	}
	ch.Closed.Lower = ch.Opened.Lower
	return ch
}

// until counts what happened to a broker's connections until ids are open and answer tells of those that closed.
func (s *seen) until(ids map[string]bool, answer *protocol.DescribeClosedConnectionsResponse) (opened, ended int, lower bool) {
	gone := map[string]bool{}
	if answer != nil {
		for i := range answer.Connections {
			if id := answer.Connections[i].ConnectionID; id != "" && !s.vanished[id] {
				gone[id] = true
			}
		}
		lower = answer.Incarnation != s.incarnation || answer.Sequence-s.sequence > int64(answer.Capacity)
	}
	for id := range s.open {
		if !ids[id] {
			gone[id] = true
		}
	}
	for id := range ids {
		if !s.open[id] {
			opened++
		}
	}
	for id := range gone {
		if !s.open[id] && !ids[id] {
			opened++
		}
	}
	return opened, len(gone), lower || answer == nil
}

// next is what is kept for the next look. s may be nil.
func (s *seen) next(ids map[string]bool, answer *protocol.DescribeClosedConnectionsResponse) *seen {
	n := &seen{open: ids, vanished: map[string]bool{}}
	if s != nil {
		for id := range s.open {
			if !ids[id] {
				n.vanished[id] = true
			}
		}
	}
	if answer == nil {
		return n
	}
	n.incarnation, n.sequence = answer.Incarnation, answer.Sequence
	for i := range answer.Connections { // told of: neither open any more nor to be told of again
		delete(n.open, answer.Connections[i].ConnectionID)
		delete(n.vanished, answer.Connections[i].ConnectionID)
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
