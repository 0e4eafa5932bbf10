package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// CheckOutputPath returns an error if the file that flag names cannot be written. Commands call it before they start their work.
// It changes no file, and accepts an empty path, which means that the flag was not given.
func CheckOutputPath(flag, path string) error {
	if path == "" {
		return nil
	}
	return OutputError(flag, path, writable(path))
}

// OutputError adds the flag and the path to an error from writing an output file. It returns nil if err is nil.
func OutputError(flag, path string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s %s: the directory %s does not exist", flag, path, filepath.Dir(path))
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return fmt.Errorf("%s %s: %w", flag, path, err)
}

func writable(path string) error {
	if info, err := os.Stat(path); err == nil {
		if info.IsDir() {
			return unix.EISDIR
		}
		return unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS) // opening a pipe would end its reader
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil // a symbolic link to a file that does not exist yet
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(path))
}
