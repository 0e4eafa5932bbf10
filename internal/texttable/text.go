package texttable

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

var (
	// escapes matches a terminal's colour and mode codes, and window titles.
	escapes  = regexp.MustCompile(`\x1b(\[[0-9;:?]*[\x20-\x2f]*[\x40-\x7e]|\][^\x07\x1b\n]*(\x07|\x1b\\)|\(B|[=>])`)
	lineEnds = regexp.MustCompile(`\r*\n\r*|\r`)
)

// ReadText returns a file of up to limit bytes as UTF-8 with LF line ends, and without byte order marks and terminal codes. It
// converts UTF-16, which Windows PowerShell writes. The error names the file.
func ReadText(r io.Reader, name string, limit int64) ([]byte, error) {
	tooLarge := fmt.Errorf("%s: the file is larger than the limit of %d MiB: split it into several files", name, limit>>20)
	if file, ok := r.(fs.File); ok {
		if info, err := file.Stat(); err == nil && info.Size() > limit {
			return nil, tooLarge
		}
	}
	text, err := io.ReadAll(io.LimitReader(r, limit+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", name, err)
	case int64(len(text)) > limit:
		return nil, tooLarge
	}
	return decode(name, text)
}

func decode(name string, text []byte) ([]byte, error) {
	starts := func(mark string) bool { return bytes.HasPrefix(text, []byte(mark)) }
	invalid := func(at int, what string) error {
		return fmt.Errorf("%s:%d: the line is not %s: save the file as UTF-8 text", name, 1+bytes.Count(text[:at], []byte("\n")), what)
	}
	switch {
	case starts("PK\x03\x04"), starts("\xd0\xcf\x11\xe0"):
		return nil, fmt.Errorf("%s: this is a workbook or an archive, not text: save the sheet as CSV UTF-8, or unpack the file", name)
	case starts("\xff\xfe"), starts("\xfe\xff"):
		var err error
		if text, err = unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Bytes(text); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		if i := bytes.IndexAny(text, "\x00\ufffd"); i >= 0 { // UTF-32, or the decoder's replacement for invalid input
			return nil, invalid(i, "valid UTF-16")
		}
	case !utf8.Valid(text):
		return nil, invalid(invalidAt(text), "UTF-8")
	case bytes.IndexByte(text, 0) >= 0:
		return nil, invalid(bytes.IndexByte(text, 0), "text (it has a NUL byte)")
	}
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
	if bytes.Contains(text, []byte("\n\ufeff")) { // files that were joined
		text = bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n"))
	}
	return bytes.TrimSuffix(bytes.TrimLeft(text, "\ufeff"), []byte("\x1a")), nil
}

func invalidAt(text []byte) (at int) {
	for at < len(text) {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}
	return at
}
