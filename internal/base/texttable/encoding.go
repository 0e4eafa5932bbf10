package texttable

import (
	"bytes"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// IsUTF16 reports whether a file begins with a byte order mark of UTF-16, as Windows PowerShell writes it.
func IsUTF16(content []byte) bool {
	return bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff"))
}

// NewReader reads a file as UTF-8 without a byte order mark. It replaces invalid UTF-16 with U+FFFD, and passes other files through.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// UTF8 is [NewReader] for a file in memory.
func UTF8(content []byte) []byte {
	if IsUTF16(content) {
		content, _ = io.ReadAll(NewReader(bytes.NewReader(content))) // invalid input is replaced, not refused
		return content
	}
	return bytes.TrimPrefix(content, []byte("\ufeff"))
}

// Fault says what a line is not. Its value completes "the line is not".
type Fault string

// The faults that [Check] finds.
const (
	NotUTF8  Fault = "UTF-8"
	NotUTF16 Fault = "valid UTF-16"
	HasNUL   Fault = "text (it has a NUL byte)"
)

// Check returns the first line of decoded text that has a fault, or 0. In text that was UTF-16, U+FFFD counts as one.
func Check(text []byte, wasUTF16 bool) (number int, fault Fault) {
	for line := range bytes.Lines(text) {
		number++
		switch {
		case wasUTF16 && bytes.Contains(line, []byte("\ufffd")):
			return number, NotUTF16
		case !utf8.Valid(line):
			return number, NotUTF8
		case bytes.IndexByte(line, 0) >= 0:
			return number, HasNUL
		}
	}
	return 0, ""
}
