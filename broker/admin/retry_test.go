package admin_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/admin/admintest"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// closeRequestWrites receives a value for each CloseConnections request that kgo writes.
type closeRequestWrites chan struct{}

func (w closeRequestWrites) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == protocol.DefaultCloseConnectionsKey {
		w <- struct{}{}
	}
}

// closedOnce reports a closed connection for its first request, and sends the others.
type closedOnce struct {
	kmsg.Requestor
	reported bool
}

func (c *closedOnce) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if !c.reported {
		c.reported = true
		return nil, io.EOF
	}
	return c.Requestor.Request(ctx, req)
}

func TestARequestQueuedOnAClosedConnectionIsRepeatedIfThatIsSafe(t *testing.T) {
	for name, c := range map[string]struct {
		most         int32
		isRetry      bool
		wantRequests int32
		wantError    bool
	}{
		"a first attempt": {wantRequests: 2},
		"a retry":         {isRetry: true, wantRequests: 2},
		"a maximum":       {most: 2, wantRequests: 1, wantError: true},
	} {
		t.Run(name, func(t *testing.T) {
			writes := make(closeRequestWrites, 10)
			firstArrived := make(chan struct{})
			var requests atomic.Int32
			cluster := admintest.Start(t, &admintest.Broker{
				NodeID: 1,
				Keys:   []int16{protocol.DefaultCloseConnectionsKey},
				Handle: func(kmsg.Request) kmsg.Response {
					if requests.Add(1) > 1 {
						return protocol.NewPtrCloseConnectionsResponse()
					}
					<-writes
					close(firstArrived)
					<-writes
					return nil // closes the connection, with the second request queued on it
				},
			})
			cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addr(0)), admin.Versions(), kgo.WithHooks(writes))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(cl.Close)
			seed := cl.SeedBrokers()[0]
			go func() { _, _ = seed.Request(t.Context(), protocol.NewPtrCloseConnectionsRequest()) }()
			<-firstArrived

			req := protocol.NewPtrCloseConnectionsRequest()
			req.Most = c.most
			_, err = admin.SendWithRetry(t.Context(), &closedOnce{Requestor: seed, reported: !c.isRetry}, req)
			if got := requests.Load(); got != c.wantRequests || (err != nil) != c.wantError {
				t.Errorf("error %v after %d requests, want error %t after %d", err, got, c.wantError, c.wantRequests)
			}
		})
	}
}
