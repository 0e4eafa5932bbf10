package crew

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Options holds the settings that workers and coordinators have in common.
type Options struct {
	// Topic is the topic that carries offers and commands to the workers. A second topic, with the suffix "-reports",
	// carries their responses. The first worker or coordinator to start creates both.
	Topic string
	// Client holds the client options for the topic's cluster: seed brokers, authentication and TLS.
	Client []kgo.Opt
	// Name identifies this process to people, for example as host/pid. It is also its client ID.
	Name string
	// Say, unless nil, is called with each log line. It may be called from several goroutines.
	Say func(string)
	// Credentials, unless nil, gives a worker's clients their login and certificate. A coordinator does not use it.
	Credentials fleet.Credentials
}

// Partitions is the number of partitions with which the topic is created. A run can have one assignment per partition.
// A coordinator adds partitions for further workers.
const Partitions = 12

// reportsPartition is the only partition of the reports topic. Its owner is the coordinator.
const reportsPartition = 0

// The timing of the consumer groups. sessionTimeout is how soon a dead worker is detected, and rebalanceTimeout is how
// long a live worker may take to rejoin its group in a rebalance.
const (
	sessionTimeout    = 10 * time.Second
	heartbeatInterval = 2 * time.Second
	rebalanceTimeout  = 20 * time.Second
	pollInterval      = time.Second // the time between two checks of a group's state
)

// reportsTopic, workerGroup and coordinatorGroup return the names that are derived from the topic's name.
func (o *Options) reportsTopic() string     { return o.Topic + "-reports" }
func (o *Options) workerGroup() string      { return o.Topic + "-workers" }
func (o *Options) coordinatorGroup() string { return o.Topic + "-coordinator" }

func (o *Options) logf(format string, args ...any) {
	if o.Say != nil {
		o.Say(fmt.Sprintf(format, args...))
	}
}

// topicClient is a worker's or a coordinator's connection to the topics. It has two Kafka clients. The first produces,
// and consumes one of the topics from its end. The second is a member of the consumer group, and only tracks which
// partitions it owns.
type topicClient struct {
	Options

	client      *kgo.Client
	admin       *kadm.Client
	groupClient *kgo.Client
	topicID     kadm.TopicID
	partitions  int // the number of partitions of Topic

	mu    sync.Mutex // guards owned
	owned map[int32]bool
}

// joinTopic creates both topics if they do not exist. It then starts to consume the given topic at its end, and joins
// the given consumer group with a subscription to that topic.
func joinTopic(ctx context.Context, o Options, group, topic string) (_ *topicClient, err error) {
	c := &topicClient{Options: o, owned: map[int32]bool{}}
	defer func() { //nolint:contextcheck // close has its own timeout
		if err != nil {
			c.close()
		}
	}()
	cl, err := kgo.NewClient(append(slices.Clone(o.Client),
		kgo.ClientID(o.Name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		// Without a short minimum age, the client would cache for five seconds that a new topic does not exist.
		kgo.MetadataMinAge(pollInterval/4))...)
	if err != nil {
		return nil, err
	}
	c.client, c.admin = cl, kadm.NewClient(cl)
	err = c.createTopics(ctx)
	if err != nil {
		return nil, err
	}
	endOffsets, err := c.admin.ListEndOffsets(ctx, topic)
	if err == nil {
		err = endOffsets.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("list the end offsets of topic %s: %w", topic, err)
	}
	startOffsets := map[string]map[int32]kgo.Offset{topic: {}}
	endOffsets.Each(func(l kadm.ListedOffset) { startOffsets[topic][l.Partition] = kgo.NewOffset().At(l.Offset) })
	cl.AddConsumePartitions(startOffsets)
	c.groupClient, err = kgo.NewClient(append(slices.Clone(o.Client),
		kgo.ClientID(o.Name), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.Balancers(kgo.CooperativeStickyBalancer()), kgo.SessionTimeout(sessionTimeout),
		kgo.HeartbeatInterval(heartbeatInterval), kgo.RebalanceTimeout(rebalanceTimeout),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			c.setOwned(assigned, true)
		}),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, removed map[string][]int32) {
			c.setOwned(removed, false)
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, removed map[string][]int32) {
			c.setOwned(removed, false)
		}))...)
	if err != nil {
		return nil, err
	}
	// groupClient only tracks the partition assignment. c.client consumes the records.
	c.groupClient.PauseFetchTopics(topic)
	return c, nil
}

// Waiting returns the sorted names of the workers that have joined the topic's worker group. It returns none if that
// group does not exist.
func Waiting(ctx context.Context, o Options) ([]string, error) {
	cl, err := kgo.NewClient(append(slices.Clone(o.Client), kgo.ClientID(o.Name))...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	c := topicClient{Options: o, client: cl, admin: kadm.NewClient(cl)}
	g, err := c.describeGroup(ctx, o.workerGroup())
	if err != nil {
		return nil, err
	}
	names := make([]string, len(g.Members))
	for i := range g.Members {
		names[i] = g.Members[i].ClientID
	}
	slices.Sort(names)
	return names, nil
}

// createTopics creates the topic and the reports topic if they do not exist, and waits until both are in the metadata.
// It stores the topic's ID and number of partitions. It fails if the topic seems to belong to another application.
func (c *topicClient) createTopics(ctx context.Context) error {
	const hourMillis = "3600000"
	const defaultReplication = -1
	if err := c.checkTopics(ctx); err != nil {
		return err
	}
	for topic, partitions := range map[string]int32{c.Topic: Partitions, c.reportsTopic(): 1} {
		topics, err := c.admin.ListTopics(ctx, topic)
		if err == nil && topics.Has(topic) && topics[topic].Err == nil {
			continue
		}
		configs := map[string]*string{"retention.ms": new(hourMillis)}
		_, err = c.admin.CreateTopic(ctx, partitions, defaultReplication, configs, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("create topic %s: %w", topic, err)
		}
	}
	return retryUntilSuccess(ctx, func() error {
		topics, err := c.admin.ListTopics(ctx, c.Topic, c.reportsTopic())
		if err == nil {
			err = topics.Error()
		}
		c.topicID = topics[c.Topic].ID
		c.partitions = len(topics[c.Topic].Partitions)
		return err
	})
}

// errTopicRecreated means that the topic was deleted, or replaced by one of the same name. The clients then receive no
// more records, and the group's partitions are gone.
var errTopicRecreated = errors.New("it was deleted or re-created")

// checkTopicUnchanged returns errTopicRecreated if the topic no longer exists or has a different topic ID. It starts to
// consume the partitions that were added.
func (c *topicClient) checkTopicUnchanged(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	topics, err := c.admin.ListTopics(ctx, c.Topic)
	switch {
	case err != nil:
		return err
	case errors.Is(topics[c.Topic].Err, kerr.UnknownTopicOrPartition),
		topics[c.Topic].Err == nil && topics[c.Topic].ID != c.topicID:
		return errTopicRecreated
	}
	for ; c.partitions < len(topics[c.Topic].Partitions); c.partitions++ {
		c.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{c.Topic: {int32(c.partitions): kgo.NewOffset().AtStart()}})
		c.groupClient.ForceMetadataRefresh() // the group's leader then assigns the partition
	}
	return topics[c.Topic].Err
}

// growTopic gives the topic at least n partitions, and updates c.partitions. It leaves a topic alone that has fewer
// than [Partitions], because somebody else created that.
func (c *topicClient) growTopic(ctx context.Context, n int) error {
	topics, err := c.admin.ListTopics(ctx, c.Topic)
	if err != nil {
		return err
	}
	c.partitions = max(c.partitions, len(topics[c.Topic].Partitions))
	if n <= c.partitions || c.partitions < Partitions {
		return nil
	}
	results, err := c.admin.UpdatePartitions(ctx, n, c.Topic)
	if err == nil {
		err = results.Error()
	}
	if err == nil {
		c.logf("topic %s now has %d partitions, one for each worker", c.Topic, n)
		c.partitions = n
	}
	return err
}

// retryUntilSuccess calls the try function four times a second until it returns nil. If ctx is done first, the error
// includes the last error from that function.
func retryUntilSuccess(ctx context.Context, try func() error) error {
	var lastErr error
	succeeded := func() (bool, error) {
		lastErr = try()
		return lastErr == nil, nil
	}
	if err := wait.Until(ctx, pollInterval/4, pollInterval/4, succeeded); err != nil {
		return fmt.Errorf("%w: %w", err, lastErr)
	}
	return nil
}

// setOwned records that the group has assigned the partitions to this member, or has taken them away.
func (c *topicClient) setOwned(partitions map[string][]int32, owned bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, topicPartitions := range partitions {
		for _, p := range topicPartitions {
			if owned {
				c.owned[p] = true
			} else {
				delete(c.owned, p)
			}
		}
	}
}

// owns reports whether the consumer group has assigned the partition to this member.
func (c *topicClient) owns(partition int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.owned[partition]
}

// memberID returns the group member ID, or "" while there is none. The ID changes after the member's session has
// expired.
func (c *topicClient) memberID() string {
	id, _ := c.groupClient.GroupMetadata()
	return id
}

// send produces records in order, and returns when the cluster has acknowledged them.
func (c *topicClient) send(ctx context.Context, records ...*kgo.Record) error {
	return c.client.ProduceSync(ctx, records...).FirstErr()
}

// describeGroup describes a consumer group. A group that does not exist is returned without members.
func (c *topicClient) describeGroup(ctx context.Context, name string) (kadm.DescribedGroup, error) {
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	groups, err := c.admin.DescribeGroups(ctx, name)
	if err == nil {
		err = groups.Error()
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		return kadm.DescribedGroup{Group: name}, nil
	}
	if err != nil {
		return kadm.DescribedGroup{}, fmt.Errorf("describe group %s: %w", name, err)
	}
	return groups[name], nil
}

// assignedPartitions returns the partitions of the given topic that are assigned to a group member.
func assignedPartitions(member *kadm.DescribedGroupMember, topic string) []int32 {
	if a, ok := member.Assigned.AsConsumer(); ok {
		for _, t := range a.Topics {
			if t.Topic == topic {
				return t.Partitions
			}
		}
	}
	return nil
}

// close leaves the group and closes both clients.
func (c *topicClient) close() {
	if c.groupClient != nil {
		ctx, cancel := context.WithTimeout(context.Background(), sessionTimeout)
		defer cancel()
		_ = c.groupClient.LeaveGroupContext(ctx) // if this fails, the session timeout removes the member
		c.groupClient.Close()
	}
	if c.client != nil {
		c.client.Close()
	}
}
