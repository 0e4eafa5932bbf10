package nonblock

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// newConnPair returns both ends of a loopback connection.
func newConnPair(t *testing.T) (client, server *Conn) {
	t.Helper()
	wrap := func(conn net.Conn, err error) *Conn {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return Wrap(conn).(*Conn)
	}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client = wrap(new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String()))
	server = wrap(l.Accept())
	return client, server
}

func TestWriteBuffersKeepsOrderAcrossSeveralWritevCalls(t *testing.T) {
	near, far := newConnPair(t)
	var pieces net.Buffers
	for i := range 300 {
		pieces = append(pieces, bytes.Repeat([]byte{byte(i)}, i*i), nil)
	}
	want := bytes.Join(pieces, nil)
	written := make(chan error, 1)
	go func() { written <- errors.Join(near.WriteBuffers(pieces), near.Close()) }()
	got, err := io.ReadAll(far)
	if err = errors.Join(err, <-written); err != nil || !bytes.Equal(got, want) {
		t.Errorf("ReadAll = %d bytes, %v, want the %d that were written", len(got), err, len(want))
	}
}

func TestDeadlineInterruptsABlockedCall(t *testing.T) {
	near, _ := newConnPair(t)
	if err := near.SetDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if err := near.WriteBuffers(net.Buffers{make([]byte, 64<<20)}); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("WriteBuffers = %v, want the deadline's error", err)
	}
	if n, err := near.Read(make([]byte, 1)); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Read = %d, %v, want the deadline's error", n, err)
	}
}
