package fidelity

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kafkaState holds what a Kafka stores, one fact per key, without IDs, epochs or times.
type kafkaState map[string]string

// changesSince returns the facts that differ from an earlier state, with their new values.
func (s kafkaState) changesSince(earlier kafkaState) kafkaState {
	changes := kafkaState{}
	for key, value := range s {
		if old, existed := earlier[key]; !existed || old != value {
			changes[key] = value
		}
	}
	for key := range earlier {
		if _, exists := s[key]; !exists {
			changes[key] = "(removed)"
		}
	}
	return changes
}

// readState reads a Kafka's state directly, without the proxy's metadata topics. It also records the topic IDs.
func (p *brokerProcess) readState(t *testing.T) kafkaState {
	t.Helper()
	state := p.readFeatures(t)
	p.readTopics(t, state)
	p.readGroups(t, state)
	p.readDynamicConfigs(t, state)
	for _, txn := range p.listTransactions(t) {
		state["transaction "+txn.TransactionalID] = txn.TransactionState
	}
	return state
}

func (p *brokerProcess) listTransactions(t *testing.T, states ...string) []kmsg.ListTransactionsResponseTransactionState {
	t.Helper()
	req := &kmsg.ListTransactionsRequest{StateFilters: states}
	return p.requestAsRoot(t, req).(*kmsg.ListTransactionsResponse).TransactionStates
}

func (p *brokerProcess) readAPIVersions(t *testing.T) *kmsg.ApiVersionsResponse {
	t.Helper()
	req := &kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "fidelity", ClientSoftwareVersion: "1"}
	return p.requestAsRoot(t, req).(*kmsg.ApiVersionsResponse)
}

func (p *brokerProcess) readFeatures(t *testing.T) kafkaState {
	t.Helper()
	state := kafkaState{}
	for _, f := range p.readAPIVersions(t).FinalizedFeatures {
		state["feature "+f.Name] = strconv.Itoa(int(f.MaxVersionLevel))
	}
	return state
}

// isComparedResource reports whether a topic or another config resource is part of a [kafkaState].
func isComparedResource(name string) bool {
	return name != barrierTopic && !strings.HasPrefix(name, "__brokerlab_metadata")
}

func (p *brokerProcess) readTopics(t *testing.T, state kafkaState) {
	t.Helper()
	for _, topic := range p.requestAsRoot(t, &kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics {
		name := *topic.Topic
		if !isComparedResource(name) {
			continue
		}
		p.mu.Lock()
		p.topics[topic.TopicID] = name
		p.mu.Unlock()
		state["partitions of "+name] = strconv.Itoa(len(topic.Partitions))
		if topic.IsInternal {
			continue // its records have IDs and times
		}
		for partition := range int32(len(topic.Partitions)) {
			for _, r := range p.readCommittedRecords(t, name, partition) {
				key := fmt.Sprintf("record %d of %s-%d", r.Offset, name, partition)
				state[key] = fmt.Sprintf("%s=%s, compression %d, timestamp type %d",
					r.Key, r.Value, r.Attrs.CompressionType(), r.Attrs.TimestampType())
			}
		}
	}
}

func (p *brokerProcess) readCommittedRecords(t *testing.T, topic string, partition int32) []*kgo.Record {
	t.Helper()
	earliest := tableRequest{
		api:  "ListOffsets",
		body: fmt.Sprintf(`{"Topics":[{"Topic":%q,"Partitions":[{"Partition":%d,"Timestamp":-2}]}]}`, topic, partition),
	}
	listed := p.requestWhenReady(t, earliest.build(t, p, 7)).(*kmsg.ListOffsetsResponse)
	start := listed.Topics[0].Partitions[0].Offset

	req := p.fetchRequest(topic, 12, start)
	req.IsolationLevel = 1
	req.Topics[0].Partitions[0].Partition = partition
	resp := p.requestWhenReady(t, req).(*kmsg.FetchResponse)
	options := kgo.ProcessFetchPartitionOpts{Offset: start, IsolationLevel: kgo.ReadCommitted()}
	fetched, _ := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if fetched.Err != nil {
		t.Fatalf("Fetch of %s-%d: %v", topic, partition, fetched.Err)
	}
	return fetched.Records
}

func (p *brokerProcess) readGroups(t *testing.T, state kafkaState) {
	t.Helper()
	for _, group := range p.requestWhenReady(t, &kmsg.ListGroupsRequest{Version: 5}).(*kmsg.ListGroupsResponse).Groups {
		state["group "+group.Group] = group.GroupType + ", " + group.GroupState
		addOffset := func(topic string, partition int32, offset int64) {
			state[fmt.Sprintf("offset of %s in %s-%d", group.Group, topic, partition)] = strconv.FormatInt(offset, 10)
		}
		if group.GroupType == "share" {
			req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group.Group}}}
			req.Version = 1
			for _, topic := range p.requestWhenReady(t, req).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
				for _, partition := range topic.Partitions {
					addOffset(topic.Topic, partition.Partition, partition.StartOffset)
					// An acknowledgement shows in the lag before Kafka stores the new start offset.
					state[fmt.Sprintf("lag of %s in %s-%d", group.Group, topic.Topic, partition.Partition)] = strconv.FormatInt(partition.Lag, 10)
				}
			}
			continue
		}
		req := &kmsg.OffsetFetchRequest{Version: 7, Group: group.Group}
		for _, topic := range p.requestWhenReady(t, req).(*kmsg.OffsetFetchResponse).Topics {
			for _, partition := range topic.Partitions {
				addOffset(topic.Topic, partition.Partition, partition.Offset)
			}
		}
	}
}

// readDynamicConfigs adds the dynamic configs of every resource, and the level of one logger. Static configs do not
// change, and include each Kafka's ports and files.
func (p *brokerProcess) readDynamicConfigs(t *testing.T, state kafkaState) {
	t.Helper()
	req := &kmsg.DescribeConfigsRequest{Version: 4}
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}
	listed := p.requestAsRoot(t, &kmsg.ListConfigResourcesRequest{Version: 1}).(*kmsg.ListConfigResourcesResponse)
	for _, r := range listed.ConfigResources {
		resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceType(r.Type), ResourceName: r.Name}
		if resource.ResourceType == kmsg.ConfigResourceTypeBrokerLogger {
			resource.ConfigNames = []string{"kafka.authorizer.logger"} // the others appear as classes are loaded
		}
		if isComparedResource(r.Name) {
			req.Resources = append(req.Resources, resource)
		}
	}
	for _, r := range p.requestAsRoot(t, req).(*kmsg.DescribeConfigsResponse).Resources {
		for _, c := range r.Configs {
			if c.Source != kmsg.ConfigSourceDefaultConfig && c.Source != kmsg.ConfigSourceStaticBrokerConfig {
				state[fmt.Sprintf("%s of %v %q", c.Name, r.ResourceType, r.ResourceName)] = stringOrNull(c.Value)
			}
		}
	}
}
