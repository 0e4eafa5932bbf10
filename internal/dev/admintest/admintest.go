// Package admintest runs clusters of fake brokers on real sockets, for tests of code that queries brokers about their
// connections. A fake broker responds to ApiVersions and Metadata itself, and passes other requests to its Handle
// function. It identifies itself as a brokerlab broker.
package admintest

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/identity"
)

// Broker is one fake broker. Its fields must not be changed while it runs.
type Broker struct {
	NodeID int32
	// Keys are the API keys that the broker offers in addition to ApiVersions and Metadata. The broker can decode the
	// requests of package kmsg, and those of package protocol (except PushConfig) under their default keys.
	Keys []int16
	// Handle returns the response to a request. It runs on the goroutine of the request's connection. A nil response
	// closes the connection.
	Handle func(kmsg.Request) kmsg.Response
	// MaxMetadataVersion is the highest level of metadata.version that the broker supports. With 0 it reports no
	// features, like a broker that uses ZooKeeper.
	MaxMetadataVersion int16
	// Down closes the broker's port immediately, so that the cluster advertises an unreachable broker.
	Down bool
	// Hangs makes the broker listen but never accept, so that clients connect and get no response.
	Hangs bool
}

// Cluster is a set of fake brokers that list each other in Metadata responses. They stop when the test ends.
type Cluster struct {
	brokers   []*Broker
	listeners []net.Listener

	mu         sync.Mutex // guards conns and closed
	conns      map[net.Conn]struct{}
	closed     bool
	goroutines sync.WaitGroup
}

// Start starts the brokers on ephemeral loopback ports.
func Start(tb testing.TB, brokers ...*Broker) *Cluster {
	tb.Helper()
	c := &Cluster{brokers: brokers, conns: map[net.Conn]struct{}{}}
	tb.Cleanup(c.stop)
	var lc net.ListenConfig
	for _, b := range brokers {
		l, err := lc.Listen(tb.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			tb.Fatal(err)
		}
		c.listeners = append(c.listeners, l)
		if b.Down {
			if err := l.Close(); err != nil {
				tb.Fatal(err)
			}
			continue
		}
		if !b.Hangs {
			c.goroutines.Go(func() { c.accept(b, l) })
		}
	}
	return c
}

// Addr returns the address of the broker at index i of the arguments to [Start].
func (c *Cluster) Addr(i int) string { return c.listeners[i].Addr().String() }

// stop closes all connections and listeners, and waits for their goroutines to return.
func (c *Cluster) stop() {
	c.mu.Lock()
	c.closed = true
	for conn := range c.conns {
		_ = conn.Close() // ends the connection's goroutine
	}
	c.mu.Unlock()
	for _, l := range c.listeners {
		_ = l.Close() // ends the accept loop
	}
	c.goroutines.Wait()
}

// accept serves each connection of l on its own goroutine, until l is closed.
func (c *Cluster) accept(b *Broker, l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		c.mu.Lock()
		if c.closed {
			_ = conn.Close() // the cluster has already stopped
		} else {
			c.conns[conn] = struct{}{}
		}
		c.mu.Unlock()
		c.goroutines.Go(func() {
			defer func() {
				c.mu.Lock()
				delete(c.conns, conn)
				c.mu.Unlock()
				_ = conn.Close() // stop may have closed it already
			}()
			for {
				if err := c.serveOne(b, conn); err != nil {
					return
				}
			}
		})
	}
}

var errNoResponse = errors.New("no answer")

// serveOne reads one request and writes its response. It returns an error if the connection should be closed: after an
// I/O error, or for a request that cannot be decoded or has no response.
func (c *Cluster) serveOne(b *Broker, conn net.Conn) error {
	var sizePrefix [4]byte
	if _, err := io.ReadFull(conn, sizePrefix[:]); err != nil {
		return err
	}
	reqFrame := make([]byte, binary.BigEndian.Uint32(sizePrefix[:]))
	if _, err := io.ReadFull(conn, reqFrame); err != nil {
		return err
	}
	r := kbin.Reader{Src: reqFrame}
	key, version, correlationID := r.Int16(), r.Int16(), r.Int32()
	r.NullableString() // skip the client ID
	req := newRequest(key)
	if req == nil {
		return errNoResponse
	}
	req.SetVersion(version)
	if req.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if err := errors.Join(r.Complete(), req.ReadFrom(r.Src)); err != nil {
		return err
	}
	resp := c.respond(b, req)
	if resp == nil {
		return errNoResponse
	}
	resp.SetVersion(version)
	respFrame := binary.BigEndian.AppendUint32(nil, 0) // the size is filled in below
	respFrame = binary.BigEndian.AppendUint32(respFrame, uint32(correlationID))
	if resp.IsFlexible() && key != int16(kmsg.ApiVersions) {
		respFrame = append(respFrame, 0) // a flexible header ends with its number of tagged fields
	}
	if respFrame = resp.AppendTo(respFrame); respFrame == nil { // a string is too long
		return errNoResponse
	}
	binary.BigEndian.PutUint32(respFrame, uint32(len(respFrame)-len(sizePrefix)))
	_, err := conn.Write(respFrame)
	return err
}

// newRequest returns an empty request for a Kafka API key or one of brokerlab's default keys. It returns nil for an
// unknown key.
func newRequest(key int16) kmsg.Request {
	switch key {
	case protocol.DefaultListClientConnectionsKey:
		return protocol.NewPtrListClientConnectionsRequest()
	case protocol.DefaultDescribeConnectionsKey:
		return protocol.NewPtrDescribeConnectionsRequest()
	case protocol.DefaultDescribeKernelKey:
		return protocol.NewPtrDescribeKernelRequest()
	case protocol.DefaultDescribeClosedKey:
		return protocol.NewPtrDescribeClosedConnectionsRequest()
	case protocol.DefaultDescribeLimitsKey:
		return protocol.NewPtrDescribeLimitsRequest()
	case protocol.DefaultCloseConnectionsKey:
		return protocol.NewPtrCloseConnectionsRequest()
	case protocol.DefaultDescribeTimelineKey:
		return protocol.NewPtrDescribeConnectionTimelineRequest()
	case protocol.DefaultDescribeClientConfigsKey:
		return protocol.NewPtrDescribeClientConfigsRequest()
	case protocol.DefaultDescribeMetadataKey:
		return protocol.NewPtrDescribeMetadataRequest()
	}
	return kmsg.RequestForKey(key)
}

// respond builds the response to ApiVersions and Metadata, and passes other requests to b.Handle. It returns nil if
// there is no response.
func (c *Cluster) respond(b *Broker, req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: int16(kmsg.ApiVersions), MaxVersion: 4},
			{ApiKey: int16(kmsg.Metadata), MaxVersion: 12},
		}
		identity.Mark(resp) // identifies the broker as a brokerlab broker
		for _, k := range b.Keys {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: k})
		}
		if b.MaxMetadataVersion != 0 {
			resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{
				{Name: "metadata.version", MinVersion: 1, MaxVersion: b.MaxMetadataVersion},
			}
		}
		return resp
	case *kmsg.MetadataRequest:
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		for i, b := range c.brokers {
			addr := c.listeners[i].Addr().(*net.TCPAddr)
			resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{
				NodeID: b.NodeID, Host: addr.IP.String(), Port: int32(addr.Port),
			})
		}
		return resp
	}
	if b.Handle == nil {
		return nil
	}
	return b.Handle(req)
}
