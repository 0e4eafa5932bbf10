package push_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/identity"
)

// withBody returns a copy of a response frame in which body replaces everything after the correlation ID.
func withBody(response, body []byte) []byte {
	const sizeBytes, headerBytes = 4, 8 // the header is the size, then the correlation ID
	frame := make([]byte, sizeBytes, headerBytes+len(body))
	frame = append(frame, response[sizeBytes:headerBytes]...)
	frame = append(frame, body...)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-sizeBytes))
	return frame
}

// respondWithVersions returns an interceptor that replaces the ApiVersions response. The arguments alternate between a
// minimum and a maximum version. The new response lists PushConfig once for each such version range.
func respondWithVersions(versions ...int16) func(io.Writer, []byte) bool {
	return rewriteResponse(func(response []byte) []byte {
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.Version = 3    // the version that the hook requests
		identity.Mark(resp) // identifies the broker as a brokerlab broker
		for i := 0; i < len(versions); i += 2 {
			k := kmsg.NewApiVersionsResponseApiKey()
			k.ApiKey, k.MinVersion, k.MaxVersion = keyPush, versions[i], versions[i+1]
			resp.ApiKeys = append(resp.ApiKeys, k)
		}
		return withBody(response, resp.AppendTo(nil))
	})
}

// respondToPush returns an interceptor that replaces the PushConfig response. The change function fills in the new
// response.
func respondToPush(change func(*protocol.PushConfigResponse)) func(io.Writer, []byte) bool {
	return rewriteResponse(func(response []byte) []byte {
		resp := protocol.NewPtrPushConfigResponse()
		change(resp)
		return withBody(response, resp.AppendTo([]byte{0})) // the 0 ends the header: no tagged fields
	})
}

// respondWithBody returns an interceptor that replaces everything after the response's correlation ID with the given
// bytes.
func respondWithBody(b ...byte) func(io.Writer, []byte) bool {
	return rewriteResponse(func(response []byte) []byte { return withBody(response, b) })
}

// Whatever a broker responds to the hook's ApiVersions and PushConfig requests, the client can produce and consume
// afterwards.
func TestClientSurvivesAnyBrokerResponse(t *testing.T) {
	addr, _ := startBroker(t, useAcceptingPolicy)
	longMessage := strings.Repeat("й\x1b[2J", 100_000)
	for _, c := range []struct {
		name               string
		onVersions, onPush func(io.Writer, []byte) bool
		want               push.Outcome
		pushes             int
	}{
		{"versions, closed", func(io.Writer, []byte) bool { return false }, nil, push.Failed, 0},
		{"versions, never", func(io.Writer, []byte) bool { return true }, nil, push.Failed, 0},
		{"versions, half", rewriteResponse(func(b []byte) []byte { return b[:len(b)/2] }), nil, push.Failed, 0},
		{"versions, empty", respondWithBody(), nil, push.Failed, 0},
		{"versions, garbage", respondWithBody([]byte(strings.Repeat("\xde\xad\xbe\xef", 100))...), nil, push.Failed, 0},
		{"versions, endless array", respondWithBody(0, 0, 0xff, 0xff, 0xff, 0xff, 0x0f), nil, push.Failed, 0},
		{"versions of another's", rewriteResponse(func(b []byte) []byte { b[7] ^= 1; return b }), nil, push.Failed, 0},
		{"versions, negative size", rewriteResponse(func(b []byte) []byte { b[0] = 0xff; return b }), nil, push.Failed, 0},
		{"versions, too small for an id", rewriteResponse(func([]byte) []byte { return []byte{0, 0, 0, 3, 1, 2, 3, 4, 5} }), nil, push.Failed, 0},
		{"versions, not known any more", respondWithBody(0, 35, 0, 0, 0, 0), nil, push.Unsupported, 0},
		{"versions, none", respondWithVersions(), nil, push.Unsupported, 0},
		{"versions, only later ones", respondWithVersions(1, 5), nil, push.Unsupported, 0},
		{"versions, upside down", respondWithVersions(3, 0), nil, push.Unsupported, 0},
		{"versions, below zero", respondWithVersions(-5, -1), nil, push.Unsupported, 0},
		{"versions, more than there are", respondWithVersions(math.MinInt16, math.MaxInt16), nil, push.Accepted, 1},
		{"versions, twice", respondWithVersions(0, 0, 0, 3), nil, push.Accepted, 1},
		{"push, throttled for ever", nil, respondToPush(func(r *protocol.PushConfigResponse) { r.ThrottleMillis = math.MaxInt32 }), push.Accepted, 1},
		{"push, throttled for less than no time", nil, respondToPush(func(r *protocol.PushConfigResponse) { r.ThrottleMillis = math.MinInt32 }), push.Accepted, 1},
		{"push, refused at length", nil, respondToPush(func(r *protocol.PushConfigResponse) { r.ErrorCode, r.ErrorMessage = 137, &longMessage }), push.Refused, 1},
		{"push, refused with a code below all", nil, respondToPush(func(r *protocol.PushConfigResponse) { r.ErrorCode = math.MinInt16 }), push.Refused, 1},
		{"push, accepted with a message", nil, respondToPush(func(r *protocol.PushConfigResponse) { r.ErrorMessage = &longMessage }), push.Accepted, 1},
		{"push, garbage", nil, respondWithBody([]byte(strings.Repeat("\xff", 64))...), push.Failed, 1},
		{"push, endless tags", nil, respondWithBody(0xff, 0xff, 0xff, 0xff, 0x0f), push.Failed, 1},
		{"push, empty", nil, respondWithBody(), push.Failed, 1},
		{"push, byte by byte", nil, func(client io.Writer, response []byte) bool {
			for i := range response {
				if _, err := client.Write(response[i : i+1]); err != nil {
					return false
				}
			}
			return true
		}, push.Accepted, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := &fixture{proxy: startProxy(t, addr.String()), log: &logRecorder{}}
			f.onVersions, f.onPush = c.onVersions, c.onPush
			results := make(chan push.Result, 10)
			f.hook = push.New(push.Config{Timeout: time.Second, OnResult: func(r push.Result) { results <- r }})
			f.startClient(t)
			f.expectClientWorks(t)
			r := f.expectOutcome(t, c.want)
			if got := f.countRequests(keyPush); got != c.pushes || len(results) != 1 {
				t.Errorf("%d pushes and %d results, want %d and one", got, len(results), c.pushes)
			}
			if (r.Err != nil) != (c.want == push.Failed) {
				t.Errorf("Result() of what %s = error %v", c.want, r.Err)
			}
			for _, line := range f.log.lines {
				if strings.ContainsAny(line, "\x1b\x00") {
					t.Errorf("log = %.200q, want nothing that a terminal obeys", line)
				}
			}
		})
	}
}

// tunnel is a connection that does not support deadlines, like an SSH tunnel.
type tunnel struct{ net.Conn }

func (tunnel) SetDeadline(time.Time) error      { return os.ErrNoDeadline }
func (tunnel) SetReadDeadline(time.Time) error  { return os.ErrNoDeadline }
func (tunnel) SetWriteDeadline(time.Time) error { return os.ErrNoDeadline }

// Without a deadline, a broker that never responds would block the client's first call forever.
func TestHookSendsNothingOnAConnectionWithoutDeadlines(t *testing.T) {
	addr, _ := startBroker(t, useAcceptingPolicy)
	f := &fixture{proxy: startProxy(t, addr.String()), log: &logRecorder{}}
	silent := func(io.Writer, []byte) bool { return true }
	f.onVersions, f.onPush = silent, silent
	f.hook = push.New(push.Config{})
	f.startClient(t, kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := f.dial(ctx, network, addr)
		return tunnel{conn}, err
	}))
	f.expectClientWorks(t)
	if r := f.expectOutcome(t, push.Failed); !errors.Is(r.Err, os.ErrNoDeadline) {
		t.Errorf("Result() = %v, want %v", r.Err, os.ErrNoDeadline)
	}
	if got := f.countRequests(keyPush); got != 0 {
		t.Errorf("%d pushes, want none", got)
	}
}
