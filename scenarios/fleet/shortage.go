package fleet

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// ShortageError reports that the client side lacks a resource for the fleet. It is detected before the first socket is
// created.
type ShortageError struct {
	What       string // the resource that is lacking
	Need, Have int64
	Hint       string
}

// ShortageText is the prefix of every [ShortageError] message. It identifies the error when only its text arrives from
// a worker.
const ShortageText = "the clients need "

func (e *ShortageError) Error() string {
	return fmt.Sprintf(ShortageText+"%d %s, but only %d are available: %s", e.Need, e.What, e.Have, e.Hint)
}

const (
	// spareFDs is the number of file descriptors that are reserved for the rest of the process.
	spareFDs = 200
	// clientBytes is the memory budget of one client, in this process and in the kernel, including the server's socket.
	// An idle TLS client needs about 6 KB and a pair of sockets about 8 KB. The rest is room for bursts.
	clientBytes = 24 << 10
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
		return &ShortageError{
			What: "file descriptors", Need: int64(n), Have: max(free, 0),
			Hint: "raise the limit (ulimit -Hn) or split the fleet over worker processes",
		}
	}
	return nil
}

// FreeDescriptors returns how many more file descriptors the process may open, minus a reserve for its other work. It
// uses the soft limit, which Go raises to the hard limit when a program starts.
func FreeDescriptors() (int64, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, fmt.Errorf("read the file descriptor limit: %w", err)
	}
	self, err := procfs.Self()
	if err != nil {
		return 0, fmt.Errorf("count open file descriptors: %w", err)
	}
	open, err := self.FileDescriptorsLen()
	if err != nil {
		return 0, fmt.Errorf("count open file descriptors: %w", err)
	}
	softLimit := int64(min(limit.Cur, 1<<31)) // capped, because "unlimited" would overflow
	return softLimit - int64(open) - spareFDs, nil
}

// CheckMemory returns a [ShortageError] if this machine lacks the memory for n more clients.
func CheckMemory(n int) error {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return fmt.Errorf("read available memory: %w", err)
	}
	memory, err := proc.Meminfo()
	if err != nil {
		return fmt.Errorf("read available memory: %w", err)
	}
	need := int64(n) * clientBytes
	if have := memory.MemAvailableBytes; have != nil && need > int64(*have) {
		return &ShortageError{What: "bytes of memory", Need: need, Have: int64(*have), Hint: "use fewer clients"}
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
				return &ShortageError{
					What: fmt.Sprintf("ports from %v to %v", key.addr, key.target), Need: int64(g.Count),
					Have: int64(portsAvailable),
					Hint: "use more source addresses or widen net.ipv4.ip_local_port_range",
				}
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
