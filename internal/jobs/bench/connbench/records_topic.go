package connbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/record"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// ErrForeignTopic is wrapped by the error of a run whose producers could write among an application's records.
var ErrForeignTopic = errors.New("the topic may be an application's")

// ErrNoTopic is wrapped by the error of a run whose producers have no topic. They do not create it.
var ErrNoTopic = errors.New("there is no topic")

// ownValue matches the value that a producer of a run sends: its target's host:port, a dash and its number.
var ownValue = regexp.MustCompile(`\A([\w.:%\[\]-]*:[1-9]\d{0,4})-\d+\z`)

// isForeignRecord is false only for a record that names a broker. An earlier run may have used another of the cluster's
// addresses, so any IP address counts, and any name with the host or the port of a target.
func (o *Options) isForeignRecord(r *kgo.Record) bool {
	match := ownValue.FindSubmatch(r.Value)
	if match == nil || r.Key != nil || len(r.Headers) > 0 {
		return true
	}
	host, port, _ := net.SplitHostPort(string(match[1])) // empty after an error
	resembles := func(t Target) bool {
		return strings.HasPrefix(t.Name, host+":") || strings.HasSuffix(t.Name, ":"+port)
	}
	namesBroker := net.ParseIP(host) != nil || host == "localhost" || slices.ContainsFunc(o.Targets, resembles)
	return !namesBroker
}

// checkRecordsTopic returns an error unless the topic to which the clients write is empty, or has the records
// of earlier runs. It uses the control's own client.
func (r *run) checkRecordsTopic(ctx context.Context, t *Target) error {
	clients := &r.options.Clients
	c, isCluster := t.Control.(*Cluster)
	if clients.Behaviour != fleet.Produce || !isCluster {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	targetNode, nodeErr := c.nodeID(ctx)
	if errors.Is(nodeErr, ErrNoAccess) {
		return nodeErr
	}
	leader := func(node int32) kmsg.Requestor {
		if nodeErr == nil && node == targetNode { // its advertised address may not be reachable from here
			return c.requestor()
		}
		return c.Client.Broker(int(node))
	}
	topic := record.Topic{Name: clients.Topic, Cluster: c.requestor(), Leader: leader}
	foreign, err := topic.SearchEnds(ctx, r.options.isForeignRecord)
	switch {
	case err != nil:
		return fmt.Errorf("%w, and checking it needs DESCRIBE, and READ unless it is empty: %w", ErrForeignTopic, err)
	case foreign.NoTopic:
		return fmt.Errorf("%w %s at %s", ErrNoTopic, clients.Topic, t.Name)
	case foreign.Found:
		return fmt.Errorf("%w: %s at %s has records that no benchmark or fleet wrote",
			ErrForeignTopic, clients.Topic, t.Name)
	}
	return nil
}
