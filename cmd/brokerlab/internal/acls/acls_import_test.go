package acls

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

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
