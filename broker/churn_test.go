package broker_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// A listing is not an atomic snapshot, but it contains each connection that stays open throughout exactly once.
func TestListingDuringChurnIncludesEveryStableConnection(t *testing.T) {
	t.Parallel()
	b := start(t, fourProtocols(t, newPKI(t)))
	operator := dial(t, b.Addr("PLAINTEXT_V4"))
	stableConns := []*rawConn{operator}
	for range 40 {
		stableConns = append(stableConns, dial(t, b.Addr("PLAINTEXT_V6")))
	}
	testenv.Eventually(t, "those who stay are listed", func() bool { return len(listConnections(operator, nil, nil, nil).Connections) == len(stableConns) })
	ctx, stop := context.WithCancel(t.Context())
	var churn sync.WaitGroup
	for _, listener := range []string{"PLAINTEXT_V4", "SASL_PLAINTEXT_V4", "SSL_V4", "SSL_V6"} {
		churn.Go(func() {
			for ctx.Err() == nil {
				r := dial(t, b.Addr(listener)) //nolint:contextcheck // dial uses the test's context; ctx only ends this loop
				if listener == "SASL_PLAINTEXT_V4" {
					roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
				}
				r.close()
			}
		})
	}
	for range 60 {
		rows := listConnections(operator, nil, nil, nil).Connections
		rowsPerID := map[string]int{}
		for i := range rows {
			rowsPerID[rows[i].ConnectionID]++
		}
		for _, r := range stableConns {
			row := findConnection(rows, r)
			if row == nil || rowsPerID[row.ConnectionID] != 1 {
				t.Fatalf("a connection that stays is missing or listed twice: %v", row)
			}
		}
	}
	stop()
	churn.Wait()
	testenv.Eventually(t, "only those who stay are left", func() bool { return len(listConnections(operator, nil, nil, nil).Connections) == len(stableConns) })
}

func TestIdleConnectionExpiresAndLeavesTheList(t *testing.T) {
	t.Parallel()
	cfg := plainConfig()
	cfg.IdleTimeout = 300 * time.Millisecond
	b := start(t, cfg)
	silent := dial(t, b.Addr("PLAINTEXT"))
	operator := dial(t, b.Addr("PLAINTEXT"))
	testenv.Eventually(t, "the silent connection is gone from the list", func() bool {
		rows := listConnections(operator, nil, nil, nil).Connections
		return findConnection(rows, silent) == nil && findConnection(rows, operator) != nil
	})
	silent.wantClosedWithoutResponse("an idle connection")
}

// Not parallel: it inspects the goroutines of the whole process.
func TestShutdownLeavesNoGoroutine(t *testing.T) {
	before := goleak.IgnoreCurrent()
	cfg := fourProtocols(t, newPKI(t))
	cfg.LogDirs, cfg.MetricsListener = []string{t.TempDir()}, "127.0.0.1:0"
	b, err := broker.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- b.Serve(context.WithoutCancel(t.Context())) }()
	<-b.Ready()
	r := dial(t, b.Addr("PLAINTEXT_V4"))
	roundTrip[*kmsg.MetadataResponse](r, autoCreateRequest("t"))
	dial(t, b.Addr("SSL_V4")) // this connection stays in its TLS handshake during the shutdown
	if err := b.Shutdown(testContext(t)); err != nil {
		t.Error(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	goleak.VerifyNone(t, before)
}
