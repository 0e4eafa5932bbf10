package topology

import (
	"bytes"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// decodeText converts the content of a file to UTF-8 with LF line ends. If it returns an error, line is the number of
// the offending line.
func decodeText(content []byte) (text []byte, line int, err error) {
	text, notText := textfile.Decode(content)
	if notText != nil {
		return nil, notText.Line, notText
	}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n")), 0, nil
}
