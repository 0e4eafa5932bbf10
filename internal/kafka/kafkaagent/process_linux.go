package kafkaagent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// process is a handle on a process, through its open directory in /proc. After the process exits, every read fails,
// even if its PID is reused.
type process struct {
	pid       int
	dir       *os.File
	innerPID  string // the PID in the process's own PID namespace
	namespace string // the inode number of the process's PID namespace
	uid, gid  int    // the effective IDs
	groups    []uint32
}

func openProcess(pid int) (*process, error) {
	p := &process{pid: pid}
	var err error
	if p.dir, err = os.Open("/proc/" + strconv.Itoa(pid)); err != nil {
		return nil, p.unreadable(err)
	}
	if err = p.identify(); err != nil {
		_ = p.dir.Close()
		return nil, err
	}
	return p, nil
}

func (p *process) identify() error {
	status, err := p.status()
	if err != nil {
		return p.unreadable(err)
	}
	if status["Tgid"] != strconv.Itoa(p.pid) {
		return p.refuse(NoProcess, "is a thread of process %s", status["Tgid"])
	}
	link, err := os.Readlink(p.path("ns/pid"))
	if err != nil {
		return p.unreadable(err)
	}
	p.namespace = strings.Trim(link, "pid:[]")
	p.innerPID = status["NSpid"][strings.LastIndexByte(status["NSpid"], '\t')+1:]
	for group := range strings.FieldsSeq(status["Groups"]) {
		id, _ := strconv.ParseUint(group, 10, 32)
		p.groups = append(p.groups, uint32(id))
	}
	var realID int
	if _, err = fmt.Sscan(status["Uid"], &realID, &p.uid); err == nil {
		_, err = fmt.Sscan(status["Gid"], &realID, &p.gid)
	}
	if err != nil {
		return fmt.Errorf("read the user of process %d: %w", p.pid, err)
	}
	return nil
}

// asUser returns the attributes of a child that runs as the process's user.
func (p *process) asUser() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(p.uid), Gid: uint32(p.gid), Groups: p.groups}, Setsid: true}
}

// path names a file in the process's directory.
func (p *process) path(name string) string { return pathOf(p.dir) + "/" + name }

// pathOf names the file that f has open, wherever it is now.
func pathOf(f *os.File) string { return "/proc/self/fd/" + strconv.Itoa(int(f.Fd())) }

// status returns the fields of /proc/PID/status, or ErrExited.
func (p *process) status() (map[string]string, error) {
	text, err := os.ReadFile(p.path("status"))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) {
		return nil, ErrExited
	} else if err != nil {
		return nil, err
	}
	status := map[string]string{}
	for l := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(l, ":")
		status[key] = strings.TrimSpace(value)
	}
	if strings.HasPrefix(status["State"], "Z") || strings.HasPrefix(status["State"], "X") {
		return nil, ErrExited
	}
	return status, nil
}

func (p *process) exited() bool {
	_, err := p.status()
	return errors.Is(err, ErrExited)
}

// threads maps the names of threads, which Linux limits to 15 bytes, to the ID of one that has the name.
func (p *process) threads() (map[string]int, error) {
	tasks, err := os.ReadDir(p.path("task"))
	if err != nil {
		return nil, p.unreadable(err)
	}
	threads := map[string]int{}
	for _, task := range tasks {
		if name, ended := os.ReadFile(p.path("task/" + task.Name() + "/comm")); ended == nil {
			threads[strings.TrimSuffix(string(name), "\n")], _ = strconv.Atoi(task.Name())
		}
	}
	return threads, nil
}

// sharesWithSelf reports whether a link below /proc/PID, such as ns/mnt, leads to the same file for p as for the
// calling process.
func (p *process) sharesWithSelf(link string) bool {
	processFile, err := os.Stat(p.path(link))
	if err != nil {
		return false
	}
	selfFile, err := os.Stat("/proc/self/" + link)
	return err == nil && os.SameFile(processFile, selfFile)
}

func (p *process) refuse(reason Reason, format string, args ...any) error {
	return &RefusedError{PID: p.pid, Reason: reason, Detail: fmt.Sprintf(format, args...)}
}

// unreadable explains an error from the process's directory.
func (p *process) unreadable(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return p.refuse(NoPermission, "cannot be inspected by this user: run brokerlab as root or as the broker's user")
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ESRCH), errors.Is(err, ErrExited):
		return p.refuse(NoProcess, "does not exist")
	default:
		return fmt.Errorf("inspect process %d: %w", p.pid, err)
	}
}
