package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// Row is a connection, open or closed.
type Row = kafkalist.Row

// History holds the closed connections that the brokers returned.
type History struct {
	Rows []*Row // newest first
	// Cut is set if a broker has dropped entries from its history. CutRecently is set if some of them may be from
	// within [kafkalist.Window].
	Cut, CutRecently bool

	brokerClocks map[int32]int64 // each broker's clock when it responded, in Unix milliseconds, by node ID
	ids          map[nodeConnection]bool
}

type nodeConnection struct {
	node int32
	id   string
}

// Of returns the history that responses have.
func Of(responses ...*protocol.DescribeClosedConnectionsResponse) *History {
	h := &History{brokerClocks: map[int32]int64{}, ids: map[nodeConnection]bool{}}
	for _, a := range responses {
		h.brokerClocks[a.NodeID] = a.Time
		h.Cut, h.CutRecently = h.Cut || a.CompleteSince != 0, h.CutRecently || observe.DroppedRecently(a)
		for _, r := range kafkalist.Closed(a) {
			h.Rows, h.ids[nodeConnection{r.NodeID, r.ConnectionID}] = append(h.Rows, r), true
		}
	}
	slices.SortStableFunc(h.Rows, func(a, b *Row) int {
		return cmp.Or(cmp.Compare(b.End.At, a.End.At), cmp.Compare(a.NodeID, b.NodeID), cmp.Compare(b.End.Sequence, a.End.Sequence))
	})
	return h
}

// has reports whether a connection that was listed as open closed before the history was read.
func (h *History) has(r *Row) bool {
	return !r.Process && h.ids[nodeConnection{r.NodeID, r.ConnectionID}]
}

// covers reports whether there is a history from the broker of each connection.
func (h *History) covers(open []*Row) bool {
	return !slices.ContainsFunc(open, func(r *Row) bool { _, ok := h.age(r); return !ok })
}

// age is how long an open connection has existed, if its broker's clock is known.
func (h *History) age(r *Row) (d time.Duration, ok bool) {
	now, ok := h.brokerClocks[r.NodeID]
	return time.Duration(max(now-r.ConnectedSince, 0)) * time.Millisecond, ok && !r.Process
}
