package admin_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// readOrdersACL returns an ACL that allows alice to read the topic "orders" from host.
func readOrdersACL(kind acl.PatternType, host string) acl.Binding {
	return acl.Binding{
		Pattern:   acl.Pattern{Type: acl.Topic, Name: "orders", Kind: kind},
		Principal: "User:alice", Host: host, Operation: acl.Read, Permission: acl.Allow,
	}
}

func TestACLsAreCreatedListedAndDeletedByteForByte(t *testing.T) {
	b := admintest.Real(t, []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "authorizer.class.name=" + broker.StandardAuthorizer, "super.users=User:ANONYMOUS",
	})
	acls := admin.ACLs(dialBroker(t, b.Addr("PLAINTEXT").String()))
	masked, unmasked, prefixed := readOrdersACL(acl.Literal, "10.0.0.0/8"), readOrdersACL(acl.Literal, "10.0.0.5/8"), readOrdersACL(acl.Prefixed, "*")

	refused, err := acls.Create(t.Context(), masked, readOrdersACL(acl.Literal, "10.0.0.0/33"), unmasked, prefixed)
	if err != nil {
		t.Fatal(err)
	}
	if !errors.Is(refused[1], kerr.InvalidRequest) || errors.Join(refused[0], refused[2], refused[3]) != nil {
		t.Errorf("Create() = %v, want INVALID_REQUEST for the second ACL only", refused)
	}
	if got, err := acls.Describe(t.Context(), masked.Pattern.Filter()); err != nil || len(got) != 2 || slices.Contains(got, prefixed) {
		t.Errorf("Describe(the literal pattern) = %v, %v, want its two ACLs", got, err)
	}
	if got, err := acls.Delete(t.Context(), masked.Filter(), prefixed.Filter()); err != nil || !slices.Equal(got, []acl.Binding{masked, prefixed}) {
		t.Errorf("Delete() = %v, %v, want %v and %v", got, err, masked, prefixed)
	}
	if got, err := acls.Describe(t.Context(), acl.AnyFilter()); err != nil || !slices.Equal(got, []acl.Binding{unmasked}) {
		t.Errorf("Describe(all) = %v, %v, want %v", got, err, unmasked)
	}
}

func TestACLCallsReturnTheBrokersError(t *testing.T) {
	acls := admin.ACLs(dialBroker(t, startBroker(t))) // it has no authorizer
	refused, err := acls.Create(t.Context(), readOrdersACL(acl.Literal, "*"))
	if err != nil {
		t.Fatal(err)
	}
	_, describeErr := acls.Describe(t.Context(), acl.AnyFilter())
	_, deleteErr := acls.Delete(t.Context(), acl.AnyFilter())
	for call, err := range map[string]error{"Create": refused[0], "Describe": describeErr, "Delete": deleteErr} {
		if e, ok := errors.AsType[*admin.ACLError](err); !ok || e.Message == nil || !errors.Is(err, kerr.SecurityDisabled) {
			t.Errorf("%s() = %v, want SECURITY_DISABLED with a message", call, err)
		}
	}
}
