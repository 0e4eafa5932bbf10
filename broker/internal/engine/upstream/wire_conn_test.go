package upstream

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"testing"
	"time"
)

// The reader waits for large chunks of a large response, but must still get a small response that follows without
// delay.
func TestResponsesAreReadWholeHoweverTheyAreFragmented(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	random := rand.New(rand.NewPCG(3, 4))
	var responses [][]byte
	var stream []byte
	for _, size := range []int{10, lowWaterThreshold - 1, lowWaterThreshold, lowWaterThreshold + 1, 4, 3 << 20, 100, 1<<20 + 7, 1 << 20, 5} {
		response := make([]byte, size)
		for i := range response {
			response[i] = byte(random.Uint32())
		}
		responses = append(responses, response)
		stream = append(binary.BigEndian.AppendUint32(stream, uint32(size)), response...)
	}
	go func() {
		far, acceptErr := l.Accept()
		if acceptErr != nil {
			return
		}
		for len(stream) > 0 {
			n := min(1+random.IntN(200_000), len(stream))
			if _, writeErr := far.Write(stream[:n]); writeErr != nil {
				return
			}
			stream = stream[n:]
			<-time.After(time.Duration(random.IntN(2000)) * time.Microsecond) // so that the stream arrives in fragments
		}
		// Keep the connection open until the test ends, because an EOF would wake a reader that waits for too many
		// bytes.
		t.Cleanup(func() { _ = far.Close() })
	}()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	if err := near.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	c := newWireConn(near, "")
	for _, want := range responses {
		got, err := c.readResponse()
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("receive = %d bytes, %v, want the %d that were sent", len(got), err, len(want))
		}
	}
}

// Memory is allocated as bytes arrive, not according to the length prefix.
func TestAFalseLengthPrefixAllocatesLittleMemory(t *testing.T) {
	claim := binary.BigEndian.AppendUint32(nil, maxResponseSize)
	near, far := net.Pipe()
	defer func() { _ = near.Close() }()
	go func() {
		_, _ = far.Write(claim)
		_ = far.Close()
	}()
	c := newWireConn(near, "")
	body, err := c.readResponse()
	if err == nil || cap(body) > 2*MaxPreallocation {
		t.Errorf("receive = %d bytes, %v, want an error and no memory", cap(body), err)
	}
}
