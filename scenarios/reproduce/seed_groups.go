package reproduce

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/condition/wait"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// coordinatorTimeout bounds the wait for the coordinators of a scenario's consumers.
const coordinatorTimeout = 30 * time.Second

// awaitCoordinators waits until an Apache Kafka cluster has a coordinator for each consumer group of a scenario. A new
// cluster creates its offsets topic for the first consumer, which gets errors meanwhile that a running cluster would
// not send. A cluster that never gets ready is no error here, because that may be what the scenario shows.
func awaitCoordinators(ctx context.Context, client *kgo.Client, file *topology.Lab, node *topology.Node) {
	if file.Scenario == nil || len(file.With(node, topology.Kafka)) == 0 {
		return
	}
	var groups []string
	for i := range file.Scenario.Clients {
		if app := file.Scenario.Clients[i].App; app != nil && app.Consumer() && !slices.Contains(groups, app.GroupID) {
			groups = append(groups, app.GroupID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, coordinatorTimeout)
	defer cancel()
	_, _ = wait.Poll(ctx, coordinatorTimeout, func() (bool, error) { // it fails only when the time is up
		groups = slices.DeleteFunc(groups, func(group string) bool {
			req := kmsg.NewPtrOffsetFetchRequest()
			req.Group = group
			resp, err := req.RequestWith(ctx, client)
			return err == nil && !kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode))
		})
		return len(groups) == 0, nil
	})
}
