package engine

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// testServer is a minimal network layer for tests. It accepts TCP connections and serves each with a Client.
type testServer struct {
	engine *Engine
	lis    net.Listener
	wg     sync.WaitGroup
	mu     sync.Mutex
	conns  map[net.Conn]struct{}
}

// openEngine opens an engine that is closed at the end of the test. The cluster ID has a default.
func openEngine(tb testing.TB, o Options) *Engine {
	tb.Helper()
	if o.ClusterID == "" {
		o.ClusterID = "test-cluster"
	}
	e, err := Open(tb.Context(), o)
	if err != nil {
		tb.Fatalf("Open(%+v) = %v", o, err)
	}
	tb.Cleanup(func() {
		if err := e.Close(); err != nil {
			tb.Errorf("Close() = %v", err)
		}
	})
	return e
}

// newTestServer serves e on a free loopback port until the test ends.
func newTestServer(tb testing.TB, e *Engine) *testServer {
	tb.Helper()
	lis, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	s := startTestServer(e, lis)
	tb.Cleanup(s.close)
	return s
}

// startTestServer serves e on lis in the background. The caller must close the server.
func startTestServer(e *Engine, lis net.Listener) *testServer {
	s := &testServer{engine: e, lis: lis, conns: map[net.Conn]struct{}{}}
	s.wg.Go(func() {
		for {
			c, err := lis.Accept()
			if err != nil {
				return
			}
			s.mu.Lock()
			s.conns[c] = struct{}{}
			s.mu.Unlock()
			s.wg.Go(func() { s.serve(c) })
		}
	})
	return s
}

func (s *testServer) close() {
	_ = s.lis.Close()
	s.mu.Lock()
	for c := range s.conns {
		_ = c.Close()
	}
	s.mu.Unlock()
	s.wg.Wait()
}

// serve handles the requests of one connection in order. It responds to ApiVersions itself, passes other requests to
// the engine, and closes the connection after any error. A second goroutine reads the frames, so that a disconnect is
// noticed while a request is waiting.
func (s *testServer) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	remote := conn.RemoteAddr().(*net.TCPAddr).AddrPort()
	client := s.engine.Client(netip.AddrPortFrom(remote.Addr().Unmap(), remote.Port()), "")
	defer client.Close()
	disconnected := make(chan struct{})
	frames := make(chan []byte)
	s.wg.Go(func() {
		defer close(disconnected)
		for {
			var size [4]byte
			if _, err := io.ReadFull(conn, size[:]); err != nil {
				return
			}
			frame := make([]byte, binary.BigEndian.Uint32(size[:]))
			if _, err := io.ReadFull(conn, frame); err != nil {
				return
			}
			select {
			case frames <- frame:
			case <-time.After(time.Minute):
				return
			}
		}
	})
	for {
		var frame []byte
		select {
		case frame = <-frames:
		case <-disconnected:
			return
		}
		r := kbin.Reader{Src: frame}
		key, version, correlationID, clientID := r.Int16(), r.Int16(), r.Int32(), r.NullableString()
		req := kmsg.RequestForKey(key)
		req.SetVersion(version)
		if req.IsFlexible() {
			kmsg.SkipTags(&r)
		}
		if err := req.ReadFrom(r.Src); err != nil {
			return
		}
		if clientID != nil {
			client.SetClientID(*clientID)
		}
		type outcome struct {
			resp kmsg.Response
			err  error
		}
		got := make(chan outcome, 1)
		if v, ok := req.(*kmsg.ApiVersionsRequest); ok {
			got <- outcome{s.apiVersions(v), nil}
		} else {
			client.Do(req, func(resp kmsg.Response, err error) { got <- outcome{resp, err} })
		}
		var result outcome
		select {
		case result = <-got:
		case <-disconnected:
			return
		}
		if result.err != nil {
			return
		}
		if p, ok := req.(*kmsg.ProduceRequest); ok && p.Acks == 0 {
			continue
		}
		out := binary.BigEndian.AppendUint32(make([]byte, 4), uint32(correlationID))
		if result.resp.IsFlexible() && key != kmsg.ApiVersions.Int16() {
			out = append(out, 0) // the header has no tagged fields
		}
		s.setAddresses(result.resp)
		out = result.resp.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := conn.Write(out); err != nil {
			return
		}
	}
}

// setAddresses replaces the broker addresses in a Metadata or FindCoordinator response with the server's address.
func (s *testServer) setAddresses(resp kmsg.Response) {
	addr := s.lis.Addr().(*net.TCPAddr)
	host, port := addr.IP.String(), int32(addr.Port)
	switch r := resp.(type) {
	case *kmsg.MetadataResponse:
		for i := range r.Brokers {
			r.Brokers[i].Host, r.Brokers[i].Port = host, port
		}
	case *kmsg.FindCoordinatorResponse:
		r.Host, r.Port = host, port
		for i := range r.Coordinators {
			r.Coordinators[i].Host, r.Coordinators[i].Port = host, port
		}
	}
}

// apiVersions returns a response with the engine's API versions and those of ApiVersions itself.
func (s *testServer) apiVersions(req *kmsg.ApiVersionsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	for key, v := range s.engine.Versions() {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MinVersion: v.Min, MaxVersion: v.Max})
	}
	resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: 4})
	return resp
}

// client returns a franz-go client of the server, which is closed at the end of the test.
func (s *testServer) client(tb testing.TB, opts ...kgo.Opt) *kgo.Client {
	tb.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(s.lis.Addr().String())}, opts...)...)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(c.Close)
	return c
}

// mustRequest sends req with [Engine.Request] and returns the response. It fails the test on an error.
func mustRequest[R kmsg.Response](tb testing.TB, e *Engine, req kmsg.Request) R {
	tb.Helper()
	resp, err := e.Request(tb.Context(), req)
	if err != nil {
		tb.Fatalf("Request(key %d) = %v", req.Key(), err)
	}
	r, ok := resp.(R)
	if !ok {
		tb.Fatalf("Request(key %d) = %T", req.Key(), resp)
	}
	return r
}

// createTopic creates a topic with one replica, and returns its ID.
func createTopic(tb testing.TB, e *Engine, name string, partitions int32) [16]byte {
	tb.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, partitions, 1
	req.Topics = append(req.Topics, t)
	resp := mustRequest[*kmsg.CreateTopicsResponse](tb, e, req)
	if got := resp.Topics[0].ErrorCode; got != 0 {
		tb.Fatalf("CreateTopics(%s) = error %d, want 0", name, got)
	}
	return resp.Topics[0].TopicID
}

// isRefused reports whether err is a [*RefusedError] with the given Kafka error code.
func isRefused(err error, code int16) bool {
	var r *RefusedError
	return errors.As(err, &r) && r.Code == code
}

// testContext returns a context that ends after a minute, or with the test.
func testContext(tb testing.TB) context.Context {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), time.Minute)
	tb.Cleanup(cancel)
	return ctx
}
