package testenv

import (
	"os"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/rootless"
)

// NeedRoot skips tb unless it may create namespaces and cgroups and load BPF programs. Root of an ordinary container
// may not. An ordinary user's skip is no missing dependency, because make test repeats the test with sudo.
func NeedRoot(tb testing.TB) {
	tb.Helper()
	switch err := machine.CheckKernel(); {
	case err != nil:
		tb.Skip("missing dependency:", err)
	case os.Geteuid() != 0:
		tb.Skip("needs root: it makes network namespaces or loads BPF programs")
	case rootless.Lacks() != "" || rootless.InUserNamespace():
		tb.Skip("missing dependency: the host's root privileges and cgroup v2: start the container with --privileged")
	}
}
