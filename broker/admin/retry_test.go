package admin_test

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// closeRequestWrites receives a value for each CloseConnections request that kgo writes.
type closeRequestWrites chan struct{}

func (w closeRequestWrites) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == protocol.DefaultCloseConnectionsKey {
		w <- struct{}{}
	}
}

func (w closeRequestWrites) wait(ctx context.Context) {
	select {
	case <-w:
	case <-ctx.Done():
	}
}

// failsOnce returns err, if it is set, for its first request. It sends the others.
type failsOnce struct {
	kmsg.Requestor
	err error
}

func (f *failsOnce) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if err := f.err; err != nil {
		f.err = nil
		return nil, err
	}
	return f.Requestor.Request(ctx, req)
}

func TestOnlyALostConnectionIsRetried(t *testing.T) {
	cl := dialBroker(t, admintest.Start(t, &admintest.Broker{NodeID: 1}).Addr(0))
	for _, c := range []struct {
		err       error
		wantRetry bool
	}{
		{io.EOF, true},
		{&net.OpError{Op: "read", Err: os.NewSyscallError("read", syscall.ECONNRESET)}, true},
		{&net.OpError{Op: "write", Err: os.NewSyscallError("write", syscall.EPIPE)}, true},
		{&net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}, false},
		{&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}, false},
		{context.DeadlineExceeded, false},
		{kerr.SaslAuthenticationFailed, false},
	} {
		seed := &failsOnce{Requestor: cl.SeedBrokers()[0], err: c.err}
		if _, err := admin.SendWithRetry(t.Context(), seed, kmsg.NewPtrMetadataRequest()); (err == nil) != c.wantRetry {
			t.Errorf("after %v: error %v, want a retry: %t", c.err, err, c.wantRetry)
		}
	}
}

func TestARequestQueuedOnAClosedConnectionIsRepeatedIfThatIsSafe(t *testing.T) {
	for name, c := range map[string]struct {
		most         int32
		firstError   error
		wantRequests int32
		wantError    bool
	}{
		"a first attempt": {wantRequests: 2},
		"a retry":         {firstError: io.EOF, wantRequests: 2},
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
					writes.wait(t.Context())
					close(firstArrived)
					writes.wait(t.Context())
					return nil // closes the connection, with the second request queued on it
				},
			})
			seed := dialBroker(t, cluster.Addr(0), kgo.WithHooks(writes)).SeedBrokers()[0]
			firstResult := make(chan error, 1)
			go func() {
				_, firstErr := seed.Request(t.Context(), protocol.NewPtrCloseConnectionsRequest())
				firstResult <- firstErr
			}()
			select {
			case <-firstArrived:
			case err := <-firstResult:
				t.Fatalf("the first request did not arrive: %v", err)
			}

			req := protocol.NewPtrCloseConnectionsRequest()
			req.ConnectionIDs = []string{"id"}
			req.Most = c.most
			_, err := admin.SendWithRetry(t.Context(), &failsOnce{Requestor: seed, err: c.firstError}, req)
			if got := requests.Load(); got != c.wantRequests || (err != nil) != c.wantError {
				t.Errorf("error %v after %d requests, want error %t after %d", err, got, c.wantError, c.wantRequests)
			}
		})
	}
}

// A close by filter is never repeated, so an earlier request must find out that its connection is gone.
func TestACloseByFilterWorksAfterTheBrokerClosedTheClientsConnections(t *testing.T) {
	addr := startBroker(t)
	var clients []*admin.Client
	names := []string{"first", "second"}
	for _, name := range names {
		clients = append(clients, admin.New(dialBroker(t, addr, kgo.ClientID(name))))
	}
	for round := range 4 {
		responses, err := clients[round%2].CloseConnections(t.Context(), admin.CloseFilter{All: true})
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		isOfOtherClient := func(c protocol.CloseConnectionsResponseConnection) bool {
			return c.ClientID != nil && *c.ClientID != names[round%2]
		}
		if round > 0 && !slices.ContainsFunc(responses[0].Connections, isOfOtherClient) {
			t.Fatalf("round %d closed no connection of the other client", round)
		}
	}
}
