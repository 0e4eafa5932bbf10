package lab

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
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// ownNetwork moves the test's goroutine, and the processes that it starts, into a new network namespace until t ends.
// It returns the ID of a process that sleeps in that namespace. It skips t unless the tests run as root.
func ownNetwork(t *testing.T) (pid string) {
	t.Helper()
	harness.NeedRoot(t)
	harness.BinaryPath(t)  // build brokerlab first, because the build may need the machine's network
	runtime.LockOSThread() //nolint:forbidigo // a network namespace is set per thread, so the goroutine must stay on this one
	originalNamespace, err := os.Open("/proc/thread-self/ns/net")
	harness.Must(t, err)
	// Move the thread back to the original namespace. The thread may be the main thread, and /proc shows the main
	// thread's namespace as the namespace of the whole process.
	t.Cleanup(func() {
		harness.Must(t, errors.Join(unix.Setns(int(originalNamespace.Fd()), unix.CLONE_NEWNET), originalNamespace.Close()))
		runtime.UnlockOSThread()
	})
	harness.Must(t, unix.Unshare(unix.CLONE_NEWNET))
	harness.MustRun(t, "", "ip", "link", "set", "lo", "up")
	sleeper := exec.Command("sleep", "3600")
	harness.Background(t, sleeper)
	return strconv.Itoa(sleeper.Process.Pid)
}

// fromOutside is a command prefix: the program runs in an empty network namespace.
func fromOutside() []string { return []string{"unshare", "-n"} }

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
	line := slices.Concat(prefix, []string{harness.BinaryPath(t), "kernel", "show", "--format", "json"}, args)
	var counts []kernelCount
	harness.Must(t, json.Unmarshal([]byte(harness.MustRun(t, "", line[0], line[1:]...)), &counts))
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
	line := slices.Concat(prefix, []string{harness.BinaryPath(t), "kernel", "watch", "--format", "json", "--interval", "50ms"}, args)
	w, cmd := &kernelWatch{}, exec.Command(line[0], line[1:]...)
	cmd.Stderr = &w.log
	out, err := cmd.StdoutPipe()
	harness.Must(t, err)
	w.kill = harness.Background(t, cmd)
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

// connectMany opens n connections to an address, from the loopback address of its family.
func connectMany(t *testing.T, n int, address string) {
	t.Helper()
	to := netip.MustParseAddrPort(address)
	for range n {
		harness.Must(t, harness.BoundSocket(t, netip.AddrPortFrom(loopbackFor(to.Addr(), 1), 0), false).Connect(to))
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
		harness.Must(t, err)
		for line := range strings.Lines(string(text)) {
			f := strings.Fields(line)
			if f[3] == "01" && !strings.HasPrefix(f[4], "00000000:") || !slices.Contains([]string{"st", "01", "06", "0A"}, f[3]) {
				return false
			}
		}
	}
	return true
}
