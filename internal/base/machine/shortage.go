// Package machine says what this process may use, and whether that ran short. [ReadLimits] returns the lower of the
// host's and the cgroup's limits. A [Sample] or a [Watch] measures the CPU load. A [Shortage] names what was lacking.
// [MemoryCgroups] give the memory limits and OOM kills of any process.
package machine

// Kind is a resource that can run short.
type Kind string

// The kinds of shortage. Their values cross process boundaries, so they must not change.
const (
	CPU         Kind = "cpu"
	Memory      Kind = "memory"
	Descriptors Kind = "descriptors"
	Threads     Kind = "threads"
	Ports       Kind = "ports"
	Namespaces  Kind = "namespaces"
	ReadOnly    Kind = "read-only" // a file system that a lab must write to
)

// MoreNamespaces is the remedy if the creation of a network namespace fails with ENOSPC.
const MoreNamespaces = "raise the limit of network namespaces: sysctl user.max_net_namespaces, here and on a container's host"

// Shortage is an error that says what this machine lacked. It is no evidence about a broker.
type Shortage struct { //nolint:errname // it is also plain data in results and replies
	Kind     Kind   `json:"kind"`
	Evidence string `json:"evidence"`         // what was measured
	Remedy   string `json:"remedy,omitempty"` // what the user can do
}

func (s *Shortage) Error() string {
	if s.Remedy == "" {
		return s.Evidence
	}
	return s.Evidence + ": " + s.Remedy
}
