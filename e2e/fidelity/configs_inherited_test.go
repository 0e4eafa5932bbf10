package fidelity

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// compareInheritedConfigs compares the configs of a new topic, in the CreateTopics response and in DescribeConfigs.
func (b *brokerPair) compareInheritedConfigs(t *testing.T, name, topic string) {
	t.Helper()
	b.compare(t, "configs/inherited/"+name, func(t *testing.T, p *brokerProcess) any {
		topicRequest := newTopic(topic, 1, 1)
		topicRequest.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "delete.retention.ms", Value: new(" 5 ")}}
		created, _ := p.view(p.sendCreateTopic(t, topicRequest).Configs).([]any)
		p.awaitConfig(t, topicResource, topic, "delete.retention.ms", "5")
		describeAll := describeConfigsRequest(topicResource, topic)
		describeAll.Resources[0].ConfigNames = []string{}
		return map[string]any{"created": indexByName(created), "described": p.configsView(t, describeAll)}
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

// sendCreateTopic sends CreateTopics for one topic and returns its result.
func (p *brokerProcess) sendCreateTopic(t *testing.T, topic kmsg.CreateTopicsRequestTopic) kmsg.CreateTopicsResponseTopic {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis, req.Topics = 7, 60_000, []kmsg.CreateTopicsRequestTopic{topic}
	return p.requestAsRoot(t, req).(*kmsg.CreateTopicsResponse).Topics[0]
}

func TestTopicsInheritBrokerConfigsLikeKafka(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka twice with properties of its own")
	b := newPair(t, "message.max.bytes=200000000", "log.retention.bytes=5000000000", "log.segment.bytes=50000000", "log.retention.hours=100",
		"log.roll.hours=5", "log.roll.jitter.hours=1", "log.cleanup.policy=compact, delete", "log.flush.scheduler.interval.ms=70000",
		"log.cleaner.min.cleanable.ratio=0.250", "log.preallocate=FALSE", "log.cleaner.delete.retention.ms=9", "compression.type=lz4")
	b.compareInheritedConfigs(t, "from the file", "file")

	alter := func(broker string, changes ...configChange) {
		b.prepare(t, func(p *brokerProcess) {
			if got := p.alterResult(t, incrementalAlter(false, brokerResource, broker, changes...)); got != "0 null" {
				t.Fatalf("%s: alter broker %q: %v", p.name, broker, got)
			}
			p.awaitConfig(t, brokerResource, broker, changes[0].name, *changes[0].value)
		})
	}
	alter("", setTo("log.retention.ms", "7200000"), setTo("message.max.bytes", "3000000"), setTo("log.roll.ms", "60000"), setTo("log.index.interval.bytes", "100"))
	b.compareInheritedConfigs(t, "from the cluster default", "cluster")
	alter("1", setTo("message.max.bytes", "4000000"), setTo("log.retention.ms", "-1"), setTo("log.flush.interval.ms", "80000"), setTo("log.cleanup.policy", "delete"))
	b.compareInheritedConfigs(t, "from the broker", "broker")

	b.prepare(t, func(p *brokerProcess) {
		p.requestAsRoot(t, legacyAlter(false, brokerResource, "1"))
		p.requestAsRoot(t, incrementalAlter(false, brokerResource, "", configChange{op: opDelete, name: "log.retention.ms"}))
	})
	b.restart(t, "log.retention.hours=100", "log.retention.minutes=-1", "log.segment.bytes=50000000", "log.roll.hours=5", "log.roll.jitter.ms=7")
	b.compareInheritedConfigs(t, "after a restart", "restarted")
}
