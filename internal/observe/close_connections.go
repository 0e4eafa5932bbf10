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

// Closing holds the connections that are selected for closing, and the outcome for each.
type Closing struct {
	Rows     []*Selected
	NotFound []string // requested connection IDs that no broker has
	Pending  int64    // the number of connections that are still open although the broker was asked to close them
}

// Find stores the connections that match filter in c.Rows, the longest idle first. It gets them from a CloseConnections
// request, so the caller should set the filter's dry-run flag. It leaves out cl's own connections unless the filter
// selects by ID. If all brokers respond, it stores the requested IDs that no broker has in c.NotFound.
func (c *Closing) Find(ctx context.Context, cl *target.Cluster, filter admin.CloseFilter) error {
	// Most is the maximum number of connections to select, or 0 for no limit.
	limit := int(filter.Most)
	if limit > 0 {
		// request extra rows, because cl's own connections are removed below
		filter.Most = min(filter.Most, math.MaxInt32-maxOwnConnections) + maxOwnConnections
	}
	responses, err := cl.Admin.CloseConnections(ctx, filter)
	missing := map[string]bool{}
	for _, id := range filter.IDs {
		missing[id] = true
	}
	for _, resp := range responses {
		for i := range resp.Connections {
			// kafkalist.Closing only converts an entry of the response to a Row.
			row := kafkalist.Closing(resp.NodeID, &resp.Connections[i])
			delete(missing, row.ConnectionID)
			if len(filter.IDs) == 0 && cl.Own.Is(&row) {
				continue
			}
			c.Rows = append(c.Rows, &Selected{row, OutcomePlanned})
		}
	}
	for _, id := range filter.IDs {
		if missing[id] && err == nil { // after an error, the connection may be on a broker that did not respond
			delete(missing, id)
			c.NotFound = append(c.NotFound, id)
		}
	}
	slices.SortStableFunc(c.Rows, func(a, b *Selected) int { return cmp.Compare(b.IdleMillis, a.IdleMillis) })
	if limit > 0 && len(c.Rows) > limit {
		c.Rows = c.Rows[:limit]
	}
	return err
}

// CloseBatchSize is the maximum number of connection IDs in one CloseConnections request. It keeps a request at a few
// hundred kilobytes.
const CloseBatchSize = 5_000

// Close closes the selected connections by ID. It works on all brokers concurrently, and closes each broker's
// connections in the order of Rows.
func (c *Closing) Close(ctx context.Context, cl *target.Cluster, progress func(string)) error {
	byNode := map[int32][]*Selected{}
	for _, row := range c.Rows {
		row.Outcome = OutcomeUnknown
		byNode[row.NodeID] = append(byNode[row.NodeID], row)
	}
	var (
		wg        sync.WaitGroup
		mu        sync.Mutex // guards processed, errs and c.Pending, and serializes the calls of the progress function
		processed int
		errs      []error
	)
	for node, rows := range byNode {
		wg.Go(func() {
			for batch := range slices.Chunk(rows, CloseBatchSize) {
				pending, err := closeBatch(ctx, cl, node, batch)
				mu.Lock()
				c.Pending += pending
				errs = append(errs, err)
				processed += len(batch)
				progress(fmt.Sprintf("closing %d of %d connections", processed, len(c.Rows)))
				mu.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	return errors.Join(target.Flatten(errs)...)
}

// closeBatch closes some connections of one broker and records their outcomes. It returns how many of them are still
// open after the request.
func closeBatch(ctx context.Context, cl *target.Cluster, node int32, batch []*Selected) (pending int64, err error) {
	ids := make([]string, len(batch))
	for i, row := range batch {
		ids[i] = row.ConnectionID
	}
	var responses []*protocol.CloseConnectionsResponse
	err = cl.Call(ctx, func(ctx context.Context) (err error) {
		responses, err = cl.Admin.CloseConnections(ctx, admin.CloseFilter{IDs: ids, Nodes: []int32{node}})
		return err
	})
	closed := map[string]bool{}
	for _, resp := range responses {
		pending += resp.Pending
		for i := range resp.Connections {
			row := kafkalist.Closing(resp.NodeID, &resp.Connections[i])
			closed[row.ConnectionID] = true
			if cl.Own.Is(&row) && resp.Pending > 0 {
				pending-- // this command's own connection stays open until the command exits
			}
		}
	}
	for _, row := range batch {
		switch {
		// the response does not say which connections are pending, so any of them might be
		case closed[row.ConnectionID] && pending == 0:
			row.Outcome = OutcomeClosed
		case !closed[row.ConnectionID] && err == nil:
			row.Outcome = OutcomeGone
		}
	}
	return pending, err
}

// maxOwnConnections is the maximum number of connections that a command is assumed to have to one broker. They include
// its bootstrap connection and the one that carries its requests.
const maxOwnConnections = 3
