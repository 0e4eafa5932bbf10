package fidelity

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// wireTopics and wireGroups are resource names, many of which are prefixes of each other.
var (
	wireTopics = []string{"w", "wa", "wab", "wabc", "wabx", "wb", "wba", "w.b", "w-1", "w-12", "W", "wA", "wabcdefghijklmnop"}
	wireGroups = []string{"w", "wa", "wab", "wabc", "*wa", "*", "w b", "é", "w.b", "W", "hardcode"}
)

// randomLoopbackHost returns a random ACL host that may match a client on the loopback interface.
func randomLoopbackHost(r *rand.Rand) string {
	pick := func(from ...string) string { return from[r.IntN(len(from))] }
	switch r.IntN(5) {
	case 0:
		return "*"
	case 1:
		return pick("127.0.0.1", "127.0.0.9", "127.9.0.1", "0:0:0:0:0:0:0:1", "::1", "localhost")
	case 2:
		return pick("::/0", "::1/128", "::/127", "::2/127", "[::1]/8", "0:0:0:0:0:0:0:1/128", "::%1/64", "0.0.0.0/0", "::127.0.0.0/104")
	default:
		secondOctet := 9 * r.IntN(2) // 0 or 9, as in the clients' addresses
		lastOctet := r.IntN(12)
		prefixLengths := []int{0, 1, 7, 8, 9, 12, 13, 24, 28, 29, 30, 31, 32}
		return fmt.Sprintf("127.%d.0.%d/%d", secondOctet, lastOctet, prefixLengths[r.IntN(len(prefixLengths))])
	}
}

// randomWireACL returns a random ACL for the cluster, or for a literal name, a prefix or the wildcard of wireTopics or
// wireGroups.
func randomWireACL(r *rand.Rand, principal string) aclCreation {
	c := kmsg.NewCreateACLsRequestCreation()
	c.Principal = principal
	c.Host = randomLoopbackHost(r)
	c.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	c.PermissionType = kmsg.ACLPermissionTypeAllow
	switch r.IntN(5) {
	case 0:
		c.ResourceType, c.ResourceName = kmsg.ACLResourceTypeCluster, "kafka-cluster"
	case 1:
		c.ResourceType, c.ResourceName = kmsg.ACLResourceTypeGroup, wireGroups[r.IntN(len(wireGroups))]
	default:
		c.ResourceType, c.ResourceName = kmsg.ACLResourceTypeTopic, wireTopics[r.IntN(len(wireTopics))]
	}
	if c.ResourceType != kmsg.ACLResourceTypeCluster {
		switch r.IntN(4) {
		case 0:
			c.ResourceName = "*"
		case 1, 2:
			c.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
	}
	c.Operation = kmsg.ACLOperation(2 + r.IntN(11)) // from ALL to IDEMPOTENT_WRITE
	if r.IntN(5) == 0 {
		c.PermissionType = kmsg.ACLPermissionTypeDeny
	}
	return c
}

// Each bit of an authorized operations field is an authorizer decision. So one response checks hundreds of decisions
// for a real client address.
func TestAuthorizedOperationsFromRealAddressesMatchKafka(t *testing.T) {
	compareAuthorizedOperations(t, aclPair(t), "authorize/operations", 430)
}

// With allow.everyone.if.no.acl.found, a resource without ACLs is open to everyone. As soon as the resource has an ACL,
// for any principal, the setting no longer applies to the resource.
func TestAllowEveryoneIfNoACLFoundMatchesKafka(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	compareAuthorizedOperations(t, newPair(t, "allow.everyone.if.no.acl.found=true"), "authorize/everyone", 431)
}

// compareAuthorizedOperations creates random ACLs and compares the operations that each user may perform from several
// addresses.
func compareAuthorizedOperations(t *testing.T, b *brokerPair, name string, seed uint64) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 1276))
	const firstUser, userCount = 900, 30
	acls := []aclCreation{parseACL(t, "allow DESCRIBE Topic w~", "User:*"), parseACL(t, "allow DESCRIBE Group *", "User:*")}
	principals := []string{"ANONYMOUS"}
	for i := range userCount {
		principals = append(principals, fmt.Sprintf("u%d", firstUser+i))
	}
	for _, user := range principals {
		for range []int{1, 4, 15, 50}[r.IntN(4)] {
			acls = append(acls, randomWireACL(r, "User:"+user))
		}
	}
	for range 6 {
		acls = append(acls, randomWireACL(r, "User:*"))
	}
	b.prepare(t, func(p *brokerProcess) {
		p.mustCreateACLs(t, acls...)
		p.createTopics(t, 2, wireTopics...)
		p.awaitCoordinators(t)
	})
	b.compare(t, name, func(t *testing.T, p *brokerProcess) any {
		observed := map[string]any{}
		for i, user := range principals {
			for _, from := range []string{"127.0.0.1", "127.0.0.9", "127.9.0.1", "::1"} {
				listener := "SASL_PLAINTEXT"
				switch {
				case from == "::1" && user == "ANONYMOUS" && p.ports["V6"] != 0:
					listener = "V6"
				case from == "::1":
					continue
				case user == "ANONYMOUS":
					listener = "PLAINTEXT"
				}
				c := p.dial(t, listener, dialOptions{sourceIP: from, user: user})
				observed[user+" from "+from] = queryAuthorizedOperations(t, c, i)
				c.close()
			}
		}
		return observed
	})
	b.prepare(t, func(p *brokerProcess) { p.clearACLs(t) })
}

// queryAuthorizedOperations returns views of the responses that list the operations that c may perform on each topic,
// each group and the cluster. index selects the request versions.
func queryAuthorizedOperations(t *testing.T, c *conn, index int) map[string]any {
	t.Helper()
	observed := map[string]any{}
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = int16(8 + index%6)
	metadata.IncludeTopicAuthorizedOperations = true
	metadata.IncludeClusterAuthorizedOperations = true
	describe := kmsg.NewPtrDescribeTopicPartitionsRequest()
	describe.ResponsePartitionLimit = 1000
	for _, name := range append([]string{"nosuch"}, wireTopics...) {
		metadataTopic, describeTopic := kmsg.NewMetadataRequestTopic(), kmsg.NewDescribeTopicPartitionsRequestTopic()
		metadataTopic.Topic, describeTopic.Topic = &name, name
		metadata.Topics, describe.Topics = append(metadata.Topics, metadataTopic), append(describe.Topics, describeTopic)
	}
	observed["metadata"] = sortAllLists(c.broker.view(c.mustExchange(t, metadata)))
	observed["partitions"] = sortAllLists(c.broker.view(c.mustExchange(t, describe)))
	groups := kmsg.NewPtrDescribeGroupsRequest()
	groups.Version = int16(3 + index%3)
	groups.Groups = wireGroups
	groups.IncludeAuthorizedOperations = true
	observed["groups"] = sortAllLists(c.broker.view(c.mustExchange(t, groups)))
	cluster := kmsg.NewPtrDescribeClusterRequest()
	cluster.Version, cluster.IncludeClusterAuthorizedOperations = int16(index%3), true
	observed["cluster"] = c.broker.view(c.mustExchange(t, cluster))
	return observed
}

// An idempotent producer needs WRITE on at least one topic. Kafka checks that in authorizeByResourceType.
func TestIdempotentProducersAreAuthorizedLikeKafka(t *testing.T) {
	b := aclPair(t)
	r := rand.New(rand.NewPCG(679, 1276))
	const users = 400
	var acls []aclCreation
	for i := range users {
		principal := fmt.Sprintf("User:u%d", i)
		for range 1 + r.IntN(5) {
			acl := randomWireACL(r, principal)
			acl.ResourceType = kmsg.ACLResourceTypeTopic
			acl.Operation = []kmsg.ACLOperation{2, 3, 4, 4, 4}[r.IntN(5)] // ALL, READ or, most often, WRITE
			if acl.ResourceName == "kafka-cluster" {
				acl.ResourceName = []string{"hardcode", "hard", "w"}[r.IntN(3)]
			}
			acl.PermissionType = kmsg.ACLPermissionTypeAllow
			if r.IntN(2) == 0 {
				acl.PermissionType = kmsg.ACLPermissionTypeDeny
			}
			acls = append(acls, acl)
		}
	}
	b.prepare(t, func(p *brokerProcess) {
		p.mustCreateACLs(t, acls...)
		kit.Eventually(t, "there are ids for producers", func() bool {
			return initIdempotentProducer(t, p.dial(t, "SASL_PLAINTEXT", dialOptions{}), 5).ErrorCode == 0
		})
	})
	b.compare(t, "authorize/any-topic", func(t *testing.T, p *brokerProcess) any {
		observed := map[string]any{}
		for i := range users {
			user := fmt.Sprintf("u%d", i)
			for _, from := range []string{"127.0.0.1", "127.9.0.1"} {
				c := p.dial(t, "SASL_PLAINTEXT", dialOptions{sourceIP: from, user: user})
				observed[user+" from "+from] = p.view(initIdempotentProducer(t, c, int16(i%6)), "ProducerID")
				c.close()
			}
		}
		return observed
	})
	b.prepare(t, func(p *brokerProcess) { p.clearACLs(t) })
}

// initIdempotentProducer sends InitProducerId without a transactional ID and returns the response.
func initIdempotentProducer(t *testing.T, c *conn, version int16) *kmsg.InitProducerIDResponse {
	t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version = version
	req.TransactionTimeoutMillis = 60_000
	req.ProducerID = -1
	req.ProducerEpoch = -1
	return c.mustExchange(t, req).(*kmsg.InitProducerIDResponse)
}

// hasIPv6 reports whether the machine has the address ::1.
func hasIPv6() bool {
	l, err := net.Listen("tcp", "[::1]:0")
	return err == nil && l.Close() == nil
}
