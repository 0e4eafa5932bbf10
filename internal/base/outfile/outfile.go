// Package outfile writes the output files of commands. It replaces a regular file atomically where a rename is
// possible, and otherwise overwrites it in place. It never replaces a device, a pipe or a symbolic link.
package outfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/google/renameio/v2"
)

// Write writes content to path, following symbolic links. A regular file is replaced atomically, and keeps its mode
// and, where permitted, its owner. If it cannot be replaced by a rename, as in a read-only directory, it is overwritten
// in place. A new file gets perm without the umask. Under sudo it belongs to the user who ran sudo, if they own its
// directory or may create files in it. A stream (see [IsStream]) is written to directly. If path is a link, it must
// belong to root, the effective user or the user who ran sudo.
func Write(path string, content []byte, perm fs.FileMode) error {
	const allowInPlace = true
	return write(path, content, perm, allowInPlace)
}

// Replace is [Write] for a file that another process may have open. It fails where Write would overwrite the file in place.
func Replace(path string, content []byte, perm fs.FileMode) error {
	const allowInPlace = false
	return write(path, content, perm, allowInPlace)
}

func write(path string, content []byte, perm fs.FileMode, inPlace bool) error {
	old, err := os.Stat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	target, descriptor, err := resolveLinks(path)
	if err != nil {
		return err
	}
	if descriptor >= 0 || old != nil && !old.Mode().IsRegular() {
		return writeStream(path, descriptor, content)
	}
	err = replace(target, content, perm, old)
	// The directory is read-only, the file is a mount point as in a container, or the temporary name is too long.
	for _, cannotRename := range []error{fs.ErrPermission, syscall.EROFS, syscall.EBUSY, syscall.ENAMETOOLONG} {
		if !errors.Is(err, cannotRename) {
			continue
		}
		if old != nil && !inPlace {
			return fmt.Errorf("the file may be in use and cannot be replaced atomically (%w): choose another name", cannotRename)
		}
		return overwrite(target, content, perm, old == nil)
	}
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		cause.Path = path // not the temporary file
	}
	return err
}

// IsStream reports whether path is a device, a pipe, a socket or a file descriptor of this process, such as /dev/stdout.
func IsStream(path string) bool {
	info, err := os.Stat(path)
	_, descriptor, refused := resolveLinks(path)
	return err == nil && refused == nil && !info.IsDir() && (descriptor >= 0 || !info.Mode().IsRegular())
}

// resolveLinks follows the symbolic links at path and returns the final target, which need not exist. If the target is
// in /dev/fd, it also returns the descriptor's number, and otherwise -1. It fails for a link outside /dev that
// checkLinkOwner rejects.
func resolveLinks(path string) (target string, descriptor int, _ error) {
	const maxLinks = 40
	descriptorDir, _ := filepath.EvalSymlinks("/dev/fd") // if /dev/fd is missing, no path is taken for a descriptor
	for range maxLinks {
		dir, name := filepath.Split(path)
		// The dot turns an empty dir into the current directory.
		dir, err := filepath.EvalSymlinks(dir + ".")
		if err != nil {
			break
		}
		if n, atoiErr := strconv.Atoi(name); atoiErr == nil && dir == descriptorDir {
			return path, n, nil
		}
		linkTarget, err := os.Readlink(path)
		if err != nil {
			return filepath.Join(dir, name), -1, nil //nolint:nilerr // the error only means that path is not a link
		}
		// links in /dev are exempt, because in a user namespace /dev/stdout may belong to an unmapped user
		if dir != "/dev" {
			if err := checkLinkOwner(path); err != nil {
				return "", -1, err
			}
		}
		path = linkTarget
		if !filepath.IsAbs(linkTarget) {
			path = dir + "/" + linkTarget // not filepath.Join, which would wrongly collapse a ".." that follows a link
		}
	}
	return path, -1, nil //nolint:nilerr // the later write reports any problem with the path
}

// checkLinkOwner refuses a link with which another user could choose the file that is written.
func checkLinkOwner(link string) error {
	var stat syscall.Stat_t
	if err := syscall.Lstat(link, &stat); err != nil {
		return &fs.PathError{Op: "lstat", Path: link, Err: err}
	}
	if uid := int(stat.Uid); uid != 0 && uid != os.Geteuid() && strconv.Itoa(uid) != os.Getenv("SUDO_UID") {
		return fmt.Errorf("the symbolic link %s belongs to another user (%d) and is not followed: remove it, or name its target", link, uid)
	}
	return nil
}

// replace writes content to a temporary file and renames it to path. The old parameter describes the existing file,
// whose mode and owner are kept if possible, or is nil if there is none.
func replace(path string, content []byte, perm fs.FileMode, old fs.FileInfo) error {
	f, err := renameio.NewPendingFile(path,
		renameio.WithTempDir(filepath.Dir(path)), renameio.WithPermissions(perm), renameio.WithExistingPermissions())
	if err != nil {
		return err
	}
	defer f.Cleanup() //nolint:errcheck // Cleanup matters only after a failure, whose error is returned instead
	if old == nil {
		chownToSudoUser(f.File)
	} else if owner, ok := old.Sys().(*syscall.Stat_t); ok {
		_ = f.Chown(int(owner.Uid), int(owner.Gid)) // best effort: only root may change a file's owner
	}
	if _, err = f.Write(content); err != nil {
		return err
	}
	return f.CloseAtomicallyReplace()
}

// overwrite writes a file in place. It first extends the file, so that a full disk leaves the old content.
func overwrite(path string, content []byte, perm fs.FileMode, isNew bool) (err error) {
	flags := os.O_WRONLY | os.O_CREATE | syscall.O_NOFOLLOW
	if isNew {
		flags |= os.O_EXCL
	}
	f, err := os.OpenFile(path, flags, perm)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if isNew {
		chownToSudoUser(f)
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	shared := min(size, int64(len(content)))
	if _, err = f.Write(content[shared:]); err != nil {
		return errors.Join(err, f.Truncate(size))
	}
	if _, err = f.WriteAt(content[:shared], 0); err != nil {
		return err
	}
	return f.Truncate(int64(len(content)))
}

func writeStream(path string, descriptor int, content []byte) (err error) {
	if descriptor >= 0 {
		descriptor, err = syscall.Dup(descriptor) // opening it again would lose its offset
	} else {
		descriptor, err = openStream(path)
	}
	if err != nil {
		return &fs.PathError{Op: "open", Path: path, Err: err}
	}
	f := os.NewFile(uintptr(descriptor), path)
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}

// openStream waits only briefly for the reader of a named pipe, because Ctrl-C does not interrupt a blocking open.
func openStream(path string) (int, error) {
	const timeout = 5 * time.Second
	for began := time.Now(); time.Since(began) < timeout; <-time.After(10 * time.Millisecond) {
		fd, err := syscall.Open(path, syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY|syscall.O_CLOEXEC, 0)
		if err == nil {
			return fd, syscall.SetNonblock(fd, false)
		}
		if info, _ := os.Stat(path); !errors.Is(err, syscall.ENXIO) || info == nil || info.Mode().Type() != fs.ModeNamedPipe {
			return -1, err
		}
	}
	return -1, fmt.Errorf("no process opened the pipe for reading within %v", timeout)
}
