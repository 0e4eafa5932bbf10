package connbench

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/base/wait"
)

// CreateTopic creates a topic with one partition on a broker that was started for the run, and waits until the broker
// serves it. It uses the control's own connection, so it must be called before [Run].
func (c *Cluster) CreateTopic(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = 1
	topic.ReplicationFactor = 1
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, c.requestor())
	if err == nil && len(resp.Topics) > 0 {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err == nil {
		const pause = 50 * time.Millisecond
		err = wait.Until(ctx, pause, pause, func() (bool, error) { return c.leads(ctx, name) })
	}
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return nil
}

// leads reports whether the target serves partition 0 of a topic. Metadata names the leader earlier.
func (c *Cluster) leads(ctx context.Context, topic string) (bool, error) {
	const latest = -1
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = latest
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}},
	}
	resp, err := req.RequestWith(ctx, c.requestor())
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return false, err
	}
	return resp.Topics[0].Partitions[0].ErrorCode == 0, nil
}
