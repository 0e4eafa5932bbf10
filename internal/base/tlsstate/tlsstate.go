// Package tlsstate frees the memory that an idle crypto/tls connection keeps but does not need. It finds unexported
// fields by reflection, and skips any field that a Go release has changed. It never reads or changes a key. The caller
// must be the connection's only user during each call.
package tlsstate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"reflect"
	"unsafe"
)

// maxPostHandshake is the maximum number of bytes of an incomplete handshake message that may stay buffered after the
// handshake. At that point, the only valid handshake message from a client is a five-byte KeyUpdate.
const maxPostHandshake = 64

var (
	errHalfRead   = errors.New("TLS record is partly read")
	errUnfinished = errors.New("unfinished handshake message after the handshake")
)

// Fields holds the offsets of the [tls.Conn] fields that an idle connection does not need: two buffers that keep the size
// of the largest record, the parsed certificates, and secrets that only exporters and session tickets use.
//
// If a Go release renames a field or changes its type, the field is skipped and a test fails. Offset 0 marks such a
// field, because none of these is the first field of [tls.Conn].
type Fields struct {
	rawInput, hand, input            uintptr
	peerCertificates, verifiedChains uintptr
	ekm, resumptionSecret            uintptr
}

// Find looks up the offsets. The error names each field that is missing or has an unexpected type. The other offsets
// are valid even then.
func Find() (Fields, error) {
	var fields Fields
	conn := reflect.TypeFor[tls.Conn]()
	state := reflect.TypeFor[tls.ConnectionState]()
	stateField := func(name string) reflect.Type {
		if field, ok := state.FieldByName(name); ok {
			return field.Type
		}
		return nil
	}
	var missing []string
	for _, want := range []struct {
		name   string
		typ    reflect.Type
		offset *uintptr
	}{
		{"rawInput", reflect.TypeFor[bytes.Buffer](), &fields.rawInput},
		{"hand", reflect.TypeFor[bytes.Buffer](), &fields.hand},
		{"input", reflect.TypeFor[bytes.Reader](), &fields.input},
		{"peerCertificates", stateField("PeerCertificates"), &fields.peerCertificates},
		{"verifiedChains", stateField("VerifiedChains"), &fields.verifiedChains},
		{"ekm", reflect.TypeFor[func(string, []byte, int) ([]byte, error)](), &fields.ekm},
		{"resumptionSecret", reflect.TypeFor[[]byte](), &fields.resumptionSecret},
	} {
		field, ok := conn.FieldByName(want.name)
		if !ok || field.Type != want.typ {
			missing = append(missing, want.name)
			continue
		}
		*want.offset = field.Offset
	}
	if fields.rawInput == 0 || fields.input == 0 {
		fields.rawInput, fields.input = 0, 0 // neither field is useful or safe to change without the other
	}
	if missing != nil {
		return fields, fmt.Errorf("crypto/tls.Conn has no fields %v of the expected types", missing)
	}
	return fields, nil
}

// field returns a pointer to the field of conn at offset, or nil if offset is 0.
func field[T any](conn *tls.Conn, offset uintptr) *T {
	if offset == 0 {
		return nil
	}
	return (*T)(unsafe.Add(unsafe.Pointer(conn), offset)) //nolint:gosec // the offset and the type were checked against the real struct
}

// clearField sets the field of conn at offset to its zero value. It does nothing if offset is 0.
func clearField[T any](conn *tls.Conn, offset uintptr) {
	if p := field[T](conn, offset); p != nil {
		var zero T
		*p = zero
	}
}

// ForgetHandshake drops the certificates and the exporter and resumption secrets, which are not needed after the
// handshake has been inspected.
func (f *Fields) ForgetHandshake(conn *tls.Conn) {
	clearField[func(string, []byte, int) ([]byte, error)](conn, f.ekm)
	clearField[[]byte](conn, f.resumptionSecret)
	clearField[[]*x509.Certificate](conn, f.peerCertificates)
	clearField[[][]*x509.Certificate](conn, f.verifiedChains)
}

// LendRecord installs the given TLS record as the input buffer of conn, so that conn decrypts it in place. The caller
// must call DropBuffers afterwards to take the memory back. LendRecord returns false if conn has unread input or the
// field was not found. conn must then read the record in the usual way.
func (f *Fields) LendRecord(conn *tls.Conn, record []byte) bool {
	raw := field[bytes.Buffer](conn, f.rawInput)
	if raw == nil || raw.Len() > 0 {
		return false
	}
	*raw = *bytes.NewBuffer(record)
	return true
}

// DropBuffers releases the buffers of records and handshake messages that conn has processed. An error means that conn
// still had unprocessed data, and conn must not be read again.
func (f *Fields) DropBuffers(conn *tls.Conn) error {
	raw, input := field[bytes.Buffer](conn, f.rawInput), field[bytes.Reader](conn, f.input)
	if raw != nil && input != nil {
		unread := raw.Len() + input.Len()
		*raw = bytes.Buffer{}
		input.Reset(nil)
		if unread > 0 {
			return fmt.Errorf("%w: %d bytes", errHalfRead, unread)
		}
	}
	handshakeBuffer := field[bytes.Buffer](conn, f.hand)
	if handshakeBuffer == nil {
		return nil
	}
	if handshakeBuffer.Len() == 0 {
		*handshakeBuffer = bytes.Buffer{}
	}
	if handshakeBuffer.Len() > maxPostHandshake {
		return fmt.Errorf("%w: %d bytes", errUnfinished, handshakeBuffer.Len())
	}
	return nil
}

// Trim is DropBuffers for a connection that reads from its socket by itself: a buffer with unread bytes stays.
func (f *Fields) Trim(conn *tls.Conn) {
	raw, input := field[bytes.Buffer](conn, f.rawInput), field[bytes.Reader](conn, f.input)
	if raw != nil && input != nil && raw.Len()+input.Len() == 0 {
		_ = f.DropBuffers(conn) // it keeps an unfinished handshake message, which crypto/tls bounds
	}
}

// Buffered returns the capacity in bytes of conn's buffers for records and handshake messages.
func (f *Fields) Buffered(conn *tls.Conn) int {
	n := 0
	for _, offset := range []uintptr{f.rawInput, f.hand} {
		if b := field[bytes.Buffer](conn, offset); b != nil {
			n += b.Cap()
		}
	}
	return n
}
