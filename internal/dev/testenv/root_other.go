//go:build !linux

package testenv

import "testing"

// NeedRoot skips tb, because only Linux has network namespaces and BPF.
func NeedRoot(tb testing.TB) {
	tb.Helper()
	tb.Skip("needs root on Linux")
}
