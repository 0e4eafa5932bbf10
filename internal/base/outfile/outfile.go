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

	"github.com/brokerlab/brokerlab/internal/base/interrupt"
)

// Write writes content to path, following symbolic links. A regular file is replaced atomically, and keeps its mode
// and, where permitted, its owner. If it cannot be replaced by a rename, as in a read-only directory, it is overwritten
// in place. A new file gets perm without the umask. Under sudo it belongs to the user who ran sudo, if they own its
// directory or may create files in it. A stream (see [IsStream]) is written to directly. If path is a link, it must
// belong to root, the effective user or the user who ran sudo.
func Write(path string, content []byte, perm fs.FileMode) error {
	_, err := WriteAll([]File{{Path: path, Content: content, Perm: perm}})
	return err
}

// Replace is [Write] for a file that another process may have open. It fails where Write would overwrite the file in place.
func Replace(path string, content []byte, perm fs.FileMode) error {
	_, err := WriteAll([]File{{Path: path, Content: content, Perm: perm, mayBeOpen: true}})
	return err
}

// File holds the arguments of one [Write].
type File struct {
	Path    string
	Content []byte
	Perm    fs.FileMode

	mayBeOpen bool // see [Replace]
}

// WriteAll is [Write] for files that belong together. It writes all their content before it renames the first, so a full
// disk or a signal leaves all the old files or all the new ones. Only files that are overwritten in place can be mixed.
// Streams are written last. After an error, failed is the path of the file that caused it.
func WriteAll(files []File) (failed string, _ error) {
	var regular, streams []*output
	for _, f := range files {
		o, err := locate(f)
		switch {
		case err != nil:
			return f.Path, err
		case o.isStream():
			streams = append(streams, o)
		default:
			regular = append(regular, o)
		}
	}
	if path, err := replaceAll(regular); err != nil {
		return path, err
	}
	return forEach(streams, func(o *output) error { return writeStream(o.Path, o.descriptor, o.Content) })
}

// replaceAll implements [WriteAll] for regular files.
func replaceAll(outputs []*output) (failed string, _ error) {
	interrupted, release := interrupt.Postpone()
	defer release()
	defer func() {
		for _, o := range outputs {
			o.removeTemporary()
		}
	}()
	if path, err := forEach(outputs, (*output).writeTemporary); err != nil {
		return path, err
	}
	select {
	case <-interrupted: // the same Ctrl-C may have ended the writer of the command's input, so the content can be a part
		return "", errors.New("interrupted")
	default:
	}
	// Overwriting can still fill the disk, so it comes before the renames.
	if path, err := forEach(outputs, (*output).overwriteIfInPlace); err != nil {
		return path, err
	}
	return forEach(outputs, (*output).rename)
}

// forEach calls step for each output, and stops at the first error.
func forEach(outputs []*output, step func(*output) error) (failed string, _ error) {
	for _, o := range outputs {
		if err := step(o); err != nil {
			if cause, ok := errors.AsType[*fs.PathError](err); ok {
				cause.Path = o.Path // not the temporary file
			}
			return o.Path, err
		}
	}
	return "", nil
}

// output is a file that is being written.
type output struct {
	File

	target     string      // Path after its symbolic links
	descriptor int         // the number of a target in /dev/fd, or -1
	old        fs.FileInfo // nil for a new file
	temporary  *renameio.PendingFile
	inPlace    bool // the target cannot be replaced by a rename
}

func locate(f File) (*output, error) {
	old, err := os.Stat(f.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	target, descriptor, err := resolveLinks(f.Path)
	return &output{File: f, target: target, descriptor: descriptor, old: old}, err
}

func (o *output) isStream() bool {
	return o.descriptor >= 0 || o.old != nil && !o.old.Mode().IsRegular()
}

// writeTemporary writes the content to a temporary file beside the target, with the mode and, if possible, the owner of
// the old file.
func (o *output) writeTemporary() (err error) {
	o.temporary, err = renameio.NewPendingFile(o.target,
		renameio.WithTempDir(filepath.Dir(o.target)), renameio.WithPermissions(o.Perm), renameio.WithExistingPermissions())
	if err != nil {
		return o.chooseInPlace(err)
	}
	if o.old == nil {
		chownToSudoUser(o.temporary.File)
	} else if owner, ok := o.old.Sys().(*syscall.Stat_t); ok {
		_ = o.temporary.Chown(int(owner.Uid), int(owner.Gid)) // best effort: only root may change a file's owner
	}
	if _, err = o.temporary.Write(o.Content); err != nil {
		return err
	}
	return o.temporary.Sync() // some file systems report a full disk only now
}

// chooseInPlace sets inPlace if err says that the target cannot be replaced by a rename. It returns any other error.
func (o *output) chooseInPlace(err error) error {
	// The directory is read-only, the file is a mount point as in a container, or the temporary name is too long.
	for _, cannotRename := range []error{fs.ErrPermission, syscall.EROFS, syscall.EBUSY, syscall.ENAMETOOLONG} {
		if !errors.Is(err, cannotRename) {
			continue
		}
		if o.old != nil && o.mayBeOpen {
			return fmt.Errorf("the file may be in use and cannot be replaced atomically (%w): choose another name", cannotRename)
		}
		o.inPlace = true
		return nil
	}
	return err
}

func (o *output) overwriteIfInPlace() error {
	if !o.inPlace {
		return nil
	}
	o.removeTemporary()
	return overwrite(o.target, o.Content, o.Perm, o.old == nil)
}

// rename gives the temporary file the target's name. If that is refused, it overwrites the target.
func (o *output) rename() error {
	if o.inPlace {
		return nil
	}
	if err := o.chooseInPlace(o.temporary.CloseAtomicallyReplace()); err != nil {
		return err
	}
	return o.overwriteIfInPlace()
}

func (o *output) removeTemporary() {
	if o.temporary != nil {
		_ = o.temporary.Cleanup() // it matters only after a failure, whose error is returned instead
		o.temporary = nil
	}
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

// openStream waits only briefly for the reader of a named pipe, because a caught signal does not interrupt a blocking open.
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
