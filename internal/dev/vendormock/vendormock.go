// Package vendormock imitates another vendor's broker, whose private APIs use the same API keys as brokerlab's
// requests.
//
// The mock is a plaintext proxy in front of a real broker, so that all standard requests work. It rewrites the
// ApiVersions responses. If a request has a private API key, the mock records it and closes the connection instead of
// forwarding it.
package vendormock

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Broker is the mock. It is safe for concurrent use, and stops when its test ends.
type Broker struct {
	listener net.Listener

	mu       sync.Mutex // guards requests
	requests []int16
}

// privateKeys are the keys that the mock offers beside Kafka's.
func privateKeys() []int16 {
	keys := []int16{93, 95}
	for key := int16(10000); key <= 10012; key++ {
		keys = append(keys, key)
	}
	return keys
}

// Start listens on a loopback port. backend gets that address, to advertise it, and returns the address of the real broker.
func Start(tb testing.TB, backend func(advertised string) string) *Broker {
	tb.Helper()
	listener, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = listener.Close() })
	b := &Broker{listener: listener}
	target := backend(b.Addr())
	go func() {
		for {
			client, failed := listener.Accept()
			if failed != nil {
				return
			}
			go b.serve(client, target)
		}
	}()
	return b
}

// Addr is the host:port of the mock.
func (b *Broker) Addr() string { return b.listener.Addr().String() }

// Requests returns the number of requests so far.
func (b *Broker) Requests() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.requests)
}

// PrivateRequests returns the key of each request so far that used a private key.
func (b *Broker) PrivateRequests() []int16 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(b.requests), func(key int16) bool { return !isPrivate(key) })
}

func isPrivate(key int16) bool { return slices.Contains(privateKeys(), key) }

// serve forwards one client connection to the broker at target, and records the API key of each request. It returns
// when either side closes the connection, or when a request has a private API key.
func (b *Broker) serve(client net.Conn, target string) {
	defer client.Close()                   //nolint:errcheck // a failed close does not matter in a mock
	broker, err := net.Dial("tcp", target) //nolint:noctx // a dial over loopback needs no timeout
	if err != nil {
		return
	}
	defer broker.Close() //nolint:errcheck // a failed close does not matter in a mock

	var versionRequests sync.Map // the version of each ApiVersions request, by correlation ID
	go forwardResponses(client, broker, &versionRequests)
	for {
		const headerBytes = 8 // the API key (2 bytes), the version (2) and the correlation ID (4)
		request, err := readFrame(client, headerBytes)
		if err != nil {
			return
		}
		key := int16(binary.BigEndian.Uint16(request))
		b.mu.Lock()
		b.requests = append(b.requests, key)
		b.mu.Unlock()
		if key == kmsg.ApiVersions.Int16() {
			version := int16(binary.BigEndian.Uint16(request[2:]))
			correlationID := binary.BigEndian.Uint32(request[4:])
			versionRequests.Store(correlationID, version)
		}
		if isPrivate(key) || writeFrame(broker, request) != nil {
			return
		}
	}
}

// forwardResponses copies the broker's responses to the client, and rewrites those that answer the ApiVersions requests
// in versionRequests.
func forwardResponses(client, broker net.Conn, versionRequests *sync.Map) {
	defer client.Close() //nolint:errcheck // a failed close does not matter in a mock
	for {
		const headerBytes = 4 // the correlation ID
		response, err := readFrame(broker, headerBytes)
		if err != nil {
			return
		}
		correlationID := binary.BigEndian.Uint32(response)
		stored, _ := versionRequests.LoadAndDelete(correlationID)
		if version, ok := stored.(int16); ok {
			body := disguise(response[headerBytes:], version)
			response = append(response[:headerBytes:headerBytes], body...)
		}
		if writeFrame(client, response) != nil {
			return
		}
	}
}

// disguise returns the body of an ApiVersions response without unknown tags, and with the private keys.
func disguise(body []byte, version int16) []byte {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = version
	if resp.ReadFrom(body) != nil || resp.ErrorCode != 0 {
		return body
	}
	resp.UnknownTags = kmsg.Tags{}
	resp.ApiKeys = slices.DeleteFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return isPrivate(k.ApiKey) })
	for _, key := range privateKeys() {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key})
	}
	return resp.AppendTo(nil)
}

// readFrame returns a frame without its size. A frame that is shorter than its header is an error.
func readFrame(r io.Reader, header uint32) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size < header {
		return nil, io.ErrUnexpectedEOF
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func writeFrame(w io.Writer, frame []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}
