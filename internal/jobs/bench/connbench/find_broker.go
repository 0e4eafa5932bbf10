package connbench

import (
	"debug/buildinfo"
	"errors"
	"fmt"
	"net/netip"
	"runtime/debug"
	"slices"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
)

// FindBroker returns the process of Apache Kafka or of brokerlab's broker that listens at a loopback address. Any other
// program there may be a tunnel or a published port, which says nothing about the broker behind it.
func FindBroker(addr netip.AddrPort) (pid int, _ error) {
	listener, err := listenerAt(addr)
	if err != nil {
		return 0, err
	}
	processes, err := procfs.AllProcs()
	if err != nil {
		return 0, fmt.Errorf("list the processes: %w", err)
	}
	socket := fmt.Sprintf("socket:[%d]", listener.Inode)
	reason := errors.New("the process that listens there cannot be read: it is another user's, or in another container")
	for _, p := range processes {
		files, _ := kernelsource.OpenFiles(p.PID) // none, if they cannot be read
		if !slices.Contains(files, socket) {
			continue
		}
		if IsBroker(p.PID) {
			return p.PID, nil
		}
		reason = fmt.Errorf("process %d (%q) listens there, and is neither Apache Kafka nor brokerlab's broker",
			p.PID, proc.PID(p.PID).Program())
	}
	return 0, reason
}

// IsBroker reports whether a process can be read, and is Apache Kafka or brokerlab's broker.
func IsBroker(pid int) bool {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return false
	}
	command, _ := p.CmdLine()               // empty if the process has ended
	files, _ := kernelsource.OpenFiles(pid) // none, if they cannot be read
	return proc.IsKafka(command, files) || isOwnBroker(pid, command)
}

// listenerAt returns the socket that accepts connections to addr. As in Linux, one that is bound to the address takes
// precedence over a wildcard, and an IPv4 wildcard over a dual-stack one.
func listenerAt(addr netip.AddrPort) (sockdiag.Socket, error) {
	diag, err := sockdiag.Open()
	if err != nil {
		return sockdiag.Socket{}, err
	}
	defer diag.Close() //nolint:errcheck // it was only read
	listeners, err := diag.Dump(addr.Port(), sockdiag.Set(sockdiag.Listen))
	if err != nil {
		return sockdiag.Socket{}, err
	}
	candidates := []netip.Addr{addr.Addr(), netip.IPv6Unspecified()}
	if addr.Addr().Is4() {
		candidates = slices.Insert(candidates, 1, netip.IPv4Unspecified())
	}
	for _, bound := range candidates {
		if i := slices.IndexFunc(listeners, func(s sockdiag.Socket) bool { return s.Local.Addr() == bound }); i >= 0 {
			return listeners[i], nil
		}
	}
	return sockdiag.Socket{}, errors.New("no process listens there, so the kernel forwards the port")
}

// isOwnBroker reports whether a process runs brokerlab's broker or engine, of any release and under any file name.
func isOwnBroker(pid int, command []string) bool {
	serves := len(command) > 1 && (command[1] == "broker" || command[1] == "engine")
	own, hasOwn := debug.ReadBuildInfo()
	if !serves || !hasOwn {
		return false
	}
	info, err := buildinfo.ReadFile(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil && info.Main.Path == own.Main.Path
}
