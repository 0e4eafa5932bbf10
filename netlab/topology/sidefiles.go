package topology

import (
	"bufio"
	"bytes"
	"encoding/json/v2"
	"errors"
	"os"
	"path/filepath"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// Limits of one JSON-lines file.
const (
	maxUserLines   = 50_000
	maxExpectLines = 2_000_000
	maxLineBytes   = 64 << 10
)

// useFile notes a file that is about to be opened, and returns the error of the check of [ParseChecked].
func (r *resolver) useFile(path string) error {
	r.usedFiles = append(r.usedFiles, path)
	if r.checkFile == nil {
		return nil
	}
	return r.checkFile(path)
}

// resolveSideFile returns the path of the file that a key such as "acl-file" names, or "" if the key is not set. If the
// file cannot be used, it reports a problem and returns "".
func (r *resolver) resolveSideFile(key, name string) string {
	if name == "" {
		return ""
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(r.dir, name)
	}
	refusal := r.useFile(name)
	info, err := os.Stat(name)
	switch {
	case refusal != nil:
		r.errorAt(key, "%v", refusal)
	case err != nil:
		r.errorAt(key, "read %s: %v", key, err)
	case !info.Mode().IsRegular() && (!info.IsDir() || key != "acl-file"):
		r.errorAt(key, "%s is not a file", name)
	default:
		return name
	}
	return ""
}

// readJSONLines decodes each non-blank line of a JSON-lines file, and calls handle with the value and a resolver that
// reports problems at that line. It reports a file with no entries, or with more than limit. key is the lab file's key
// that names the file. It does nothing if path is "".
func readJSONLines[T any](
	r *resolver, key, path string, limit int, handle func(lineResolver *resolver, line int, value *T),
) {
	if path == "" {
		return
	}
	file, err := os.Open(path)
	if err != nil {
		r.errorAt(key, "read %s: %v", key, err)
		return
	}
	defer file.Close() //nolint:errcheck // the file is only read
	lineResolver := &resolver{reporter: &reporter{file: path, positions: map[string]textPosition{}}}
	in := bufio.NewReader(file)
	start, _ := in.Peek(2) // If Peek fails, the scanner gets the error when it reads.
	isUTF16 := textfile.IsUTF16(start)
	lines := bufio.NewScanner(textfile.NewReader(in))
	lines.Buffer(nil, maxLineBytes)
	options := json.JoinOptions(textfile.JSONOptions(), json.RejectUnknownMembers(true))
	line, entries := 1, 0
	for ; lines.Scan() && len(lineResolver.problems) <= maxProblems; line++ {
		lineResolver.positions[""] = textPosition{line, 1}
		text, notText := textfile.DecodeChecking(lines.Bytes(), isUTF16) // line by line, because the file can be very large
		if notText != nil {
			lineResolver.errorAt("", "%v", notText)
			break
		}
		text = bytes.TrimSpace(text)
		if len(text) == 0 {
			continue
		}
		entries++
		if entries > limit {
			lineResolver.errorAt("", "%s has more than %d entries", key, limit)
			break
		}
		var value T
		if err := json.Unmarshal(text, &value, options); err != nil {
			_, mistake := textfile.JSONMistake(text, err)
			lineResolver.errorAt("", "%v: want one JSON object per line", mistake)
			continue
		}
		handle(lineResolver, line, &value)
	}
	lineResolver.positions[""] = textPosition{line, 1}
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		lineResolver.errorAt("", "the line is longer than %d bytes: want one JSON object per line", maxLineBytes)
	case err != nil:
		lineResolver.errorAt("", "read %s: %v", key, err)
	case entries == 0 && len(lineResolver.problems) == 0:
		r.errorAt(key, "%s is empty", path)
	}
	r.problems = append(r.problems, lineResolver.problems...)
}
