package broker_test

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// Strings are limited to 32767 bytes in every version. A single ACL or group with a longer name would corrupt the
// listings for clients whose version encodes lengths in 16 bits. Kafka 4.4.0 also closes the connection.
func TestStringsTooLongForOldVersionsCloseTheConnection(t *testing.T) {
	t.Parallel()
	addr := brokerOrKafkaAddr(t)
	root := login(t, addr, "root")
	const maxLength = 32767
	if results := root.createACLs(aclCreation(func(c *kmsg.CreateACLsRequestCreation) { c.ResourceName = strings.Repeat("n", maxLength) })); results[0] != `0 ""` {
		t.Errorf("a name of %d bytes: %s", maxLength, results[0])
	}
	longACLName := kmsg.NewPtrCreateACLsRequest()
	longACLName.Version = 3
	longACLName.Creations = append(longACLName.Creations, aclCreation(func(c *kmsg.CreateACLsRequestCreation) { c.ResourceName = strings.Repeat("n", maxLength+1) }))
	longFilterHost := kmsg.NewPtrDescribeACLsRequest()
	longFilterHost.Version = 3
	longFilterHost.ResourceType = kmsg.ACLResourceTypeAny
	longFilterHost.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	longFilterHost.Operation = kmsg.ACLOperationAny
	longFilterHost.PermissionType = kmsg.ACLPermissionTypeAny
	longFilterHost.Host = new(strings.Repeat("h", maxLength+1))
	longGroupName := kmsg.NewPtrOffsetCommitRequest()
	longGroupName.Version = 8
	longGroupName.Group = strings.Repeat("g", maxLength+1)
	longGroupName.Generation = -1
	for what, req := range map[string]kmsg.Request{"a rule's name": longACLName, "a filter's host": longFilterHost, "a group's name": longGroupName} {
		r := login(t, addr, "root")
		r.send(req)
		r.wantClosedWithoutResponse(what)
	}
	describe := kmsg.NewPtrDescribeACLsRequest()
	describe.Version = 1
	describe.ResourceType = kmsg.ACLResourceTypeAny
	describe.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	describe.Operation = kmsg.ACLOperationAny
	describe.PermissionType = kmsg.ACLPermissionTypeAny
	for _, resource := range roundTrip[*kmsg.DescribeACLsResponse](root, describe).Resources {
		if len(resource.ResourceName) > maxLength {
			t.Errorf("a name of %d bytes is there", len(resource.ResourceName))
		}
	}
}

// The broker must not take quadratic time by comparing each resource of a request with every other one, especially not
// before it has authorized the request.
func TestAlteringVeryManyResourcesGetsAResponse(t *testing.T) {
	t.Parallel()
	r := dial(t, start(t, plainConfig()).Addr("PLAINTEXT"))
	resourceCount := 500_000
	if testenv.Race {
		// the race detector slows the test down; with this count, comparing all pairs would still take minutes
		resourceCount = 150_000
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version, req.ValidateOnly = 1, true
	for i := range resourceCount {
		resource := kmsg.NewIncrementalAlterConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = 99, strconv.Itoa(i) // 99 is not a valid resource type
		req.Resources = append(req.Resources, resource)
	}
	resp := roundTrip[*kmsg.IncrementalAlterConfigsResponse](r, req)
	if len(resp.Resources) != resourceCount || resp.Resources[resourceCount-1].ErrorCode != 42 {
		t.Errorf("%d results, the last %+v; want %d, each 42", len(resp.Resources), resp.Resources[len(resp.Resources)-1], resourceCount)
	}
}

// A client that connects to a dual-stack socket over IPv4 is an IPv4 client. IPv6 CIDR ranges that contain its mapped
// address do not match it.
func TestMappedAddressesMatchAsIPv4(t *testing.T) {
	t.Parallel()
	b := admintest.Real(t, []string{
		"listeners=PLAINTEXT://[::]:0", "advertised.listeners=PLAINTEXT://localhost:9092", "authorizer.class.name=" + broker.StandardAuthorizer, "allow.everyone.if.no.acl.found=true",
	})
	port := b.Addr("PLAINTEXT").Port()
	four := dial(t, netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), port))
	six := dial(t, netip.AddrPortFrom(netip.IPv6Loopback(), port))
	for i, c := range []struct {
		host      string
		four, six bool
	}{
		{"127.0.0.1", true, false},
		{"127.0.0.0/8", true, false},
		{"0.0.0.0/0", true, false},
		{"::/0", false, true},
		{"::ffff:127.0.0.1", false, false},
		{"0:0:0:0:0:ffff:7f00:1", false, false},
		{"::127.0.0.0/8", false, true}, // this range is ::/8, which contains ::1
		{"::1", false, false},
		{"0:0:0:0:0:0:0:1", false, true},
		{"0:0:0:0:0:0:0:1%1", false, false},
		{"::1/128", false, true},
		{"::1%1/128", false, true},
		{"[::1]/128", false, true},
		{"*", true, true},
		{"localhost", false, false},
		{"127.0.0.1 ", false, false},
		{"127.0.0.01", false, false},
		{"127.0.0.01/32", true, false},
	} {
		topic := fmt.Sprint("t", i)
		rule := aclCreation(func(creation *kmsg.CreateACLsRequestCreation) {
			creation.ResourceName = topic
			creation.Host = c.host
			creation.Principal = "User:*"
			creation.Operation = kmsg.ACLOperationDescribe
		})
		if results := four.createACLs(rule); results[0] != `0 ""` {
			t.Fatalf("host %q: %s", c.host, results[0])
		}
		for _, family := range []struct {
			name string
			conn *rawConn
			want bool
		}{{"IPv4", four, c.four}, {"IPv6", six, c.six}} {
			code := roundTrip[*kmsg.MetadataResponse](family.conn, metadataRequest(topic)).Topics[0].ErrorCode
			if got := code != 29; got != family.want {
				t.Errorf("host %q lets %s in: %v, want %v", c.host, family.name, got, family.want)
			}
		}
	}
}

// A user name that resembles another principal or the wildcard gets none of their permissions.
func TestLookalikeUserNamesGetNoPermissions(t *testing.T) {
	t.Parallel()
	addr := admintest.Real(t, []string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_root=\"root\" \"user_*\"=\"*\" " +
			`"user_root "="root " user_Root="Root" "user_User:root"="User:root" "user_alice;User:root"="alice;User:root" "user_a:b"="a:b";`,
		"authorizer.class.name=" + broker.StandardAuthorizer, "super.users= User:root ;;User:x; Group:alice;Use:r:root",
	}).Addr("SASL_PLAINTEXT")
	rule := func(principal string) kmsg.CreateACLsRequestCreation {
		return aclCreation(func(c *kmsg.CreateACLsRequestCreation) { c.Principal = principal })
	}
	for _, results := range login(t, addr, "root").createACLs(rule("User:root"), rule("User:a"), rule("Group:*"), rule("user:*"), rule("User:**")) {
		if results != `0 ""` {
			t.Fatalf("a rule: %s", results)
		}
	}
	for _, user := range []string{"*", "root ", "Root", "User:root", "alice;User:root", "a:b"} {
		r := login(t, addr, user)
		if code := roundTrip[*kmsg.MetadataResponse](r, metadataRequest("h")).Topics[0].ErrorCode; code != 29 {
			t.Errorf("user %q describes a topic: %d, want 29", user, code)
		}
		if results := r.createACLs(rule("User:" + user)); !strings.HasPrefix(results[0], "31 ") {
			t.Errorf("user %q changes rules: %s, want 31", user, results[0])
		}
	}
}
