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
func electLeaders() through[*kmsg.ElectLeadersRequest, *kmsg.ElectLeadersResponse] {
	return through[*kmsg.ElectLeadersRequest, *kmsg.ElectLeadersResponse]{
		rights: []right{cluster(acl.Alter)}, topics: []string{"Topics.Topic"},
		send: func(q *call, req *kmsg.ElectLeadersRequest, then func(kmsg.Response)) {
			if !q.server.sharedEngine() {
				q.ask(req, then)
				return
			}
			q.ask(req, func(resp kmsg.Response) { q.checkLeaders(req, resp.(*kmsg.ElectLeadersResponse), then) })
		},
	}
}

// checkLeaders asks the engine for all leaders and passes resp to then, corrected by [call.failLeaderless].
func (q *call) checkLeaders(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, then func(kmsg.Response)) {
	client := q.engineClient()
	if client == nil {
		return // the connection is gone
	}
	topics := kmsg.NewPtrMetadataRequest()
	topics.Version = 9
	client.Do(topics, func(metadata kmsg.Response, err error) {
		defer q.survive()
		if err != nil {
			q.fail(req, err)
			return
		}
		q.failLeaderless(resp, metadata.(*kmsg.MetadataResponse), req.ElectionType, req.Topics == nil)
		then(resp)
	})
}

// failLeaderless fails the election of each partition whose leader has no live broker, which the engine does not know. If all
// partitions were asked for, it adds them to resp.
func (q *call) failLeaderless(resp *kmsg.ElectLeadersResponse, metadata *kmsg.MetadataResponse, election int8, all bool) {
	const preferred = 0
	code := kerr.EligibleLeadersNotAvailable.Code
	if election == preferred {
		code = kerr.PreferredLeaderNotAvailable.Code
	}
	known := q.faces()
	for i := range metadata.Topics {
		t := &metadata.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if known.leads(p.Leader) || slices.Contains(known.elsewhere, p.Leader) {
				continue
			}
			if result := electionOf(resp, *t.Topic, p.Partition, all); result != nil {
				result.ErrorCode = code
				result.ErrorMessage = new(fmt.Sprintf("Broker %d is down, and brokerlab engine has no other copy of the partition.", p.Leader))
			}
		}
	}
}

// electionOf finds a partition's result in resp. A missing one is added if add is set, and nil otherwise.
func electionOf(resp *kmsg.ElectLeadersResponse, topic string, partition int32, add bool) *kmsg.ElectLeadersResponseTopicPartition {
	i := slices.IndexFunc(resp.Topics, func(t kmsg.ElectLeadersResponseTopic) bool { return t.Topic == topic })
	if i < 0 {
		if !add {
			return nil
		}
		i, resp.Topics = len(resp.Topics), append(resp.Topics, kmsg.ElectLeadersResponseTopic{Topic: topic})
	}
	t := &resp.Topics[i]
	if add {
		t.Partitions = append(t.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: partition})
		return &t.Partitions[len(t.Partitions)-1]
	}
	if j := slices.IndexFunc(t.Partitions, func(p kmsg.ElectLeadersResponseTopicPartition) bool { return p.Partition == partition }); j >= 0 {
		return &t.Partitions[j]
	}
	return nil
}
