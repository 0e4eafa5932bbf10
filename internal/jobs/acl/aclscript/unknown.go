package aclscript

import "strings"

// A piece of text whose value is not known is written in characters of a private use plane: unknownStart, and then one character
// for each byte of its description. None of them means anything to a shell, so the piece survives joining, splitting and parsing.
const (
	unknownByte  = 0xf0000
	unknownStart = unknownByte + 0x100
)

// Unknown returns a marker for a piece whose value is not known. It can be part of a script, or of a value in [Options]. An ACL
// that depends on it is refused. Messages and results have shown in its place, so shown must not contain a password.
func Unknown(shown string) string {
	var marker strings.Builder
	marker.WriteRune(unknownStart)
	for _, b := range []byte(shown) {
		marker.WriteRune(unknownByte + rune(b))
	}
	return marker.String()
}

func isMarker(r rune) bool { return r >= unknownByte && r <= unknownStart }

// isUnknown reports whether any piece of a text is not known.
func isUnknown(text string) bool { return strings.ContainsFunc(text, isMarker) }

// show replaces each marker by its description.
func show(text string) string {
	var shown strings.Builder
	for _, r := range text {
		if !isMarker(r) {
			shown.WriteRune(r)
		} else if r != unknownStart {
			shown.WriteByte(byte(r - unknownByte))
		}
	}
	return shown.String()
}
