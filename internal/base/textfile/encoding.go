package textfile

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// newDecoder converts UTF-16 that has a byte order mark to UTF-8, and removes the mark, also that of UTF-8. It replaces
// invalid UTF-16 with U+FFFD, and passes other files through.
func newDecoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// NewReader reads a file as UTF-8 without a byte order mark. It does not check that the file is text.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, newDecoder()) }

// UTF8 is [Decode] for a caller that has yet to find out whether the file is text. It refuses nothing.
func UTF8(content []byte) []byte {
	text, _ := decode(newDecoder(), content) // the decoder replaces invalid input
	return text
}

// EncodingError names the first line of a file that is not text. Its message leaves the file and the line to the caller.
type EncodingError struct {
	Line   int
	reason string
}

func (e *EncodingError) Error() string {
	return "the line " + e.reason + ": save the file as UTF-8 text"
}

// Decode returns a file as UTF-8 without byte order marks. The file is UTF-8, or UTF-16 with a byte order mark.
func Decode(content []byte) ([]byte, *EncodingError) {
	return DecodeChecking(content, IsUTF16(content))
}

// DecodeChecking is [Decode] for a caller that knows whether U+FFFD stands for damaged UTF-16, which no parser would
// notice in a name or a value. It does in a line that [NewReader] has converted, and does not in a client's own text.
func DecodeChecking(content []byte, refusesReplacement bool) ([]byte, *EncodingError) {
	text, err := decode(transform.Chain(newDecoder(), encoding.UTF8Validator), content)
	if before, _, found := bytes.Cut(text, []byte{0}); found {
		return nil, errorAfter(before, "has a zero byte, as in a binary file or in UTF-16 without a byte order mark")
	}
	if err != nil {
		return nil, errorAfter(text, "is not UTF-8")
	}
	if refusesReplacement {
		if before, _, found := bytes.Cut(text, []byte("\ufffd")); found {
			return nil, errorAfter(before, "is not valid UTF-16")
		}
	}
	return text, nil
}

// errorAfter returns the error for the line in which the valid text ends.
func errorAfter(valid []byte, reason string) *EncodingError {
	return &EncodingError{Line: 1 + bytes.Count(plain(valid), []byte("\n")), reason: reason}
}

// decode returns the text up to the decoder's first error. Files that were joined have further byte order marks at the
// start of lines, and it removes those too.
func decode(decoder transform.Transformer, content []byte) ([]byte, error) {
	text, _, err := transform.Bytes(decoder, content)
	if bytes.Contains(text, []byte("\n\ufeff")) {
		text = bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n"))
	}
	return bytes.TrimLeft(text, "\ufeff"), err
}

// IsUTF16 reports whether a file begins with a byte order mark of UTF-16, as Windows PowerShell writes it.
func IsUTF16(content []byte) bool {
	return bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff"))
}
