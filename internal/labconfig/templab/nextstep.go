package templab

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Up is [netlab.Up] with the [NextStep] in its error.
func Up(ctx context.Context, lab *topology.Lab, o netlab.Options) (*netlab.Lab, error) {
	built, err := netlab.Up(ctx, lab, o)
	if err != nil && NextStep(err) != "" {
		return nil, fmt.Errorf("%w (%s)", err, NextStep(err))
	}
	return built, err
}

// NextStep says what to do about an error of [netlab.Up] that the machine caused, and returns "" for any other. It goes by the text,
// because most errors come from the lab's owner process.
func NextStep(err error) string {
	has := func(part string) bool { return strings.Contains(err.Error(), part) }
	denied := has(unix.EROFS.Error()) || has(unix.EACCES.Error()) || has(unix.EPERM.Error())
	switch {
	case denied && has("cgroup"):
		return "mount the cgroup2 file system read-write; start a container with --privileged"
	case denied && has("/proc/sys"):
		return "mount /proc/sys read-write; start a container with --privileged"
	case has(unix.EROFS.Error()) && has("/run/"):
		return "make /run writable; start a container with --tmpfs /run"
	case has(unix.ENOSPC.Error()) && has("/run/"):
		return "free space in /run, or enlarge it: mount -o remount,size=1G /run"
	case has(unix.EMFILE.Error()):
		return "raise the limit of file descriptors with ulimit -n"
	}
	return ""
}
