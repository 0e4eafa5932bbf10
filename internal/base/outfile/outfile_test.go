package outfile

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want || err != nil {
		t.Errorf("%s has %.40q, %v, want %q", path, got, err, want)
	}
}

func expectMode(t *testing.T, path string, mask, want fs.FileMode) {
	t.Helper()
	info, err := os.Lstat(path)
	must(t, err)
	if got := info.Mode() & mask; got != want {
		t.Errorf("the mode of %s = %v, want %v", path, got, want)
	}
}

func TestLinksStayAndTheirTargetKeepsItsModeAndOwner(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.MkdirAll("a/b", 0o700))
	must(t, os.Symlink("a/b", "short"))
	must(t, os.Symlink("../file", "a/b/link"))
	must(t, Write("short/link", []byte("old"), 0o600)) // the target does not exist yet
	owned := os.Chown("a/file", 1234, 1234) == nil
	must(t, Write("short/link", []byte("new"), 0o644))
	expect(t, "a/file", "new")
	expectMode(t, "a/file", fs.ModePerm, 0o600)
	expectMode(t, "a/b/link", fs.ModeType, fs.ModeSymlink)
	var stat unix.Stat_t
	if err := unix.Stat("a/file", &stat); err != nil || owned && stat.Uid != 1234 {
		t.Errorf("the owner = %d, %v, want 1234", stat.Uid, err)
	}
}

func TestAFailedWriteLeavesTheOldFileAndNoOther(t *testing.T) {
	dir := t.TempDir()
	names := []string{"short", strings.Repeat("n", 250)} // the second is written in place
	for _, name := range names {
		must(t, Write(filepath.Join(dir, name), []byte("older"), 0o600))
		must(t, Write(filepath.Join(dir, name), []byte("old"), 0o600))
	}
	var limit syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit))
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 1 << 20, Max: limit.Max}))
	defer func() { must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit)) }()
	for _, name := range append(names, "new") {
		if err := Write(filepath.Join(dir, name), make([]byte, 2<<20), 0o600); err == nil {
			t.Errorf("Write(%s) above the file size limit = nil, want an error", name)
		}
	}
	for _, name := range names {
		expect(t, filepath.Join(dir, name), "old")
	}
	if entries, _ := os.ReadDir(dir); len(entries) != len(names) {
		t.Errorf("the directory has %v, want only the old files", entries)
	}
}

func TestAPipeIsWrittenTo(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	text, written := strings.Repeat("x", 1<<20), make(chan error)
	go func() { written <- Write(pipe, []byte(text), 0o600) }()
	got, err := os.ReadFile(pipe)
	must(t, <-written)
	if err != nil || string(got) != text {
		t.Errorf("the reader got %d bytes, %v, want %d", len(got), err, len(text))
	}
	expectMode(t, pipe, fs.ModeType, fs.ModeNamedPipe)
}

func TestDeviceIsNotReplaced(t *testing.T) {
	var null unix.Stat_t
	must(t, unix.Stat(os.DevNull, &null))
	node := filepath.Join(t.TempDir(), "null")
	if err := unix.Mknod(node, unix.S_IFCHR|0o600, int(null.Rdev)); err != nil {
		t.Skipf("cannot create a device: %v", err)
	}
	if err := Write(node, []byte("text"), 0o600); !os.IsPermission(err) { // the file system may be mounted with nodev
		must(t, err)
	}
	expectMode(t, node, fs.ModeType, fs.ModeDevice|fs.ModeCharDevice)
}

func TestADescriptorIsWrittenAtItsOffset(t *testing.T) {
	t.Chdir(t.TempDir())
	f, err := os.Create("log")
	must(t, err)
	defer f.Close()
	must(t, os.Symlink(fmt.Sprintf("/dev/fd/%d", f.Fd()), "out"))
	_, _ = f.WriteString("1")
	must(t, Write("out", []byte("2"), 0o600))
	_, _ = f.WriteString("3")
	expect(t, "log", "123")
	if !IsStream("out") || IsStream("log") {
		t.Errorf("IsStream = %v for the descriptor and %v for its file, want true and false", IsStream("out"), IsStream("log"))
	}
}

func TestAnotherUsersLinkIsNotFollowed(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, Write("file", []byte("old"), 0o600))
	must(t, os.Symlink("file", "theirs"))
	must(t, os.Symlink("theirs", "ours"))
	if err := os.Lchown("theirs", 1234, 1234); err != nil {
		t.Skipf("cannot give a link away: %v", err)
	}
	t.Setenv("SUDO_UID", "1235")
	for _, link := range []string{"theirs", "ours"} {
		if err := Write(link, []byte("new"), 0o600); err == nil || !strings.Contains(err.Error(), "theirs belongs to another user (1234)") {
			t.Errorf("Write(%s) = %v, want a refusal", link, err)
		}
	}
	expect(t, "file", "old")
	t.Setenv("SUDO_UID", "1234")
	must(t, Write("ours", []byte("new"), 0o600))
	expect(t, "file", "new")
}

func TestReplaceNeverWritesInPlace(t *testing.T) {
	path := filepath.Join(t.TempDir(), strings.Repeat("n", 250)) // too long for a temporary name
	must(t, Replace(path, []byte("old"), 0o600))
	if err := Replace(path, []byte("new"), 0o600); err == nil || !strings.Contains(err.Error(), "cannot be replaced atomically") {
		t.Errorf("Replace = %v, want a refusal", err)
	}
	expect(t, path, "old")
}
