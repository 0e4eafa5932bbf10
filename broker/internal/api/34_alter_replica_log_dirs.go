package api

import (
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// alterReplicaLogDirs moves partitions between log directories. brokerlab has only one, so nothing moves.
//
// Versions: 1-2.
// Needs: ALTER on CLUSTER.
// Differs from Kafka: nothing known.
func alterReplicaLogDirs(c *call, req *kmsg.AlterReplicaLogDirsRequest) {
	type partition struct {
		topic string
		index int32
	}
	allowed := c.isAuthorized(acl.Alter, acl.Cluster, acl.ClusterName)
	codes := map[partition]int16{} // if a partition is named for several directories, the last one counts
	var order []partition
	logDir := c.server.opts.Engine.LogDir()
	for _, d := range req.Dirs {
		isLogDir := filepath.IsAbs(d.Dir) && filepath.Clean(d.Dir) == filepath.Clean(logDir)
		for _, t := range d.Topics {
			for _, index := range t.Partitions {
				p := partition{t.Topic, index}
				if _, duplicate := codes[p]; !duplicate {
					order = append(order, p)
				}
				switch {
				case !allowed:
					codes[p] = kerr.ClusterAuthorizationFailed.Code
				case !isLogDir:
					codes[p] = kerr.LogDirNotFound.Code
				case index < 0 || int(index) >= c.server.opts.Engine.PartitionCount(t.Topic):
					codes[p] = kerr.UnknownTopicOrPartition.Code
				default:
					codes[p] = 0
				}
			}
		}
	}
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	topicIndex := map[string]int{}
	for _, p := range order {
		i, ok := topicIndex[p.topic]
		if !ok {
			i = len(resp.Topics)
			topicIndex[p.topic] = i
			t := kmsg.NewAlterReplicaLogDirsResponseTopic()
			t.Topic = p.topic
			resp.Topics = append(resp.Topics, t)
		}
		result := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
		result.Partition, result.ErrorCode = p.index, codes[p]
		resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, result)
	}
	c.respond(resp)
}
