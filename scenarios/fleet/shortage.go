package fleet

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// ShortageError says that the client's side cannot hold the fleet. It is found before the first socket is made.
type ShortageError struct {
	What       string // what is short
	Need, Have int64
	Hint       string
}

// ShortageText begins the text of every [ShortageError], by which it is known where only its text came from a worker.
const ShortageText = "the clients need "

func (e *ShortageError) Error() string {
	return fmt.Sprintf(ShortageText+"%d %s, but only %d are available: %s", e.Need, e.What, e.Have, e.Hint)
}

const (
	// spareFDs is left to the rest of the process.
	spareFDs = 200
	// clientBytes is what a client may cost in this process and, together with its server's end, in the kernel: an idle
	// TLS client needs about 6 KB and a pair of sockets about 8 KB, the rest is room for bursts.
	clientBytes = 24 << 10
)

// check compares what plan needs with what is there. It joins all shortages.
func check(plan *Plan) error {
	return errors.Join(CheckCapacity(plan.Connections()), checkPorts(plan))
}

// CheckCapacity returns a [ShortageError] if this process lacks the file descriptors or the memory for n more clients.
func CheckCapacity(n int) error { return errors.Join(checkFDs(n), CheckMemory(n)) }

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

// FreeDescriptors is how many more file descriptors the process may open, less what is left to the rest of it. The soft limit
// is the hard one already: Go raises it when a program starts.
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
	return int64(min(limit.Cur, 1<<31)) - int64(open) - spareFDs, nil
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
	if need, have := int64(n)*clientBytes, memory.MemAvailableBytes; have != nil && need > int64(*have) {
		return &ShortageError{What: "bytes of memory", Need: need, Have: int64(*have), Hint: "use fewer clients"}
	}
	return nil
}

// checkPorts counts connections by source address and target: each pair has one range of ephemeral ports.
func checkPorts(plan *Plan) error {
	type pair struct {
		addr   netip.Addr
		target netip.AddrPort
	}
	need := map[pair]int{}
	for i := range plan.Groups {
		g := &plan.Groups[i]
		first, last, err := portRange(g.Source)
		if err != nil {
			return err
		}
		for k := range g.Count {
			p := pair{target: g.Target}
			if g.Source != nil {
				p.addr = g.Source.Addr(g.FirstAddress + k)
			}
			need[p]++
			if have := last - first + 1; need[p] > have {
				return &ShortageError{
					What: fmt.Sprintf("ports from %v to %v", p.addr, p.target), Need: int64(g.Count), Have: int64(have),
					Hint: "use more source addresses or widen net.ipv4.ip_local_port_range",
				}
			}
		}
	}
	return nil
}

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
