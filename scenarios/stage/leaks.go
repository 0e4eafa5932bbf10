package stage

import (
	"cmp"
	"maps"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"
)

// leakCheck holds this process's descriptors and goroutine IDs from before a spec, to detect leaks after it.
type leakCheck struct {
	descriptors map[int]string
	goroutines  map[string]bool
	off         bool
	specStart   time.Time // identifies the spec
}

// pendingLeakCheck is the latest check until it ends, and then nil.
var pendingLeakCheck atomic.Pointer[leakCheck] //nolint:gochecknoglobals // descriptors belong to the process

// startLeakCheck checks for leaks in a clean-up of the current spec. The stages of one spec share the check
// of the first, because each opens descriptors and starts goroutines while the others run.
func startLeakCheck() *leakCheck {
	GinkgoHelper()
	specStart := CurrentSpecReport().StartTime
	if pending := pendingLeakCheck.Load(); pending != nil && pending.specStart.Equal(specStart) {
		return pending
	}
	check := newLeakCheck()
	check.specStart = specStart
	pendingLeakCheck.Store(check)
	DeferCleanup(func() {
		pendingLeakCheck.Store(nil)
		if !check.off {
			check.expectNoLeaks()
		}
	})
	return check
}

// newLeakCheck records this process's current descriptors and goroutines.
func newLeakCheck() *leakCheck {
	c := &leakCheck{descriptors: openDescriptors(), goroutines: map[string]bool{}}
	for id := range goroutineStacks() {
		c.goroutines[id] = true
	}
	return c
}

// expectNoLeaks fails the spec if it has leaked goroutines or descriptors. It waits up to 10 seconds for each, because
// some end asynchronously.
func (c *leakCheck) expectNoLeaks() {
	GinkgoHelper()
	const timeout = 10 * time.Second
	const remedy = " (end them, or pass stage.AllowLeaks() to stage.New)"
	Eventually(c.leakedGoroutines).WithTimeout(timeout).Should(BeEmpty(), "goroutines that the spec left running"+remedy)
	Eventually(c.leakedDescriptors).WithTimeout(timeout).
		Should(BeEmpty(), "file descriptors that the spec left open"+remedy)
}

// leakedGoroutines returns those of [goroutineStacks] that are new.
func (c *leakCheck) leakedGoroutines() map[string]string {
	leaked := goroutineStacks()
	maps.DeleteFunc(leaked, func(id, _ string) bool { return c.goroutines[id] })
	return leaked
}

// leakedDescriptors describes the new descriptors, if this process has more than before.
func (c *leakCheck) leakedDescriptors() []string {
	open := openDescriptors()
	if len(open) <= len(c.descriptors) {
		return nil
	}
	var leaked []string
	for _, fd := range slices.Sorted(maps.Keys(open)) {
		if open[fd] != c.descriptors[fd] {
			leaked = append(leaked, cmp.Or(describeConnection(fd), open[fd]))
		}
	}
	return leaked
}

// openDescriptors returns the path or the kind of each open descriptor of this process.
func openDescriptors() map[int]string {
	const dir = "/proc/self/fd/"
	entries, _ := os.ReadDir(dir) // without /proc, there are none both before and after the spec
	open := map[int]string{}
	for _, entry := range entries {
		fd, _ := strconv.Atoi(entry.Name()) // the names are numbers
		// The descriptor that read the directory has been closed.
		if target, err := os.Readlink(dir + entry.Name()); err == nil {
			open[fd] = target
		}
	}
	return open
}

// describeConnection names the peer of an IP socket. It returns "" for other descriptors.
func describeConnection(fd int) string {
	peer, _ := unix.Getpeername(fd) // nil after an error
	switch peer := peer.(type) {
	case *unix.SockaddrInet4:
		return "connection to " + netip.AddrPortFrom(netip.AddrFrom4(peer.Addr), uint16(peer.Port)).String()
	case *unix.SockaddrInet6:
		return "connection to " + netip.AddrPortFrom(netip.AddrFrom16(peer.Addr), uint16(peer.Port)).String()
	}
	return ""
}

// goroutineStacks returns the stacks of the goroutines that run code of brokerlab, franz-go or cilium/ebpf, except for
// those of Ginkgo, the runner and the web UI. The keys are the stacks' "goroutine N" headers.
func goroutineStacks() map[string]string {
	buf := make([]byte, 1<<20)
	for {
		const allGoroutines = true
		if n := runtime.Stack(buf, allGoroutines); n < len(buf) {
			buf = buf[:n]
			break
		}
		buf = make([]byte, 2*len(buf))
	}
	stacks := map[string]string{}
	for stack := range strings.SplitSeq(string(buf), "\n\n") {
		if strings.Contains(stack, "/ginkgo/v2") || strings.Contains(stack, "internal/jobs/suites.") ||
			strings.Contains(stack, "webui/labrun.") {
			continue // these goroutines run or display the spec, so they are not leaks
		}
		for _, path := range []string{"brokerlab/brokerlab/", "twmb/franz-go/", "cilium/ebpf"} {
			if strings.Contains(stack, path) {
				id, _, _ := strings.Cut(stack, "[")
				stacks[id] = stack
			}
		}
	}
	return stacks
}
