package kernelsource

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/base/netns"
)

// InProcess counts the sockets of the network namespace of a process.
func InProcess(pid int, o Options) (broker.KernelListenerSource, error) {
	l, err := inProcess(pid, o)
	if err != nil {
		return nil, err
	}
	return l, nil
}

func inProcess(pid int, o Options) (*local, error) {
	inNetns, release, err := openProcessNetns(pid)
	if err != nil {
		return nil, err
	}
	l, err := newLocal(Auto, inNetns, o)
	if err != nil {
		return nil, errors.Join(err, release())
	}
	l.releaseNetns = release
	return l, nil
}

// openProcessNetns opens the network namespace of process pid, where 0 means this process. inNetns runs its argument in
// that namespace, and is valid until release is called. No privileges are needed if the namespace is this process's
// own.
func openProcessNetns(pid int) (inNetns func(func() error) error, release func() error, _ error) {
	noop := func() error { return nil }
	if pid == 0 || pid == os.Getpid() {
		return inCurrentNetns, noop, nil
	}
	targetNetns, err := namespaceOf(strconv.Itoa(pid))
	if err != nil {
		return nil, nil, fmt.Errorf("find process %d: %w", pid, err)
	}
	if selfNetns, _ := namespaceOf(ownProcess); selfNetns == targetNetns {
		return inCurrentNetns, noop, nil
	}
	ns, err := netns.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err == nil {
		// Enter the namespace once, to find out now whether that is permitted.
		if err = ns.Do(noop); err != nil {
			err = errors.Join(err, ns.Close())
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("enter the network namespace of process %d, which needs root: %w", pid, err)
	}
	return ns.Do, ns.Close, nil
}

// ownProcess is the calling thread below /proc. The main thread may have been left in another network namespace.
const ownProcess = "thread-self"

// namespaceOf identifies the network namespace of a process by the inode of its socket table. Unlike the links in /proc/PID/ns,
// anybody may look at that.
func namespaceOf(process string) (uint64, error) {
	var st unix.Stat_t
	err := unix.Stat("/proc/"+process+"/net/tcp", &st)
	return st.Ino, err
}

// insideTimeout is how long [Dialer] tries an address inside the namespace.
const insideTimeout = 2 * time.Second

// Dialer connects from inside the network namespace of a process. Where that fails it connects from this one, since a container's
// published port is not reachable by the same address from inside.
func Dialer(pid int) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, inside := dialInside(ctx, pid, address)
		if inside == nil {
			return conn, nil
		}
		var d net.Dialer
		conn, err := d.DialContext(ctx, network, address)
		if err != nil {
			return nil, fmt.Errorf("%w (from the network namespace of process %d: %w)", err, pid, inside)
		}
		return conn, nil
	}
}

// dialInside resolves address in this process's network namespace, and connects to it from the namespace of process
// pid. It tries each resolved IP address in turn.
func dialInside(ctx context.Context, pid int, address string) (conn net.Conn, err error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	inNetns, release, err := openProcessNetns(pid)
	if err != nil {
		return nil, err
	}
	defer release() //nolint:errcheck // release only closes the namespace's descriptor
	d := net.Dialer{Timeout: insideTimeout}
	for _, addr := range addrs {
		// Dial a single literal address, so that Go creates the socket on the calling thread, which is in the
		// namespace.
		err = inNetns(func() (err error) {
			conn, err = d.DialContext(ctx, "tcp", net.JoinHostPort(addr.Unmap().String(), port))
			return err
		})
		if err == nil {
			break
		}
	}
	return conn, err
}

// socketInodes returns the inodes of the sockets that a process has open.
func socketInodes(pid int) (map[uint32]bool, error) {
	files, err := OpenFiles(pid)
	return inodesOf(files), err
}

// OpenFiles returns what the descriptors of a process refer to. It needs the right to read them.
func OpenFiles(pid int) ([]string, error) {
	dir, err := os.Open(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		return nil, fmt.Errorf("find the listeners of process %d: %w", pid, err)
	}
	defer dir.Close() //nolint:errcheck // only read
	names, err := dir.Readdirnames(0)
	if err != nil {
		return nil, fmt.Errorf("find the listeners of process %d: %w", pid, err)
	}
	files, link, fd := make([]string, 0, len(names)), make([]byte, unix.PathMax), int(dir.Fd())
	for _, name := range names {
		n, err := unix.Readlinkat(fd, name, link) // a full path would be walked again for each of thousands of descriptors
		if errors.Is(err, os.ErrPermission) {
			return nil, fmt.Errorf("find the listeners of process %d: %w", pid, &os.PathError{Op: "readlink", Path: dir.Name() + "/" + name, Err: err})
		}
		if err == nil { // otherwise it was closed meanwhile
			files = append(files, string(link[:n]))
		}
	}
	return files, nil
}

func inodesOf(files []string) map[uint32]bool {
	inodes := make(map[uint32]bool, len(files))
	for _, file := range files {
		if number, ok := strings.CutPrefix(file, "socket:["); ok {
			if inode, err := strconv.ParseUint(strings.TrimSuffix(number, "]"), 10, 32); err == nil {
				inodes[uint32(inode)] = true
			}
		}
	}
	return inodes
}

// HoldsListener reports whether a process has a listening TCP socket open. It needs the right to read the process's descriptors.
func HoldsListener(pid int) (bool, error) {
	files, err := OpenFiles(pid)
	if err != nil {
		return false, err
	}
	return ListenerAmong(pid, files)
}

// ListenerAmong is [HoldsListener] for a caller that has read the process's [OpenFiles].
func ListenerAmong(pid int, files []string) (bool, error) {
	inodes := inodesOf(files)
	listeners, err := tableListeners(pid)
	return slices.ContainsFunc(listeners, func(l tableListener) bool { return inodes[l.inode] }), err
}

// Elsewhere is a port that has a listener in another network namespace.
type Elsewhere struct {
	Port    uint16 `json:"port"`
	PID     int    `json:"pid"`     // the lowest in that namespace
	Command string `json:"command"` // of that process
}

// firstPIDNamespace is the inode of the PID namespace that contains every process.
const firstPIDNamespace = 0xEFFFFFFC

// listeningElsewhere searches the network namespaces of other processes for listeners on ports. complete is false where this
// process cannot see all others.
func listeningElsewhere(ports []uint16) (found []Elsewhere, complete bool) {
	var st unix.Stat_t
	complete = unix.Stat("/proc/self/ns/pid", &st) == nil && st.Ino == firstPIDNamespace
	own, err := namespaceOf(ownProcess)
	entries, listErr := os.ReadDir("/proc")
	if err != nil || listErr != nil {
		return nil, false
	}
	slices.SortStableFunc(entries, func(a, b os.DirEntry) int { return cmp.Compare(len(a.Name()), len(b.Name())) }) // by number
	searched := map[uint64]bool{own: true}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		ns, err := namespaceOf(e.Name())
		if err != nil || searched[ns] {
			continue
		}
		listeners, err := tableListeners(pid)
		if err != nil {
			continue // it has ended: another process may lead to its namespace
		}
		searched[ns] = true
		command, _ := os.ReadFile("/proc/" + e.Name() + "/comm")
		for _, port := range ports {
			if slices.ContainsFunc(listeners, func(l tableListener) bool { return l.port == port }) {
				found = append(found, Elsewhere{port, pid, strings.TrimSpace(string(command))})
			}
		}
	}
	return found, complete
}

// tableListener is a listening socket in /proc/PID/net/tcp or tcp6.
type tableListener struct {
	port  uint16
	inode uint32
}

// tableListeners reads the socket tables of a process's network namespace as far as they list listeners, which come first.
func tableListeners(pid int) ([]tableListener, error) {
	const inodeField = 9
	var listeners []tableListener
	for _, name := range []string{"tcp", "tcp6"} {
		f, err := os.Open(fmt.Sprintf("/proc/%d/net/%s", pid, name))
		if err != nil && name == "tcp6" {
			break // IPv6 is off
		}
		if err != nil {
			return nil, err
		}
		lines := bufio.NewScanner(f)
		for lines.Scan(); lines.Scan(); { // after the heading: number, local ADDRESS:PORT, remote, state
			fields := strings.Fields(lines.Text())
			if len(fields) <= inodeField || fields[3] != "0A" {
				break
			}
			_, hex, _ := strings.Cut(fields[1], ":")
			if port, err := strconv.ParseUint(hex, 16, 16); err == nil {
				inode, _ := strconv.ParseUint(fields[inodeField], 10, 32) // 0 matches no descriptor
				listeners = append(listeners, tableListener{uint16(port), uint32(inode)})
			}
		}
		if err := errors.Join(lines.Err(), f.Close()); err != nil {
			return nil, err
		}
	}
	return listeners, nil
}
