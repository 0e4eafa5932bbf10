package fleet

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/tlsparams"
)

// maxAnswer bounds what a client believes of a response's length.
const maxAnswer = 64 << 20

// SpeaksTLSText is the [Record.Error] of a plaintext client that got a TLS alert as its response.
const SpeaksTLSText = "this port speaks TLS, and the client sent plaintext"

// roundTrip sends req in the version it has set and reads its answer. The caller owns the client and set a deadline.
func (c *client) roundTrip(req kmsg.Request) (kmsg.Response, error) {
	c.correlation++
	if _, err := c.stream().Write(c.group.format.AppendRequest(nil, req, c.correlation)); err != nil {
		return nil, err
	}
	if c.group.unanswered(req.Key()) {
		return req.ResponseKind(), nil
	}
	frame, err := readFrame(c.stream())
	if err != nil {
		return nil, err
	}
	if len(frame) < 4 {
		return nil, &badAnswerError{fmt.Sprintf("a response of only %d bytes", len(frame))}
	}
	if got := int32(binary.BigEndian.Uint32(frame)); got != c.correlation {
		return nil, &badAnswerError{fmt.Sprintf("the response has correlation ID %d, want %d", got, c.correlation)}
	}
	body := frame[4:]
	resp := req.ResponseKind()
	if hello, ok := resp.(*kmsg.ApiVersionsResponse); ok {
		// An answer to an unknown version is a v0, and so is nothing else that begins with this code.
		if len(body) >= 2 && binary.BigEndian.Uint16(body) == 35 {
			hello.SetVersion(0)
		}
	} else if resp.IsFlexible() {
		if body, err = skipTags(body); err != nil {
			return nil, err
		}
	}
	if err := resp.ReadFrom(body); err != nil {
		return nil, &badAnswerError{fmt.Sprintf("decode the response to API key %d: %v", req.Key(), err)}
	}
	return resp, nil
}

func readFrame(r io.Reader) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if tlsparams.IsAlert(head[:]) {
		return nil, &badAnswerError{SpeaksTLSText}
	}
	if n > maxAnswer {
		return nil, &badAnswerError{fmt.Sprintf("a response that claims %d bytes", n)}
	}
	// A claim is believed as far as its bytes arrive.
	const atOnce = 64 << 10
	frame := make([]byte, 0, min(n, atOnce))
	for uint32(len(frame)) < n {
		have := len(frame)
		more := min(int(n)-have, max(atOnce, have))
		frame = slices.Grow(frame, more)[:have+more]
		if _, err := io.ReadFull(r, frame[have:]); err != nil {
			return nil, err
		}
	}
	return frame, nil
}

// skipTags drops the tagged fields of a response header.
func skipTags(b []byte) ([]byte, error) {
	bad := &badAnswerError{"the response header has truncated tagged fields"}
	count, n := binary.Uvarint(b)
	if n <= 0 {
		return nil, bad
	}
	b = b[n:]
	for range count {
		_, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, bad
		}
		size, m := binary.Uvarint(b[n:])
		if m <= 0 || size > uint64(len(b)-n-m) {
			return nil, bad
		}
		b = b[n+m+int(size):]
	}
	return b, nil
}

// hello sends ApiVersions, and records its error code and the software that the broker then knows.
func (c *client) hello(version int16) (*kmsg.ApiVersionsResponse, error) {
	c.enter(Greeting)
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = version
	req.ClientSoftwareName, req.ClientSoftwareVersion = c.group.Software, c.group.SoftwareVersion
	resp, err := c.roundTrip(req)
	if err != nil {
		return nil, err
	}
	versions := resp.(*kmsg.ApiVersionsResponse) //nolint:forcetypeassert // roundTrip made it
	c.answered(func(r *Record) {
		r.Hello = versions.ErrorCode
		if versions.ErrorCode == 0 && version >= 3 {
			r.Software, r.SoftwareVersion = c.group.Software, c.group.SoftwareVersion
		}
	})
	return versions, nil
}

// ClientHello is the first flight that crypto/tls would send with config.
func ClientHello(config *tls.Config) ([]byte, error) {
	var c captured
	err := tls.Client(&c, config).Handshake() //nolint:noctx // it ends at the first read, nothing is on the wire
	if errors.Is(err, errCaptured) {
		return c.flight.Bytes(), nil
	}
	return nil, err
}

var errCaptured = errors.New("the ClientHello is captured")

// captured keeps what is written to it and ends at the first read.
type captured struct{ flight bytes.Buffer }

var _ net.Conn = (*captured)(nil)

func (c *captured) Write(b []byte) (int, error)    { return c.flight.Write(b) }
func (*captured) Read([]byte) (int, error)         { return 0, errCaptured }
func (*captured) Close() error                     { return nil }
func (*captured) LocalAddr() net.Addr              { return nil }
func (*captured) RemoteAddr() net.Addr             { return nil }
func (*captured) SetDeadline(time.Time) error      { return nil }
func (*captured) SetReadDeadline(time.Time) error  { return nil }
func (*captured) SetWriteDeadline(time.Time) error { return nil }
