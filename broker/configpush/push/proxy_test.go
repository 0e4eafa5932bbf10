package push_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
)

// The API keys that the tests look for.
const (
	keyProduce      = 0
	keyHandshake    = 17
	keyVersions     = 18
	keyAuthenticate = 36
	keyPush         = 95
)

// proxyEvent is a request or response that passed through the proxy.
type proxyEvent struct {
	connection int
	isResponse bool
	key        int16
}

// proxy forwards frames between clients and a broker, and records them.
type proxy struct {
	listener net.Listener
	broker   string
	// onPush, if not nil, is called instead of forwarding a PushConfig response. Returning false closes the connection.
	onPush func(client io.Writer, response []byte) bool
	// onVersions is like onPush, for the response to the hook's own ApiVersions request.
	onVersions func(client io.Writer, response []byte) bool

	running sync.WaitGroup

	mu    sync.Mutex
	log   []proxyEvent
	bytes bytes.Buffer // all bytes that clients sent
	conns []net.Conn
}

func startProxy(t *testing.T, broker string) *proxy {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{listener: l, broker: broker}
	p.running.Go(func() {
		for n := 0; ; n++ {
			client, err := l.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.serve(n, client) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		p.mu.Lock()
		for _, c := range p.conns {
			_ = c.Close()
		}
		p.mu.Unlock()
		p.running.Wait()
	})
	return p
}

// dial connects to the proxy, regardless of the address. It is used with kgo.Dialer.
func (p *proxy) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, p.listener.Addr().String())
}

func (p *proxy) record(event proxyEvent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.log = append(p.log, event)
}

// track adds c to the proxy's list of connections, so that it can be closed later.
func (p *proxy) track(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = append(p.conns, c)
}

func (p *proxy) serve(n int, client net.Conn) {
	p.track(client)
	defer func() { _ = client.Close() }()
	broker, err := net.Dial("tcp", p.broker)
	if err != nil {
		return
	}
	p.track(broker)
	defer func() { _ = broker.Close() }()
	var mu sync.Mutex
	requestKeys := map[int32]int16{}
	p.running.Go(func() {
		defer func() { _ = client.Close() }()
		defer func() { _ = broker.Close() }()
		for {
			frame, err := readFrame(broker)
			if err != nil {
				return
			}
			mu.Lock()
			key := requestKeys[int32(binary.BigEndian.Uint32(frame[4:]))]
			mu.Unlock()
			intercept := p.interceptor(key, int32(binary.BigEndian.Uint32(frame[4:])))
			if intercept != nil {
				if !intercept(client, frame) {
					return
				}
				continue
			}
			p.record(proxyEvent{n, true, key})
			if _, err := client.Write(frame); err != nil {
				return
			}
		}
	})
	for {
		frame, err := readFrame(client)
		if err != nil {
			return
		}
		key := int16(binary.BigEndian.Uint16(frame[4:]))
		mu.Lock()
		requestKeys[int32(binary.BigEndian.Uint32(frame[8:]))] = key
		mu.Unlock()
		p.mu.Lock()
		p.log = append(p.log, proxyEvent{n, false, key})
		p.bytes.Write(frame)
		p.mu.Unlock()
		if _, err := broker.Write(frame); err != nil {
			return
		}
	}
}

// firstHookCorrelationID is the hook's first correlation ID. kgo's own IDs start at 0.
const firstHookCorrelationID = 1 << 30

// interceptor returns the function that handles a response, or nil if the response is forwarded unchanged.
func (p *proxy) interceptor(key int16, correlationID int32) func(client io.Writer, response []byte) bool {
	switch {
	case key == keyPush:
		return p.onPush
	case key == keyVersions && correlationID >= firstHookCorrelationID:
		return p.onVersions
	}
	return nil
}

func readFrame(r io.Reader) ([]byte, error) {
	frame := make([]byte, 4, 512)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	_, err := io.ReadFull(r, frame[4:])
	return frame, err
}

// firstRequestKeys returns the API keys of the first requests on a connection, up to the given limit.
func (p *proxy) firstRequestKeys(connection, limit int) []int16 {
	var keys []int16
	for _, event := range p.events() {
		if event.connection == connection && !event.isResponse && len(keys) < limit {
			keys = append(keys, event.key)
		}
	}
	return keys
}

func (p *proxy) events() []proxyEvent {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.log)
}

// countRequests returns the number of requests with this API key on all connections.
func (p *proxy) countRequests(key int16) int {
	n := 0
	for _, event := range p.events() {
		if !event.isResponse && event.key == key {
			n++
		}
	}
	return n
}

// sentBytes returns all bytes that clients sent.
func (p *proxy) sentBytes() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return bytes.Clone(p.bytes.Bytes())
}
