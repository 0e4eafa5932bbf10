package topology

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// textReader reads a file as UTF-8 without a byte order mark. A file that begins with the mark of UTF-16, as Windows PowerShell
// writes it, is converted.
type textReader struct {
	io.Reader

	utf16 bool
}

func newTextReader(r io.Reader) textReader {
	in := bufio.NewReader(r)
	start, _ := in.Peek(2) // a later read returns the error again
	return textReader{transform.NewReader(in, unicode.BOMOverride(transform.Nop)), isUTF16(start)}
}

func isUTF16(content []byte) bool {
	return bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff"))
}

// check returns an error if a line that was read from r shows that the file has another encoding, or is damaged.
func (r textReader) check(line []byte) error {
	switch {
	case r.utf16 && bytes.ContainsRune(line, utf8.RuneError): // the decoder's replacement for invalid input
		return errors.New("the line is not valid UTF-16: the file is damaged or incomplete")
	case !utf8.Valid(line):
		return errors.New("the line is not UTF-8: save the file as UTF-8 text")
	case bytes.IndexByte(line[:min(len(line), 2)], 0) >= 0:
		return errors.New("the line has a zero byte, as in UTF-32 or in UTF-16 without a byte order mark: save the file as UTF-8 text")
	}
	return nil
}

// decodeText returns the content of a file as UTF-8 with LF line ends. An error comes with the number of its line.
func decodeText(content []byte) (text []byte, line int, err error) {
	r := newTextReader(bytes.NewReader(content))
	if text, err = io.ReadAll(r); err != nil {
		return nil, 1, err
	}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	for one := range bytes.Lines(text) {
		line++
		if err := r.check(one); err != nil {
			return nil, line, err
		}
	}
	return text, 0, nil
}
