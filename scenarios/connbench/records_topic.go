package connbench

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/record"
)

// ErrForeignTopic is wrapped by the error of a run whose producers could write among an application's records.
var ErrForeignTopic = errors.New("the topic may be an application's")

// ownValue matches the value that a producer of a run sends: its target's host:port, a dash and its number.
var ownValue = regexp.MustCompile(`\A[\w.:%\[\]-]*:\w+-\d+\z`)

func isForeignRecord(r *kgo.Record) bool {
	return r.Key != nil || len(r.Headers) > 0 || !ownValue.Match(r.Value)
}

// checkRecordsTopic returns an error unless the topic to which the clients write is absent, is empty, or has the records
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
	leader := func(node int32) kmsg.Requestor {
		if nodeErr == nil && node == targetNode { // its advertised address may not be reachable from here
			return c.requestor()
		}
		return c.Client.Broker(int(node))
	}
	topic := record.Topic{Name: clients.Topic, Cluster: c.requestor(), Leader: leader}
	foreign, err := topic.SearchEnds(ctx, isForeignRecord)
	switch {
	case err != nil:
		return fmt.Errorf("%w, and checking it needs DESCRIBE, and READ unless it is empty: %w", ErrForeignTopic, err)
	case foreign.Found:
		return fmt.Errorf("%w: %s at %s has records that no benchmark or fleet wrote",
			ErrForeignTopic, clients.Topic, t.Name)
	}
	return nil
}
