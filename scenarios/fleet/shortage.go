package fleet

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/scenarios/internal/refusal"
)

// ShortageError reports that the client side lacks a resource for the fleet. It is detected before the first socket is
// created.
type ShortageError struct {
	What       string // the resource that is lacking
	Need, Have int64
	Hint       string

	kind machine.Kind
}

// ShortageText is the prefix of every [ShortageError] message.
const ShortageText = "the clients need "

func (e *ShortageError) Error() string { return e.shortage().Error() }

// Unwrap returns the shortage in the form that all parts of brokerlab share, and that a worker can send.
func (e *ShortageError) Unwrap() error { return e.shortage() }

func (e *ShortageError) shortage() *machine.Shortage {
	evidence := fmt.Sprintf(ShortageText+"%d %s, but only %d are available", e.Need, e.What, e.Have)
	return &machine.Shortage{Kind: e.kind, Evidence: evidence, Remedy: e.Hint}
}

// refuse returns e, and tells the running spec about it, if there is one.
func refuse(e *ShortageError) error {
	refusal.Note(e.shortage())
	return e
}

// shortageKind returns the resource whose lack made a system call fail with err, or "" if there is none.
func shortageKind(err error) machine.Kind {
	errno, _ := errors.AsType[unix.Errno](err)
	switch errno {
	case unix.EADDRNOTAVAIL, unix.EADDRINUSE, unix.EAGAIN: // connect returns EAGAIN if it cannot bind a port
		return machine.Ports
	case unix.EMFILE, unix.ENFILE:
		return machine.Descriptors
	case unix.ENOBUFS, unix.ENOMEM:
		return machine.Memory
	default:
		return ""
	}
}

const (
	// spareFDs is the number of file descriptors that are reserved for the rest of the process.
	spareFDs = 200
	// ClientBytes is the memory budget of one client, in this process and in the kernel, including the server's socket.
	// An idle TLS client needs about 6 KB and a pair of sockets about 8 KB. The rest is room for bursts.
	ClientBytes = 24 << 10
	// HandshakeBytes is what a connection takes in addition until it is set up.
	HandshakeBytes = 64 << 10
	// ProcessBytes is the memory of a brokerlab process, such as a worker, without connections.
	ProcessBytes = 24 << 20
)

// checkResources checks that there are enough file descriptors, memory and ports for the plan. It returns all
// shortages, joined.
func checkResources(plan *Plan) error {
	return errors.Join(CheckCapacity(plan.Connections()), checkPorts(plan))
}

// CheckCapacity returns a [ShortageError] if this process lacks the file descriptors or the memory for n more clients.
func CheckCapacity(n int) error { return errors.Join(checkFDs(n), CheckMemory(n)) }

// checkFDs returns a [ShortageError] if this process cannot open n more file descriptors.
func checkFDs(n int) error {
	free, err := FreeDescriptors()
	if err != nil {
		return err
	}
	if int64(n) > free {
		return refuse(&ShortageError{
			What: "file descriptors", Need: int64(n), Have: max(free, 0),
			Hint: "raise the limit (ulimit -Hn) or split the fleet over worker processes",
			kind: machine.Descriptors,
		})
	}
	return nil
}

// FreeDescriptors returns how many more file descriptors the process may open, minus a reserve for its other work. It
// uses the soft limit, which Go raises to the hard limit when a program starts.
func FreeDescriptors() (int64, error) {
	free, err := machine.FreeDescriptors()
	if err != nil {
		return 0, err
	}
	return free - spareFDs, nil
}

// CheckMemory returns a [ShortageError] if this machine, or this process's cgroup, lacks the memory for n more clients.
func CheckMemory(n int) error {
	limits, err := machine.ReadLimits()
	if err != nil {
		return err
	}
	if need := int64(n) * ClientBytes; need > limits.Memory {
		return refuse(&ShortageError{
			What: "bytes of memory", Need: need, Have: limits.Memory, Hint: "use fewer clients", kind: machine.Memory,
		})
	}
	return nil
}

// checkPorts checks that there are enough ephemeral ports for the plan. Each combination of source address and target
// can use the whole port range.
func checkPorts(plan *Plan) error {
	type sourceAndTarget struct {
		addr   netip.Addr
		target netip.AddrPort
	}
	portsNeeded := map[sourceAndTarget]int{}
	for i := range plan.Groups {
		g := &plan.Groups[i]
		first, last, err := portRange(g.Source)
		if err != nil {
			return err
		}
		for k := range g.Count {
			key := sourceAndTarget{target: g.Target}
			if g.Source != nil {
				key.addr = g.Source.Addr(g.FirstAddress + k)
			}
			portsNeeded[key]++
			if portsAvailable := last - first + 1; portsNeeded[key] > portsAvailable {
				return refuse(&ShortageError{
					What: fmt.Sprintf("ports from %v to %v", key.addr, key.target), Need: int64(g.Count),
					Have: int64(portsAvailable),
					Hint: "use more source addresses or widen net.ipv4.ip_local_port_range",
					kind: machine.Ports,
				})
			}
		}
	}
	return nil
}

// portRange returns the ephemeral port range of a source. For a source that is not a [PortRanger], it returns the range
// of the calling thread's network namespace.
func portRange(s Source) (first, last int, err error) {
	if r, ok := s.(PortRanger); ok {
		return r.PortRange()
	}
	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil {
		return 0, 0, fmt.Errorf("read the range of ephemeral ports: %w", err)
	}
	if _, err := fmt.Sscan(string(text), &first, &last); err != nil {
		return 0, 0, fmt.Errorf("read the range of ephemeral ports from %q: %w", text, err)
	}
	return first, last, nil
}
