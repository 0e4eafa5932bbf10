// Package textfile turns the bytes of a user's file into text, within a limit on its size, and finds the line of a
// mistake in its encoding or its JSON.
//
// [ReadText] reads and decodes a file. Callers that need other limits or messages use its steps: [ReadAll], and then
// [Decode] or [UTF8].
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
)

var (
	// escapes matches a terminal's colour and mode codes, and window titles.
	escapes  = regexp.MustCompile(`\x1b(\[[0-9;:?]*[\x20-\x2f]*[\x40-\x7e]|\][^\x07\x1b\n]*(\x07|\x1b\\)|\(B|[=>])`)
	lineEnds = regexp.MustCompile(`\r*\n\r*|\r`)
)

// ErrTooLarge is the error of [ReadAll] for a file above the limit.
var ErrTooLarge = errors.New("the file is too large")

// ReadAll reads up to limit bytes. It refuses a larger regular file without reading it.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	var buffer bytes.Buffer
	if file, ok := r.(fs.File); ok {
		if info, err := file.Stat(); err == nil {
			if info.Size() > limit {
				return nil, ErrTooLarge
			}
			buffer.Grow(int(info.Size()) + bytes.MinRead)
		}
	}
	n, err := buffer.ReadFrom(io.LimitReader(r, limit+1))
	if n > limit {
		return nil, ErrTooLarge
	}
	return buffer.Bytes(), err
}

// ReadText is [Text] for a file of up to limit bytes. It refuses what is not text, with an error that names the file.
func ReadText(r io.Reader, name string, limit int64) ([]byte, error) {
	content, err := ReadAll(r, limit)
	switch {
	case errors.Is(err, ErrTooLarge):
		return nil, fmt.Errorf("%s: the file is larger than the limit of %d MiB: split it into several files", name, limit>>20)
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", name, err)
	case bytes.HasPrefix(content, []byte("PK\x03\x04")), bytes.HasPrefix(content, []byte("\xd0\xcf\x11\xe0")):
		return nil, fmt.Errorf("%s: this is a workbook or an archive, not text: save the sheet as CSV UTF-8, or unpack the file", name)
	}
	text, notText := Decode(content)
	if notText != nil {
		return nil, fmt.Errorf("%s:%d: %w", name, notText.Line, notText)
	}
	return plain(text), nil
}

// Text returns a file as UTF-8 with LF line ends, and without byte order marks and terminal codes.
func Text(content []byte) string { return string(plain(UTF8(content))) }

func plain(text []byte) []byte {
	if bytes.IndexByte(text, 0x1b) >= 0 {
		text = escapes.ReplaceAll(text, nil)
	}
	switch returns := bytes.Count(text, []byte("\r")); {
	case returns == 0:
	case returns == bytes.Count(text, []byte("\r\n")):
		text = bytes.ReplaceAll(text, []byte("\r"), nil)
	default:
		text = lineEnds.ReplaceAll(text, []byte("\n"))
	}
	return bytes.TrimSuffix(text, []byte("\x1a"))
}
