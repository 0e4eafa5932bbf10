// Package javaprops reads and writes properties files as java.util.Properties.load(InputStream) reads them, which is how
// Apache Kafka reads server.properties and client properties: ISO 8859-1, \uXXXX escapes, continuation lines, no expansion of
// ${…}, and the last of equal keys wins.
//
// Errors and warnings never contain a value, because any value may be a secret.
package javaprops

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"
)

// MaxSize is the size in bytes of the largest file that [ReadFile] and [Load] read.
const MaxSize = 16 << 20

// ByteOrderMark is what a UTF-8 byte order mark adds to the first key of a file.
const ByteOrderMark = "\u00ef\u00bb\u00bf"

// File is a parsed properties file.
type File struct {
	Name     string   // as given to [Parse] or [Load]
	Entries  []Entry  // in the file's order, repeated keys included
	Warnings []string // each begins with "file:line: "

	lastIndex map[string]int // for each key, the index of its last entry in Entries
}

// Entry is one key and its value, with escapes resolved. As in Java, the value keeps its trailing spaces: see [Trim].
type Entry struct {
	Key, Value string
	Line       int // where the entry begins, counted from 1
	// Lines is Value with a line feed before each continuation line. It is "" for an entry of one line.
	Lines string
	// IsStrayPEM marks a line of PEM data that became an entry because the line above it lacks its backslash. Its key
	// may be a part of a private key, and must not be shown.
	IsStrayPEM bool
}

// SyntaxError is content that Java refuses, or that is not ISO 8859-1 text.
type SyntaxError struct {
	File   string
	Line   int // 0 when the whole file is at fault
	Reason string
}

func (e *SyntaxError) Error() string {
	if e.Line == 0 {
		return e.File + ": " + e.Reason
	}
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Reason)
}

// Load reads and parses a file.
func Load(path string) (*File, error) {
	content, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Parse(path, content)
}

// ReadFile returns the content of a file of at most [MaxSize] bytes.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	content, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(content) > MaxSize {
		return nil, fmt.Errorf("%s: too large for a properties file (limit: %d MiB)", path, MaxSize>>20)
	}
	return content, nil
}

// Parse parses content; name is used in messages. The error is a [*SyntaxError].
func Parse(name string, content []byte) (*File, error) {
	if err := checkEncoding(name, content); err != nil {
		return nil, err
	}
	f := &File{Name: name, lastIndex: map[string]int{}}
	marked := bytes.HasPrefix(content, []byte("\xef\xbb\xbf"))
	if marked {
		f.warn(1, "the file begins with a UTF-8 byte order mark, which Kafka reads as part of the first key, "+
			"so that a setting on this line has no effect; save the file without the mark")
	}
	var pem pemTracker
	for _, line := range logicalLines(content) {
		rawKey, rawValue := splitEntry(line.text)
		key, keyOK := unescape(rawKey)
		value, valueOK := unescape(rawValue)
		if !keyOK || !valueOK {
			return nil, &SyntaxError{name, line.number, `malformed \uxxxx escape: \u needs four hexadecimal digits (write a backslash as \\)`}
		}
		if looksLikeUTF8(line.text) && (!marked || line.number > 1) {
			f.warn(line.number, label(key)+`the text looks like UTF-8, but Kafka reads this file as ISO 8859-1, `+
				`one character for each byte; write characters outside ASCII as \uXXXX`)
		}
		isStrayPEM := pem.isStray(line.text)
		if _, twice := f.lastIndex[key]; twice && !isStrayPEM && label(key) != "" {
			f.warn(line.number, label(key)+"given before at "+f.Where(key)+"; the last value is used")
		}
		f.lastIndex[key] = len(f.Entries)
		f.Entries = append(f.Entries, Entry{
			Key: key, Value: value, Line: line.number,
			Lines: line.valueLines(rawValue), IsStrayPEM: isStrayPEM,
		})
	}
	return f, nil
}

// Map returns the properties in a new map.
func (f *File) Map() map[string]string {
	m := make(map[string]string, len(f.lastIndex))
	for _, e := range f.Entries {
		m[e.Key] = e.Value
	}
	return m
}

// Line is the line of the entry that sets a key, or 0.
func (f *File) Line(key string) int {
	if i, ok := f.lastIndex[key]; ok {
		return f.Entries[i].Line
	}
	return 0
}

// Where is "file:line" of the entry that sets a key, or the file's name alone if none does.
func (f *File) Where(key string) string {
	if line := f.Line(key); line > 0 {
		return fmt.Sprintf("%s:%d", f.Name, line)
	}
	return f.Name
}

// Trim is Java's String.trim, which Kafka applies to values. Unlike [strings.TrimSpace] it keeps U+0085 and U+00A0, which
// are also the last bytes of UTF-8 characters.
func Trim(value string) string {
	return strings.TrimFunc(value, func(r rune) bool { return r <= ' ' })
}

func (f *File) warn(line int, text string) {
	f.Warnings = append(f.Warnings, fmt.Sprintf("%s:%d: %s", f.Name, line, text))
}

var keyForm = regexp.MustCompile(`\A(?:[A-Za-z][a-z]{0,19}|[A-Za-z][\w-]*(?:[._][\w-]*)+)\z`)

// Printable tells whether a key is shaped like one, and so may be shown. Other text in a key's place is a ruler, or a piece of
// the value above it, which may be a secret, when that line lacks its backslash.
func Printable(key string) bool { return keyForm.MatchString(strings.TrimPrefix(key, ByteOrderMark)) }

// label is "key: " for a message, or "" for a key that is not [Printable].
func label(key string) string {
	if !Printable(key) {
		return ""
	}
	return key + ": "
}

func looksLikeUTF8(text []byte) bool { return utf8.Valid(text) && utf8.RuneCount(text) < len(text) }

// checkEncoding refuses content in which Java would find none of the keys that an editor shows.
func checkEncoding(name string, content []byte) error {
	marked := bytes.HasPrefix(content, []byte{0xff, 0xfe}) || bytes.HasPrefix(content, []byte{0xfe, 0xff})
	unmarked := len(content) >= 4 && (content[0] == 0) != (content[1] == 0) &&
		(content[0] == 0) == (content[2] == 0) && (content[1] == 0) == (content[3] == 0)
	if marked || unmarked {
		return &SyntaxError{File: name, Reason: "the file is encoded in UTF-16, and Kafka reads properties as ISO 8859-1; " +
			"convert it, for example with iconv -f UTF-16 -t ISO-8859-1"}
	}
	if before, _, found := bytes.Cut(content, []byte{0}); found {
		return &SyntaxError{name, 1 + bytes.Count(before, []byte("\n")), "a NUL byte: this is a binary or damaged file, not a properties file"}
	}
	return nil
}
