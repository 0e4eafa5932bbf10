package api

import (
	"cmp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine"
)

// sharedEngine reports whether the engine is brokerlab engine, not the embedded one or Apache Kafka.
func (s *Server) sharedEngine() bool { return s.o.Engine.Remote() && !s.o.Engine.Kafka() }

// applyTopicDefaults puts this broker's num.partitions and default.replication.factor where a request asks for the default, because
// brokerlab engine does not have them.
func (s *Server) applyTopicDefaults(req *kmsg.CreateTopicsRequest) {
	for i := range req.Topics {
		t := &req.Topics[i]
		if len(t.ReplicaAssignment) > 0 {
			continue
		}
		if t.NumPartitions == -1 {
			t.NumPartitions = max(s.o.NumPartitions, 1)
		}
		if t.ReplicationFactor == -1 {
			t.ReplicationFactor = cmp.Or(s.o.Replication, 1)
		}
	}
}

// autoCreated returns the topic that auto.create.topics.enable creates. An internal topic gets the partitions and configs that Kafka
// gives it, and the default replication factor.
func (s *Server) autoCreated(name string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, max(s.o.NumPartitions, 1), cmp.Or(s.o.Replication, 1)
	var (
		prefix  string // of the broker configs about it
		configs map[string]string
	)
	switch name {
	case engine.ConsumerOffsets:
		prefix, configs = "offsets.topic.", map[string]string{"cleanup.policy": "compact", "compression.type": "producer"}
	case engine.TransactionState:
		prefix = "transaction.state.log."
		configs = map[string]string{
			"cleanup.policy": "compact", "compression.type": "uncompressed", "unclean.leader.election.enable": "false",
			"min.insync.replicas": s.Config("", prefix+"min.isr"),
		}
	case engine.ShareGroupState:
		prefix = "share.coordinator.state.topic."
		configs = map[string]string{
			"cleanup.policy": "delete", "compression.type": "producer", "retention.ms": "-1", "min.insync.replicas": s.Config("", prefix+"min.isr"),
		}
	default:
		return t
	}
	all := s.brokerConfigs().whole()
	t.NumPartitions = int32(all.Int(prefix + "num.partitions"))
	configs["segment.bytes"] = strconv.FormatInt(all.Int(prefix+"segment.bytes"), 10)
	for config, value := range configs {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config, Value: &value})
	}
	return t
}
