package outfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// SudoUser returns the user who started this process with sudo. ok is false without sudo, and if that user is root.
func SudoUser() (uid, gid int, ok bool) {
	uid, errUID := strconv.Atoi(os.Getenv("SUDO_UID"))
	gid, errGID := strconv.Atoi(os.Getenv("SUDO_GID"))
	return uid, gid, os.Geteuid() == 0 && errUID == nil && errGID == nil && uid > 0
}

// MkdirAll is [os.MkdirAll] with mode 0755. Under sudo, the directories that it creates belong to the user who ran sudo.
func MkdirAll(dir string) error {
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		return nil
	}
	dir = filepath.Clean(dir)
	if parent := filepath.Dir(dir); parent != dir {
		if err := MkdirAll(parent); err != nil {
			return err
		}
	}
	err := os.Mkdir(dir, 0o755) //nolint:gosec // output is for everyone to read
	if errors.Is(err, fs.ErrExist) {
		return os.MkdirAll(dir, 0o755) //nolint:gosec // another process was faster, or it is no directory
	}
	if err != nil || !mayGive(dir) {
		return err
	}
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	give(f)
	return f.Close()
}

// mayGive reports whether something new at path goes to the sudo user. A symbolic link could lead to a directory of the system,
// so behind one only the user's own directories count.
func mayGive(path string) bool {
	if _, _, sudo := SudoUser(); !sudo {
		return false
	}
	target, _, err := resolve(path)
	return err == nil && (target == filepath.Clean(path) || inOwnDirectory(target))
}

// inOwnDirectory reports whether the directory of path belongs to the sudo user.
func inOwnDirectory(path string) bool {
	uid, _, sudo := SudoUser()
	var stat syscall.Stat_t
	return sudo && syscall.Stat(filepath.Dir(path), &stat) == nil && int(stat.Uid) == uid
}

// give makes the sudo user the owner of f.
func give(f *os.File) {
	if uid, gid, sudo := SudoUser(); sudo {
		_ = f.Chown(uid, gid) // some file systems have no owners
	}
}
