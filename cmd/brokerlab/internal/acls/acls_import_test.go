package acls

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin/admintest"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

func TestImportWarnsIfItCanLockOutBrokers(t *testing.T) {
	t.Parallel()
	rule := func(resource acl.ResourceType, p acl.Permission, op acl.Operation) []acl.Binding {
		return []acl.Binding{{Pattern: acl.Pattern{Type: resource, Name: acl.ClusterName, Kind: acl.Literal}, Principal: "User:*", Host: "*", Operation: op, Permission: p}}
	}
	allow, deny, topic := rule(acl.Cluster, acl.Allow, acl.Describe), rule(acl.Cluster, acl.Deny, acl.All), rule(acl.Topic, acl.Deny, acl.All)
	for _, c := range []struct {
		present, rules []acl.Binding
		want           string
	}{
		{topic, allow, "first ACLs on the cluster"},
		{allow, deny, "DENY User:* from *: ALL"},
		{deny, deny, ""},
		{deny, allow, ""},
		{nil, topic, ""},
	} {
		if got := strings.Join(lockoutWarnings(c.present, c.rules), ""); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("lockoutWarnings(%v, %v) = %q, want %q", c.present, c.rules, got, c.want)
		}
	}
}

func TestACLsWithoutAResponseAreNeitherCreatedNorRefused(t *testing.T) {
	t.Parallel()
	var o importOptions
	o.Servers = admintest.Real(t, []string{"listeners=PLAINTEXT://127.0.0.1:0"}).Addr("PLAINTEXT").String()
	cl, err := o.Open(cli.Env{Stderr: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Kgo.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var done jsonImport
	created, failures := o.create(ctx, cl, make([]acl.Binding, createBatchSize+1), &done)
	if len(created)+len(done.Refused) > 0 || len(failures) != 1 || !strings.Contains(failures[0].Error(), "5001 ACLs not confirmed") {
		t.Errorf("create() = %d created, %d refused, %v; want one failure for all 5001", len(created), len(done.Refused), failures)
	}
}
