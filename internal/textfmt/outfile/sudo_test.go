package outfile

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestOnlyWhatWasCreatedUnderSudoBelongsToTheUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to give files away")
	}
	const user = 1234
	t.Setenv("SUDO_UID", "1234")
	t.Setenv("SUDO_GID", "1234")
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("system", 0o700))
	must(t, os.Mkdir("home", 0o700))
	must(t, os.Chown("home", user, user))
	must(t, os.WriteFile("system/old", nil, 0o600))
	for link, target := range map[string]string{"to-system": "system", "to-home": "home", "dangling": "system/by-file-link"} {
		must(t, os.Symlink(target, link))
	}
	long := strings.Repeat("x", 255) // too long for a temporary name
	for _, dir := range []string{"a/b/", "system", "to-system/dir", "to-home/dir"} {
		must(t, MkdirAll(dir))
	}
	for _, file := range []string{"new", "./a/b/new", long, "system/old", "dangling", "to-system/file", "to-home/file"} {
		must(t, Write(file, []byte("x"), 0o644))
	}
	must(t, Replace("system/jar", nil, 0o644))
	must(t, Replace("home/jar", nil, 0o644))
	for want, paths := range map[uint32][]string{
		user: {"a", "a/b", "new", "a/b/new", long, "home/dir", "home/file", "home/jar"},
		0:    {".", "system", "system/old", "system/dir", "system/file", "system/by-file-link", "system/jar"},
	} {
		for _, path := range paths {
			var stat syscall.Stat_t
			if err := syscall.Lstat(path, &stat); err != nil || stat.Uid != want || stat.Gid != want {
				t.Errorf("the owner of %.20s = %d:%d, %v, want %d", path, stat.Uid, stat.Gid, err, want)
			}
		}
	}
	for _, dir := range []string{"new", filepath.Join("new", "dir")} {
		if err := MkdirAll(dir); err == nil {
			t.Errorf("MkdirAll(%s) = nil, want an error for the file in the way", dir)
		}
	}
}
