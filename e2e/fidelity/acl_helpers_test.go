package fidelity

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// aclBrokers holds the brokerlab broker and the Kafka broker for the ACL cases. Each ACL case begins and ends without
// any ACLs, so other cases must not use these brokers.
var aclBrokers lazyPair

// aclPair returns the brokerlab broker and the Kafka broker for the ACL cases. If the machine has ::1, the brokers also
// have a plaintext listener V6 on that address.
func aclPair(t *testing.T) *brokerPair {
	t.Helper()
	if aclBrokers.properties == nil && hasIPv6() {
		aclBrokers.properties = []string{
			"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0,V6://[::1]:0",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,V6:PLAINTEXT",
		}
	}
	return aclBrokers.get(t)
}

// aclCreation is one ACL in a CreateAcls request.
type aclCreation = kmsg.CreateACLsRequestCreation

// parseACL parses an ACL such as "allow WRITE Topic one User:alice 10.0.0.0/8". A resource name that ends in ~ is a
// prefix. The last two words are optional, and default to the given principal and to any host.
func parseACL(t *testing.T, text, principal string) aclCreation {
	t.Helper()
	words := strings.Fields(text)
	if len(words) < 4 {
		t.Fatalf("rule %q", text)
	}
	acl := kmsg.NewCreateACLsRequestCreation()
	acl.PermissionType = map[string]kmsg.ACLPermissionType{"allow": kmsg.ACLPermissionTypeAllow, "deny": kmsg.ACLPermissionTypeDeny}[words[0]]
	if words[1] == "TWO_PHASE_COMMIT" {
		acl.Operation = 15 // kmsg has no constant for this operation
	} else if operation, err := kmsg.ParseACLOperation(words[1]); err == nil {
		acl.Operation = operation
	} else {
		t.Fatalf("rule %q: %v", text, err)
	}
	acl.ResourceType = map[string]kmsg.ACLResourceType{
		"Topic": kmsg.ACLResourceTypeTopic, "Group": kmsg.ACLResourceTypeGroup, "Cluster": kmsg.ACLResourceTypeCluster,
		"Txn": kmsg.ACLResourceTypeTransactionalId, "Token": kmsg.ACLResourceTypeDelegationToken, "User": kmsg.ACLResourceTypeUser,
	}[words[2]]
	acl.ResourceName, acl.ResourcePatternType = words[3], kmsg.ACLResourcePatternTypeLiteral
	if name, isPrefix := strings.CutSuffix(words[3], "~"); isPrefix {
		acl.ResourceName, acl.ResourcePatternType = name, kmsg.ACLResourcePatternTypePrefixed
	}
	acl.Principal, acl.Host = principal, "*"
	if len(words) > 4 {
		acl.Principal = words[4]
	}
	if len(words) > 5 {
		acl.Host = words[5]
	}
	if acl.PermissionType == 0 || acl.ResourceType == 0 {
		t.Fatalf("rule %q", text)
	}
	return acl
}

// createACLs sends CreateAcls as root in the given version, and returns one result per ACL.
func (p *brokerProcess) createACLs(t *testing.T, version int16, acls ...aclCreation) []kmsg.CreateACLsResponseResult {
	t.Helper()
	req := kmsg.NewPtrCreateACLsRequest()
	req.Version, req.Creations = version, acls
	results := p.requestAsRoot(t, req).(*kmsg.CreateACLsResponse).Results
	if len(results) != len(acls) {
		t.Fatalf("%s: %d results for %d rules", p.name, len(results), len(acls))
	}
	return results
}

// mustCreateACLs creates ACLs and waits until the broker applies them. It fails t if any is rejected.
func (p *brokerProcess) mustCreateACLs(t *testing.T, acls ...aclCreation) {
	t.Helper()
	const version, aclsPerRequest = 3, 5000
	for chunk := range slices.Chunk(acls, aclsPerRequest) {
		for i, result := range p.createACLs(t, version, chunk...) {
			if result.ErrorCode != 0 {
				t.Fatalf("%s: create %+v: error %d %s", p.name, chunk[i], result.ErrorCode, stringOrNull(result.ErrorMessage))
			}
		}
	}
	p.awaitACLChanges(t)
}

// describeACLs returns the ACLs that match a filter, as sorted lines. The filter matches all ACLs unless the narrow
// function changes it. If the broker responds with an error, the only line describes that error.
func (p *brokerProcess) describeACLs(t *testing.T, narrow func(*kmsg.DescribeACLsRequest)) []string {
	t.Helper()
	req := describeAllACLsRequest()
	narrow(req)
	resp := p.requestAsRoot(t, req).(*kmsg.DescribeACLsResponse)
	if resp.ErrorCode != 0 {
		return []string{fmt.Sprintf("error %d %s", resp.ErrorCode, stringOrNull(resp.ErrorMessage))}
	}
	lines := []string{}
	for i := range resp.Resources {
		for _, a := range resp.Resources[i].ACLs {
			r := &resp.Resources[i]
			lines = append(lines, fmt.Sprintf("%v %v %q %v %q %q %v", a.PermissionType, r.ResourceType, r.ResourceName, r.ResourcePatternType,
				a.Principal, a.Host, a.Operation))
		}
	}
	slices.Sort(lines)
	return lines
}

// markerACLCount gives each marker ACL of awaitACLChanges a unique principal.
var markerACLCount atomic.Int64

// awaitACLChanges waits until the broker has applied every ACL change that the controller has acknowledged. A Kafka
// broker applies changes in order, shortly after the controller responds. So it is enough to create and delete a marker
// ACL and to wait for both changes.
func (p *brokerProcess) awaitACLChanges(t *testing.T) {
	t.Helper()
	marker := parseACL(t, "allow DESCRIBE Token settled", fmt.Sprintf("User:settled-%d", markerACLCount.Add(1)))
	countMarkers := func() int {
		return len(p.describeACLs(t, func(req *kmsg.DescribeACLsRequest) { req.Principal = &marker.Principal }))
	}
	const version = 3
	p.createACLs(t, version, marker)
	kit.Eventually(t, "a rule is in force", func() bool { return countMarkers() == 1 })
	p.deleteACLs(t, func(filter *kmsg.DeleteACLsRequestFilter) { filter.Principal = &marker.Principal })
	kit.Eventually(t, "a rule is in force no more", func() bool { return countMarkers() == 0 })
}

// matchAllFilter returns a filter that matches every ACL.
func matchAllFilter() kmsg.DeleteACLsRequestFilter {
	filter := kmsg.NewDeleteACLsRequestFilter()
	filter.ResourceType = kmsg.ACLResourceTypeAny
	filter.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	filter.Operation = kmsg.ACLOperationAny
	filter.PermissionType = kmsg.ACLPermissionTypeAny
	return filter
}

// deleteACLs deletes the ACLs that match a filter. The filter matches all ACLs unless the narrow function changes it.
func (p *brokerProcess) deleteACLs(t *testing.T, narrow func(*kmsg.DeleteACLsRequestFilter)) {
	t.Helper()
	req := kmsg.NewPtrDeleteACLsRequest()
	req.Version = 3
	filter := matchAllFilter()
	narrow(&filter)
	req.Filters = append(req.Filters, filter)
	if code := p.requestAsRoot(t, req).(*kmsg.DeleteACLsResponse).Results[0].ErrorCode; code != 0 {
		t.Fatalf("%s: delete rules: error %d", p.name, code)
	}
}

// clearACLs deletes all ACLs and waits until the broker has applied the deletion.
func (p *brokerProcess) clearACLs(t *testing.T) {
	t.Helper()
	p.deleteACLs(t, func(*kmsg.DeleteACLsRequestFilter) {})
	p.awaitACLChanges(t)
}
