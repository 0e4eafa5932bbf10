package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ownNetwork moves the test's goroutine, and the processes that it starts, into a new network namespace until t ends.
// It returns the ID of a process that sleeps in that namespace. It skips t unless the tests run as root.
func ownNetwork(t *testing.T) (pid string) {
	t.Helper()
	needRoot(t)
	binaryPath(t)          // build brokerlab first, because the build may need the machine's network
	runtime.LockOSThread() //nolint:forbidigo // a network namespace is set per thread, so the goroutine must stay on this one
	originalNamespace, err := os.Open("/proc/thread-self/ns/net")
	must(t, err)
	// Move the thread back to the original namespace. The thread may be the main thread, and /proc shows the main
	// thread's namespace as the namespace of the whole process.
	t.Cleanup(func() {
		must(t, errors.Join(unix.Setns(int(originalNamespace.Fd()), unix.CLONE_NEWNET), originalNamespace.Close()))
		runtime.UnlockOSThread()
	})
	must(t, unix.Unshare(unix.CLONE_NEWNET))
	mustRun(t, "", "ip", "link", "set", "lo", "up")
	sleeper := exec.Command("sleep", "3600")
	background(t, sleeper)
	return strconv.Itoa(sleeper.Process.Pid)
}

// fromOutside is a command prefix: the program runs in an empty network namespace.
func fromOutside() []string { return []string{"unshare", "-n"} }

// background starts cmd, and returns a function that kills it. The end of the test calls that too.
func background(t *testing.T, cmd *exec.Cmd) (kill func()) {
	t.Helper()
	must(t, cmd.Start())
	kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	t.Cleanup(kill)
	return kill
}

// container is a cgroup of the test's own.
type container struct{ mount, dir string }

// newContainer creates an empty cgroup, which is removed when t ends.
func newContainer(t *testing.T) container {
	t.Helper()
	mount, _, _ := strings.Cut(mustRun(t, "", "findmnt", "-n", "-t", "cgroup2", "-o", "TARGET"), "\n")
	dir, err := os.MkdirTemp(mount, "brokerlab-e2e-") //nolint:usetesting // this creates a cgroup, so t.TempDir does not fit
	must(t, err)
	t.Cleanup(func() { kit.Eventually(t, "the cgroup is removed", func() bool { return os.Remove(dir) == nil }) })
	return container{mount, dir}
}

// inNamespace is a command prefix: the program runs in the cgroup, which is the top of its cgroup namespace.
func (c container) inNamespace() []string {
	return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec unshare -Cm sh -c 'umount "$0" && mount -t cgroup2 none "$0" && exec "$@"' "$@"`, c.dir, c.mount}
}

// onlyMounted is a command prefix: the program stays in its cgroup, and only the container's is mounted.
func (c container) onlyMounted() []string {
	return []string{"unshare", "-m", "sh", "-c", `m=$1; shift; mount --bind "$0" "$m" && exec "$@"`, c.dir, c.mount}
}

// kernelCount is one JSON document of kernel show or kernel watch.
type kernelCount struct {
	Time   time.Time
	Report struct {
		Mode, Exactness, Why string
		Ports                []kernelRow
	}
}

type kernelRow struct {
	Listener, Address                           string
	Established, Served, Opened, Closed, Seeded int
	Overflows                                   int
	Sources                                     []struct {
		Addr  netip.Addr
		Count int
	}
}

// kernelShow runs kernel show behind a command prefix.
func kernelShow(t *testing.T, prefix []string, args ...string) (c kernelCount) {
	t.Helper()
	line := slices.Concat(prefix, []string{binaryPath(t), "kernel", "show", "--format", "json"}, args)
	var counts []kernelCount
	must(t, json.Unmarshal([]byte(mustRun(t, "", line[0], line[1:]...)), &counts))
	return counts[0]
}

// kernelWatch is a running kernel watch.
type kernelWatch struct {
	log  kit.Log
	kill func()

	mu     sync.Mutex
	counts []kernelCount
}

func startKernelWatch(t *testing.T, prefix []string, args ...string) *kernelWatch {
	t.Helper()
	line := slices.Concat(prefix, []string{binaryPath(t), "kernel", "watch", "--format", "json", "--interval", "50ms"}, args)
	w, cmd := &kernelWatch{}, exec.Command(line[0], line[1:]...)
	cmd.Stderr = &w.log
	out, err := cmd.StdoutPipe()
	must(t, err)
	w.kill = background(t, cmd)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var counts []kernelCount
			if json.Unmarshal(lines.Bytes(), &counts) == nil {
				w.mu.Lock()
				w.counts = append(w.counts, counts...)
				w.mu.Unlock()
			}
		}
	}()
	return w
}

// after returns a count that began after a time: the second that ended after it.
func (w *kernelWatch) after(t *testing.T, since time.Time) (c kernelCount) {
	t.Helper()
	kit.Eventually(t, "kernel watch prints", func() bool {
		if output := w.log.String(); output != "" {
			t.Fatalf("kernel watch: %s", output)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.counts = slices.DeleteFunc(w.counts, func(c kernelCount) bool { return !c.Time.After(since) })
		if len(w.counts) < 2 {
			return false
		}
		c = w.counts[1]
		return true
	})
	return c
}

// tcpSocket is a blocking socket that may share its port.
type tcpSocket struct{ fd int }

// boundSocket returns a socket that is bound to addr, and closed with the test at the latest.
func boundSocket(t *testing.T, addr netip.AddrPort, v6only bool) *tcpSocket {
	t.Helper()
	family := unix.AF_INET
	if addr.Addr().Is6() {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	s := &tcpSocket{fd}
	t.Cleanup(s.close)
	must(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
	must(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1))
	if v6only {
		must(t, unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1))
	}
	must(t, unix.Bind(fd, sockaddr(addr)))
	return s
}

func sockaddr(a netip.AddrPort) unix.Sockaddr {
	if a.Addr().Is4() {
		return &unix.SockaddrInet4{Port: int(a.Port()), Addr: a.Addr().As4()}
	}
	return &unix.SockaddrInet6{Port: int(a.Port()), Addr: a.Addr().As16()}
}

// uninterrupted repeats a system call that a signal interrupted.
func uninterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

func (s *tcpSocket) connect(to netip.AddrPort) error {
	return uninterrupted(func() error { return unix.Connect(s.fd, sockaddr(to)) })
}

func (s *tcpSocket) send(t *testing.T) {
	t.Helper()
	_, err := unix.Write(s.fd, []byte("payload"))
	must(t, err)
}

func (s *tcpSocket) close() {
	if s.fd >= 0 {
		_ = unix.Close(s.fd)
		s.fd = -1
	}
}

// connectMany opens n connections to an address, from the loopback address of its family.
func connectMany(t *testing.T, n int, address string) {
	t.Helper()
	to := netip.MustParseAddrPort(address)
	for range n {
		must(t, boundSocket(t, netip.AddrPortFrom(loopbackFor(to.Addr(), 1), 0), false).connect(to))
	}
}

func loopbackFor(to netip.Addr, host int) netip.Addr {
	if to.Is6() {
		return netip.IPv6Loopback()
	}
	return netip.MustParseAddr(fmt.Sprintf("127.1.0.%d", host))
}

// atRest reports whether every socket of the test's namespace is established, listening or in TIME-WAIT, with nothing in flight.
func atRest(t *testing.T) bool {
	t.Helper()
	for _, table := range []string{"tcp", "tcp6"} {
		text, err := os.ReadFile("/proc/thread-self/net/" + table)
		must(t, err)
		for line := range strings.Lines(string(text)) {
			f := strings.Fields(line)
			if f[3] == "01" && !strings.HasPrefix(f[4], "00000000:") || !slices.Contains([]string{"st", "01", "06", "0A"}, f[3]) {
				return false
			}
		}
	}
	return true
}
