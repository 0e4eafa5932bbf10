package stage

import (
	"os"
	"runtime"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
)

// leakBaseline holds this process's descriptor count and goroutine IDs from before a spec, to detect leaks after it.
type leakBaseline struct {
	descriptors int
	goroutines  map[string]bool
}

// newLeakBaseline records this process's current descriptor count and goroutines.
func newLeakBaseline() leakBaseline {
	b := leakBaseline{descriptors: countDescriptors(), goroutines: map[string]bool{}}
	for id := range goroutineStacks() {
		b.goroutines[id] = true
	}
	return b
}

// expectNoLeaks fails the spec if [goroutineStacks] finds new goroutines, or if this process has more descriptors than
// at the baseline. It waits up to 10 seconds for each, because some end asynchronously.
func (b leakBaseline) expectNoLeaks() {
	GinkgoHelper()
	Eventually(func() map[string]string {
		leaked := goroutineStacks()
		for id := range b.goroutines {
			delete(leaked, id)
		}
		return leaked
	}).WithTimeout(10*time.Second).Should(BeEmpty(), "goroutines that the spec leaked")
	Eventually(countDescriptors).WithTimeout(10*time.Second).
		Should(BeNumerically("<=", b.descriptors),
			"open file descriptors of brokerlab after the spec (any more have leaked)")
}

// countDescriptors returns the number of this process's open file descriptors, or -1 if there is no /proc.
func countDescriptors() int {
	names, _ := os.ReadDir("/proc/self/fd") // without /proc, the count is -1 both before and after the spec
	return len(names) - 1                   // exclude the descriptor that read the directory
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
		if strings.Contains(stack, "/ginkgo/v2") || strings.Contains(stack, "scenarios/runner.") ||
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
