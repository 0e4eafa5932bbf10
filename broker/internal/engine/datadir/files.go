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

// WriteJSON replaces a JSON file as [WriteFile] does. It does nothing if path is empty, as it is for an engine in
// memory.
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

// WriteFile replaces a file atomically and durably. A kill may leave a temporary file beside it: see [RemoveTempFiles].
func WriteFile(path string, data []byte) error {
	dir := filepath.Dir(path)
	if err := renameio.WriteFile(path, data, 0o600, renameio.WithTempDir(dir)); err != nil {
		return err
	}
	return syncDir(dir) // renameio syncs the file, but the rename is durable only once the directory is synced
}

// TempFileTarget reports whether name is a temporary file that [WriteFile] created for a .json, .log or .properties
// file, and returns the name of the file that was being replaced. The name of a temporary file consists of a dot, the
// target's name and a random number.
func TempFileTarget(name string) (target string, ok bool) {
	stem := strings.TrimRight(name, "0123456789")
	target, hasDotPrefix := strings.CutPrefix(stem, ".")
	// renameio appends a random int64; a user's backup copy would have a shorter number, such as a date
	const minDigits = 12
	hasKnownExtension := slices.Contains([]string{".json", ".log", ".properties"}, filepath.Ext(target))
	return target, hasDotPrefix && hasKnownExtension && len(name)-len(stem) >= minDigits
}

// RemoveTempFiles removes the temporary files that killed processes left in a locked directory. It ignores errors,
// because such a file only wastes space.
func RemoveTempFiles(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if _, ok := TempFileTarget(e.Name()); ok {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// writeInPlace writes data to a file, which it creates if necessary, and syncs the file if the sync parameter is set.
// mode is [os.O_TRUNC] or [os.O_APPEND].
func writeInPlace(path string, mode int, data []byte, sync bool) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|mode, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// syncDir syncs a directory, which makes the creation, renaming and removal of its files durable.
func syncDir(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
