package crew

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/record"
)

// checkTopics returns an error if the topic or the reports topic seems to belong to another application.
func (c *topicClient) checkTopics(ctx context.Context) error {
	if err := c.checkReportsTopicExists(ctx); err != nil {
		return err
	}
	if err := c.checkRecords(ctx, c.Topic); err != nil {
		return err
	}
	return c.checkRecords(ctx, c.reportsTopic())
}

// checkReportsTopicExists returns an error if the topic has ever had records, but no reports topic exists. brokerlab
// creates the reports topic before it writes any record.
func (c *topicClient) checkReportsTopicExists(ctx context.Context) error {
	endOffsets, _ := c.admin.ListEndOffsets(ctx, c.Topic) // the error is ignored, because the topic may not exist yet
	hasRecords := false
	endOffsets.Each(func(l kadm.ListedOffset) { hasRecords = hasRecords || l.Offset > 0 })
	if !hasRecords {
		return nil
	}
	topics, err := c.admin.ListTopics(ctx, c.reportsTopic())
	if err == nil && !topics.Has(c.reportsTopic()) {
		return fmt.Errorf(
			"topic %s has records and there is no topic %s, so it may belong to another application: name a new topic",
			c.Topic, c.reportsTopic(),
		)
	}
	return err
}

// checkRecords returns an error if a topic has records, and no partition begins or ends with a message. A few other
// records do not make a topic of the workers an application's.
func (c *topicClient) checkRecords(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	leader := func(node int32) kmsg.Requestor { return c.client.Broker(int(node)) }
	topic := record.Topic{Name: name, Cluster: c.client, Leader: leader}
	messages, err := topic.SearchEnds(ctx, func(r *kgo.Record) bool {
		_, invalid := decodeMessage(r)
		return invalid == nil
	})
	if err == nil && messages.HasRecords && !messages.Found {
		return fmt.Errorf("topic %s has records that no fleet wrote, so it may belong to another application: "+
			"name a new topic", name)
	}
	return err
}
