package topology

import (
	"bytes"
	"errors"

	"github.com/brokerlab/brokerlab/internal/texttable"
)

// checkText returns an error, with the number of its line, if decoded text shows that the file has another encoding or is damaged.
func checkText(text []byte, wasUTF16 bool) (line int, err error) {
	for one := range bytes.Lines(text) {
		line++
		switch _, fault := texttable.Check(one, wasUTF16); {
		case fault == texttable.NotUTF16:
			return line, errors.New("the line is not valid UTF-16: the file is damaged or incomplete")
		case fault == texttable.NotUTF8:
			return line, errors.New("the line is not UTF-8: save the file as UTF-8 text")
		case bytes.IndexByte(one[:min(len(one), 2)], 0) >= 0: // a later one, as in a comment, says nothing about the encoding
			return line, errors.New("the line has a zero byte, as in UTF-32 or in UTF-16 without a byte order mark: save the file as UTF-8 text")
		}
	}
	return 0, nil
}

// decodeText returns the content of a file as UTF-8 with the line ends that YAML sees. An error comes with the number of its line.
func decodeText(content []byte) (text []byte, line int, err error) {
	text = bytes.ReplaceAll(texttable.UTF8(content), []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	line, err = checkText(text, texttable.IsUTF16(content))
	return text, line, err
}
