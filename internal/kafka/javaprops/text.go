package javaprops

import "unicode/utf8"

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
