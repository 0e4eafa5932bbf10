package reproduce

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/record"
)

// probe is a request that needs the permission under test, so that its response shows the decision on that permission.
type probe struct {
	name      string // the API's name, such as Fetch
	request   kmsg.Request
	errorCode func(kmsg.Response) int16
}

// newProbe returns a probe that reads its error code from a response of type R.
func newProbe[R kmsg.Response](name string, request kmsg.Request, code func(R) int16) *probe {
	return &probe{name, request, func(resp kmsg.Response) int16 {
		if typed, ok := resp.(R); ok {
			return code(typed)
		}
		return kerr.UnknownServerError.Code
	}}
}

// decision reads the authorizer's decision from a response. Only an error that Kafka returns after authorization counts
// as allowed: any other, such as a timeout, shows no decision.
func (p *probe) decision(resp kmsg.Response) (allowed bool, err error) {
	code := p.errorCode(resp)
	got := kerr.TypedErrorForCode(code)
	switch {
	case slices.Contains([]*kerr.Error{
		kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed,
	}, got):
		return false, nil
	case code == 0, slices.Contains(errorsAfterAuthorization(kmsg.Key(p.request.Key())), got):
		return true, nil
	}
	return false, fmt.Errorf("%s: the response is %s (%d), which shows no decision", p.name, got.Message, code)
}

// errorsAfterAuthorization returns the errors that a probe can get only after it has been authorized.
func errorsAfterAuthorization(key kmsg.Key) []*kerr.Error {
	coordinator := []*kerr.Error{kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator}
	switch key { //nolint:exhaustive // probes use no other APIs
	case kmsg.Produce, kmsg.Fetch, kmsg.DeleteRecords, kmsg.Metadata:
		return []*kerr.Error{
			kerr.UnknownTopicOrPartition, kerr.NotLeaderForPartition, kerr.LeaderNotAvailable,
			kerr.InvalidTopicException,
			kerr.OffsetOutOfRange, kerr.PolicyViolation, kerr.InvalidRecord,
		}
	case kmsg.CreateTopics:
		return []*kerr.Error{
			kerr.TopicAlreadyExists, kerr.InvalidTopicException, kerr.InvalidReplicationFactor, kerr.PolicyViolation,
		}
	case kmsg.CreatePartitions:
		return []*kerr.Error{kerr.UnknownTopicOrPartition, kerr.InvalidPartitions, kerr.PolicyViolation}
	case kmsg.DescribeConfigs, kmsg.IncrementalAlterConfigs:
		return []*kerr.Error{kerr.UnknownTopicOrPartition, kerr.InvalidTopicException, kerr.PolicyViolation}
	case kmsg.JoinGroup:
		return append(coordinator, kerr.MemberIDRequired, kerr.InconsistentGroupProtocol, kerr.InvalidSessionTimeout,
			kerr.GroupMaxSizeReached)
	case kmsg.DescribeGroups, kmsg.DeleteGroups:
		return append(coordinator, kerr.GroupIDNotFound, kerr.NonEmptyGroup)
	case kmsg.InitProducerID, kmsg.DescribeTransactions:
		return append(coordinator, kerr.TransactionalIDNotFound, kerr.ConcurrentTransactions,
			kerr.InvalidTransactionTimeout)
	case kmsg.CreateACLs:
		return []*kerr.Error{kerr.InvalidRequest, kerr.SecurityDisabled}
	case kmsg.DescribeACLs:
		return []*kerr.Error{kerr.SecurityDisabled}
	}
	return nil
}

// maxVersions caps the request versions, so that requests identify topics by name and not by ID, and work with every
// Kafka from 2.8 on.
func maxVersions() *kversion.Versions {
	v := kversion.Stable()
	for key, version := range map[kmsg.Key]int16{
		kmsg.Produce: 9, kmsg.Fetch: 12, kmsg.Metadata: 9, kmsg.JoinGroup: 7, kmsg.FindCoordinator: 3,
		kmsg.InitProducerID:     4,
		kmsg.AddPartitionsToTxn: 5, kmsg.DescribeGroups: 5, kmsg.CreateTopics: 7, kmsg.DescribeCluster: 1,
	} {
		v.SetMaxKeyVersion(int16(key), version)
	}
	return v
}

// hasProbe reports whether there is a request that shows the decision on q.
func hasProbe(q acl.Query) bool {
	// Kafka rejects the creation of its metadata topic before it checks ACLs.
	return slices.Contains(observableOperations(q.Type), q.Operation) &&
		(q.Operation != acl.Create || q.Name != "__cluster_metadata")
}

// probeFor returns the probe for an operation on a resource, or nil if no request shows that operation. A probe changes
// as little as possible, but is safe outside a lab only if [isReadOnly] is true for its operation.
func probeFor(t acl.ResourceType, name string, op acl.Operation, brokerID int32) *probe {
	switch t { //nolint:exhaustive // other resource types have no probe
	case acl.Topic:
		return topicProbe(name, op)
	case acl.Group:
		return groupProbe(name, op)
	case acl.Cluster:
		return clusterProbe(op, brokerID)
	case acl.TransactionalID:
		return transactionalProbe(name, op)
	}
	return nil
}

// topicProbe returns the probe for an operation on a topic, or nil if there is none.
func topicProbe(name string, op acl.Operation) *probe {
	switch op { //nolint:exhaustive // other operations do not apply to a topic
	case acl.Read:
		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID = -1 // a consumer, not a follower
		req.MaxBytes = 1
		req.SessionEpoch = -1 // no fetch session
		topic := kmsg.NewFetchRequestTopic()
		partition := kmsg.NewFetchRequestTopicPartition()
		topic.Topic = name
		partition.PartitionMaxBytes = 1
		partition.CurrentLeaderEpoch = -1 // the broker skips the epoch check
		topic.Partitions = append(topic.Partitions, partition)
		req.Topics = append(req.Topics, topic)
		return newProbe("Fetch", req, func(r *kmsg.FetchResponse) int16 {
			if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
				return r.Topics[0].Partitions[0].ErrorCode
			}
			return r.ErrorCode
		})
	case acl.Write:
		req := kmsg.NewPtrProduceRequest()
		req.Acks = 1
		req.TimeoutMillis = 10_000
		topic := kmsg.NewProduceRequestTopic()
		partition := kmsg.NewProduceRequestTopicPartition()
		topic.Topic = name
		partition.Records = record.Batch([]byte("brokerlab check"))
		topic.Partitions = append(topic.Partitions, partition)
		req.Topics = append(req.Topics, topic)
		return newProbe("Produce", req, func(r *kmsg.ProduceResponse) int16 {
			if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
				return r.Topics[0].Partitions[0].ErrorCode
			}
			return kerr.UnknownServerError.Code
		})
	case acl.Create:
		return createTopicProbe(name)
	case acl.Delete:
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.TimeoutMillis = 10_000
		topic := kmsg.NewDeleteRecordsRequestTopic()
		partition := kmsg.NewDeleteRecordsRequestTopicPartition()
		topic.Topic = name // the offset stays 0, so no record is deleted
		topic.Partitions = append(topic.Partitions, partition)
		req.Topics = append(req.Topics, topic)
		return newProbe("DeleteRecords", req, func(r *kmsg.DeleteRecordsResponse) int16 {
			if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
				return r.Topics[0].Partitions[0].ErrorCode
			}
			return kerr.UnknownServerError.Code
		})
	case acl.Alter:
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.TimeoutMillis = 10_000
		req.ValidateOnly = true
		topic := kmsg.NewCreatePartitionsRequestTopic()
		topic.Topic = name
		topic.Count = 2
		req.Topics = append(req.Topics, topic)
		return newProbe("CreatePartitions", req, func(r *kmsg.CreatePartitionsResponse) int16 {
			if len(r.Topics) == 1 {
				return r.Topics[0].ErrorCode
			}
			return kerr.UnknownServerError.Code
		})
	case acl.Describe:
		return newProbe("Metadata", metadataRequest(name), func(r *kmsg.MetadataResponse) int16 {
			if len(r.Topics) == 1 {
				return r.Topics[0].ErrorCode
			}
			return kerr.UnknownServerError.Code
		})
	case acl.DescribeConfigs:
		return describeConfigsProbe(kmsg.ConfigResourceTypeTopic, name)
	case acl.AlterConfigs:
		return alterConfigsProbe(kmsg.ConfigResourceTypeTopic, name, "retention.ms")
	}
	return nil
}

// createTopicProbe returns a CreateTopics probe that only validates, and so does not create the topic. It needs CREATE
// on the topic or on the cluster.
func createTopicProbe(name string) *probe {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 10_000
	req.ValidateOnly = true
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = 1
	topic.ReplicationFactor = 1
	req.Topics = append(req.Topics, topic)
	return newProbe("CreateTopics", req, func(r *kmsg.CreateTopicsResponse) int16 {
		if len(r.Topics) == 1 {
			return r.Topics[0].ErrorCode
		}
		return kerr.UnknownServerError.Code
	})
}

// metadataRequest builds a request for one topic and the client's authorized operations on it.
func metadataRequest(name string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = true
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	req.Topics = append(req.Topics, topic)
	return req
}

func describeConfigsProbe(kind kmsg.ConfigResourceType, name string) *probe {
	req := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType = kind
	resource.ResourceName = name
	req.Resources = append(req.Resources, resource)
	return newProbe("DescribeConfigs", req, func(r *kmsg.DescribeConfigsResponse) int16 {
		if len(r.Resources) == 1 {
			return r.Resources[0].ErrorCode
		}
		return kerr.UnknownServerError.Code
	})
}

// alterConfigsProbe returns a probe that validates the deletion of a config key, and so changes nothing.
func alterConfigsProbe(kind kmsg.ConfigResourceType, name, key string) *probe {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = true
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType = kind
	resource.ResourceName = name
	config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	config.Name = key
	config.Op = kmsg.IncrementalAlterConfigOpDelete
	resource.Configs = append(resource.Configs, config)
	req.Resources = append(req.Resources, resource)
	return newProbe("IncrementalAlterConfigs", req, func(r *kmsg.IncrementalAlterConfigsResponse) int16 {
		if len(r.Resources) == 1 {
			return r.Resources[0].ErrorCode
		}
		return kerr.UnknownServerError.Code
	})
}

// groupProbe returns the probe for an operation on a consumer group, or nil if there is none.
func groupProbe(name string, op acl.Operation) *probe {
	switch op { //nolint:exhaustive // other operations do not apply to a group
	// the broker only assigns a member ID to a JoinGroup without one, so the client does not join the group
	case acl.Read:
		req := kmsg.NewPtrJoinGroupRequest()
		req.Group = name
		req.SessionTimeoutMillis = 10_000
		req.RebalanceTimeoutMillis = 10_000
		req.ProtocolType = "consumer"
		protocol := kmsg.NewJoinGroupRequestProtocol()
		protocol.Name = "range"
		req.Protocols = append(req.Protocols, protocol)
		return newProbe("JoinGroup", req, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	case acl.Describe:
		return newProbe("DescribeGroups", describeGroupRequest(name), func(r *kmsg.DescribeGroupsResponse) int16 {
			if len(r.Groups) == 1 {
				return r.Groups[0].ErrorCode
			}
			return kerr.UnknownServerError.Code
		})
	case acl.Delete:
		req := kmsg.NewPtrDeleteGroupsRequest()
		req.Groups = []string{name}
		return newProbe("DeleteGroups", req, func(r *kmsg.DeleteGroupsResponse) int16 {
			if len(r.Groups) == 1 {
				return r.Groups[0].ErrorCode
			}
			return kerr.UnknownServerError.Code
		})
	case acl.DescribeConfigs:
		return describeConfigsProbe(groupConfigResource, name)
	case acl.AlterConfigs:
		return alterConfigsProbe(groupConfigResource, name, "consumer.session.timeout.ms")
	}
	return nil
}

// groupConfigResource is the resource type of a group in DescribeConfigs and IncrementalAlterConfigs.
const groupConfigResource kmsg.ConfigResourceType = 32

func describeGroupRequest(name string) *kmsg.DescribeGroupsRequest {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{name}
	req.IncludeAuthorizedOperations = true
	return req
}

// clusterProbe returns the probe for an operation on the cluster, or nil if there is none.
func clusterProbe(op acl.Operation, brokerID int32) *probe {
	brokerResourceName := strconv.Itoa(int(brokerID))
	switch op { //nolint:exhaustive // other operations on the cluster have no probe
	case acl.Create:
		return createTopicProbe(probeTopic)
	case acl.Alter: // the ACL to create has no resource name, so the broker rejects it after authorization
		req := kmsg.NewPtrCreateACLsRequest()
		creation := kmsg.NewCreateACLsRequestCreation()
		creation.ResourceType = kmsg.ACLResourceTypeTopic
		creation.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
		creation.Principal = "User:nobody"
		creation.Host = "*"
		creation.Operation = kmsg.ACLOperationRead
		creation.PermissionType = kmsg.ACLPermissionTypeAllow
		req.Creations = append(req.Creations, creation)
		return newProbe("CreateAcls", req, func(r *kmsg.CreateACLsResponse) int16 {
			if len(r.Results) == 1 {
				return r.Results[0].ErrorCode
			}
			return kerr.UnknownServerError.Code
		})
	case acl.Describe:
		req := kmsg.NewPtrDescribeACLsRequest()
		name := probeTopic
		req.ResourceType = kmsg.ACLResourceTypeTopic
		req.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
		req.ResourceName = &name
		req.Operation = kmsg.ACLOperationAny
		req.PermissionType = kmsg.ACLPermissionTypeAny
		return newProbe("DescribeAcls", req, func(r *kmsg.DescribeACLsResponse) int16 { return r.ErrorCode })
	case acl.ClusterAction: // send a Fetch as a follower replica, for a topic that does not exist
		fetch := topicProbe(probeTopic, acl.Read)
		if req, ok := fetch.request.(*kmsg.FetchRequest); ok {
			req.ReplicaID = brokerID + 1 // any broker other than the one that is checked
		}
		return fetch
	case acl.DescribeConfigs:
		return describeConfigsProbe(kmsg.ConfigResourceTypeBroker, brokerResourceName)
	case acl.AlterConfigs:
		return alterConfigsProbe(kmsg.ConfigResourceTypeBroker, brokerResourceName, "max.connections")
	case acl.IdempotentWrite:
		req := kmsg.NewPtrInitProducerIDRequest()
		req.ProducerID, req.ProducerEpoch = -1, -1 // a new producer
		return newProbe("InitProducerId", req, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	}
	return nil
}

// probeTopic is the name of a topic that is assumed not to exist.
const probeTopic = "brokerlab-check-of-the-cluster"

// transactionalProbe returns the probe for an operation on a transactional ID, or nil if there is none.
func transactionalProbe(name string, op acl.Operation) *probe {
	switch op { //nolint:exhaustive // other operations on a transactional ID have no probe
	case acl.Write:
		req := kmsg.NewPtrInitProducerIDRequest()
		req.ProducerID = -1
		req.ProducerEpoch = -1
		req.TransactionalID = &name
		req.TransactionTimeoutMillis = 10_000
		return newProbe("InitProducerId", req, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	case acl.Describe:
		req := kmsg.NewPtrDescribeTransactionsRequest()
		req.TransactionalIDs = []string{name}
		return newProbe("DescribeTransactions", req, func(r *kmsg.DescribeTransactionsResponse) int16 {
			if len(r.TransactionStates) == 1 {
				return r.TransactionStates[0].ErrorCode
			}
			return kerr.UnknownServerError.Code
		})
	}
	return nil
}

// isReadOnly reports whether the probe of an operation changes nothing, so that it is safe on any cluster.
func isReadOnly(t acl.ResourceType, op acl.Operation) bool {
	switch t { //nolint:exhaustive // other resource types have no probe
	case acl.Topic, acl.Group, acl.Cluster:
		return op == acl.Describe || op == acl.DescribeConfigs
	case acl.TransactionalID:
		return op == acl.Describe
	}
	return false
}
