package connbench

import (
	"fmt"
	"os"

	"github.com/prometheus/procfs"
)

// kernelMemory is the memory that this machine's kernel holds for the TCP sockets of all programs.
type kernelMemory struct {
	Slab    int64 `json:"slabBytes"`   // the kernel objects of connections
	Buffers int64 `json:"bufferBytes"` // the data that is queued in sockets
	Sockets int64 `json:"sockets"`     // the number of TCP sockets
}

func (k *kernelMemory) total() int64 { return k.Slab + k.Buffers }

// perConnection returns the growth since an earlier reading, divided by the connections that were opened meanwhile. ok
// is false if the number of sockets shows that other programs opened or closed some too.
func (k *kernelMemory) perConnection(earlier *kernelMemory, connections int) (bytes float64, ok bool) {
	// A connection has one socket on this machine, or two if the target is here too.
	const fewestSockets, mostSockets = 0.9, 2.2
	sockets := float64(k.Sockets-earlier.Sockets) / float64(connections)
	bytes = float64(k.total()-earlier.total()) / float64(connections)
	return bytes, sockets > fewestSockets && sockets < mostSockets && bytes > 0
}

// readKernelMemory reads the socket statistics and the slab caches. The latter need root.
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
		if isConnectionCache(s.Name) {
			k.Slab += s.ObjActive * s.ObjSize
		}
		if s.Name == "TCP" || s.Name == "TCPv6" {
			k.Sockets += s.ObjActive
		}
	}
	return k, nil
}

// isConnectionCache reports whether a slab cache holds parts of TCP connections and their files. The dentry cache is
// left out, because most of its entries belong to other files.
func isConnectionCache(name string) bool {
	switch name {
	case "TCP", "TCPv6", "sock_inode_cache", "filp", "lsm_file_cache", "lsm_inode_cache", "eventpoll_epi",
		"eventpoll_pwq", "request_sock_TCP", "request_sock_TCPv6":
		return true
	}
	return false
}
