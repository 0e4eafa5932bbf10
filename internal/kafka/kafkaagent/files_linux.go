package kafkaagent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tmpDir is the /tmp of a process. Its user may plant anything there, so every operation takes a single name and follows no link.
type tmpDir struct {
	dir   *os.File
	owner *process
}

func (p *process) openTmp() (*tmpDir, error) {
	dir, err := os.OpenFile(p.path("root/tmp"), unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	switch {
	case err == nil:
		return &tmpDir{dir, p}, nil
	case errors.Is(err, fs.ErrPermission) || p.exited():
		return nil, p.unreadable(err)
	default:
		return nil, p.refuse(UnsafeTmpDirectory, "has no /tmp, or its /tmp is a symbolic link: the agent needs a real directory")
	}
}

func (t *tmpDir) path(name string) string { return pathOf(t.dir) + "/" + name }

// minFreeTmp keeps the agent's files from filling a file system, which Kafka's logs may share.
const minFreeTmp = 1 << 20

// create makes a new file as the process's user, which only that user can read. If that fails, so would the agent.
func (t *tmpDir) create(ctx context.Context, name string, content []byte) error {
	p := t.owner
	var space unix.Statfs_t
	if err := unix.Fstatfs(int(t.dir.Fd()), &space); err == nil && space.Blocks > 0 && space.Bavail*uint64(space.Bsize) < minFreeTmp {
		return p.refuse(UnwritableTmp, "has less than %d MiB free in its /tmp, where the agent writes its files", minFreeTmp>>20)
	}
	var err error
	if os.Geteuid() == p.uid {
		err = t.write(name, content)
	} else {
		err = runWriter(t.writeCommand(ctx, name), content)
	}
	if err == nil || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if errors.Is(err, errNoWriter) {
		return p.refuse(NoTool, "runs as user %d, and %v: run brokerlab as that user", p.uid, err)
	}
	return p.refuse(UnwritableTmp, "runs as user %d, who cannot create a file in its /tmp (%v): the agent needs a writable /tmp", p.uid, err)
}

func (t *tmpDir) write(name string, content []byte) error {
	f, err := os.OpenFile(t.path(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o400)
	if err != nil {
		return withoutPath(err)
	}
	_, err = f.Write(content)
	return withoutPath(cmp.Or(err, f.Close()))
}

var errNoWriter = errors.New("brokerlab cannot run /bin/sh and cat to create the agent's files as that user")

// writeCommand returns a command that runs as the JVM's user and copies its standard input to a new file in the
// directory. A child process is needed because root cannot create files in a file system whose user namespace does not
// map root.
func (t *tmpDir) writeCommand(ctx context.Context, name string) *exec.Cmd {
	// Descriptor 3 is the directory, and $0 is the file name. The script exits with 127 if cat is missing. The umask
	// makes the file read-only for its owner, and set -C refuses to overwrite a file.
	const script = `command -v cat || exit 127; umask 277; set -C; exec cat >"/proc/self/fd/3/$0"`
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", script, name) //nolint:gosec // the script is a constant, and this package chooses the file name
	cmd.ExtraFiles = []*os.File{t.dir}
	cmd.Dir = "/"
	cmd.Env = []string{"PATH=/usr/bin:/bin"}
	cmd.SysProcAttr = t.owner.asUser()
	cmd.WaitDelay = time.Second
	return cmd
}

func runWriter(cmd *exec.Cmd, content []byte) error {
	const commandNotFound = 127
	var output head
	cmd.Stdin, cmd.Stderr = bytes.NewReader(content), &output
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%w (%w)", errNoWriter, err)
	}
	err := cmd.Wait()
	if cmd.ProcessState.ExitCode() == commandNotFound {
		return fmt.Errorf("%w (no cat in /usr/bin or /bin)", errNoWriter)
	}
	if text := strings.TrimSpace(string(output)); err != nil && text != "" {
		return errors.New(strings.ToLower(strings.TrimSpace(text[strings.LastIndexByte(text, ':')+1:])))
	}
	return err
}

// open opens a regular file of the process's user.
func (t *tmpDir) open(name string) (*os.File, error) {
	handle, err := os.OpenFile(t.path(name), unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, withoutPath(err)
	}
	f, stat, err := reopenRegular(handle)
	if err == nil && (int(stat.Uid) != t.owner.uid || stat.Nlink > 1) {
		_ = f.Close()
		return nil, errors.New("not a file that the JVM created")
	}
	return f, err
}

func (t *tmpDir) remove(names ...string) {
	for _, name := range names {
		_ = unix.Unlinkat(int(t.dir.Fd()), name, 0)
	}
}

// reopenRegular closes an O_PATH handle and opens its file for reading. Opening a FIFO or a device could block or have effects.
func reopenRegular(handle *os.File) (*os.File, *syscall.Stat_t, error) {
	defer handle.Close() //nolint:errcheck // only read
	var stat syscall.Stat_t
	if err := syscall.Fstat(int(handle.Fd()), &stat); err != nil {
		return nil, nil, err
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, nil, errors.New("not a regular file")
	}
	f, err := os.OpenFile(pathOf(handle), os.O_RDONLY|unix.O_NONBLOCK, 0)
	return f, &stat, withoutPath(err)
}

// withoutPath drops a path through /proc/self/fd, which means nothing to the reader.
func withoutPath(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

const maxOptionsFile = 1 << 20

// readUnchanged reads a file as the process sees it, if it has not changed after a time. Links stay inside the process's root.
func (p *process) readUnchanged(name string, since time.Time) (string, error) {
	if !strings.HasPrefix(name, "/") {
		cwd, err := os.Readlink(p.path("cwd"))
		if err != nil {
			return "", withoutPath(err)
		}
		name = cwd + "/" + name
	}
	root, err := os.OpenFile(p.path("root"), unix.O_PATH, 0)
	if err != nil {
		return "", withoutPath(err)
	}
	defer root.Close() //nolint:errcheck // only read
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS}
	fd, err := unix.Openat2(int(root.Fd()), name, &how)
	if err != nil {
		return "", err
	}
	f, stat, err := reopenRegular(os.NewFile(uintptr(fd), name))
	if err != nil {
		return "", err
	}
	defer f.Close() //nolint:errcheck // only read
	switch {
	case stat.Size > maxOptionsFile:
		return "", fmt.Errorf("larger than %d MiB", maxOptionsFile>>20)
	case time.Unix(stat.Ctim.Unix()).After(since):
		return "", errors.New("changed after the JVM started")
	}
	text, err := io.ReadAll(io.LimitReader(f, stat.Size))
	return string(text), withoutPath(err)
}
