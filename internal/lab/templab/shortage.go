package templab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const enlargeRun = "free space in /run, or enlarge it: mount -o remount,size=1G /run"

// Up is [netlab.Up] with the remedy of a [Shortage] in its error, or the memory limit under which a node was killed.
func Up(ctx context.Context, lab *topology.Lab, o netlab.Options) (*netlab.Lab, error) {
	groups, _ := machine.FindMemoryCgroups(os.Getpid()) // without them, a kill stays unexplained
	oom := groups.WatchOOM()
	built, err := netlab.Up(ctx, lab, o)
	if limit := oom.KilledUnder(); limit > 0 && errors.Is(err, netlab.ErrNodeExited) {
		return nil, fmt.Errorf("the kernel's OOM killer ended a process in this cgroup, whose memory limit is %s "+
			"(raise that limit): %w", textfmt.Bytes(uint64(limit)), err)
	}
	if shortage := Shortage(err); shortage != nil {
		return nil, fmt.Errorf("%w (%s)", err, shortage.Remedy)
	}
	return built, err
}

// Shortage returns what the machine lacked if it caused an error of [netlab.Up], and otherwise nil.
func Shortage(err error) *machine.Shortage {
	var path string
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		path = pathErr.Path
	}
	shortage := func(kind machine.Kind, remedy string) *machine.Shortage {
		return &machine.Shortage{Kind: kind, Evidence: err.Error(), Remedy: remedy}
	}
	isDenied := errors.Is(err, unix.EROFS) || errors.Is(err, fs.ErrPermission)
	isBelowRun := strings.HasPrefix(path, "/run/")
	switch {
	case isDenied && strings.Contains(path, "cgroup"):
		return shortage(machine.ReadOnly,
			"mount the cgroup2 file system read-write; start a container with --privileged")
	case isDenied && strings.HasPrefix(path, "/proc/sys/"):
		return shortage(machine.ReadOnly, "mount /proc/sys read-write; start a container with --privileged")
	case strings.HasSuffix(path, "/ns/net") && errors.Is(err, unix.ENOSPC):
		return shortage(machine.Namespaces, machine.MoreNamespaces)
	case isBelowRun && errors.Is(err, unix.EROFS):
		return shortage(machine.ReadOnly, "make /run writable; start a container with --tmpfs /run")
	case isBelowRun && errors.Is(err, unix.ENOSPC), nodeLogged(err, unix.ENOSPC): // a node's files are below /run
		return shortage(machine.Memory, enlargeRun)
	case errors.Is(err, unix.EMFILE), nodeLogged(err, unix.EMFILE):
		return shortage(machine.Descriptors, "raise the limit of file descriptors with ulimit -n")
	}
	return nil
}

// SpaceShortage returns the shortage of a running lab whose brokers have had no room for their files, and otherwise
// nil. A full file system may have no room for the log either, and a broker may have taken back the write that filled it.
func SpaceShortage(lab *netlab.Lab) *machine.Shortage {
	var space unix.Statfs_t
	hasSize := unix.Statfs(lab.Folder(), &space) == nil && space.Blocks > 0
	if hasSize && space.Bavail == 0 {
		return &machine.Shortage{Kind: machine.Memory, Evidence: "/run is full", Remedy: enlargeRun}
	}
	for _, n := range lab.Nodes() {
		if n.Kind != topology.Exec && LogMentions(n.LogPath(), unix.ENOSPC) {
			return &machine.Shortage{Kind: machine.Memory, Evidence: n.Name + " had no space left in /run", Remedy: enlargeRun}
		}
	}
	return nil
}

// LogMentions reports whether the last part of a node's log has the system's text for errno.
func LogMentions(path string, errno unix.Errno) bool {
	const lastBytes = 64 << 10
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // only read
	// A log that is shorter cannot seek, and is read from its start. What could be read counts.
	_, _ = f.Seek(-lastBytes, io.SeekEnd)
	tail, _ := io.ReadAll(io.LimitReader(f, lastBytes))
	return mentions(string(tail), errno)
}

// mentions reports whether text has the system's text for errno, which Java begins with a capital letter.
func mentions(text string, errno unix.Errno) bool {
	return strings.Contains(strings.ToLower(text), errno.Error())
}

// nodeLogged reports whether err is the exit of a node whose log ends with the system's text for errno.
func nodeLogged(err error, errno unix.Errno) bool {
	return errors.Is(err, netlab.ErrNodeExited) && mentions(err.Error(), errno)
}
