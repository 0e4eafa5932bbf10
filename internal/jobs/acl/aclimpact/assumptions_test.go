package aclimpact

import (
	"net/netip"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
)

func allowRead(topic, principal, host string) acl.Binding {
	return acl.Binding{
		Pattern:   acl.Pattern{Type: acl.Topic, Kind: acl.Literal, Name: topic},
		Principal: principal, Host: host, Operation: acl.Read, Permission: acl.Allow,
	}
}

// Each change is harmless under the assumed settings, and takes a permission from alice under another value of one.
func TestAResultThatDependsOnAnAssumedSettingIsDoubted(t *testing.T) {
	kept := allowRead("kept", "User:alice", "*")
	denial := allowRead("new", "User:bob", "*")
	denial.Permission = acl.Deny
	byAddress := allowRead("t", "User:alice", "10.0.0.1")
	byRange := allowRead("t", "User:alice", "10.0.0.1/32")
	alice := snapshot.Connection{Principal: "User:alice", Client: netip.MustParseAddrPort("10.0.0.1:40000"), Opens: 1}
	clients := &snapshot.Snapshot{Connections: []snapshot.Connection{alice}}

	for name, c := range map[string]struct {
		before, after                []acl.Binding
		settingGiven, releaseIsGiven bool
		wantDoubts                   int
	}{
		"a first ACL on a topic":      {[]acl.Binding{kept}, []acl.Binding{kept, denial}, false, true, 1},
		"the same with the setting":   {[]acl.Binding{kept}, []acl.Binding{kept, denial}, true, false, 0},
		"a range for an address":      {[]acl.Binding{byAddress}, []acl.Binding{byRange}, false, false, 1},
		"the same with the release":   {[]acl.Binding{byAddress}, []acl.Binding{byRange}, false, true, 0},
		"no change, nothing is given": {[]acl.Binding{byRange}, []acl.Binding{byRange}, false, false, 0},
	} {
		side := func(acls []acl.Binding) *aclsource.Setup {
			config := &serverconfig.Config{Properties: map[string]string{}}
			if c.settingGiven {
				config.Properties[aclsource.AllowEveryoneKey] = "false"
			}
			return &aclsource.Setup{ACLs: acls, Config: config, Version: kafkaversion.Version{CIDR: true, Known: c.releaseIsGiven}}
		}
		sides := Sides{Before: side(c.before), After: side(c.after)}

		doubts, err := sides.AssumedSame(func(_ string, before, after *audit.Policy) ([]audit.Change, error) {
			return audit.Diff(before, after, nil)
		})
		if err != nil || len(doubts) != c.wantDoubts {
			t.Errorf("%s: AssumedSame() = %v, %v, want %d doubts", name, doubts, err, c.wantDoubts)
		}

		var result Result
		err = result.DoubtAssumptions(sides, func(other Sides) (*Result, error) {
			before, after := other.Policies()
			return Check(before, after, clients, nil)
		})
		if err != nil || len(result.Unproven) != c.wantDoubts {
			t.Errorf("%s: DoubtAssumptions() = %v with %q, want %d doubts", name, err, result.Unproven, c.wantDoubts)
		}
	}
}
