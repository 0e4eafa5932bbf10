package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Selected is a connection that is to be closed.
type Selected struct {
	Row

	Outcome string
}

// The outcomes of a [Selected].
const (
	OutcomePlanned = "would be closed"
	OutcomeClosed  = "closed"
	OutcomeGone    = "gone before"
	OutcomeUnknown = "unknown"
)

// Closing is the connections to close, and what has become of them.
type Closing struct {
	Rows     []*Selected
	NotFound []string // ids of the command line that no broker has
	Pending  int64    // told to close and still open
}

// Find asks which connections there are to close: those of f but for cl's own, the longest idle first.
func (r *Closing) Find(ctx context.Context, cl *target.Cluster, f admin.CloseFilter) error {
	most := int(f.Most)
	if most > 0 {
		f.Most = min(f.Most, math.MaxInt32-ownAtMost) + ownAtMost // for its own are left out afterwards
	}
	answers, err := cl.Admin.CloseConnections(ctx, f)
	missing := map[string]bool{}
	for _, id := range f.IDs {
		missing[id] = true
	}
	for _, a := range answers {
		for i := range a.Connections {
			row := kafkalist.Closing(a.NodeID, &a.Connections[i])
			delete(missing, row.ConnectionID)
			if len(f.IDs) == 0 && cl.Own.Is(&row) {
				continue
			}
			r.Rows = append(r.Rows, &Selected{row, OutcomePlanned})
		}
	}
	for _, id := range f.IDs {
		if missing[id] && err == nil { // a broker that did not respond may have it
			delete(missing, id)
			r.NotFound = append(r.NotFound, id)
		}
	}
	slices.SortStableFunc(r.Rows, func(a, b *Selected) int { return cmp.Compare(b.IdleMillis, a.IdleMillis) })
	if most > 0 && len(r.Rows) > most {
		r.Rows = r.Rows[:most]
	}
	return err
}

// CloseAtOnce is how many connections one request names: their ids take a few hundred kilobytes then.
const CloseAtOnce = 5_000

// Close closes the connections of r by their ids, those of all brokers at the same time, in the order in which they are shown.
func (r *Closing) Close(ctx context.Context, cl *target.Cluster, progress func(string)) error {
	byNode := map[int32][]*Selected{}
	for _, d := range r.Rows {
		d.Outcome, byNode[d.NodeID] = OutcomeUnknown, append(byNode[d.NodeID], d)
	}
	var (
		all  sync.WaitGroup
		mu   sync.Mutex // guards what follows
		done int
		errs []error
	)
	for node, rows := range byNode {
		all.Go(func() {
			for part := range slices.Chunk(rows, CloseAtOnce) {
				pending, err := closePart(ctx, cl, node, part)
				mu.Lock()
				r.Pending += pending
				errs = append(errs, err)
				done += len(part)
				progress(fmt.Sprintf("closing %d of %d connections", done, len(r.Rows)))
				mu.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	all.Wait()
	return errors.Join(target.Flatten(errs)...)
}

// closePart closes some connections of one broker and tells how many are told to close, and still open.
func closePart(ctx context.Context, cl *target.Cluster, node int32, part []*Selected) (pending int64, err error) {
	ids := make([]string, len(part))
	for i, d := range part {
		ids[i] = d.ConnectionID
	}
	var answers []*protocol.CloseConnectionsResponse
	err = cl.Call(ctx, func(ctx context.Context) (err error) {
		answers, err = cl.Admin.CloseConnections(ctx, admin.CloseFilter{IDs: ids, Nodes: []int32{node}})
		return err
	})
	closed := map[string]bool{}
	for _, a := range answers {
		pending += a.Pending
		for i := range a.Connections {
			closed[a.Connections[i].ConnectionID] = true
			if cl.Own.Has(a.Connections[i].ClientPort) && a.Pending > 0 {
				pending-- // it is ours, and ends with this command
			}
		}
	}
	for _, d := range part {
		switch {
		case closed[d.ConnectionID] && pending == 0: // the response does not say which are pending
			d.Outcome = OutcomeClosed
		case !closed[d.ConnectionID] && err == nil:
			d.Outcome = OutcomeGone
		}
	}
	return pending, err
}

// ownAtMost is how many connections one client has to a broker: one that found the cluster, and one that asks.
const ownAtMost = 3
