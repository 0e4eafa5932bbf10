package stage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// outside observes Apache Kafka, which has none of brokerlab's requests. The kernel counts in its namespace for this process,
// and kafkalist lists its connections.
type outside struct {
	witness *Witness
	agent   kafkaLister // for specs
	sockets kafkaLister // for the timeline: it gives the JVM no work, and no spec waits for it
}

// kafkaLister lists the connections of a node's current process. It is safe for concurrent use.
type kafkaLister struct {
	options kafkalist.Options

	mu     sync.Mutex // guards lister
	lister *kafkalist.Lister
}

func (k *kafkaLister) list(ctx context.Context, s *Stage) (kafkalist.Result, error) {
	pid, err := s.running(ctx)
	if err != nil {
		return kafkalist.Result{}, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.lister == nil || k.lister.Process.PID != pid {
		if err = k.close(); err == nil {
			k.lister, err = kafkalist.Open(ctx, pid, k.options)
		}
		if err != nil {
			return kafkalist.Result{}, err
		}
	}
	return k.lister.List(ctx)
}

// close needs the lock, or that no listing is in progress.
func (k *kafkaLister) close() error {
	lister := k.lister
	if k.lister = nil; lister == nil {
		return nil
	}
	return lister.Close()
}

// watchFromOutside begins to count all of the broker's connections.
func (s *Stage) watchFromOutside(ctx context.Context) {
	GinkgoHelper()
	w := &Witness{dir: s.lab.Folder()}
	ns, err := s.node.Netns()
	Expect(err).NotTo(HaveOccurred())
	w.ns = ns.Path()
	for _, l := range s.node.Listeners {
		w.ports = append(w.ports, l.Port)
	}
	DeferCleanup(w.Close)
	w.start(ctx)
	o := &outside{witness: w, agent: kafkaLister{options: kafkalist.Options{Attach: true, Accounting: w.client}}}
	DeferCleanup(func() error { return errors.Join(o.agent.close(), o.sockets.close()) })
	s.outside = o
}

// listKafka returns the connections that Kafka has accepted on the stage's listeners and that match f, also those that no network
// thread serves yet. A connection that its client has closed is there until Kafka closes it.
func (s *Stage) listKafka(ctx context.Context, f admin.DescribeFilter) ([]admin.Connection, error) {
	result, err := s.outside.agent.list(ctx, s)
	if err != nil {
		return nil, err
	}
	rows, err := result.Filter(f)
	var all []admin.Connection
	for i := range rows {
		if slices.ContainsFunc(s.node.Listeners, func(l topology.Listener) bool { return l.Port == rows[i].Local.Port() }) {
			all = append(all, rows[i].Connection)
		}
	}
	return all, err
}

// describeFromOutside returns the connections that Kafka's network threads serve, which are those that KIP-1329 lists.
func (s *Stage) describeFromOutside(ctx context.Context, f admin.DescribeFilter) ([]admin.Connection, error) {
	rows, err := s.listKafka(ctx, f)
	return slices.DeleteFunc(rows, func(r admin.Connection) bool { return r.State == kafkalist.StateNoChannel }), err
}

// listFromOutside is [Stage.describeFromOutside] with the filters and fields of KIP-1329.
func (s *Stage) listFromOutside(ctx context.Context, f admin.ListFilter) ([]admin.ClientConnection, error) {
	described, err := s.describeFromOutside(ctx, admin.DescribeFilter{Principal: f.Principal, Address: f.ClientAddress, Listener: f.Listener})
	rows := make([]admin.ClientConnection, len(described))
	for i := range described {
		d, r := &described[i], &rows[i]
		r.NodeID, r.ConnectionID, r.Principal, r.ConnectedSince = d.NodeID, d.ConnectionID, d.Principal, d.ConnectedSince
		r.ClientAddress, r.ClientPort, r.ListenerName, r.SecurityProtocol = d.ClientAddress, d.ClientPort, d.ListenerName, d.SecurityProtocol
		r.SoftwareName, r.SoftwareVersion = d.SoftwareName, d.SoftwareVersion
	}
	return rows, err
}

// running is the broker's process.
func (s *Stage) running(ctx context.Context) (int, error) {
	status, err := s.node.Status(ctx)
	if err != nil {
		return 0, err
	}
	if status.PID == 0 {
		return 0, fmt.Errorf("%w: %s %s", errNoAnswer, status.State, status.Reason)
	}
	return status.PID, nil
}

// kernelFromOutside is what a broker of ours would answer to DescribeKernel. Of the broker's own side only Listed and Held are
// known.
func (s *Stage) kernelFromOutside(ctx context.Context) (*protocol.DescribeKernelResponse, error) {
	r, err := s.outside.witness.try(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := s.listKafka(ctx, admin.DescribeFilter{})
	if err != nil {
		return nil, err
	}
	resp := r.Message()
	byPort := resp.Ports
	resp.Ports = nil
	for _, l := range s.node.Listeners {
		if port := portNumbered(byPort, int32(l.Port)); port != nil {
			port.ListenerName, port.Broker = l.Name, brokersSide(port.Port, rows)
			resp.Ports = append(resp.Ports, *port)
		}
	}
	return resp, nil
}

// portNumbered returns the counts of a port, or nil.
func portNumbered(ports []protocol.DescribeKernelResponsePort, number int32) *protocol.DescribeKernelResponsePort {
	if i := slices.IndexFunc(ports, func(p protocol.DescribeKernelResponsePort) bool { return p.Port == number }); i >= 0 {
		return &ports[i]
	}
	return nil
}

// brokersSide counts the connections of a port that a network thread serves, and those that wait for one.
func brokersSide(port int32, rows []admin.Connection) *protocol.DescribeKernelResponseBroker {
	side := &protocol.DescribeKernelResponseBroker{}
	for i := range rows {
		switch {
		case rows[i].LocalPort != port:
		case rows[i].State == kafkalist.StateNoChannel:
			side.Held++
		default:
			side.Listed++
		}
	}
	return side
}
