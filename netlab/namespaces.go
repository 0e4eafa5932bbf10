package netlab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/netlab/netns"
)

// netnsFolder returns the folder in which this process finds the lab's namespaces. They are mounts, so they are visible only in
// the mount namespace that built the lab. From any other, the path leads through the root directory of the lab's owner.
func (h home) netnsFolder() (string, error) {
	folder := h.path("netns")
	if _, err := os.Stat(h.netns(routerName)); !errors.Is(err, fs.ErrNotExist) {
		return folder, nil
	}
	pid, err := h.ownerPID()
	if err != nil {
		return "", fmt.Errorf("the namespaces of lab %s are not mounted here, and its owner process has ended: rebuild the lab with brokerlab lab up", h.name())
	}
	there := fmt.Sprintf("/proc/%d/root%s", pid, folder)
	if _, err := os.Stat(filepath.Join(there, routerName)); err != nil {
		return "", fmt.Errorf("the namespaces of lab %s are not mounted here: it is still being built, or it was built in another container; "+
			"run the command where brokerlab lab up ran", h.name())
	}
	return there, nil
}

// openNetns opens the namespace of a node, a subnet or the router.
func (h home) openNetns(name string) (*netns.Handle, error) {
	folder, err := h.netnsFolder()
	if err != nil {
		return nil, err
	}
	return netns.Open(filepath.Join(folder, name))
}

// ownerPID returns the ID of the lab's owner in this process's PID namespace, or 0 if it has none there.
func (h home) ownerPID() (int32, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd) //nolint:errcheck // nothing was sent
	err = unix.Connect(fd, &unix.SockaddrUnix{Name: h.path("owner.sock")})
	if err != nil {
		return 0, err
	}
	peer, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return peer.Pid, nil
}

// locateNamespaces replaces the paths of namespaces in st with those that work in this process.
func (h home) locateNamespaces(st *Status) {
	folder, err := h.netnsFolder()
	if err != nil {
		return
	}
	for i := range st.Nodes {
		st.Nodes[i].Netns = filepath.Join(folder, st.Nodes[i].Name)
	}
	for i := range st.Subnets {
		st.Subnets[i].Netns = filepath.Join(folder, st.Subnets[i].Name)
	}
}
