package api

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// electLeaders elects leaders of partitions.
//
// Versions: 0-2.
// Needs: ALTER on CLUSTER.
// Differs from Kafka: brokerlab engine has no failover. An election for a partition whose broker is down fails with
// PREFERRED_LEADER_NOT_AVAILABLE or ELIGIBLE_LEADERS_NOT_AVAILABLE.
func electLeaders() forwardHooks[*kmsg.ElectLeadersRequest, *kmsg.ElectLeadersResponse] {
	return forwardHooks[*kmsg.ElectLeadersRequest, *kmsg.ElectLeadersResponse]{
		permissions: []permission{clusterPermission(acl.Alter)}, topicFields: []string{"Topics.Topic"},
		send: func(c *call, req *kmsg.ElectLeadersRequest, onResponse func(kmsg.Response)) {
			if !c.server.hasSharedEngine() {
				c.sendToEngine(req, onResponse)
				return
			}
			c.sendToEngine(req, func(resp kmsg.Response) {
				c.failElectionsOfDownLeaders(req, resp.(*kmsg.ElectLeadersResponse), onResponse)
			})
		},
	}
}

// failElectionsOfDownLeaders requests all partition leaders from the engine, corrects resp with [call.failLeaderless]
// and passes it to onResponse. If that request fails, the call ends with its error instead.
func (c *call) failElectionsOfDownLeaders(
	req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, onResponse func(kmsg.Response),
) {
	client := c.engineClient()
	if client == nil {
		return // the connection is closed
	}
	metadataReq := kmsg.NewPtrMetadataRequest()
	metadataReq.Version = 9
	client.Do(metadataReq, func(metadata kmsg.Response, err error) {
		defer c.recoverPanic()
		if err != nil {
			c.handleError(req, err)
			return
		}
		allPartitions := req.Topics == nil
		c.failLeaderless(resp, metadata.(*kmsg.MetadataResponse), req.ElectionType, allPartitions)
		onResponse(resp)
	})
}

// failLeaderless sets an error in resp for each partition whose leader's broker is down. The engine cannot do that,
// because it does not know which brokers are down. If the request was for all partitions, the failed partitions are
// added to resp.
func (c *call) failLeaderless(
	resp *kmsg.ElectLeadersResponse, metadata *kmsg.MetadataResponse, electionType int8, allPartitions bool,
) {
	const preferred = 0
	code := kerr.EligibleLeadersNotAvailable.Code
	if electionType == preferred {
		code = kerr.PreferredLeaderNotAvailable.Code
	}
	brokers := c.brokerView()
	for i := range metadata.Topics {
		t := &metadata.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if brokers.isReachable(p.Leader) || slices.Contains(brokers.withoutListener, p.Leader) {
				continue
			}
			if result := findOrAddElectionResult(resp, *t.Topic, p.Partition, allPartitions); result != nil {
				result.ErrorCode = code
				result.ErrorMessage = new(fmt.Sprintf(
					"Broker %d is down, and brokerlab engine has no other copy of the partition.", p.Leader,
				))
			}
		}
	}
}

// findOrAddElectionResult returns a partition's result in resp, or nil if there is none. If addResult is set, it does
// not search for the partition, but appends a new result and returns it.
func findOrAddElectionResult(
	resp *kmsg.ElectLeadersResponse, topic string, partition int32, addResult bool,
) *kmsg.ElectLeadersResponseTopicPartition {
	i := slices.IndexFunc(resp.Topics, func(t kmsg.ElectLeadersResponseTopic) bool { return t.Topic == topic })
	if i < 0 {
		if !addResult {
			return nil
		}
		i = len(resp.Topics)
		resp.Topics = append(resp.Topics, kmsg.ElectLeadersResponseTopic{Topic: topic})
	}
	t := &resp.Topics[i]
	if addResult {
		t.Partitions = append(t.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: partition})
		return &t.Partitions[len(t.Partitions)-1]
	}
	for j := range t.Partitions {
		if t.Partitions[j].Partition == partition {
			return &t.Partitions[j]
		}
	}
	return nil
}
