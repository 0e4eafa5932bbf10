package templab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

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
	case isBelowRun && errors.Is(err, unix.EROFS):
		return shortage(machine.ReadOnly, "make /run writable; start a container with --tmpfs /run")
	case isBelowRun && errors.Is(err, unix.ENOSPC), nodeLogged(err, unix.ENOSPC): // a node's files are below /run
		return shortage(machine.Memory, "free space in /run, or enlarge it: mount -o remount,size=1G /run")
	case errors.Is(err, unix.EMFILE), nodeLogged(err, unix.EMFILE):
		return shortage(machine.Descriptors, "raise the limit of file descriptors with ulimit -n")
	}
	return nil
}

// nodeLogged reports whether err is the exit of a node whose log ends with the system's text for errno.
func nodeLogged(err error, errno unix.Errno) bool {
	return errors.Is(err, netlab.ErrNodeExited) && strings.Contains(strings.ToLower(err.Error()), errno.Error())
}
