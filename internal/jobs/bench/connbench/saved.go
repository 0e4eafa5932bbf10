package connbench

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// maxSavedBytes limits the size of a saved run. A run grows by about 3 MB an hour.
const maxSavedBytes = 256 << 20

// Read reads a result that was written as JSON, in UTF-8 or, with a byte order mark, in UTF-16.
func Read(path string) (*Result, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read a result: %w", err)
	}
	defer f.Close() //nolint:errcheck // only read
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(f), maxSavedBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read result %s: %w", path, err)
	}
	r, err := decodeResult(text)
	if err != nil {
		return nil, fmt.Errorf("read result %s: %w", path, err)
	}
	return r, nil
}

func decodeResult(text []byte) (*Result, error) {
	const want = "want one run as written by --save"
	switch trimmed := bytes.TrimSpace(text); {
	case len(text) > maxSavedBytes:
		return nil, fmt.Errorf("the file is larger than %s", textfmt.Bytes(maxSavedBytes))
	case len(trimmed) == 0:
		return nil, errors.New("the file is empty: " + want)
	case trimmed[0] == '[':
		return nil, errors.New("the file holds a JSON array: " + want)
	}
	var r Result
	if err := json.Unmarshal(text, &r, textfile.JSONOptions()); err != nil {
		offset, mistake := textfile.JSONMistake(text, err)
		return nil, fmt.Errorf("line %d: %w: %s", textfile.LineAt(text, offset), mistake, want)
	}
	switch {
	case r.Schema != Schema:
		return nil, fmt.Errorf("its schema is %.60q, not %s", r.Schema, Schema)
	case len(r.Target.Programs) != len(r.Target.PIDs):
		return nil, errors.New("target.pids and target.programs differ in length: " + want)
	case r.AtLimit != nil && r.AtLimit.Rate != nil && r.AtLimit.Rate.lacksSeconds():
		return nil, errors.New("atLimit.rate lacks the count of some seconds: " + want)
	}
	return &r, nil
}

func (a *RateAccuracy) lacksSeconds() bool {
	return len(a.Admitted) == 0 || len(a.Admitted) != len(a.Predicted)
}
