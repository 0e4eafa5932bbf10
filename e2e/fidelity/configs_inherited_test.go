package fidelity

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// inherits compares the configs of a new topic, in the CreateTopics response and in DescribeConfigs.
func (b *both) inherits(t *testing.T, name, topic string) {
	t.Helper()
	b.compare(t, "configs/inherited/"+name, func(t *testing.T, p *peer) any {
		one := newTopic(topic, 1, 1)
		one.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "delete.retention.ms", Value: new(" 5 ")}}
		created, _ := p.view(p.create(t, one).Configs).([]any)
		p.settled(t, ofTopic, topic, "delete.retention.ms", "5")
		all := describing(ofTopic, topic)
		all.Resources[0].ConfigNames = []string{}
		return map[string]any{"created": byName(created), "described": p.configs(t, all)}
	})
}

func newTopic(name string, partitions int32, factor int16, replicas ...[]int32) kmsg.CreateTopicsRequestTopic {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, factor
	for i, r := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: r})
	}
	return topic
}

// create sends CreateTopics for one topic and returns its result.
func (p *peer) create(t *testing.T, topic kmsg.CreateTopicsRequestTopic) kmsg.CreateTopicsResponseTopic {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis, req.Topics = 7, 60_000, []kmsg.CreateTopicsRequestTopic{topic}
	return p.root(t, req).(*kmsg.CreateTopicsResponse).Topics[0]
}

func TestTopicsInheritBrokerConfigsAlike(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka twice with properties of its own")
	b := pair(t, "message.max.bytes=200000000", "log.retention.bytes=5000000000", "log.segment.bytes=50000000", "log.retention.hours=100",
		"log.roll.hours=5", "log.roll.jitter.hours=1", "log.cleanup.policy=compact, delete", "log.flush.scheduler.interval.ms=70000",
		"log.cleaner.min.cleanable.ratio=0.250", "log.preallocate=FALSE", "log.cleaner.delete.retention.ms=9", "compression.type=lz4")
	b.inherits(t, "from the file", "file")

	alter := func(broker string, changes ...change) {
		b.prepare(t, func(p *peer) {
			if got := p.verdict(t, incremental(false, ofBroker, broker, changes...)); got != "0 null" {
				t.Fatalf("%s: alter broker %q: %v", p.name, broker, got)
			}
			p.settled(t, ofBroker, broker, changes[0].name, *changes[0].value)
		})
	}
	alter("", to("log.retention.ms", "7200000"), to("message.max.bytes", "3000000"), to("log.roll.ms", "60000"), to("log.index.interval.bytes", "100"))
	b.inherits(t, "from the cluster default", "cluster")
	alter("1", to("message.max.bytes", "4000000"), to("log.retention.ms", "-1"), to("log.flush.interval.ms", "80000"), to("log.cleanup.policy", "delete"))
	b.inherits(t, "from the broker", "broker")

	b.prepare(t, func(p *peer) {
		p.root(t, replacing(false, ofBroker, "1"))
		p.root(t, incremental(false, ofBroker, "", change{op: remove, name: "log.retention.ms"}))
	})
	b.restart(t, "log.retention.hours=100", "log.retention.minutes=-1", "log.segment.bytes=50000000", "log.roll.hours=5", "log.roll.jitter.ms=7")
	b.inherits(t, "after a restart", "restarted")
}
