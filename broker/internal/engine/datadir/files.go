package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
)

// ReadJSON decodes a JSON file. A missing file leaves v unchanged.
func ReadJSON(path string, v any) error {
	raw, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	if err := json.Unmarshal(raw, v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// WriteJSON replaces a JSON file like [WriteFile]. An empty path, that of an engine without a directory, writes nothing.
func WriteJSON(path string, v any) error {
	if path == "" {
		return nil
	}
	raw, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return WriteFile(path, raw)
}

// WriteFile replaces a file atomically and durably. A kill may leave a temporary file beside it: see [RemoveLeftovers].
func WriteFile(path string, data []byte) error {
	dir := filepath.Dir(path)
	if err := renameio.WriteFile(path, data, 0o600, renameio.WithTempDir(dir)); err != nil {
		return err
	}
	return syncDir(dir) // renameio syncs only the file
}

// Leftover reports whether name is that of a temporary file of [WriteFile], and which file it was to replace.
func Leftover(name string) (target string, ok bool) {
	stem := strings.TrimRight(name, "0123456789")
	target, hidden := strings.CutPrefix(stem, ".")
	const fewestDigits = 12 // renameio appends a random int64; a user's copy has a counter or a date
	known := slices.Contains([]string{".json", ".log", ".properties"}, filepath.Ext(target))
	return target, hidden && known && len(name)-len(stem) >= fewestDigits
}

// RemoveLeftovers removes the temporary files that kills left in a locked directory. One that stays only takes space.
func RemoveLeftovers(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if _, ok := Leftover(e.Name()); ok {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// write creates or opens a file with [os.O_TRUNC] or [os.O_APPEND], and writes data.
func write(path string, mode int, data []byte, sync bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|mode, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func syncDir(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// remove removes a file that may be missing.
func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
