package reproduce

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// coordinatorTimeout bounds the wait for the coordinators of a scenario's consumers.
const coordinatorTimeout = 30 * time.Second

// awaitCoordinators waits until an Apache Kafka cluster has a coordinator for each consumer group of a scenario. A new
// cluster creates its offsets topic only when the first consumer arrives, and until then returns errors that a
// long-running cluster would not. A cluster that never gets ready is no error here, because the scenario may be meant
// to show that.
func awaitCoordinators(ctx context.Context, client *kgo.Client, labFile *topology.Lab, node *topology.Node) {
	if labFile.Scenario == nil {
		return
	}
	kafkaNodes := labFile.With(node, topology.Kafka) // the Apache Kafka nodes of node's cluster
	if len(kafkaNodes) == 0 {
		return
	}
	var groups []string
	for i := range labFile.Scenario.Clients {
		if app := labFile.Scenario.Clients[i].App; app != nil && app.Consumer() &&
			!slices.Contains(groups, app.GroupID) {
			groups = append(groups, app.GroupID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, coordinatorTimeout)
	defer cancel()
	_, _ = wait.Poll(ctx, coordinatorTimeout, func() (bool, error) { // Poll fails only when the time is up
		// Keep only the groups whose coordinator does not answer yet.
		groups = slices.DeleteFunc(groups, func(group string) bool {
			req := kmsg.NewPtrOffsetFetchRequest()
			req.Group = group
			resp, err := req.RequestWith(ctx, client)
			return err == nil && !kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode))
		})
		return len(groups) == 0, nil
	})
}
