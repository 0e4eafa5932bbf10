package kernelsource

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"

	"github.com/brokerlab/brokerlab/broker"
)

// protocolVersion is the version of the protocol between [Client] and [Serve]. Increase it for any change that an older
// peer could misread.
const protocolVersion = 1

// A frame is a four-byte big-endian length followed by a JSON document. Each side limits the length that it accepts.
const (
	maxRequest  = 1 << 20   // enough for a request that watches all 65535 ports
	maxResponse = 256 << 20 // enough for a million sockets
)

// These are the operations that a request can have.
const (
	opHello   = "hello" // the first request; carries the client's network namespace as a descriptor
	opWatch   = "watch"
	opReport  = "report"
	opSockets = "sockets"
	opPeek    = "peek" // returns the report of another client in the same network namespace
)

type request struct {
	Version int      `json:"version"`
	Op      string   `json:"op"`
	Ports   []uint16 `json:"ports,omitempty"`
	Port    uint16   `json:"port,omitempty"`
	// Address narrows a watch to the listeners that are bound to it.
	Address netip.Addr `json:"address,omitzero"`
}

type response struct {
	Version int                   `json:"version"`
	Error   string                `json:"error,omitempty"`
	Report  *broker.KernelReport  `json:"report,omitempty"`
	Sockets []broker.KernelSocket `json:"sockets,omitempty"`
}

var errTooLong = errors.New("frame too long")

func writeFrame(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(len(b)))
	_, err = w.Write(append(frame, b...))
	return err
}

// readFrame reads a four-byte big-endian length, and decodes that many bytes of JSON into v. It rejects a length above
// maxSize.
func readFrame(r io.Reader, maxSize uint32, v any) error {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxSize {
		return fmt.Errorf("%w: %d bytes, at most %d", errTooLong, n, maxSize)
	}
	// Grow the buffer as data arrives, so that a large length field alone allocates no memory.
	b, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err != nil {
		return err
	}
	if len(b) < int(n) {
		return io.ErrUnexpectedEOF
	}
	return json.Unmarshal(b, v)
}
