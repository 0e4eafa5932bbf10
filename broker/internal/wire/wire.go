// Package wire parses the request headers and frames the responses of the Kafka protocol. It reads from byte slices
// whose size has already been limited by package network. Before it allocates memory for a length that a client sent,
// it checks that the frame contains that many bytes.
//
// The package knows no individual API. The caller has the table of APIs, and decides whether a key and version have a
// flexible header.
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrTruncated is wrapped by every error about a frame that ends too early.
var ErrTruncated = errors.New("truncated")

// Header is a Kafka request header. It is encoded as v2 for flexible API versions, and as v1 otherwise.
type Header struct {
	Key, Version  int16
	CorrelationID int32
	// ClientID is nil if the client sent null. Any negative length means null.
	ClientID *string
}

// ParseHeader splits a request frame, without its length prefix, into its header and body. The body shares memory with
// the frame. The isFlexible function reports whether an API key and version use header v2, and should return false for
// an unknown key.
//
// If the frame ends inside the client ID or the tagged fields, the error wraps [ErrTruncated], and the returned header
// still has the key, version and correlation ID. The header is empty only if the frame is too short for these three.
func ParseHeader(frame []byte, isFlexible func(key, version int16) bool) (Header, []byte, error) {
	const fixedSize = 2 + 2 + 4 // the bytes of the key, the version and the correlation ID
	if len(frame) < fixedSize {
		return Header{}, nil, fmt.Errorf("request header of %d bytes: %w", len(frame), ErrTruncated)
	}
	header := Header{
		Key:           int16(binary.BigEndian.Uint16(frame)),
		Version:       int16(binary.BigEndian.Uint16(frame[2:])),
		CorrelationID: int32(binary.BigEndian.Uint32(frame[4:])),
	}
	clientID, body, err := readNullableString(frame[fixedSize:])
	if err != nil {
		return header, nil, fmt.Errorf("client id of request key %d: %w", header.Key, err)
	}
	header.ClientID = clientID
	if isFlexible(header.Key, header.Version) {
		if body, err = skipTags(body); err != nil {
			return header, nil, fmt.Errorf("header tags of request key %d: %w", header.Key, err)
		}
	}
	return header, body, nil
}

// AppendResponse appends a complete response frame to dst: the int32 length, the correlation ID and the body. If the
// flexible parameter is true, it writes response header v1, which has an empty list of tagged fields before the body.
// Pass false for ApiVersions, because the client cannot know the header version before it has read that response.
//
// If the body has strings that are too long, it is changed by [fitResponse]. If that is not enough, the error is
// [ErrLongString].
func AppendResponse(
	dst []byte, correlationID int32, flexible bool, body interface{ AppendTo([]byte) []byte },
) ([]byte, error) {
	const lengthBytes = 4
	start := len(dst)
	dst = binary.BigEndian.AppendUint32(dst, 0) // the length, which is filled in below
	dst = binary.BigEndian.AppendUint32(dst, uint32(correlationID))
	if flexible {
		dst = append(dst, 0) // the number of tagged fields
	}
	frame := body.AppendTo(dst)
	if frame == nil { // kmsg's result for a field that is too long
		fitResponse(body)
		frame = body.AppendTo(dst)
	}
	if frame == nil {
		return nil, ErrLongString
	}
	binary.BigEndian.PutUint32(frame[start:], uint32(len(frame)-start-lengthBytes))
	return frame, nil
}

// readNullableString reads a string with an int16 length, or nil if the length is negative. It also returns the
// remaining bytes.
func readNullableString(b []byte) (*string, []byte, error) {
	if len(b) < 2 {
		return nil, nil, ErrTruncated
	}
	n := int(int16(binary.BigEndian.Uint16(b)))
	b = b[2:]
	if n < 0 {
		return nil, b, nil
	}
	if n > len(b) {
		return nil, nil, fmt.Errorf("%d bytes of %d: %w", len(b), n, ErrTruncated)
	}
	s := string(b[:n])
	return &s, b[n:], nil
}

// skipTags skips the tagged fields at the start of b and returns the remaining bytes. The encoding is a count, followed
// by the tag, size and content of each field.
func skipTags(b []byte) ([]byte, error) {
	count, b, err := readUvarint(b)
	if err != nil {
		return nil, err
	}
	for range count {
		if _, b, err = readUvarint(b); err != nil { // skip the tag
			return nil, err
		}
		var size uint32
		if size, b, err = readUvarint(b); err != nil {
			return nil, err
		}
		if uint64(size) > uint64(len(b)) {
			return nil, ErrTruncated
		}
		b = b[size:]
	}
	return b, nil
}

// readUvarint reads an unsigned 32-bit varint of at most five bytes. It also returns the remaining bytes.
func readUvarint(b []byte) (uint32, []byte, error) {
	v, n := binary.Uvarint(b)
	switch {
	case n == 0:
		return 0, nil, ErrTruncated
	case n < 0 || n > 5 || v >= 1<<32:
		return 0, nil, errors.New("varint over 32 bits")
	}
	return uint32(v), b[n:], nil
}
