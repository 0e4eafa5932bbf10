package hostile

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
)

// withLengthPrefix returns a Kafka frame: the length of the body in four bytes, followed by the body.
func withLengthPrefix(body []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// requestHeader returns a version 1 request header with the correlation ID 7 and the client ID "x".
func requestHeader(key, version int16) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(version))
	return append(b, 0, 0, 0, 7, 0, 1, 'x')
}

// send returns an attack step that writes b once.
func send(b []byte) func(*attackConn) error {
	return func(a *attackConn) error {
		_, err := a.Write(b)
		return err
	}
}

// encodeRequest encodes req as a complete frame.
func encodeRequest(req kmsg.Request) []byte {
	b := requestHeader(req.Key(), req.GetVersion())
	if req.IsFlexible() {
		b = append(b, 0) // no tagged fields in the header
	}
	return withLengthPrefix(req.AppendTo(b))
}

// discardResponse reads one frame and ignores its content.
func (a *attackConn) discardResponse() error {
	var length [4]byte
	if _, err := io.ReadFull(a, length[:]); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, a, int64(binary.BigEndian.Uint32(length[:])))
	return err
}

// roundTrip sends a request and discards its response.
func (a *attackConn) roundTrip(req kmsg.Request) error {
	if _, err := a.Write(encodeRequest(req)); err != nil {
		return err
	}
	return a.discardResponse()
}

// overTLS returns an attack step that completes a TLS handshake and then runs nextStep over the TLS connection.
func overTLS(nextStep func(*attackConn) error) func(*attackConn) error {
	return func(a *attackConn) error {
		tlsConn := tls.Client(a, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // an attacker does not verify the broker
		if err := tlsConn.HandshakeContext(a.ctx); err != nil {
			return fmt.Errorf("TLS: %w", err)
		}
		// The outer attackConn still counts the bytes sent, because the TLS connection writes to it.
		return nextStep(&attackConn{Conn: tlsConn, ctx: a.ctx})
	}
}

// afterLogin returns an attack step that sends bob's name and this password with SASL PLAIN, and then runs nextStep. It
// does not check whether authentication succeeded.
func afterLogin(password string, nextStep func(*attackConn) error) func(*attackConn) error {
	return func(a *attackConn) error {
		handshake := suitekit.PlainHandshakeRequest()
		if err := a.roundTrip(handshake); err != nil {
			return fmt.Errorf("SASL: %w", err)
		}
		authenticate := kmsg.NewPtrSASLAuthenticateRequest()
		authenticate.Version = 1
		authenticate.SASLAuthBytes = []byte("\x00bob\x00" + password)
		if err := a.roundTrip(authenticate); err != nil {
			return fmt.Errorf("SASL: %w", err)
		}
		return nextStep(a)
	}
}

// bobPassword returns the password of the lab's user bob.
func (f *fixture) bobPassword() string {
	return f.Group(hostileNet, "SASL_PLAINTEXT", "bob", 1).Password
}
