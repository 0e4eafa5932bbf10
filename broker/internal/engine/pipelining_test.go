package engine

import (
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/brokerlab/brokerlab/broker/internal/engine/upstream"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// produceOfSize returns a Produce request whose records are n zero bytes.
func produceOfSize(n int) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: produceTopics(make([]byte, n))}
}

func TestPipeliningNeedsARequestInFlight(t *testing.T) {
	client := openProxyEngine(t, 1, upstream.Config{Seeds: []string{startHost(t, 1).Addr()}}).Client(netip.AddrPort{}, "")
	defer client.Close()
	done := make(chan error, 1)
	answered := func(_ kmsg.Response, err error) { done <- err }
	for range 3 {
		if client.SendPipelined(produceOfSize(10), answered) {
			t.Fatal("SendPipelined = true with nothing in flight, want false")
		}
		client.Do(produceOfSize(10), answered)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
}

// stallingListener accepts connections that stop reading after one megabyte, until resume is closed.
type stallingListener struct {
	net.Listener

	resume chan struct{}
}

func (l stallingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &stallingConn{Conn: conn, resume: l.resume}, err
}

type stallingConn struct {
	net.Conn

	resume    chan struct{}
	bytesRead atomic.Int64
}

func (c *stallingConn) Read(p []byte) (int, error) {
	if c.bytesRead.Load() > 1<<20 {
		<-c.resume
	}
	n, err := c.Conn.Read(p)
	c.bytesRead.Add(int64(n))
	return n, err
}

// Kafka does not read from a connection while a Produce waits for a replica. That can take longer than
// TCP_USER_TIMEOUT.
func TestAnUnreadPipelinedRequestDoesNotTimeOutTheConnection(t *testing.T) {
	testenv.Long(t, "it waits for a timeout of the kernel")
	t.Parallel()
	resume := make(chan struct{})
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.ListenFn(func(network, address string) (net.Listener, error) {
		l, err := new(net.ListenConfig).Listen(t.Context(), network, address)
		return stallingListener{l, resume}, err
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	secondSent := make(chan struct{})
	cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		<-secondSent
		return nil, nil, false
	})
	proxy := openProxyEngine(t, 0, upstream.Config{Seeds: cluster.ListenAddrs()})
	client := proxy.Client(netip.AddrPort{}, "")
	defer client.Close()
	done := make(chan error, 2)
	onResponse := func(_ kmsg.Response, err error) { done <- err }
	client.Do(produceOfSize(10), onResponse)
	pipelined := client.SendPipelined(produceOfSize(48<<20), onResponse) // more than the socket buffers hold
	close(secondSent)
	// The stall is longer than the base TCP_USER_TIMEOUT of 10 s, which pipelining must extend.
	time.AfterFunc(13*time.Second, func() { close(resume) })
	if !pipelined {
		t.Fatal("SendPipelined = false, want true")
	}
	for range 2 {
		if err := <-done; err != nil {
			t.Errorf("Produce = %v, want an answer", err)
		}
	}
	if n := proxy.remote.PendingBytes(); n != 0 {
		t.Errorf("%d bytes wait at the end, want 0", n)
	}
}

// Kafka processes the requests of one connection in order only if each arrives whole over that connection.
func TestALargeProduceReachesKafkaAsOneRequest(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	var whole atomic.Int32
	cluster.ControlKey(kmsg.Produce.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		if len(req.(*kmsg.ProduceRequest).Topics[0].Partitions) == 2 {
			whole.Add(1)
		}
		return nil, nil, false
	})
	client := openProxyEngine(t, 0, upstream.Config{Seeds: cluster.ListenAddrs()}).Client(netip.AddrPort{}, "")
	defer client.Close()
	const requests = 20
	for range requests {
		req := produceOfSize(300 << 10)
		second := kmsg.ProduceRequestTopicPartition{Partition: 1, Records: make([]byte, 300<<10)}
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, second)
		do(t, client, req)
	}
	if n := whole.Load(); n != requests {
		t.Errorf("%d of %d requests arrived with both partitions", n, requests)
	}
}

// A SASL exchange reads from the connection, so it must wait for the response to the request in flight.
func TestASessionIsRenewedBetweenPipelinedRequests(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	// The cluster announces short sessions but never ends one, so a slow machine cannot lose the connection.
	const lifetime = time.Millisecond
	var handshakes atomic.Int32
	cluster.ControlKey(kmsg.SASLHandshake.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		handshakes.Add(1)
		return req.ResponseKind(), nil, true
	})
	cluster.ControlKey(kmsg.SASLAuthenticate.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		resp.SessionLifetimeMillis = lifetime.Milliseconds()
		return resp, nil, true
	})
	config := upstream.Config{Seeds: cluster.ListenAddrs(), SASL: plain.Auth{User: "us", Pass: "secret"}.AsMechanism()}
	client := openProxyEngine(t, 0, config).Client(netip.AddrPort{}, "")
	defer client.Close()
	done := make(chan error, 2)
	onResponse := func(_ kmsg.Response, err error) { done <- err }

	for range 50 {
		var handshakesBefore atomic.Int32
		var pipelined atomic.Bool
		cluster.ControlKey(kmsg.Produce.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			handshakesBefore.Store(handshakes.Load())
			<-time.After(lifetime) // the renewal is due
			pipelined.Store(client.SendPipelined(produceOfSize(10), onResponse))
			<-time.After(lifetime) // a renewal that does not wait begins to read
			return req.ResponseKind(), nil, true
		})
		client.Do(produceOfSize(10), onResponse)
		if err := <-done; err != nil {
			t.Fatalf("first Produce = %v, want a response", err)
		}
		if !pipelined.Load() {
			t.Fatal("SendPipelined = false, want true")
		}
		if err := <-done; err != nil {
			t.Fatalf("pipelined Produce = %v, want a response", err)
		}
		if handshakes.Load() == handshakesBefore.Load() {
			t.Fatal("no SASL handshake between the two requests, want a renewal")
		}
	}
}
