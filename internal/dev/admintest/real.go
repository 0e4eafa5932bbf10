package admintest

import (
	"context"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
)

// Real starts a real in-memory broker with node ID 1 and the given properties. Kernel accounting is off unless the
// caller enables it. Real returns when the broker is ready, and shuts it down when the test ends.
func Real(tb testing.TB, properties []string, options ...broker.Option) *broker.Broker {
	tb.Helper()
	overrides := append([]string{"node.id=1", "kernel.accounting=off"}, properties...)
	const noFile, strict = "", true
	cfg, err := broker.LoadConfig(noFile, overrides, strict)
	if err != nil {
		tb.Fatal(err)
	}
	b, err := broker.New(cfg, options...)
	if err != nil {
		tb.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(tb.Context()))
	serveErr := make(chan error, 1)
	go func() { serveErr <- b.Serve(ctx) }()
	tb.Cleanup(func() {
		stop()
		if err := <-serveErr; err != nil {
			tb.Errorf("Serve() = %v", err)
		}
	})
	<-b.Ready()
	return b
}
