package topology

import (
	"bytes"
	"errors"

	"github.com/brokerlab/brokerlab/internal/base/texttable"
)

// checkEncoding returns an error, and the line number, if decoded text shows that the file has an unsupported encoding
// or is damaged. wasUTF16 is true if the text was converted from UTF-16.
func checkEncoding(text []byte, wasUTF16 bool) (line int, err error) {
	for lineText := range bytes.Lines(text) {
		line++
		_, fault := texttable.Check(lineText, wasUTF16)
		switch {
		case fault == texttable.NotUTF16:
			return line, errors.New("the line is not valid UTF-16: the file is damaged or incomplete")
		case fault == texttable.NotUTF8:
			return line, errors.New("the line is not UTF-8: save the file as UTF-8 text")
		// Check only the first two bytes for zero. A zero byte later in the line, as in a comment, does not indicate
		// another encoding.
		case bytes.IndexByte(lineText[:min(len(lineText), 2)], 0) >= 0:
			return line, errors.New("the line has a zero byte, as in UTF-32 or in UTF-16 without a byte order mark: save the file as UTF-8 text")
		}
	}
	return 0, nil
}

// decodeText converts the content of a file to UTF-8 with LF line ends. If it returns an error, line is the number of
// the offending line.
func decodeText(content []byte) (text []byte, line int, err error) {
	text = bytes.ReplaceAll(texttable.UTF8(content), []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	line, err = checkEncoding(text, texttable.IsUTF16(content))
	return text, line, err
}
