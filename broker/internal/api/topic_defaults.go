package api

import (
	"cmp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine"
)

// hasSharedEngine reports whether the engine is a separate brokerlab engine process, not the embedded engine or Apache
// Kafka.
func (s *Server) hasSharedEngine() bool { return s.opts.Engine.IsRemote() && !s.opts.Engine.IsKafka() }

// applyTopicDefaults replaces each -1 (default) in req with this broker's num.partitions or default.replication.factor,
// because brokerlab engine does not have these configs. It skips topics with an explicit replica assignment.
func (s *Server) applyTopicDefaults(req *kmsg.CreateTopicsRequest) {
	for i := range req.Topics {
		t := &req.Topics[i]
		if len(t.ReplicaAssignment) > 0 {
			continue
		}
		if t.NumPartitions == -1 {
			t.NumPartitions = max(s.opts.NumPartitions, 1)
		}
		if t.ReplicationFactor == -1 {
			t.ReplicationFactor = cmp.Or(s.opts.Replication, 1)
		}
	}
}

// autoCreateRequest returns the request that auto-creates topics. Apache Kafka gets a Metadata request, so that its own
// auto.create.topics.enable and defaults apply. brokerlab's engine gets CreateTopics with this broker's defaults,
// because a topic that kfake auto-creates would be lost in a crash.
func (s *Server) autoCreateRequest(names []string) kmsg.Request {
	if s.opts.Engine.IsKafka() {
		req := kmsg.NewPtrMetadataRequest()
		req.Version = 10 // the first with topic IDs, which every supported Kafka has
		req.AllowAutoTopicCreation = true
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		return req
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	req.TimeoutMillis = 30_000
	for _, name := range names {
		req.Topics = append(req.Topics, s.autoCreatedTopic(name))
	}
	return req
}

// autoCreatedTopic returns the CreateTopics entry for a topic that auto.create.topics.enable creates. An internal topic
// gets the partitions and configs that Kafka gives it, and the default replication factor.
func (s *Server) autoCreatedTopic(name string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	t.NumPartitions = max(s.opts.NumPartitions, 1)
	t.ReplicationFactor = cmp.Or(s.opts.Replication, 1)
	var (
		prefix  string // the name prefix of the broker configs for this internal topic
		configs map[string]string
	)
	switch name {
	case engine.ConsumerOffsets:
		prefix = "offsets.topic."
		configs = map[string]string{"cleanup.policy": "compact", "compression.type": "producer"}
	case engine.TransactionState:
		prefix = "transaction.state.log."
		configs = map[string]string{
			"cleanup.policy": "compact", "compression.type": "uncompressed", "unclean.leader.election.enable": "false",
			"min.insync.replicas": s.Config("", prefix+"min.isr"),
		}
	case engine.ShareGroupState:
		prefix = "share.coordinator.state.topic."
		configs = map[string]string{
			"cleanup.policy": "delete", "compression.type": "producer", "retention.ms": "-1",
			"min.insync.replicas": s.Config("", prefix+"min.isr"),
		}
	default:
		return t
	}
	brokerValues := s.brokerConfigs().allValues()
	t.NumPartitions = int32(brokerValues.Int(prefix + "num.partitions"))
	configs["segment.bytes"] = strconv.FormatInt(brokerValues.Int(prefix+"segment.bytes"), 10)
	for config, value := range configs {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config, Value: &value})
	}
	return t
}
