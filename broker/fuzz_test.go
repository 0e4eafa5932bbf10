package broker_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// FuzzRequests sends arbitrary bytes as the body of any request. The broker must respond or close the connection, and
// keep serving other clients.
func FuzzRequests(f *testing.F) {
	b, err := broker.New(plainConfig())
	if err != nil {
		f.Fatal(err)
	}
	served := make(chan error, 1)
	ctx, stop := context.WithCancel(context.Background())
	go func() { served <- b.Serve(ctx) }()
	f.Cleanup(func() {
		stop()
		if err := <-served; err != nil {
			f.Errorf("Serve: %v", err)
		}
	})
	<-b.Ready()
	for key := range int16(95) {
		req := kmsg.RequestForKey(key)
		if req == nil {
			continue
		}
		for version := range req.MaxVersion() + 1 {
			req.SetVersion(version)
			f.Add(key, version, req.IsFlexible(), req.AppendTo(nil))
		}
	}
	for _, req := range []kmsg.Request{
		protocol.NewPtrListClientConnectionsRequest(), protocol.NewPtrDescribeConnectionsRequest(), protocol.NewPtrDescribeKernelRequest(),
		protocol.NewPtrDescribeClosedConnectionsRequest(), protocol.NewPtrDescribeLimitsRequest(),
		protocol.NewPtrCloseConnectionsRequest(), protocol.NewPtrDescribeConnectionTimelineRequest(),
		protocol.NewPtrDescribeClientConfigsRequest(),
		protocol.NewPtrDescribeMetadataRequest(),
	} {
		f.Add(req.Key(), int16(0), true, req.AppendTo(nil))
	}
	f.Add(int16(3), int16(12), true, autoCreateRequest("fuzzed").AppendTo(nil))

	f.Fuzz(func(t *testing.T, key, version int16, flexible bool, body []byte) {
		if len(body) > 1<<20 {
			return
		}
		r := dial(t, b.Addr("PLAINTEXT"))
		r.sendFrame(key, version, flexible, body)
		// The short deadline ends the wait for a long poll.
		if err := r.conn.SetReadDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		_, _ = io.CopyN(io.Discard, r.conn, 1) // any outcome is fine: a response, a close, a reset or a timeout
		r.close()
		other := dial(t, b.Addr("PLAINTEXT"))
		if resp := roundTrip[*kmsg.ApiVersionsResponse](other, versionsRequest(3)); resp.ErrorCode != 0 {
			t.Errorf("afterwards ApiVersions = error %d", resp.ErrorCode)
		}
		other.close()
	})
}
