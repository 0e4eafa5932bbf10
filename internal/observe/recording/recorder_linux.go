package recording

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Recording is the result of [Record].
type Recording struct {
	Rows     []*Row // those with the most new opens first
	Coverage snapshot.Coverage
	Kafka    []*target.Listing // the processes at the start
	Gap      error             // the first reason why it is incomplete, as an [admin.BrokerError]

	source              *observe.Source
	nodes               map[int32]*target.Listing
	kernel              map[int32]*kernelsource.Observer
	after, incarnations map[int32]int64 // of each broker's closed history
	tally               *tally
	atStart             map[Row]int64 // the kernel's counts after the first poll
}

// Record records the connections that clients open to the nodes of s. It polls the nodes at each interval, until the
// duration has passed or ctx is done. It fails if eBPF is unavailable, if a node does not respond at the start, or if
// the nodes belong to different clusters.
func Record(ctx context.Context, s *observe.Source, duration, interval time.Duration, progress func(elapsed time.Duration)) (*Recording, error) {
	r := &Recording{
		source: s, nodes: map[int32]*target.Listing{}, kernel: map[int32]*kernelsource.Observer{},
		after: map[int32]int64{}, incarnations: map[int32]int64{}, tally: newTally(),
	}
	for _, p := range slices.Concat(s.Processes, s.Brokers) {
		listing, err := p.List(ctx)
		if err != nil {
			return nil, err
		} else if p.Node != "" {
			listing.NodeID = p.ID
		}
		observer, err := kernelsource.Observe(kernelsource.Target{PID: listing.Process.PID}, kernelsource.Options{CountOpens: true})
		if err != nil {
			return nil, err
		}
		defer observer.Close()                     //nolint:errcheck,gocritic // each observer must keep counting until Record returns
		if _, err = observer.Opens(); err != nil { // Opens fails without eBPF
			return nil, err
		}
		if r.nodes[listing.NodeID] != nil {
			return nil, fmt.Errorf("two of the processes have the node ID %d: record them separately", listing.NodeID)
		}
		r.nodes[listing.NodeID] = listing
		r.kernel[listing.NodeID] = observer
	}
	r.poll(ctx)
	// Gap is set if the first poll failed.
	if r.Gap != nil {
		return nil, errors.New("nothing is saved")
	}
	r.atStart = r.kernelOpens()
	r.Kafka = s.Listed
	r.Coverage = s.Coverage
	if slices.ContainsFunc(r.Kafka, func(listing *target.Listing) bool {
		return listing.ClusterID != "" && listing.ClusterID != r.Coverage.ClusterID
	}) {
		return nil, target.UsageError("the nodes are of different clusters: record each cluster separately")
	}
	s.Note("recording; Ctrl-C stops and saves")
	pollCtx, cancelPolls := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelPolls()
	// after ctx is done, allow 5 s for the last poll
	context.AfterFunc(ctx, func() { time.AfterFunc(5*time.Second, cancelPolls) })
	for remaining := duration; remaining > 0 && ctx.Err() == nil; remaining = duration - time.Since(r.Coverage.From) {
		progress(duration - remaining)
		_ = wait.Sleep(ctx, min(interval, remaining)) // if ctx is done, the loop ends after one more poll
		r.poll(pollCtx)
	}
	r.finish()
	return r, nil
}

// poll identifies the open connections, and those that have closed since the last poll.
func (r *Recording) poll(ctx context.Context) {
	ids := r.source.IDs
	rows, closed, err := r.source.OpenAndClosed(ctx, admin.DescribeFilter{Nodes: ids}, admin.ClosedFilter{Nodes: ids, After: r.after}, true)
	if err != nil { // the other nodes' rows are left out too: the tally would forget this one's, and count them again
		r.gap(kafkalist.UnknownNode, "a poll failed: "+err.Error())
		return
	}
	for _, a := range closed {
		if was, known := r.incarnations[a.NodeID]; !known {
			a.Connections = nil // older than the kernel's counts
		} else if was != a.Incarnation {
			r.gap(a.NodeID, "the broker restarted")
		}
		r.after[a.NodeID], r.incarnations[a.NodeID] = a.Sequence, a.Incarnation
		rows = append(rows, kafkalist.Closed(a)...)
	}
	r.tally.see(rows)
	same := func(a, b kafkalist.Listener) bool { return a.Address == b.Address && a.Name == b.Name }
	for _, l := range r.source.Listed {
		if was := r.nodes[l.NodeID]; was == nil || !slices.EqualFunc(l.Listeners, was.Listeners, same) {
			r.gap(l.NodeID, "the listeners changed")
		}
	}
}

func (r *Recording) gap(node int32, why string) {
	if r.Gap == nil {
		r.Gap = &admin.BrokerError{NodeID: node, Err: errors.New(why)}
		r.source.Note("the recording is incomplete: " + why)
	}
}

// finish subtracts the identified connections from the kernel's counts. It reads those last, so that they include all of them.
func (r *Recording) finish() {
	r.Coverage.Until, r.Rows = time.Now().UTC().Truncate(time.Millisecond), []*Row{}
	r.tally.retire(0)
	if len(r.tally.counts) == MaxRows {
		r.gap(kafkalist.UnknownNode, fmt.Sprintf("it reached the limit of %d combinations of address, listener, principal and software", MaxRows))
	}
	rest := r.kernelOpens()
	for row, n := range r.tally.counts {
		row.OpenAtStart = r.tally.atStart[row]
		row.Opens = n
		r.Rows = append(r.Rows, &row)
		rest[row.source()] -= n
		r.atStart[row.source()] -= row.OpenAtStart
	}
	for row, n := range rest {
		// A connection that began between the first poll and the kernel's reading can be identified as a new one.
		row.OpenAtStart = max(0, min(r.atStart[row], n))
		if row.Opens = n; n < 0 {
			r.gap(row.NodeID, "the broker listed connections that the kernel did not count")
		} else if n > 0 && nameListener(&row, r.nodes[row.NodeID]) {
			r.Rows = append(r.Rows, &row)
		}
	}
	slices.SortFunc(r.Rows, func(a, b *Row) int {
		return cmp.Or(
			cmp.Compare(b.NewOpens(), a.NewOpens()),
			cmp.Compare(b.Opens, a.Opens),
			a.ClientAddress.Compare(b.ClientAddress),
		)
	})
}

// kernelOpens returns the kernel's count of connections so far, by [Row.source].
func (r *Recording) kernelOpens() map[Row]int64 {
	opens := map[Row]int64{}
	for id, kernel := range r.kernel {
		counts, err := kernel.Opens()
		if err != nil {
			r.gap(id, err.Error())
		}
		for _, c := range counts {
			opens[Row{NodeID: id, ClientAddress: c.Addr, LocalPort: c.Port}] += c.Count
		}
	}
	return opens
}

// nameListener returns false for a port that is known not to be Kafka's, such as that of JMX.
func nameListener(row *Row, node *target.Listing) bool {
	if i := slices.IndexFunc(node.Listeners, func(l kafkalist.Listener) bool { return l.Address.Port() == row.LocalPort && l.Name != "" }); i >= 0 {
		row.ListenerName, row.SecurityProtocol = node.Listeners[i].Name, node.Listeners[i].Protocol
	}
	return row.ListenerName != "" || !node.Agent
}
