package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// allACLs returns the ACLs of a topic, or all ACLs if topic is empty, each as "resource principal host".
func (r *rawConn) allACLs(topic string) []string {
	r.t.Helper()
	req := kmsg.NewPtrDescribeACLsRequest()
	req.Version = 3
	req.ResourceType = kmsg.ACLResourceTypeAny
	req.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	req.Operation = kmsg.ACLOperationAny
	req.PermissionType = kmsg.ACLPermissionTypeAny
	if topic != "" {
		req.ResourceName = &topic
	}
	var acls []string
	resp := roundTrip[*kmsg.DescribeACLsResponse](r, req)
	if resp.ErrorCode != 0 {
		r.t.Fatalf("DescribeAcls: %d", resp.ErrorCode)
	}
	for _, resource := range resp.Resources {
		for _, a := range resource.ACLs {
			acls = append(acls, resource.ResourceName+" "+a.Principal+" "+a.Host)
		}
	}
	return acls
}

// manyACLs returns n ACLs for a topic, each with a different CIDR range.
func manyACLs(topic string, n int) []kmsg.CreateACLsRequestCreation {
	creations := make([]kmsg.CreateACLsRequestCreation, n)
	for i := range creations {
		creations[i] = aclCreation(func(c *kmsg.CreateACLsRequestCreation) {
			c.ResourceName, c.Host = topic, fmt.Sprintf("10.%d.%d.0/24", i/256, i%256)
		})
	}
	return creations
}

// As in Kafka 4.4.0, one ACL over the limit fails the whole request. ACLs that are invalid or exist already do not
// count.
func TestARequestCreatesAtMostTenThousandACLs(t *testing.T) {
	t.Parallel()
	root := login(t, brokerOrKafkaAddr(t), "root")
	const maxACLs = 10_000
	distinct := func(results []string) []string {
		slices.Sort(results)
		return slices.Compact(results)
	}
	expect := func(what string, results []string, want ...string) {
		t.Helper()
		if got := distinct(results); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", what, got, want)
		}
	}
	expect("one too many", root.createACLs(manyACLs("most", maxACLs+1)...), `44 "Unable to perform excessively large batch operation."`)
	if got := len(root.allACLs("most")); got != 0 {
		t.Errorf("%d rules are there, want none", got)
	}
	invalidACL := aclCreation(func(c *kmsg.CreateACLsRequestCreation) { c.Host = "bad/path" })
	invalidResult := `42 "Invalid CIDR notation 'bad/path': Could not parse [bad/path]"`
	excess := append([]kmsg.CreateACLsRequestCreation{invalidACL}, manyACLs("most", maxACLs+1)...)
	expect("one too many, and one refused", root.createACLs(excess...), `44 "Unable to perform excessively large batch operation."`)
	full := append([]kmsg.CreateACLsRequestCreation{invalidACL}, manyACLs("most", maxACLs)...)
	full = append(full, full[1]) // the same ACL twice
	expect("just as many, one refused and one twice", root.createACLs(full...), `0 ""`, invalidResult)
	if got := len(root.allACLs("most")); got != maxACLs {
		t.Errorf("%d rules are there, want %d", got, maxACLs)
	}
	expect("again, and one more", root.createACLs(manyACLs("most", maxACLs+1)...), `0 ""`)
	if got := len(root.allACLs("most")); got != maxACLs+1 {
		t.Errorf("%d rules are there, want %d", got, maxACLs+1)
	}

	remove := kmsg.NewPtrDeleteACLsRequest()
	remove.Version = 3
	matchAll := kmsg.NewDeleteACLsRequestFilter()
	matchAll.ResourceType = kmsg.ACLResourceTypeAny
	matchAll.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	matchAll.Operation = kmsg.ACLOperationAny
	matchAll.PermissionType = kmsg.ACLPermissionTypeAny
	matchAll.ResourceName = new("most")
	remove.Filters = append(remove.Filters, matchAll)
	resp := roundTrip[*kmsg.DeleteACLsResponse](root, remove)
	if r := resp.Results[0]; r.ErrorCode != 42 || *r.ErrorMessage != "Cannot remove more than 10000 acls in a single delete operation." || len(r.MatchingACLs) != 0 {
		t.Errorf("remove one too many: %d %q, %d rules", r.ErrorCode, *r.ErrorMessage, len(r.MatchingACLs))
	}
	matchOne := matchAll
	matchOne.Host = new("10.0.0.0/24")
	remove.Filters = []kmsg.DeleteACLsRequestFilter{matchOne}
	roundTrip[*kmsg.DeleteACLsResponse](root, remove)
	remove.Filters = []kmsg.DeleteACLsRequestFilter{matchAll, matchAll}
	resp = roundTrip[*kmsg.DeleteACLsResponse](root, remove)
	for _, r := range resp.Results {
		if r.ErrorCode != 0 || len(r.MatchingACLs) != maxACLs {
			t.Errorf("remove as many as may be: %d, %d rules, want %d", r.ErrorCode, len(r.MatchingACLs), maxACLs)
		}
	}
	if got := len(root.allACLs("most")); got != 0 {
		t.Errorf("%d rules are left", got)
	}
}

// Below metadata.version 4.4-IV1, any host with a slash is refused, whether or not it is a valid CIDR range.
func TestCIDRRangesAreRefusedAtOlderMetadataVersions(t *testing.T) {
	t.Parallel()
	b := admintest.Real(t, authorizedConfig("metadata.version=4.3"))
	root := login(t, b.Addr("SASL_PLAINTEXT"), "root")
	host := func(host string) kmsg.CreateACLsRequestCreation {
		return aclCreation(func(c *kmsg.CreateACLsRequestCreation) { c.Host = host })
	}
	const versionTooOld = `35 "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher."`
	creations := []kmsg.CreateACLsRequestCreation{host("10.0.0.0/8"), host("bad/path"), host("/"), host("10.0.0.1"), host("badhost"), host("*"), host("")}
	want := []string{versionTooOld, versionTooOld, versionTooOld, `0 ""`, `0 ""`, `0 ""`, `42 "Host pattern cannot be null or empty"`}
	if got := root.createACLs(creations...); !slices.Equal(got, want) {
		t.Errorf("at 4.3: %q, want %q", got, want)
	}
	root.upgradeMetadataVersion(t, 32)
	want = []string{`0 ""`, `42 "Invalid CIDR notation 'bad/path': Could not parse [bad/path]"`, `42 "Invalid CIDR notation '/': Could not parse [/]"`, `0 ""`, `0 ""`, `0 ""`, want[6]}
	if got := root.createACLs(creations...); !slices.Equal(got, want) {
		t.Errorf("at 4.4-IV1, without a restart: %q, want %q", got, want)
	}
}

// upgradeMetadataVersion raises metadata.version to the given level.
func (r *rawConn) upgradeMetadataVersion(t *testing.T, level int16) {
	t.Helper()
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.Version = 2
	u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	u.Feature = "metadata.version"
	u.MaxVersionLevel = level
	u.UpgradeType = 1
	req.FeatureUpdates = append(req.FeatureUpdates, u)
	if resp := roundTrip[*kmsg.UpdateFeaturesResponse](r, req); resp.ErrorCode != 0 {
		t.Fatalf("metadata.version %d: %d %s", level, resp.ErrorCode, *resp.ErrorMessage)
	}
}

// An administrator's ACL for a CIDR range applies only to connections from that range, even for requests that change
// ACLs.
func TestPermissionToChangeACLsDependsOnClientAddress(t *testing.T) {
	t.Parallel()
	b := admintest.Real(t, []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "authorizer.class.name=" + broker.StandardAuthorizer, "allow.everyone.if.no.acl.found=true",
	})
	fixture := &aclFixture{t: t, addr: b.Addr("PLAINTEXT"), admin: client(t, b.Addr("PLAINTEXT"))}
	admin := aclCreation(func(c *kmsg.CreateACLsRequestCreation) {
		c.ResourceType = kmsg.ACLResourceTypeCluster
		c.ResourceName = "kafka-cluster"
		c.Principal = "User:ANONYMOUS"
		c.Host, c.Operation = "127.0.0.0/31", kmsg.ACLOperationAlter
	})
	if results := dial(t, fixture.addr).createACLs(admin); results[0] != `0 ""` {
		t.Fatalf("the first rule: %s", results[0])
	}
	if results := dial(t, fixture.addr).createACLs(manyACLs("most", 1)...); results[0] != `0 ""` {
		t.Errorf("from the range: %s", results[0])
	}
	if results := fixture.dialAsGuest().createACLs(manyACLs("most", 2)...); !strings.HasPrefix(results[0], "31 ") || !strings.HasPrefix(results[1], "31 ") {
		t.Errorf("from outside: %q, want 31 for each", results)
	}
}
