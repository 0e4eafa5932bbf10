package outfile

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestUnderSudoTheUserOwnsFilesTheyCouldHaveCreated(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to give files away")
	}
	const user = 1234
	t.Setenv("SUDO_UID", "1234")
	t.Setenv("SUDO_GID", "1234")
	top := t.TempDir()
	t.Chdir(top)
	for dir, d := range map[string]struct {
		uid, gid int
		mode     os.FileMode
	}{
		"system": {0, 0, 0o755}, "home": {user, user, 0o500}, "tmp": {0, 0, 0o777 | os.ModeSticky},
		"team": {0, user, 0o770}, "other-team": {0, 0, 0o775}, "all-but-team": {0, user, 0o757},
	} {
		must(t, errors.Join(os.Mkdir(dir, 0o700), os.Chown(dir, d.uid, d.gid), os.Chmod(dir, d.mode), os.Symlink(dir, "to-"+dir)))
	}
	must(t, os.WriteFile("home/old", nil, 0o600))
	must(t, os.Symlink("../system/by-file-link", "home/dangling"))
	long := "home/" + strings.Repeat("x", 255) // too long for a temporary name
	for _, dir := range []string{"home/a/b/", "system/dir", "to-system/linked-dir", "to-home/dir", "to-tmp/dir"} {
		must(t, MkdirAll(dir))
	}
	for _, file := range []string{
		"./home/a/b/new", long, "home/old", "home/dangling", "system/new", "to-system/file", "to-home/file", "to-tmp/file",
		"team/file", "other-team/file", "all-but-team/file",
	} {
		must(t, Write(file, []byte("x"), 0o644))
	}
	must(t, Replace("system/jar", nil, 0o644))
	must(t, Replace("home/jar", nil, 0o644))
	t.Chdir("to-system")
	must(t, Write("from-inside", nil, 0o644))
	t.Chdir(top)
	for want, paths := range map[uint32][]string{
		user: {"home/a", "home/a/b", "home/a/b/new", long, "home/dir", "home/file", "home/jar", "tmp/dir", "tmp/file", "team/file"},
		0: {
			"home/old", "system/dir", "system/linked-dir", "system/new", "system/file", "system/by-file-link", "system/jar",
			"system/from-inside", "other-team/file", "all-but-team/file",
		},
	} {
		for _, path := range paths {
			var stat syscall.Stat_t
			if err := syscall.Lstat(path, &stat); err != nil || stat.Uid != want || stat.Gid != want {
				t.Errorf("the owner of %.20s = %d:%d, %v, want %d", path, stat.Uid, stat.Gid, err, want)
			}
		}
	}
}

func TestUnderSudoASetgidDirectoryPassesOnItsGroup(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to give files away")
	}
	const user, team = 1234, 5678
	t.Setenv("SUDO_UID", "1234")
	t.Setenv("SUDO_GID", "1234")
	t.Chdir(t.TempDir())
	must(t, os.Chown(".", user, team))
	must(t, os.Chmod(".", 0o770|os.ModeSetgid))
	must(t, MkdirAll("a/b"))
	must(t, Write("a/b/file", nil, 0o644))
	must(t, Replace("jar", nil, 0o644))
	for _, path := range []string{"a", "a/b", "a/b/file", "jar"} {
		var stat syscall.Stat_t
		if err := syscall.Lstat(path, &stat); err != nil || stat.Uid != user || stat.Gid != team {
			t.Errorf("the owner of %s = %d:%d, %v, want %d:%d", path, stat.Uid, stat.Gid, err, user, team)
		}
	}
}

func TestMkdirAllReadsAPathAsTheKernelDoes(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, errors.Join(os.MkdirAll("deep/er", 0o700), os.Symlink("deep/er", "link"), os.WriteFile("file", nil, 0o600)))
	must(t, MkdirAll("link/../a/../b//c/"))
	if _, err := os.Stat("deep/b/c"); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat("b"); err == nil {
		t.Error("b was created beside the link, want it only beside the link's target")
	}
	for dir, want := range map[string]string{"link/../b/c": "deep/b/c", "link/..": "deep", "link/b": "link/b", "../b": "../b", "": ""} {
		if got := Joinable(dir); got != want {
			t.Errorf("Joinable(%q) = %q, want %q", dir, got, want)
		}
	}
	for _, dir := range []string{"", "file", "file/dir"} {
		if err := MkdirAll(dir); err == nil {
			t.Errorf("MkdirAll(%q) = nil, want an error", dir)
		}
	}
}
