package javaprops

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var colour = regexp.MustCompile("\x1b\\[[0-9;?]*[A-Za-z]")

// Text returns a file that Kafka does not read itself, such as an environment file, however Windows or a terminal saved it:
// converted from UTF-16, without a byte order mark or colours, and with LF line ends.
func Text(content []byte) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // invalid input is replaced, not refused
	return strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n").Replace(colour.ReplaceAllString(string(text), ""))
}

// ParseUTF8 is [Parse] for a file that Java reads as UTF-8, as FileConfigProvider does. It returns the properties only.
func ParseUTF8(name string, content []byte) (map[string]string, error) {
	if err := checkEncoding(name, content); err != nil {
		return nil, err
	}
	if !utf8.Valid(content) {
		return nil, &SyntaxError{File: name, Reason: "the file is not valid UTF-8"}
	}
	var ascii []byte
	escaped := false
	for _, r := range string(content) {
		switch {
		case r < utf8.RuneSelf:
			ascii = append(ascii, byte(r))
		case escaped: // the backslash before it begins its escape
			ascii = append(ascii, escape(string(r), "")[1:]...)
		default:
			ascii = append(ascii, escape(string(r), "")...)
		}
		escaped = r == '\\' && !escaped
	}
	file, err := Parse(name, ascii)
	if err != nil {
		return nil, err
	}
	return file.Map(), nil
}
