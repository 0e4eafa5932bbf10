package metadata

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// writer encodes fields by appending them to buf.
type writer struct{ buf []byte }

func (w *writer) uvarint(v uint64) { w.buf = binary.AppendUvarint(w.buf, v) }
func (w *writer) varint(v int64)   { w.buf = binary.AppendVarint(w.buf, v) }

func (w *writer) string(s string) {
	w.uvarint(uint64(len(s)))
	w.buf = append(w.buf, s...)
}

func (w *writer) bytes(s []byte) {
	w.uvarint(uint64(len(s)))
	w.buf = append(w.buf, s...)
}

// bool appends v as one byte. It returns v, so that the caller can write a presence flag and branch on it.
func (w *writer) bool(v bool) bool {
	if v {
		w.buf = append(w.buf, 1)
	} else {
		w.buf = append(w.buf, 0)
	}
	return v
}

func (w *writer) nullableString(s *string) {
	if w.bool(s != nil) {
		w.string(*s)
	}
}

func (w *writer) nullableFloat(f *float64) {
	if w.bool(f != nil) {
		w.buf = binary.BigEndian.AppendUint64(w.buf, math.Float64bits(*f))
	}
}

// reader decodes fields from buf. After the first error, failed is set and every read returns the zero value.
type reader struct {
	buf    []byte
	failed bool
}

func (r *reader) fail() { r.buf, r.failed = nil, true }

// take consumes and returns the next n bytes, without copying them.
func (r *reader) take(n uint64) []byte {
	if n > uint64(len(r.buf)) {
		r.fail()
		return nil
	}
	s := r.buf[:n]
	r.buf = r.buf[n:]
	return s
}

func (r *reader) byte() byte {
	if s := r.take(1); s != nil {
		return s[0]
	}
	return 0
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.buf)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.buf = r.buf[n:]
	return v
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.buf)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.buf = r.buf[n:]
	return v
}

// int32 decodes a signed varint, and fails if the value does not fit into 32 bits.
func (r *reader) int32() int32 {
	v := r.varint()
	if int64(int32(v)) != v {
		r.fail()
		return 0
	}
	return int32(v)
}

// int16 decodes a signed varint, and fails if the value does not fit into 16 bits.
func (r *reader) int16() int16 {
	v := r.varint()
	if int64(int16(v)) != v {
		r.fail()
		return 0
	}
	return int16(v)
}

func (r *reader) string() string { return string(r.take(r.uvarint())) }

// credential decodes a SCRAM credential. Its salt and keys share one allocation, because there can be millions of
// credentials.
func (r *reader) credential() ScramCredential {
	c := ScramCredential{Mechanism: r.mechanism()}
	salt := r.take(r.uvarint())
	storedKey := r.take(r.uvarint())
	serverKey := r.take(r.uvarint())
	joined := slices.Concat(salt, storedKey, serverKey)
	saltEnd := len(salt)
	storedKeyEnd := saltEnd + len(storedKey)
	c.Salt = joined[:saltEnd:saltEnd]
	c.StoredKey = joined[saltEnd:storedKeyEnd:storedKeyEnd]
	c.ServerKey = joined[storedKeyEnd:]
	c.Iterations = r.int32()
	return c
}

// mechanism decodes a SCRAM mechanism's name. It does not allocate for the two known names.
func (r *reader) mechanism() string {
	switch s := r.take(r.uvarint()); string(s) {
	case ScramSHA256:
		return ScramSHA256
	case ScramSHA512:
		return ScramSHA512
	default:
		return string(s)
	}
}

func (r *reader) bool() bool {
	switch r.byte() {
	case 0:
		return false
	case 1:
		return true
	}
	r.fail()
	return false
}

func (r *reader) nullableString() *string {
	if !r.bool() {
		return nil
	}
	s := r.string()
	return &s
}

// nullableFloat decodes a presence flag and, if the flag is set, the 8 bytes of a float.
func (r *reader) nullableFloat() *float64 {
	if !r.bool() {
		return nil
	}
	b := r.take(8)
	if b == nil {
		return nil
	}
	f := math.Float64frombits(binary.BigEndian.Uint64(b))
	return &f
}

// entity decodes a quota entity. It fails without allocating if the remaining bytes cannot hold the stated number of
// parts.
func (r *reader) entity() Entity {
	const minPartSize = 2 // bytes: the length of the type, and the presence flag of the name
	n := r.uvarint()
	if n > uint64(len(r.buf)/minPartSize) {
		r.fail()
		return nil
	}
	e := make(Entity, 0, n)
	for range n {
		e = append(e, EntityPart{Type: EntityType(r.string()), Name: r.nullableString()})
	}
	return e
}

func (w *writer) binding(b acl.Binding) {
	w.buf = append(w.buf, byte(b.Type), byte(b.Kind), byte(b.Operation), byte(b.Permission))
	w.string(b.Name)
	w.string(b.Principal)
	w.string(b.Host)
}

// binding decodes an ACL.
func (r *reader) binding() acl.Binding {
	b := acl.Binding{Pattern: acl.Pattern{Type: acl.ResourceType(r.byte()), Kind: acl.PatternType(r.byte())}}
	b.Operation, b.Permission = acl.Operation(r.byte()), acl.Permission(r.byte())
	b.Name, b.Principal, b.Host = r.string(), r.string(), r.string()
	return b
}

func (w *writer) broker(b Broker) {
	w.varint(int64(b.ID))
	w.varint(b.Epoch)
	w.string(b.Incarnation)
	w.string(b.Rack)
	w.uvarint(uint64(len(b.Listeners)))
	for _, l := range b.Listeners {
		w.string(l.Name)
		w.string(l.Protocol)
		w.string(l.Host)
		w.varint(int64(l.Port))
	}
	w.varint(int64(b.MinLevel))
	w.varint(int64(b.MaxLevel))
	w.bool(b.Fenced)
}

// broker decodes a broker's registration. It fails if the remaining bytes cannot hold the stated number of listeners.
func (r *reader) broker() Broker {
	const minListenerSize = 4 // bytes: at least one for each field
	b := Broker{ID: r.int32(), Epoch: r.varint(), Incarnation: r.string(), Rack: r.string()}
	n := r.uvarint()
	if n > uint64(len(r.buf)/minListenerSize) {
		r.fail()
		return Broker{}
	}
	for range n {
		b.Listeners = append(b.Listeners, BrokerListener{
			Name: r.string(), Protocol: r.string(), Host: r.string(), Port: r.int32(),
		})
	}
	b.MinLevel, b.MaxLevel, b.Fenced = r.int16(), r.int16(), r.bool()
	return b
}
