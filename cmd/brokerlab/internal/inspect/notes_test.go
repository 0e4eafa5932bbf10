package inspect

import (
	"context"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

func TestALabHintFitsTheFailure(t *testing.T) {
	lab := &target.LabConnection{Name: "demo", Listener: "SSL", InterBroker: true, Credentials: "as User:admin"}
	reported := func(err error) error {
		return &cli.ExitError{Code: 1, Reported: &admin.BrokerError{NodeID: 1, Err: err}}
	}
	for want, err := range map[string]error{
		"at a connection limit":             context.DeadlineExceeded,
		"listener.name.ssl.max.connections": reported(context.DeadlineExceeded),
		"max.connections.per.ip":            io.EOF,
		"listener SSL as User:admin":        reported(kerr.ClusterAuthorizationFailed),
	} {
		if got := explain(err, lab); !strings.Contains(got.Error(), want) {
			t.Errorf("explain(%v) = %v, want %q", err, got, want)
		}
	}
	clients := &target.LabConnection{Name: "demo", Listener: "PLAINTEXT"}
	if got := explain(context.DeadlineExceeded, clients); !strings.Contains(got.Error(), "not the inter-broker listener") {
		t.Errorf("explain on a clients' listener = %v, want it told from the inter-broker listener", got)
	}
	for _, err := range []error{syscall.ENOSPC, cli.Usage("invalid"), reported(errors.New("the cluster has no such broker"))} {
		if got := explain(err, lab); got.Error() != err.Error() {
			t.Errorf("explain(%v) = %v, want no hint", err, got)
		}
	}
}
