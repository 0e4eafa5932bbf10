//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// openLabSource returns a source that reads the counts for all of a lab's brokers, or only for the brokers of --node.
// The counts come from the lab's owner process, which has been counting since before the brokers started. The brokers
// themselves are not queried, because they may be Apache Kafka or may be stopped.
func (o *kernelOptions) openLabSource() (*countSource, error) {
	if err := netlab.Privileges(); err != nil {
		return nil, err
	}
	lab, err := target.OpenLab(o.lab)
	if err != nil {
		return nil, err
	}
	var sources labSource
	selected, unmatchedNames := target.SelectNodes(lab.Topology(), o.nodes)
	for _, n := range lab.Nodes() {
		isThisNode := func(s *topology.Node) bool { return s.Name == n.Name }
		isSelected := len(o.nodes) == 0 || slices.ContainsFunc(selected, isThisNode)
		if !n.Serves() || !isSelected { // Serves reports whether the node is a broker
			continue
		}
		client, err := target.WatchNode(lab, n)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("node %s: %w", n.Name, err), sources.close())
		}
		sources = append(sources, nodeSource{n, client})
	}
	if len(unmatchedNames) > 0 {
		name := unmatchedNames[0]
		err := fmt.Errorf("node %s of lab %s is not a broker: count its ports with brokerlab lab exec %s %s -- brokerlab kernel show --port PORT", name, lab.Name(), lab.Name(), name)
		if _, lookupErr := lab.Node(name); lookupErr != nil {
			err = lookupErr
		}
		return nil, errors.Join(err, sources.close())
	}
	if len(sources) == 0 {
		return nil, fmt.Errorf("lab %s has no broker", lab.Name())
	}
	return &countSource{sources.read, sources.close}, nil
}

// nodeSource pairs a node with the client that reads its counts.
type nodeSource struct {
	node   *netlab.Node
	client *kernelsource.Client
}

// labSource reads the counts of the selected nodes of a lab.
type labSource []nodeSource

// read returns the counts of each node that could be read, together with the joined errors of the other nodes.
func (l labSource) read(ctx context.Context) ([]KernelCounts, error) {
	var counts []KernelCounts
	var errs error
	for _, source := range l {
		report, err := source.client.Report(ctx)
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("node %s: %w", source.node.Name, err))
			continue
		}
		nameListeners(&report, source.node)
		counts = append(counts, KernelCounts{Time: time.Now(), Name: source.node.Name, Report: report})
	}
	return counts, errs
}

// nameListeners sets the listener name of each port in r, because the kernel knows only port numbers.
func nameListeners(r *broker.KernelReport, n *netlab.Node) {
	for i := range r.Ports {
		for _, l := range n.AllListeners() {
			if l.Port == r.Ports[i].Port {
				r.Ports[i].Listener = l.Name
			}
		}
	}
}

func (l labSource) close() error {
	var err error
	for _, source := range l {
		err = errors.Join(err, source.client.Close())
	}
	return err
}
