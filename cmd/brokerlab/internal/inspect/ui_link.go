package inspect

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// brokerLink is the connection that the page holds to one broker. Each broker has its own client, so that none depends on another.
type brokerLink struct {
	address string // "" in a lab
	// locate completes the options of a client, whose only bootstrap server is the broker.
	locate func(context.Context, *cli.BootstrapOptions) (*target.LabConnection, error)

	mu      sync.Mutex // guards the fields below
	session *session   // nil while there is no connection
	lab     *target.LabConnection
}

// session is an open client.
type session struct {
	*target.Cluster

	address   string
	check     brokerCheck
	checked   bool     // only readings use this and evictions, one at a time
	evictions []string // what the connection has displaced
}

// reading is what a broker returned for one sample.
type reading struct {
	node    int32            // negative if the address is only a bootstrap server
	cluster map[int32]string // the address of each broker

	limits      *protocol.DescribeLimitsResponse
	kernel      *protocol.DescribeKernelResponse
	kernelErr   error
	connections []admin.Connection
	closed      *protocol.DescribeClosedConnectionsResponse
	own         *target.OwnConnections
	evictions   []string
}

func (l *brokerLink) current() *session {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.session
}

func (l *brokerLink) connect(ctx context.Context, to cli.BootstrapOptions) (*session, error) {
	if s := l.current(); s != nil {
		return s, nil
	}
	lab, err := l.locate(ctx, &to)
	if err != nil {
		return nil, err
	}
	to.ReuseSeed = true
	cl, err := to.Open(cli.Env{Stderr: io.Discard}) // the file's warnings were printed at the start
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lab = lab; err == nil {
		l.session = &session{Cluster: cl, address: to.Servers, check: brokerCheck{started: time.Now()}}
	}
	return l.session, err
}

func (l *brokerLink) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.session != nil {
		l.session.Kgo.Close()
		l.session = nil
	}
	if l.lab != nil {
		_ = l.lab.Close() // it only entered namespaces
	}
}

// explain adds the likely cause to an error.
func (l *brokerLink) explain(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	hint := target.AddressHint(err)
	if l.lab != nil {
		hint = l.lab.Hint(err)
	}
	if target.TimedOut(err) && l.session != nil && l.session.checked {
		hint = "" // the connection was admitted, so no limit is the cause
	}
	if hint == "" {
		return err
	}
	return errors.Join(err, errors.New(hint))
}

// read takes one reading. processes are listings of Kafka, which must be of the broker's cluster.
func (l *brokerLink) read(ctx context.Context, o *uiOptions, processes []kafkalist.Result) (*reading, error) {
	s, err := l.connect(ctx, o.BootstrapOptions)
	if err != nil {
		l.close()
		return nil, err
	}
	r := &reading{own: s.Own}
	err = s.Call(ctx, func(ctx context.Context) (err error) {
		r.node, r.cluster, err = s.Admin.PinSeed(ctx, s.address)
		return err
	})
	if err != nil || r.node < 0 || o.lab == "" && !o.selects(r.node) {
		l.close() // a lab may have been built again, with other namespaces and certificates
		r.node = -1
		return r, err
	}
	err = s.Call(ctx, func(ctx context.Context) error { return r.fill(ctx, s, processes) })
	if err != nil {
		return nil, withoutBroker(err)
	}
	if !s.checked {
		var notes strings.Builder
		s.check.stderr = &notes
		_ = s.Call(ctx, func(ctx context.Context) error { s.check.noteEvictions(ctx, s.Cluster, r.limits); return nil })
		for line := range strings.Lines(notes.String()) {
			s.evictions = append(s.evictions, "At "+textfmt.Time(r.limits.Time)+", "+strings.TrimSpace(strings.TrimPrefix(line, "brokerlab:"))+".")
		}
		l.mu.Lock()
		s.checked = true
		l.mu.Unlock()
	}
	r.evictions = s.evictions
	return r, nil
}

func (o *uiOptions) selects(node int32) bool {
	return len(o.nodes) == 0 || slices.Contains(o.nodes, strconv.Itoa(int(node)))
}

// fill sends the requests of limits show, connections list --wide, connections list --closed and kernel show.
func (r *reading) fill(ctx context.Context, s *session, processes []kafkalist.Result) (err error) {
	nodes := []int32{r.node}
	if r.limits, err = only(kafkalimits.Describe(ctx, s.Admin, admin.LimitsFilter{Addresses: 1, Nodes: nodes}, processes)); err != nil {
		return err
	}
	if kafkalimits.FromConfigs(r.limits) {
		return nil
	}
	if r.kernel, r.kernelErr = only(s.Admin.DescribeKernel(ctx, admin.KernelFilter{Nodes: nodes})); r.kernelErr != nil {
		if _, _, err = s.Admin.PinSeed(ctx, s.address); err != nil {
			return err
		}
	}
	if r.connections, err = s.Admin.DescribeConnections(ctx, admin.DescribeFilter{PageSize: widePage, Nodes: nodes}); err != nil {
		return err
	}
	r.closed, err = only(s.Admin.DescribeClosedConnections(ctx, admin.ClosedFilter{Nodes: nodes}))
	return err
}

// only returns the response to a request that went to one broker.
func only[T any](responses []*T, err error) (*T, error) {
	if err != nil || len(responses) == 0 {
		return nil, cmp.Or(withoutBroker(err), errors.New("the broker did not respond"))
	}
	return responses[0], nil
}

// withoutBroker removes the broker's name from its error.
func withoutBroker(err error) error {
	if failed := admin.BrokerErrors(err); len(failed) > 0 {
		return failed[0].Err
	}
	return err
}
