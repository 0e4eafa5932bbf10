package snapshot

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
)

// MaxBytes is the size of the largest file.
const MaxBytes = 512 << 20

// source tells users where a snapshot comes from.
const source = "save the output of brokerlab connections list --format json"

// readFile returns the documents of a file.
func readFile(path string, stdin io.Reader) ([]*document, error) {
	name, in := "standard input", stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("read the snapshot: %w", err)
		}
		defer file.Close() //nolint:errcheck // it is only read
		name, in = path, file
	}
	text, err := readText(name, in)
	if err != nil {
		return nil, err
	}
	p := &parser{name: name, text: text}
	var all []*document
	for p.skipSpace() {
		d, err := p.document()
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: the snapshot is empty, as after a command that failed: %s", name, source)
	}
	if len(all) == 1 {
		all[0].name = name
	}
	return all, nil
}

// readText returns a file as UTF-8. It converts UTF-16, which Windows PowerShell writes.
func readText(name string, in io.Reader) ([]byte, error) {
	tooLarge := fmt.Errorf("%s: the snapshot is larger than the limit of %d MiB: save one file per broker (--node)", name, MaxBytes>>20)
	var buffer bytes.Buffer
	if file, ok := in.(fs.File); ok {
		if info, err := file.Stat(); err == nil {
			if info.Size() > MaxBytes {
				return nil, tooLarge
			}
			buffer.Grow(int(info.Size()) + bytes.MinRead)
		}
	}
	_, err := buffer.ReadFrom(io.LimitReader(in, MaxBytes+1))
	text := buffer.Bytes()
	if len(text) > MaxBytes {
		return nil, tooLarge
	}
	if err == nil && (bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff"))) {
		text, err = unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Bytes(text)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 { // the JSON decoder would change a name without an error
			return nil, fmt.Errorf("%s:%d: the line is not UTF-8 text: uncompress the snapshot, or save it as UTF-8", name, number)
		}
	}
	return text, nil
}
