package snapshot

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// MaxBytes is the size of the largest file.
const MaxBytes = 512 << 20

// source tells users where a snapshot comes from.
const source = "save the output of brokerlab connections list --format json"

// readFile parses the documents in a snapshot file, or in stdin if path is "-". It fails if there is none.
func readFile(path string, stdin io.Reader) ([]*document, error) {
	name, in := "standard input", stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("read the snapshot: %w", err)
		}
		defer file.Close() //nolint:errcheck // the file is only read
		name, in = path, file
	}
	text, err := readText(name, in)
	if err != nil {
		return nil, err
	}
	p := &parser{name: name, text: text}
	var documents []*document
	for p.skipSpace() {
		d, err := p.document()
		if err != nil {
			return nil, err
		}
		documents = append(documents, d)
	}
	if len(documents) == 0 {
		return nil, fmt.Errorf("%s: the snapshot is empty, as after a command that failed: %s", name, source)
	}
	if len(documents) == 1 {
		documents[0].name = name
	}
	return documents, nil
}

// readText returns a file as UTF-8. It converts UTF-16, which Windows PowerShell writes.
func readText(name string, in io.Reader) ([]byte, error) {
	content, err := textfile.ReadAll(in, MaxBytes)
	if errors.Is(err, textfile.ErrTooLarge) {
		return nil, fmt.Errorf("%s: the snapshot is larger than the limit of %d MiB: save one file per broker (--node)", name, MaxBytes>>20)
	} else if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	// The JSON decoder would change an invalid name without an error. A client ID may contain U+FFFD.
	text, notText := textfile.DecodeChecking(content, false)
	if notText != nil {
		return nil, fmt.Errorf("%s:%d: the line is not UTF-8 text: uncompress the snapshot, or save it as UTF-8", name, notText.Line)
	}
	return text, nil
}
