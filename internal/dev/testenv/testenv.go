// Package testenv has helpers for tests. They skip a test that lacks root or enough file descriptors, detect leaked
// descriptors, reserve ports, and poll for a condition.
package testenv

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

// NeedPrograms skips tb unless all the programs are in PATH.
func NeedPrograms(tb testing.TB, programs ...string) {
	tb.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			tb.Skip("missing dependency: " + program)
		}
	}
}

// Long skips tb unless BROKERLAB_LONG=1, which make test-long sets. The reason says what makes the test slow.
func Long(tb testing.TB, reason string) {
	tb.Helper()
	if os.Getenv("BROKERLAB_LONG") != "1" {
		tb.Skipf("long test (%s): run make test-long, or set BROKERLAB_LONG=1", reason)
	}
}

// SkipUnderRace skips tb if it was built with the race detector. The reason says why the detector is not worth its time
// there.
func SkipUnderRace(tb testing.TB, reason string) {
	tb.Helper()
	if Race {
		tb.Skipf("not with the race detector (%s): make unit runs it", reason)
	}
}

// PositiveFromEnv returns the number in an environment variable, or the fallback if that is not set.
func PositiveFromEnv(tb testing.TB, name string, fallback uint64) uint64 {
	tb.Helper()
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || n == 0 {
		tb.Fatalf("%s = %q, want a positive number", name, text)
	}
	return n
}

// NeedDescriptors raises the soft descriptor limit to the hard limit. It skips tb if the hard limit is below n.
func NeedDescriptors(tb testing.TB, n uint64) {
	tb.Helper()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		tb.Fatalf("read the limit of open files: %v", err)
	}
	if limit.Max < n {
		tb.Skipf("needs %d open files, this machine allows %d", n, limit.Max)
	}
	limit.Cur = limit.Max
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		tb.Fatalf("raise the limit of open files to %d: %v", limit.Max, err)
	}
}

// NoLeakedDescriptors fails tb if more descriptors are open at the end of the test than now. Call it first, so that all
// cleanups registered later run before the check. Do not use it in parallel tests, because descriptors belong to the
// whole process.
func NoLeakedDescriptors(tb testing.TB) {
	tb.Helper()
	before := countDescriptors(tb)
	tb.Cleanup(func() {
		if after := countDescriptors(tb); after > before {
			tb.Errorf("open files = %d at the end, want at most the %d of the beginning", after, before)
		}
	})
}

func countDescriptors(tb testing.TB) int {
	tb.Helper()
	names, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		tb.Fatalf("count open files: %v", err)
	}
	return len(names) - 1 // do not count the descriptor that ReadDir used
}
