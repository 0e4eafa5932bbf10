package connbench

import (
	"fmt"
	"os"

	"github.com/prometheus/procfs"
)

// kernelMemory is what the kernel of this machine holds for sockets, of all programs and both ends of local connections.
type kernelMemory struct {
	Slab    int64 `json:"slabBytes"`   // objects that belong to a connection
	Buffers int64 `json:"bufferBytes"` // what is queued in sockets
	Sockets int64 `json:"sockets"`     // of TCP, of all programs on this machine
}

func (k *kernelMemory) total() int64 { return k.Slab + k.Buffers }

// by is what connections cost the kernel that came since before, n of them. ok is false where other programs opened or closed sockets
// meanwhile: then it is no connection's cost.
func (k *kernelMemory) by(before *kernelMemory, n int) (bytes float64, ok bool) {
	const least, most = 0.9, 2.2 // one end here, or both, and a few
	sockets := float64(k.Sockets-before.Sockets) / float64(n)
	bytes = float64(k.total()-before.total()) / float64(n)
	return bytes, sockets > least && sockets < most && bytes > 0
}

// readKernelMemory needs root for the slabs; without them the error says so.
func readKernelMemory() (kernelMemory, error) {
	k := kernelMemory{}
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return k, err
	}
	sockets, err := fs.NetSockstat()
	if err != nil {
		return k, fmt.Errorf("read the socket statistics: %w", err)
	}
	for _, p := range sockets.Protocols {
		if p.Protocol == "TCP" && p.Mem != nil {
			k.Buffers = int64(*p.Mem) * int64(os.Getpagesize())
		}
	}
	info, err := fs.SlabInfo()
	if err != nil {
		return k, fmt.Errorf("read the slab caches: %w", err)
	}
	for _, s := range info.Slabs {
		if ofConnection(s.Name) {
			k.Slab += s.ObjActive * s.ObjSize
		}
		if s.Name == "TCP" || s.Name == "TCPv6" {
			k.Sockets += s.ObjActive
		}
	}
	return k, nil
}

// ofConnection tells whether a slab cache holds what a TCP connection and its file are made of. Dentries are left out: most are of other
// files, and come and go with everything that runs.
func ofConnection(cache string) bool {
	switch cache {
	case "TCP", "TCPv6", "sock_inode_cache", "filp", "lsm_file_cache", "lsm_inode_cache", "eventpoll_epi", "eventpoll_pwq",
		"request_sock_TCP", "request_sock_TCPv6":
		return true
	}
	return false
}
