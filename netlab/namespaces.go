package netlab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/netns"
)

// netnsDir returns the directory in which this process finds the lab's network namespaces. They are bind mounts, which
// are visible only in the mount namespace that built the lab. From any other mount namespace, the path leads through
// /proc/PID/root of the lab's owner.
func (dir labDir) netnsDir() (string, error) {
	path := dir.path("netns")
	if _, err := os.Stat(dir.netnsPath(routerName)); !errors.Is(err, fs.ErrNotExist) {
		return path, nil
	}
	pid, err := dir.ownerPID()
	if err != nil {
		return "", fmt.Errorf("the namespaces of lab %s are not mounted here, and its owner process has ended: rebuild the lab with brokerlab lab up", dir.name())
	}
	viaOwner := fmt.Sprintf("/proc/%d/root%s", pid, path)
	if _, err := os.Stat(filepath.Join(viaOwner, routerName)); err != nil {
		return "", fmt.Errorf("the namespaces of lab %s are not mounted here: it is still being built, or it was built in another container; "+
			"run the command where brokerlab lab up ran", dir.name())
	}
	return viaOwner, nil
}

// openNetns opens the namespace of a node, a subnet or the router.
func (dir labDir) openNetns(name string) (*netns.Handle, error) {
	nsDir, err := dir.netnsDir()
	if err != nil {
		return nil, err
	}
	return netns.Open(filepath.Join(nsDir, name))
}

// ownerPID returns the PID of the lab's owner, from the peer credentials of its socket. It returns 0 if the owner is
// outside this process's PID namespace.
func (dir labDir) ownerPID() (int32, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd) //nolint:errcheck // nothing was sent on the socket
	err = unix.Connect(fd, &unix.SockaddrUnix{Name: dir.path("owner.sock")})
	if err != nil {
		return 0, err
	}
	peer, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return peer.Pid, nil
}

// locateNamespaces replaces the namespace paths in st with paths that are valid in this process. It leaves them
// unchanged if this process cannot reach the namespaces.
func (dir labDir) locateNamespaces(st *Status) {
	nsDir, err := dir.netnsDir()
	if err != nil {
		return
	}
	for i := range st.Nodes {
		st.Nodes[i].Netns = filepath.Join(nsDir, st.Nodes[i].Name)
	}
	for i := range st.Subnets {
		st.Subnets[i].Netns = filepath.Join(nsDir, st.Subnets[i].Name)
	}
}
