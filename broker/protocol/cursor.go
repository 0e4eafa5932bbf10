package protocol

import (
	"encoding/binary"
	"errors"
)

// Cursor is a position in a broker's connection table. The broker encodes it in NextCursor, which is opaque to clients.
// A connection never moves to another table slot, and paging visits the slots in ascending order, so no connection can
// appear twice.
type Cursor struct {
	Incarnation int64  // identifies the broker process; slot numbers are meaningless after a restart
	Slot        uint64 // the table slot at which the next page starts
}

// ErrCursor is returned by [ParseCursor] for bytes that are not an encoded cursor.
var ErrCursor = errors.New("invalid cursor: expected the NextCursor of an earlier page")

const cursorSize = 1 + 8 + 8 // a version byte, then Incarnation and Slot

// cursorVersion is the first byte of an encoded cursor.
const cursorVersion = 0

// AppendTo appends the encoded cursor to dst.
func (c Cursor) AppendTo(dst []byte) []byte {
	dst = append(dst, cursorVersion)
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.Incarnation))
	return binary.BigEndian.AppendUint64(dst, c.Slot)
}

// ParseCursor decodes the output of [Cursor.AppendTo]. It returns [ErrCursor] for other input.
func ParseCursor(b []byte) (Cursor, error) {
	if len(b) != cursorSize || b[0] != cursorVersion {
		return Cursor{}, ErrCursor
	}
	const incarnationOffset, slotOffset = 1, 9
	return Cursor{
		Incarnation: int64(binary.BigEndian.Uint64(b[incarnationOffset:])),
		Slot:        binary.BigEndian.Uint64(b[slotOffset:]),
	}, nil
}
