package kafkacache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/lab/labclient"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	trainingLabs  templab.Kind = "train"
	trainingLimit              = 3 * time.Minute

	subnet, topic, group = "clients", "events", "readers"
)

// trainer runs a release in a lab, and does there what labs do.
type trainer struct {
	kafka    kafkahome.Home
	javaHome string // of the node that needs the cache; "" for that of this process
	progress func(string)
}

// train leaves the JVM's recording of such a lab at a path.
func (t trainer) train(ctx context.Context, recording string) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, trainingLimit, fmt.Errorf("training took more than %v", trainingLimit))
	defer cancel()
	err = trainingLabs.Remove(ctx, templab.Exited)
	if err != nil {
		return err
	}
	resolved, err := t.labFile().Resolve("")
	if err != nil {
		return err
	}
	t.progress("starting (1 of 3)")
	lab, err := netlab.Up(ctx, resolved, netlab.Options{Temporary: true, KafkaRecording: recording})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, templab.Down(ctx, lab)) }()
	t.progress("training (2 of 3)")
	err = exercise(ctx, lab)
	if err != nil {
		return err
	}
	t.progress("saving (3 of 3)")
	return lab.Nodes()[0].Stop(ctx)
}

func (t trainer) labFile() *topology.File {
	node := topology.FileNode{
		Kind: topology.Kafka, Home: t.kafka.Folder,
		Config: map[string]topology.Text{
			"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found": "true",
			"offsets.topic.num.partitions":   "1",
		},
	}
	if t.javaHome != "" {
		node.Env = map[string]topology.Text{"JAVA_HOME": topology.Text(t.javaHome)}
	}
	return &topology.File{
		Name:    trainingLabs.Name(os.Getpid(), 1),
		Nodes:   map[string]topology.FileNode{"kafka": node},
		Subnets: map[string]topology.FileSubnet{subnet: {CIDR: topology.Strings{"10.1.0.0/24"}}},
	}
}

// exercise administers the broker, and then writes and reads records with each kind of login.
func exercise(ctx context.Context, lab *netlab.Lab) error {
	if err := withClient(lab, "SSL", "admin", "", func(c *kgo.Client) error { return administer(ctx, c) }); err != nil {
		return err
	}
	use := func(c *kgo.Client) error { return produceAndConsume(ctx, c) }
	return errors.Join(
		withClient(lab, "PLAINTEXT", "", "", func(c *kgo.Client) error { return c.Ping(ctx) }),
		withClient(lab, "SASL_SSL", "alice", "PLAIN", func(c *kgo.Client) error { return c.Ping(ctx) }),
		withClient(lab, "SASL_SSL", "alice", "SCRAM-SHA-512", use,
			kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group), kgo.DefaultProduceTopic(topic)),
	)
}

// withClient calls use with a client of a listener. mechanism is "" without SASL.
func withClient(lab *netlab.Lab, listener, user, mechanism string, use func(*kgo.Client) error, options ...kgo.Opt) error {
	settings, err := lab.ClientSettings(subnet, "", listener, user)
	if err != nil {
		return err
	}
	const retryAfter = 50 * time.Millisecond // the topics of a new cluster have no leader for a moment
	options = append(options, kgo.SeedBrokers(settings.Seeds...), kgo.Dialer(settings.DialTLSContext),
		kgo.MetadataMinAge(retryAfter), kgo.RetryBackoffFn(func(int) time.Duration { return retryAfter }),
		kgo.RequestRetries(int(trainingLimit/retryAfter)))
	if mechanism != "" {
		options = append(options, kgo.SASL(labclient.Mechanism(mechanism, settings.Username, settings.Password)))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	return use(client)
}

// administer sends the requests with which labs are prepared and observed.
func administer(ctx context.Context, client *kgo.Client) error {
	admin := kadm.NewClient(client)
	acls := kadm.NewACLs().Topics(topic).Allow("User:alice").Operations(kadm.OpAll).
		ResourcePatternType(kadm.ACLPatternLiteral)
	_, topicErr := admin.CreateTopic(ctx, 1, 1, nil, topic)
	_, createErr := admin.CreateACLs(ctx, acls)
	_, describeErr := admin.DescribeACLs(ctx, acls.AllowHosts())
	_, alterErr := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "max.connections", Value: new("1000")}})
	_, configsErr := admin.DescribeBrokerConfigs(ctx)
	_, quotasErr := admin.DescribeClientQuotas(ctx, false, nil)
	return errors.Join(topicErr, createErr, describeErr, alterErr, configsErr, quotasErr)
}

func produceAndConsume(ctx context.Context, client *kgo.Client) error {
	if err := client.ProduceSync(ctx, kgo.StringRecord("record")).FirstErr(); err != nil {
		return err
	}
	if err := client.PollFetches(ctx).Err(); err != nil {
		return err
	}
	return client.CommitUncommittedOffsets(ctx)
}
