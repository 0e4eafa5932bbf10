package fidelity

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// requestHeader encodes a request header. If flexible is set, it is a v2 header with an empty list of tags.
func requestHeader(key, version int16, correlationID int32, clientID *string, flexible bool) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(version))
	b = binary.BigEndian.AppendUint32(b, uint32(correlationID))
	if clientID == nil {
		b = append(b, 0xff, 0xff) // the length -1 marks a null string
	} else {
		b = binary.BigEndian.AppendUint16(b, uint16(len(*clientID)))
		b = append(b, *clientID...)
	}
	if flexible {
		b = append(b, 0)
	}
	return b
}

// encodeRequest returns the header and body of req, with correlation ID 7 and without a size prefix.
func encodeRequest(req kmsg.Request) []byte {
	clientID := "f"
	return req.AppendTo(requestHeader(req.Key(), req.GetVersion(), 7, &clientID, req.IsFlexible()))
}

// observeReaction reads the broker's reaction to the bytes that were just sent. If no response arrives, it returns a
// text such as "EOF" or "timeout". Otherwise it sends an ApiVersions request to find out whether the connection still
// works, and returns that finding with the start of the first response.
func (c *conn) observeReaction(wait time.Duration) any {
	b, failure := c.readFrame(wait)
	if failure != "" {
		if failure == "reset" {
			failure = "EOF" // a close with unread data gives a reset or EOF, depending on timing
		}
		return failure
	}
	observed := map[string]any{}
	if len(b) > 40 {
		// keep only the start of a long response, because other cases compare the content
		observed["answer"] = fmt.Sprintf("%x…", b[:6])
	} else {
		observed["answer"] = fmt.Sprintf("%x of %d", b, len(b))
	}
	c.correlationID = 100
	_ = c.SetDeadline(time.Now().Add(responseTimeout))
	nextResponse, _ := c.briefResponseView(apiVersionsRequest(3, "fidelity", "1")).(map[string]any)
	observed["goes on"] = nextResponse != nil
	return observed
}

// sampleFrames returns valid and malformed requests by name. Each is the body of one frame.
func sampleFrames() map[string][]byte {
	client := "f"
	versions := apiVersionsRequest(3, "fidelity", "1")
	metadata := metadataRequest(9)
	frames := map[string][]byte{
		"empty": {}, "one byte": {0}, "a key": {0, 18}, "key and version": {0, 18, 0, 0}, "no client id": {0, 18, 0, 0, 0, 0, 0, 7},
		"null client id": requestHeader(18, 0, 7, nil, false), "client id cut off": {0, 18, 0, 0, 0, 0, 0, 7, 0, 5, 'a'},
		"negative client id": {0, 18, 0, 0, 0, 0, 0, 7, 0xff, 0xfe}, "client id not UTF-8": requestHeader(18, 0, 7, new("\xff\xfe"), false),
		"long client id": requestHeader(18, 0, 7, new(strings.Repeat("c", 32767)), false), "negative correlation": requestHeader(18, 0, -1, &client, false),
		"an unknown key": requestHeader(999, 0, 7, &client, false), "a negative key": requestHeader(-1, 0, 7, &client, false), "key 4": requestHeader(4, 0, 7, &client, false),
		"key 56": requestHeader(56, 2, 7, &client, true), "key 58": requestHeader(58, 0, 7, &client, true), "key 52": requestHeader(52, 0, 7, &client, false), "key 71": append(requestHeader(71, 0, 7, &client, true), make([]byte, 17)...),
		"metadata v99": requestHeader(3, 99, 7, &client, true), "metadata v-1": requestHeader(3, -1, 7, &client, false), "produce v0": requestHeader(0, 0, 7, &client, false),
		"versions v0 with more behind": append(requestHeader(18, 0, 7, &client, false), 1, 2, 3),
		"versions v3 with more behind": append(encodeRequest(versions), 1, 2, 3),
		"versions v3 without a body":   requestHeader(18, 3, 7, &client, true),
		"versions v3 without tags":     requestHeader(18, 3, 7, &client, false),
		"metadata with more behind":    append(encodeRequest(metadata), 0, 1, 2),
		"metadata without a body":      requestHeader(3, 9, 7, &client, true),
		"metadata v0 without a body":   requestHeader(3, 0, 7, &client, false),
		"a tag in the header":          append(append(requestHeader(3, 9, 7, &client, false), 1, 5, 3, 1, 2, 3), metadata.AppendTo(nil)...),
		"two tags in the header":       append(append(requestHeader(3, 9, 7, &client, false), 2, 5, 0, 6, 0), metadata.AppendTo(nil)...),
		"a tag twice in the header":    append(append(requestHeader(3, 9, 7, &client, false), 2, 5, 0, 5, 0), metadata.AppendTo(nil)...),
		"tags out of order":            append(append(requestHeader(3, 9, 7, &client, false), 2, 6, 0, 5, 0), metadata.AppendTo(nil)...),
		"a tag that is cut off":        append(requestHeader(3, 9, 7, &client, false), 1, 5, 100, 1),
		"many tags promised":           append(requestHeader(3, 9, 7, &client, false), 0xff, 0xff, 0xff, 0xff, 0x07),
		"a varint without an end":      append(requestHeader(3, 9, 7, &client, false), 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff),
		"tags in the body":             append(encodeRequest(metadata)[:len(encodeRequest(metadata))-1], 1, 9, 2, 1, 2),
		"tags in the body cut off":     append(encodeRequest(metadata)[:len(encodeRequest(metadata))-1], 1, 9, 20, 1, 2),
		"metadata of null topics":      encodeRequest(withVersion(kmsg.NewPtrMetadataRequest(), 9)),
		"topics without number":        append(requestHeader(3, 9, 7, &client, true), 0xff, 0xff, 0xff, 0xff, 0x0f),
		"many topics v1":               append(requestHeader(3, 1, 7, &client, false), 0x7f, 0xff, 0xff, 0xff),
		"many topics and nothing":      append(requestHeader(3, 4, 7, &client, false), 0x00, 0x00, 0xff, 0xff),
		"minus two topics":             append(requestHeader(3, 4, 7, &client, false), 0xff, 0xff, 0xff, 0xfe, 1),
		"null topics v0":               append(requestHeader(3, 0, 7, &client, false), 0xff, 0xff, 0xff, 0xff),
		"a null topic's name":          append(requestHeader(3, 4, 7, &client, false), 0, 0, 0, 1, 0xff, 0xff, 1),
		"a null topic's name v9":       append(requestHeader(3, 9, 7, &client, true), 2, 0, 0, 1, 0, 0, 0),
		"a topic's name cut off":       append(requestHeader(3, 4, 7, &client, false), 0, 0, 0, 1, 0, 9, 'a'),
		"a topic's name not UTF-8":     append(requestHeader(3, 4, 7, &client, false), 0, 0, 0, 1, 0, 2, 0xff, 0xfe, 0),
		"a bool of 2":                  append(requestHeader(3, 4, 7, &client, false), 0, 0, 0, 0, 2),
		"groups null":                  append(requestHeader(15, 0, 7, &client, false), 0xff, 0xff, 0xff, 0xff),
		"groups many":                  append(requestHeader(15, 0, 7, &client, false), 0x10, 0, 0, 0),
		"a null group":                 append(requestHeader(15, 0, 7, &client, false), 0, 0, 0, 1, 0xff, 0xff),
		"a find coordinator of null":   append(requestHeader(10, 0, 7, &client, false), 0xff, 0xff),
		"a produce of no topics":       append(requestHeader(0, 3, 7, &client, false), 0xff, 0xff, 0, 1, 0, 0, 0, 100, 0, 0, 0, 0),
		"a produce of null topics":     append(requestHeader(0, 3, 7, &client, false), 0xff, 0xff, 0, 1, 0, 0, 0, 100, 0xff, 0xff, 0xff, 0xff),
		"a produce with acks of 5":     append(requestHeader(0, 3, 7, &client, false), 0xff, 0xff, 0, 5, 0, 0, 0, 100, 0, 0, 0, 0),
		"a fetch of null topics":       append(requestHeader(1, 4, 7, &client, false), 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0xff, 0xff, 0xff, 0xff),
		"an ACL filter of zeros":       append(requestHeader(29, 1, 7, &client, false), 0, 0xff, 0xff, 0, 0xff, 0xff, 0xff, 0xff, 0, 0),
		"create topics of null":        append(requestHeader(19, 2, 7, &client, false), 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 1, 0),
		"a response's shape":           {0, 0, 0, 7, 0, 0, 0, 0, 0, 0},
		"text":                         []byte("GET / HTTP/1.1\r\n\r\n"),
	}
	// Prefixes of a valid request serve as truncated requests.
	whole := encodeRequest(withVersion(updateFeaturesRequest(1, true, featureUpdate("metadata.version", 33, upgrade)), 1))
	for n := range len(whole) - 1 {
		if n%3 == 0 {
			frames[fmt.Sprintf("UpdateFeatures of %d bytes", n)] = slices.Clone(whole[:n])
		}
	}
	return frames
}

func TestMalformedRequestsAreHandledLikeKafka(t *testing.T) {
	b := sharedPair(t)
	names := sortedKeys(sampleFrames())
	for _, where := range []struct {
		area, listener string
		opts           dialOptions
		every          int // try every nth frame; listeners differ only in how a connection ends
	}{
		{"PLAINTEXT", "PLAINTEXT", dialOptions{}, 1},
		{"SSL", "SSL", dialOptions{}, 5},
		{"SASL_PLAINTEXT", "SASL_PLAINTEXT", dialOptions{noSASL: true}, 2},
		{"SASL_PLAINTEXT authenticated", "SASL_PLAINTEXT", dialOptions{}, 2},
	} {
		for i, name := range names {
			if i%where.every != 0 {
				continue
			}
			b.compare(t, "frames/"+where.area+"/"+name, func(t *testing.T, p *brokerProcess) any {
				c := p.dial(t, where.listener, where.opts)
				if failure := c.sendFrame(sampleFrames()[name]); failure != "" {
					return failure
				}
				return c.observeReaction(responseTimeout)
			})
		}
	}
}

// This test sends invalid size prefixes, and other protocols' bytes in place of a size.
func TestFrameSizesAreHandledLikeKafka(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	b := newPair(t, "socket.request.max.bytes=2000")
	whole := encodeRequest(apiVersionsRequest(3, "fidelity", "1"))
	sized := func(n int32, body []byte) []byte {
		return append(binary.BigEndian.AppendUint32(nil, uint32(n)), body...)
	}
	padded := func(n int) []byte { return append(slices.Clone(whole), make([]byte, n-len(whole))...) }
	hello := captureClientHello(t)
	for _, listener := range securityProtocols() {
		for name, raw := range map[string][]byte{
			"zero": sized(0, nil), "minus one": sized(-1, nil), "the least": sized(-1<<31, nil), "the most": sized(1<<31-1, nil),
			"too long": sized(2001, nil), "too long and there": sized(2001, make([]byte, 2001)), "as long as may be": sized(2000, padded(2000)),
			"one less": sized(1999, padded(1999)), "with a second behind": append(sized(int32(len(whole)), whole), sized(-5, nil)...),
			"with half a second behind": append(sized(int32(len(whole)), whole), 0, 0),
			"HTTP":                      []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), "a newline": []byte("\r\n\r\n"), "SSH": []byte("SSH-2.0-OpenSSH_9.6\r\n"),
			"TLS": hello, "TLS cut off": hello[:5], "TLS 1.0 only": append([]byte{22, 3, 0}, hello[3:]...), "zeros": make([]byte, 64), "ones": bytes.Repeat([]byte{0xff}, 64),
		} {
			b.compare(t, "frames/lengths/"+listener+"/"+name, func(t *testing.T, p *brokerProcess) any {
				c := p.dial(t, listener, dialOptions{noSASL: true, tcpOnly: strings.HasPrefix(name, "TLS") && !strings.HasSuffix(listener, "SSL")})
				if failure := c.sendBytes(raw); failure != "" {
					return failure
				}
				wait := responseTimeout
				// Before a SASL login the size limit is higher, so the broker waits for the rest of this frame. Use a
				// short timeout, because no reaction will come.
				if name == "too long" && strings.HasPrefix(listener, "SASL") {
					wait = 2 * time.Second
				}
				return c.observeReaction(wait)
			})
		}
	}
	// Send bytes that are not a valid TLS handshake to the TLS listeners.
	for _, listener := range []string{"SSL", "SASL_SSL"} {
		for name, raw := range map[string][]byte{
			"a request": sized(int32(len(whole)), whole), "HTTP": []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), "five bytes": {1, 2, 3, 4, 5}, "zeros": make([]byte, 100),
			"a record too long": {22, 3, 1, 0xff, 0xff, 1}, "an alert": {21, 3, 3, 0, 2, 2, 0}, "data at first": {23, 3, 3, 0, 1, 0},
		} {
			b.compare(t, "frames/plain to TLS/"+listener+"/"+name, func(t *testing.T, p *brokerProcess) any {
				c := p.dial(t, listener, dialOptions{tcpOnly: true})
				if failure := c.sendBytes(raw); failure != "" {
					return failure
				}
				first := c.awaitClose(responseTimeout)
				if strings.Contains(first, "bytes") {
					return []any{first, strings.ReplaceAll(c.awaitClose(responseTimeout), "reset", "EOF")}
				}
				return strings.ReplaceAll(first, "reset", "EOF")
			})
		}
	}
	// The broker waits for the rest of an incomplete frame, and does not close the connection.
	for name, raw := range map[string][]byte{"nothing": nil, "half a length": {0, 0}, "a length": sized(40, nil), "half a request": sized(int32(len(whole)), whole[:9])} {
		b.compare(t, "frames/unfinished/"+name, func(t *testing.T, p *brokerProcess) any {
			c := p.dial(t, "PLAINTEXT", dialOptions{})
			if failure := c.sendBytes(raw); failure != "" {
				return failure
			}
			return c.awaitClose(1500 * time.Millisecond)
		})
	}
	// If the broker has read everything that was sent, it closes the connection with a FIN.
	for name, raw := range map[string][]byte{"zero": sized(0, nil), "unknown key": sized(10, requestHeader(999, 0, 7, nil, false)), "cut off": sized(4, []byte{0, 3, 0, 9})} {
		b.compare(t, "frames/fin/"+name, func(t *testing.T, p *brokerProcess) any {
			c := p.dial(t, "PLAINTEXT", dialOptions{})
			if failure := c.sendBytes(raw); failure != "" {
				return failure
			}
			return c.awaitClose(responseTimeout)
		})
	}
	// Requests that are sent in one write get their responses in the same order.
	b.compare(t, "frames/pipelined", func(t *testing.T, p *brokerProcess) any {
		c := p.dial(t, "PLAINTEXT", dialOptions{})
		var all []byte
		for i := range 20 {
			req := []kmsg.Request{apiVersionsRequest(0, "", ""), metadataRequest(4), withVersion(kmsg.NewPtrDescribeClusterRequest(), 0)}[i%3]
			all = append(all, kmsg.NewRequestFormatter(kmsg.FormatterClientID("f")).AppendRequest(nil, req, int32(i))...)
		}
		if failure := c.sendBytes(all); failure != "" {
			return failure
		}
		var observed []any
		for range 20 {
			b, failure := c.readFrame(responseTimeout)
			if failure != "" || len(b) < 4 {
				return append(observed, failure)
			}
			observed = append(observed, binary.BigEndian.Uint32(b))
		}
		return observed
	})
}

// captureClientHello returns a TLS ClientHello as it appears on the wire.
func captureClientHello(t *testing.T) []byte {
	t.Helper()
	client, server := net.Pipe()
	defer server.Close()
	go func() {
		_ = tls.Client(client, &tls.Config{ServerName: "localhost", MinVersion: tls.VersionTLS12}).HandshakeContext(t.Context())
	}()
	b := make([]byte, 4096)
	n, err := server.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	return b[:n]
}
