package network

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"reflect"
	"testing"
	"unsafe"
)

// The TLS record type of application data, and the handshake message type of a key update.
const (
	recordApplicationData = 23
	typeKeyUpdate         = 24
)

// rawTLS is a TLS 1.3 client that can write records that crypto/tls would not. It takes over the keys of a connection
// after its handshake.
type rawTLS struct {
	conn    net.Conn
	reader  io.Reader
	in, out direction
	pending []byte // decrypted bytes that are not consumed yet
}

type direction struct {
	secret []byte
	aead   cipher.AEAD
	iv     []byte
	seq    uint64
}

// newRawTLS takes over the session of conn, which must not be used afterwards. It copies the keys, the sequence numbers
// and the buffered input from the unexported fields of [tls.Conn].
func newRawTLS(t *testing.T, conn *tls.Conn) *rawTLS {
	t.Helper()
	if got := conn.ConnectionState().CipherSuite; got != tls.TLS_AES_128_GCM_SHA256 {
		t.Skipf("cipher suite is %s, and this client knows TLS_AES_128_GCM_SHA256 alone", tls.CipherSuiteName(got))
	}
	copyDirection := func(name string) direction {
		halfConn := reflect.ValueOf(conn).Elem().FieldByName(name)
		seq := halfConn.FieldByName("seq")
		var seqBytes [8]byte
		reflect.Copy(reflect.ValueOf(seqBytes[:]), reflect.NewAt(seq.Type(), unsafe.Pointer(seq.UnsafeAddr())).Elem())
		d := direction{secret: bytes.Clone(halfConn.FieldByName("trafficSecret").Bytes()), seq: binary.BigEndian.Uint64(seqBytes[:])}
		d.derive(t)
		return d
	}
	rawInput := reflect.ValueOf(conn).Elem().FieldByName("rawInput")
	bufferedInput := (*bytes.Buffer)(unsafe.Pointer(rawInput.UnsafeAddr())).Bytes()
	return &rawTLS{
		conn: conn.NetConn(), reader: io.MultiReader(bytes.NewReader(bytes.Clone(bufferedInput)), conn.NetConn()),
		in: copyDirection("in"), out: copyDirection("out"),
	}
}

func (d *direction) derive(t *testing.T) {
	t.Helper()
	block, err := aes.NewCipher(expandLabel(t, d.secret, "key", 16))
	if err != nil {
		t.Fatal(err)
	}
	if d.aead, err = cipher.NewGCM(block); err != nil {
		t.Fatal(err)
	}
	d.iv = expandLabel(t, d.secret, "iv", 12)
}

// update switches to the next generation of keys (RFC 8446, section 7.2).
func (d *direction) update(t *testing.T) {
	t.Helper()
	d.secret = expandLabel(t, d.secret, "traffic upd", 32)
	d.seq = 0
	d.derive(t)
}

func (d *direction) nonce() []byte {
	nonce := bytes.Clone(d.iv)
	for i := range 8 {
		nonce[4+i] ^= byte(d.seq >> (56 - 8*i))
	}
	d.seq++
	return nonce
}

func expandLabel(t *testing.T, secret []byte, label string, size int) []byte {
	t.Helper()
	label = "tls13 " + label
	info := binary.BigEndian.AppendUint16(nil, uint16(size))
	info = append(info, byte(len(label)))
	info = append(info, label...)
	info = append(info, 0)
	key, err := hkdf.Expand(sha256.New, secret, string(info), size)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// seal returns one encrypted TLS record with the given content type and data.
func (r *rawTLS) seal(contentType byte, data []byte) []byte {
	inner := append(bytes.Clone(data), contentType)
	header := []byte{recordApplicationData, 3, 3, 0, 0} // type, version and room for the length
	binary.BigEndian.PutUint16(header[3:], uint16(len(inner)+r.out.aead.Overhead()))
	return r.out.aead.Seal(header, r.out.nonce(), inner, header)
}

// Write sends p as one record.
func (r *rawTLS) Write(p []byte) (int, error) {
	if _, err := r.conn.Write(r.seal(recordApplicationData, p)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// readRecord reads and decrypts one TLS record, and returns its content type and data.
func (r *rawTLS) readRecord(t *testing.T) (contentType byte, data []byte) {
	t.Helper()
	header := make([]byte, recordHeaderSize)
	if _, err := io.ReadFull(r.reader, header); err != nil {
		t.Fatalf("read record: %v", err)
	}
	body := make([]byte, binary.BigEndian.Uint16(header[3:]))
	if _, err := io.ReadFull(r.reader, body); err != nil {
		t.Fatalf("read record: %v", err)
	}
	inner, err := r.in.aead.Open(nil, r.in.nonce(), body, header)
	if err != nil {
		t.Fatalf("decrypt record: %v", err)
	}
	return inner[len(inner)-1], inner[:len(inner)-1]
}

// wantFrame reads one frame and checks that it holds body. It applies any key updates that it reads.
func (r *rawTLS) wantFrame(t *testing.T, body []byte) {
	t.Helper()
	want := framed(body)
	for len(r.pending) < len(want) {
		switch contentType, data := r.readRecord(t); {
		case contentType == recordApplicationData:
			r.pending = append(r.pending, data...)
		case contentType == recordHandshake && data[0] == typeKeyUpdate:
			r.in.update(t)
		}
	}
	if !bytes.Equal(r.pending[:len(want)], want) {
		t.Fatalf("response %q, want %q", r.pending[:len(want)], want)
	}
	r.pending = r.pending[len(want):]
}

// keyUpdate returns a KeyUpdate record that also asks the server to update its keys, and switches to the new sending
// keys.
func (r *rawTLS) keyUpdate(t *testing.T) []byte {
	t.Helper()
	message := []byte{typeKeyUpdate, 0, 0, 1, 1} // the type, a three-byte length of 1, and update_requested
	record := r.seal(recordHandshake, message)
	r.out.update(t)
	return record
}
