package target

import (
	"context"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/admin"
)

func TestALabHintFitsTheFailure(t *testing.T) {
	lab := &labConnection{name: "demo", listener: "SSL", interBroker: true, credentials: "as User:admin"}
	for want, err := range map[string]error{
		"at a connection limit":             context.DeadlineExceeded,
		"listener.name.ssl.max.connections": &admin.BrokerError{NodeID: 1, Err: context.DeadlineExceeded},
		"max.connections.per.ip":            io.EOF,
		"listener SSL as User:admin":        &admin.BrokerError{NodeID: 1, Err: kerr.ClusterAuthorizationFailed},
	} {
		if got := lab.hint(err); !strings.Contains(got, want) {
			t.Errorf("hint(%v) = %q, want %q", err, got, want)
		}
	}
	clients := &labConnection{name: "demo", listener: "PLAINTEXT"}
	if got := clients.hint(context.DeadlineExceeded); !strings.Contains(got, "not the inter-broker listener") {
		t.Errorf("hint on a clients' listener = %q, want it told from the inter-broker listener", got)
	}
	if got := lab.hint(syscall.ENOSPC); got != "" {
		t.Errorf("hint(ENOSPC) = %q, want none", got)
	}
}
