package outfile

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// SudoUser returns the user who started this process with sudo. ok is false without sudo, and if that user is root.
func SudoUser() (uid, gid int, ok bool) {
	uid, errUID := strconv.Atoi(os.Getenv("SUDO_UID"))
	gid, errGID := strconv.Atoi(os.Getenv("SUDO_GID"))
	return uid, gid, os.Geteuid() == 0 && errUID == nil && errGID == nil && uid > 0
}

// MkdirAll is [os.MkdirAll] with mode 0755. Under sudo, the directories that it creates get their owner as in [Write].
func MkdirAll(dir string) error {
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		return nil
	}
	// not filepath.Clean, which would wrongly collapse a ".." that follows a link
	trimmed := strings.TrimRight(dir, "/")
	if parent, _ := filepath.Split(trimmed); parent != "" {
		if err := MkdirAll(parent); err != nil {
			return err
		}
	}
	err := os.Mkdir(dir, 0o755) //nolint:gosec // output directories are meant to be world-readable
	if errors.Is(err, fs.ErrExist) {
		return os.MkdirAll(dir, 0o755) //nolint:gosec // succeeds if another process created dir first, and fails if dir is not a directory
	}
	_, _, underSudo := SudoUser()
	if err != nil || !underSudo {
		return err
	}
	f, err := os.OpenFile(trimmed, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	chownToSudoUser(f)
	return f.Close()
}

// Joinable returns dir in a form to which [filepath.Join] can add names. Join removes "link/..", which leads to another directory.
func Joinable(dir string) string {
	if i := strings.LastIndex(dir+"/", "/../"); i >= 0 {
		if resolved, err := filepath.EvalSymlinks(dir[:i+len("/..")]); err == nil {
			return filepath.Join(resolved, dir[i+len("/.."):])
		}
	}
	return dir
}

// chownToSudoUser makes the user who ran sudo the owner of the new file f, if that user could have created it. It
// checks the opened directory that contains f, so the result depends neither on the spelling of the path nor on a
// symbolic link that changes concurrently.
func chownToSudoUser(f *os.File) {
	uid, gid, sudo := SudoUser()
	if !sudo {
		return
	}
	dir, name := filepath.Split(f.Name())
	parent, err := os.OpenRoot(dir + ".")
	if err != nil {
		return
	}
	defer parent.Close() //nolint:errcheck // the directory is only read
	dirInfo, errDir := parent.Stat(".")
	entry, errEntry := parent.Lstat(name)
	created, errCreated := f.Stat()
	if errors.Join(errDir, errEntry, errCreated) != nil || !os.SameFile(entry, created) || !mayCreate(uid, gid, dirInfo) {
		return
	}
	if dirInfo.Mode()&fs.ModeSetgid != 0 {
		gid = -1 // keep the group that f inherited from the directory
	}
	_ = f.Chown(uid, gid) // best effort: some file systems have no owners
}

// mayCreate reports whether a user owns a directory, or its mode lets them create files in it.
func mayCreate(uid, gid int, dir fs.FileInfo) bool {
	const writeAndSearch = 0o3
	stat, ok := dir.Sys().(*syscall.Stat_t)
	if !ok || int(stat.Uid) == uid {
		return ok
	}
	groups := []string{strconv.Itoa(gid)}
	if account, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		more, _ := account.GroupIds() // without them, only the primary group counts
		groups = append(groups, more...)
	}
	mode := dir.Mode()
	if slices.Contains(groups, strconv.Itoa(int(stat.Gid))) {
		mode >>= 3
	}
	return mode&writeAndSearch == writeAndSearch
}
