package acl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/record"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// noError is the error code of a successful response.
const noError = 0

// The client subnets of most specs. They are wider than the ranges in the ACLs, so that clients can also connect from
// outside those.
const (
	net4 = "10.1.0.0/16"
	net6 = "fd00:1::/64"
)

// isDenied reports whether code is one of Kafka's authorization errors.
func isDenied(code int16) bool {
	return slices.Contains([]int16{
		kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code, kerr.TransactionalIDAuthorizationFailed.Code,
	}, code)
}

// A probe is a request that needs a permission, and a function that extracts the relevant error code from its response.
type probe struct {
	request   kmsg.Request
	errorCode func(kmsg.Response) int16
}

// typedCode adapts a function on a concrete response type to the signature of probe.errorCode.
func typedCode[R kmsg.Response](code func(R) int16) func(kmsg.Response) int16 {
	return func(resp kmsg.Response) int16 { return code(resp.(R)) } //nolint:forcetypeassert // the response type matches the request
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

// produceProbe produces one record. It needs WRITE on the topic.
func produceProbe(topic string) probe {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 9, 1, 30_000
	t := kmsg.NewProduceRequestTopic()
	t.Topic = topic
	partition := kmsg.NewProduceRequestTopicPartition()
	partition.Records = record.Batch([]byte("x"))
	t.Partitions = append(t.Partitions, partition)
	req.Topics = append(req.Topics, t)
	return probe{req, typedCode(func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })}
}

// fetchProbe fetches from the start of partition 0. It needs READ on the topic.
func fetchProbe(topic string) probe {
	return probe{fetchRequest(topic, 0), typedCode(fetchErrorCode)}
}

func fetchErrorCode(r *kmsg.FetchResponse) int16 {
	code := r.ErrorCode
	for _, t := range r.Topics {
		for i := range t.Partitions {
			code = firstErrorCode(code, t.Partitions[i].ErrorCode)
		}
	}
	return code
}

// fetchRequest returns a Fetch from the start of partition 0. The broker waits up to wait for the first byte.
func fetchRequest(topic string, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MaxWaitMillis, req.MaxBytes = 11, -1, int32(wait.Milliseconds()), 1<<20
	req.MinBytes, req.SessionEpoch = 1, -1
	t := kmsg.NewFetchRequestTopic()
	t.Topic = topic
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes, partition.CurrentLeaderEpoch = 1<<20, -1
	t.Partitions = append(t.Partitions, partition)
	req.Topics = append(req.Topics, t)
	return req
}

// describeTopicProbe requests a topic's metadata without auto-creating it. It needs DESCRIBE on the topic, which does
// not have to exist.
func describeTopicProbe(topic string) probe { return metadataProbe(topic, false) }

// metadataProbe requests a topic's metadata. create allows the broker to auto-create the topic.
func metadataProbe(topic string, create bool) probe {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.AllowAutoTopicCreation = 9, create
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &topic
	req.Topics = append(req.Topics, t)
	return probe{req, typedCode(func(r *kmsg.MetadataResponse) int16 { return r.Topics[0].ErrorCode })}
}

// joinGroupProbe sends the first JoinGroup of the classic protocol, which does not yet make the client a member. It
// needs READ on the group.
func joinGroupProbe(group string) probe {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version, req.Group, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 5, group, 10_000, 10_000
	req.ProtocolType = "consumer"
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name = "range"
	req.Protocols = append(req.Protocols, p)
	return probe{req, typedCode(func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })}
}

// describeGroupProbe describes a group. It needs DESCRIBE on the group.
func describeGroupProbe(group string) probe {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Version, req.Groups = 4, []string{group}
	return probe{req, typedCode(func(r *kmsg.DescribeGroupsResponse) int16 { return r.Groups[0].ErrorCode })}
}

// idempotenceProbe requests a producer ID without a transactional ID. It needs IDEMPOTENT_WRITE on the cluster, or
// WRITE on any topic.
func idempotenceProbe() probe {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.ProducerID, req.ProducerEpoch = 4, -1, -1
	return probe{req, typedCode(func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })}
}

// transactionProbe requests the producer ID of a transactional ID. It needs WRITE on that transactional ID.
func transactionProbe(id string) probe {
	p := idempotenceProbe()
	req := p.request.(*kmsg.InitProducerIDRequest) //nolint:forcetypeassert // idempotenceProbe builds this type
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 10_000
	return p
}

// userClients holds one user's open connections, one from each address.
type userClients struct {
	stage     *stage.Stage
	fleet     *fleet.Fleet
	addresses []string // indexed by the client's ID in the fleet
}

// connectFrom connects user to the SASL_PLAINTEXT listener, once from each of the given addresses of a subnet.
func connectFrom(ctx context.Context, s *stage.Stage, subnet, user string, addresses ...string) *userClients {
	GinkgoHelper()
	g := s.Group(subnet, "SASL_PLAINTEXT", user, len(addresses))
	g.Source, g.From = s.Network(subnet).These(addresses...), nil
	return connect(ctx, s, g)
}

// connectFromRange is like connectFrom for the first count addresses of a CIDR range within the subnet.
func connectFromRange(ctx context.Context, s *stage.Stage, subnet, prefix, user string, count int) *userClients {
	GinkgoHelper()
	g := s.Group(subnet, "SASL_PLAINTEXT", user, count)
	g.Source, g.From = s.Network(subnet).Every(prefix), nil
	return connect(ctx, s, g)
}

// connect connects the clients of g, and fails the spec unless all of them are up.
func connect(ctx context.Context, s *stage.Stage, g fleet.Group) *userClients {
	GinkgoHelper()
	connections := s.Fleet(ctx, g)
	stage.AllUp(connections)
	clients := &userClients{stage: s, fleet: connections}
	records := connections.Records()
	for i := range records {
		clients.addresses = append(clients.addresses, records[i].Local.Addr().String())
	}
	return clients
}

// errorCodes sends the probe from every address and returns the error codes by address. It retries while a coordinator
// is not ready.
func (c *userClients) errorCodes(ctx context.Context, p probe) map[string]int16 {
	GinkgoHelper()
	codes := map[string]int16{}
	for id, address := range c.addresses {
		send := func() int16 {
			resp, err := c.fleet.Call(ctx, id, p.request)
			Expect(err).NotTo(HaveOccurred(), "from %s", address)
			return p.errorCode(resp)
		}
		if codes[address] = send(); isCoordinatorPending(codes[address]) {
			c.stage.Coordinators(ctx)
			Eventually(func() int16 {
				codes[address] = send()
				return codes[address]
			}).WithContext(ctx).WithTimeout(30*time.Second).ShouldNot(Satisfy(isCoordinatorPending), "from %s", address)
		}
	}
	return codes
}

// isCoordinatorPending reports whether code means that a group or transaction coordinator is not ready yet. Such a code
// reveals nothing about permissions.
func isCoordinatorPending(code int16) bool {
	return slices.Contains([]int16{kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code}, code)
}

// allowedAddresses sends the probe from every address and returns, in order, those that get no authorization error.
func (c *userClients) allowedAddresses(ctx context.Context, p probe) []string {
	GinkgoHelper()
	codes := c.errorCodes(ctx, p)
	allowed := []string{}
	for _, address := range c.addresses {
		if !isDenied(codes[address]) {
			allowed = append(allowed, address)
		}
	}
	return allowed
}

// decisionTable collects expected and actual authorization decisions for a table in the report.
type decisionTable struct{ rows [][]string }

// check sends the probe from every address, adds a row to the table, and fails the spec unless exactly the addresses in
// want are allowed.
func (table *decisionTable) check(ctx context.Context, description string, clients *userClients, p probe, want ...string) {
	GinkgoHelper()
	got := clients.allowedAddresses(ctx, p)
	table.rows = append(table.rows, []string{description, strings.Join(clients.addresses, " "), strings.Join(want, " "), strings.Join(got, " ")})
	Expect(got).To(ConsistOf(asAny(want)...), "%s: the allowed addresses among %v", description, clients.addresses)
}

// attach adds the table to the report.
func (table *decisionTable) attach() {
	report.Attach(report.Table{Name: "decisions", Columns: []string{"ACLs and request", "sent from", "expected to be allowed", "allowed by the broker"}, Rows: table.rows})
}

func asAny(texts []string) []any {
	all := make([]any, len(texts))
	for i := range texts {
		all[i] = texts[i]
	}
	return all
}

// reportDecisionCount adds the number of authorization decisions that a spec checked to the report.
func reportDecisionCount(n int, note string) {
	report.Attach(report.Figure{Name: "decisions", Value: float64(n), Note: note})
}

// numberedAddresses returns prefix followed by each number from first to last, printed with format.
func numberedAddresses(prefix, format string, first, last int) []string {
	var all []string
	for i := first; i <= last; i++ {
		all = append(all, prefix+fmt.Sprintf(format, i))
	}
	return all
}
