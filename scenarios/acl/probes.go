package acl

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/record"
)

// noError is the error code of a successful response.
const noError = 0

// codeName returns the name and the number of an error code, such as "TOPIC_AUTHORIZATION_FAILED (29)".
func codeName(code int16) string {
	if code == noError {
		return "NONE (0)"
	}
	if known := kerr.TypedErrorForCode(code); known.Code == code {
		return fmt.Sprintf("%s (%d)", known.Message, code)
	}
	return fmt.Sprintf("unknown error (%d)", code)
}

// isDenied reports whether code is one of Kafka's authorization errors.
func isDenied(code int16) bool {
	return slices.Contains([]int16{
		kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code,
		kerr.TransactionalIDAuthorizationFailed.Code,
	}, code)
}

// A probe is a request that needs a permission, together with a function that extracts the relevant error code from the
// response.
type probe struct {
	name      string // the request and its resource, such as "Fetch for topic orders"
	request   kmsg.Request
	errorCode func(kmsg.Response) int16
}

// newProbe returns a probe whose error code is extracted from the concrete type of the response.
func newProbe[R kmsg.Response](name string, req kmsg.Request, extractCode func(R) int16) probe {
	return probe{name, req, func(resp kmsg.Response) int16 {
		return extractCode(resp.(R))
	}}
}

// firstErrorCode returns the first code that is not 0, or 0 if there is none.
func firstErrorCode(codes ...int16) int16 {
	for _, c := range codes {
		if c != 0 {
			return c
		}
	}
	return 0
}

// produceProbe returns a probe that produces one record to partition 0. The request needs WRITE on the topic.
func produceProbe(topic string) probe {
	req := kmsg.NewPtrProduceRequest()
	req.Version = 9
	req.Acks = 1
	req.TimeoutMillis = 30_000
	t := kmsg.NewProduceRequestTopic()
	t.Topic = topic
	partition := kmsg.NewProduceRequestTopicPartition()
	partition.Records = record.Batch([]byte("x"))
	t.Partitions = append(t.Partitions, partition)
	req.Topics = append(req.Topics, t)
	return newProbe("Produce for topic "+topic, req, func(r *kmsg.ProduceResponse) int16 {
		return r.Topics[0].Partitions[0].ErrorCode
	})
}

// fetchProbe returns a probe that fetches from the start of partition 0. The request needs READ on the topic.
func fetchProbe(topic string) probe {
	return newProbe("Fetch for topic "+topic, fetchRequest(topic, 0), fetchErrorCode)
}

// fetchErrorCode returns the response's top-level error code or, if that is 0, the first error code of a partition.
func fetchErrorCode(r *kmsg.FetchResponse) int16 {
	code := r.ErrorCode
	for _, t := range r.Topics {
		for i := range t.Partitions {
			code = firstErrorCode(code, t.Partitions[i].ErrorCode)
		}
	}
	return code
}

// fetchRequest returns a Fetch from the start of partition 0, without a fetch session. If the partition is empty, the
// broker waits up to maxWait for a record.
func fetchRequest(topic string, maxWait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 11
	req.ReplicaID = -1 // a consumer, not a follower
	req.MaxWaitMillis = int32(maxWait.Milliseconds())
	req.MaxBytes = 1 << 20
	req.MinBytes = 1
	req.SessionEpoch = -1 // no fetch session
	t := kmsg.NewFetchRequestTopic()
	t.Topic = topic
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 20
	partition.CurrentLeaderEpoch = -1 // unknown
	t.Partitions = append(t.Partitions, partition)
	req.Topics = append(req.Topics, t)
	return req
}

// describeTopicProbe returns a probe that requests a topic's metadata without auto-creating the topic. The request
// needs DESCRIBE on the topic, which does not have to exist.
func describeTopicProbe(topic string) probe { return metadataProbe(topic, false) }

// metadataProbe returns a probe that requests a topic's metadata. If autoCreate is true, the request allows the broker
// to create a missing topic.
func metadataProbe(topic string, autoCreate bool) probe {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 9
	req.AllowAutoTopicCreation = autoCreate
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &topic
	req.Topics = append(req.Topics, t)
	name := "Metadata for topic " + topic
	if autoCreate {
		name += " with auto-creation"
	}
	return newProbe(name, req, func(r *kmsg.MetadataResponse) int16 {
		return r.Topics[0].ErrorCode
	})
}

// joinGroupProbe returns a probe that sends the first JoinGroup of the classic protocol, which does not yet make the
// client a member. The request needs READ on the group.
func joinGroupProbe(group string) probe {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version = 5
	req.Group = group
	req.SessionTimeoutMillis = 10_000
	req.RebalanceTimeoutMillis = 10_000
	req.ProtocolType = "consumer"
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name = "range"
	req.Protocols = append(req.Protocols, p)
	return newProbe("JoinGroup for group "+group, req, func(r *kmsg.JoinGroupResponse) int16 {
		return r.ErrorCode
	})
}

// describeGroupProbe returns a probe that describes a group. The request needs DESCRIBE on the group.
func describeGroupProbe(group string) probe {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Version = 4
	req.Groups = []string{group}
	return newProbe("DescribeGroups for group "+group, req, func(r *kmsg.DescribeGroupsResponse) int16 {
		return r.Groups[0].ErrorCode
	})
}

// idempotenceProbe returns a probe that requests a producer ID without a transactional ID. The request needs
// IDEMPOTENT_WRITE on the cluster, or WRITE on at least one topic.
func idempotenceProbe() probe {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version = 4
	req.ProducerID = -1 // The producer has no ID or epoch yet.
	req.ProducerEpoch = -1
	return newProbe("InitProducerId without a transactional ID", req, func(r *kmsg.InitProducerIDResponse) int16 {
		return r.ErrorCode
	})
}

// transactionProbe returns a probe that requests the producer ID of a transactional ID. The request needs WRITE on that
// transactional ID.
func transactionProbe(id string) probe {
	p := idempotenceProbe()
	p.name = "InitProducerId for transactional ID " + id
	req := p.request.(*kmsg.InitProducerIDRequest) // idempotenceProbe builds this type
	req.TransactionalID = &id
	req.TransactionTimeoutMillis = 10_000
	return p
}
