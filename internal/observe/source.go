package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Source lists the connections of the selected brokers. It sends requests to the brokers, inspects local Kafka
// processes or, in a lab, does both. It is not safe for concurrent use.
type Source struct {
	*target.Selection

	// Call runs a function that sends requests to the brokers. It is not used if only processes are selected.
	Call func(context.Context, func(context.Context, *admin.Client) error) error
	// Note receives a message about each kind of data that the listing of a process leaves out. Each message is sent
	// once.
	Note func(text string)

	// Saved holds saved connection lists to use instead of the selected brokers, or is nil. Its rows include those that
	// are kept only for comparison; see [kafkalist.Row.Earlier].
	Saved *snapshot.Cluster

	Listed []*target.Listing // the processes that the last call listed
	// Coverage holds the start time of the last call and the nodes that it listed. In a lab with several clusters, it
	// has the first cluster's ID.
	Coverage snapshot.Coverage
	noted    []string
}

// Mixed reports whether brokers are selected beside processes.
func (s *Source) Mixed() bool { return len(s.Processes) > 0 && s.Servers != "" }

// Read calls ask for the brokers and lists the processes. It returns all rows in the order of their nodes. The errors are as those of
// [admin.Client.ListClientConnections].
func (s *Source) Read(ctx context.Context, f admin.DescribeFilter, ask func(context.Context, *admin.Client) ([]*Row, error)) (rows []*Row, asked error) {
	if s.Saved != nil {
		return s.readSaved(f)
	}
	now := time.Now().UTC().Truncate(time.Millisecond)
	s.Coverage = snapshot.Coverage{From: now, Until: now, Nodes: []snapshot.Node{}}
	if s.Listed = nil; len(s.Processes) == 0 || s.Mixed() {
		asked = s.Call(ctx, func(ctx context.Context, cl *admin.Client) (err error) {
			rows, err = ask(ctx, cl)
			s.coverBrokers(cl, f.Nodes, err)
			return err
		})
	}
	if len(s.Processes) == 0 || target.IsTotalFailure(asked) {
		return rows, asked
	}
	listed, err := s.list(ctx, f)
	if target.IsTotalFailure(err) {
		return nil, err
	}
	rows = append(listed, rows...)
	slices.SortStableFunc(rows, func(a, b *Row) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return rows, errors.Join(asked, err)
}

func (s *Source) readSaved(f admin.DescribeFilter) ([]*Row, error) {
	s.Coverage = s.Saved.Coverage
	for _, id := range f.Nodes {
		if !slices.ContainsFunc(s.Coverage.Nodes, func(n snapshot.Node) bool { return n.ID == id }) {
			return nil, target.UsageError(fmt.Sprintf("--node: the snapshots do not cover node %d", id))
		}
	}
	matches, err := kafkalist.Matcher(f)
	return slices.DeleteFunc(slices.Clone(s.Saved.Rows), func(r *Row) bool { return err != nil || !matches(r) }), err
}

// coverBrokers adds those of the selected brokers that responded.
func (s *Source) coverBrokers(cl *admin.Client, selected []int32, asked error) {
	var brokers []int32
	s.Coverage.ClusterID, brokers = cl.LastCluster()
	for _, id := range brokers {
		failed := slices.ContainsFunc(admin.BrokerErrors(asked), func(e *admin.BrokerError) bool { return e.NodeID == id })
		if !failed && !target.IsTotalFailure(asked) && (len(selected) == 0 || slices.Contains(selected, id)) {
			s.Coverage.Add(snapshot.Node{ID: id, Broker: true})
		}
	}
}

// OpenAndClosed returns the open connections for counting, and the brokers' history of closed ones. Kafka keeps no such history.
func (s *Source) OpenAndClosed(ctx context.Context, f admin.DescribeFilter, since admin.ClosedFilter, clientIDs bool) (
	open []*Row, closed []*protocol.DescribeClosedConnectionsResponse, err error,
) {
	list := List
	if clientIDs {
		list = Describe
	}
	open, err = s.Read(ctx, f, func(ctx context.Context, cl *admin.Client) (rows []*Row, err error) {
		if rows, err = list(ctx, cl, f); !target.IsTotalFailure(err) {
			closed, err = ClosedBeside(ctx, cl, since, err)
		}
		return rows, err
	})
	if text := "Kafka's connections are counted from the kernel"; len(s.Listed) > 0 {
		if s.Attach {
			text += "; principals, listeners and software are from the agent"
		}
		s.noteOnce("counts", text)
	}
	return open, closed, err
}

// list lists every process. Nodes that fail are reported as [admin.BrokerError] beside the rows of the others.
func (s *Source) list(ctx context.Context, f admin.DescribeFilter) (rows []*Row, _ error) {
	var failed []error
	var listeners []string
	for _, p := range s.Processes {
		listing, err := p.List(ctx)
		switch {
		case err == nil:
			s.Listed = append(s.Listed, listing)
			s.Coverage.ClusterID = cmp.Or(s.Coverage.ClusterID, listing.ClusterID)
			for _, l := range listing.Listeners {
				listeners = append(listeners, l.Name)
				s.Coverage.Add(snapshot.Node{ID: listing.NodeID, Broker: l.Name != "" && !l.Controller, Controller: l.Controller})
			}
		case s.Lab != "":
			failed = append(failed, &admin.BrokerError{NodeID: p.ID, Addr: p.Node, Err: err})
		default:
			return nil, err
		}
	}
	if len(failed) == 0 && !s.Mixed() && f.Listener != nil {
		if err := CheckListener(*f.Listener, listeners); err != nil {
			return nil, err
		}
	}
	f.Nodes = nil // those of brokerlab brokers
	for i, l := range s.Listed {
		matching, err := l.Filter(f)
		if errors.Is(err, kafkalist.ErrNeedsPrincipals) {
			return nil, target.UsageError("--principal: " + err.Error() + ": state its mapping with --assume-principals")
		} else if err != nil {
			return nil, err
		}
		rows = append(rows, kafkalist.Pointers(matching)...)
		if s.Lab == "" {
			NoteProcess(s.Processes[i].PID, l, func(text string) { s.noteOnce(text, text) })
		}
		s.noteGaps(l)
	}
	return rows, errors.Join(failed...)
}

// NoteProcess says if the process that was listed for an ID is not what the user may expect.
func NoteProcess(pid int, l *target.Listing, note func(string)) {
	if l.Process.PID != pid {
		note(fmt.Sprintf("%d is a thread: listing its %v", pid, l.Process))
	}
	if !l.Process.Kafka && !l.Agent {
		note(fmt.Sprintf("%v does not appear to be Apache Kafka: listing its TCP connections anyway", l.Process))
	}
}

// noteGaps notes what the rows of a listing leave out.
func (s *Source) noteGaps(l *target.Listing) {
	note := func(format string, count int, args ...any) {
		if count > 0 {
			text := fmt.Sprintf(format, append([]any{textfmt.Plural(count, "connection")}, args...)...)
			s.noteOnce(fmt.Sprint(l.Node, format, args), strings.TrimPrefix(l.Node+": "+text, ": "))
		}
	}
	for _, at := range l.Listeners {
		note("not listed: %s in the accept queue of port %d", at.Queue, at.Address.Port())
		if l.Agent && at.Name == "" {
			note("not listed: %s to port %d, which is not a Kafka listener", at.Connections, at.Address.Port())
		}
	}
	var unserved, unmapped, assumed int
	for i := range l.Rows {
		r := &l.Rows[i]
		if r.State == kafkalist.StateNoChannel {
			unserved++
		}
		if r.PrincipalSource == kafkalist.SourceAssumed {
			assumed++
		} else if r.HasStandInPrincipal() {
			unmapped++
		}
	}
	if l.Incomplete {
		note("%s without a channel: the agent may have missed channels, because Kafka's tables kept changing", unserved)
	} else {
		note("%s without a channel: accepted, but waiting for a connection limit or rate, or being closed", unserved)
	}
	note("%s with a certificate subject or SASL name as the principal: the broker's custom principal builder may return another; "+
		"state its mapping with --assume-principals", unmapped)
	note("%s with a principal that is assumed from --assume-principals", assumed)
}

// noteOnce passes on the first note of each kind, so that a watch does not repeat it.
func (s *Source) noteOnce(kind, text string) {
	if !slices.Contains(s.noted, kind) {
		s.noted = append(s.noted, kind)
		s.Note(text)
	}
}
