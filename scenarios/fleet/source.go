package fleet

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Source creates the sockets of a group's clients and chooses their source addresses. Both methods are called from many
// goroutines concurrently.
type Source interface {
	// Socket creates a non-blocking, close-on-exec TCP socket of the family unix.AF_INET or unix.AF_INET6. The socket
	// belongs to the network namespace in which it is created. The fleet closes it.
	Socket(family int) (fd int, err error)
	// Addr returns the source address of the i-th client of a group. Addresses may repeat. An invalid address leaves
	// the choice to the kernel.
	Addr(i int) netip.Addr
}

// PortRanger is implemented by sources that know the ephemeral port range of their network namespace. For other
// sources, the range of the calling thread's namespace is assumed.
type PortRanger interface {
	PortRange() (first, last int, err error)
}

// SourceSpec describes a source to a worker process.
type SourceSpec struct {
	// Namespace is the path of a network namespace. If it is empty, the worker uses its own.
	Namespace string `json:"namespace,omitempty"`
	// Prefix is the CIDR range of the source addresses. If it is invalid, the kernel chooses them.
	Prefix netip.Prefix `json:"prefix,omitzero"`
}

// Loopback returns a source in the process's own network namespace. prefix is a part of 127.0.0.0/8, or ::1/128. The
// zero prefix leaves the address to the kernel.
func Loopback(prefix netip.Prefix) Source { return loopback{prefix} }

type loopback struct{ prefix netip.Prefix }

func (loopback) Socket(family int) (int, error) { return Socket(family) }

func (l loopback) Addr(i int) netip.Addr { return Nth(l.prefix, i) }

// Socket creates a socket as [Source] requires, in the calling thread's network namespace.
func Socket(family int) (int, error) {
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	if err != nil {
		return -1, fmt.Errorf("make a TCP socket: %w", err)
	}
	return fd, nil
}

// Addresses returns the number of different addresses that [Nth] returns for prefix, or 1 for an invalid prefix.
func Addresses(prefix netip.Prefix) int {
	if !prefix.IsValid() {
		return 1
	}
	n, _ := clientAddresses(prefix)
	return n
}

// clientAddresses returns the number of addresses of prefix that clients use, and the offset of the first one.
func clientAddresses(prefix netip.Prefix) (n, firstOffset int) {
	const maxHostBits = 20
	hostBits := prefix.Addr().BitLen() - prefix.Bits()
	n = 1 << min(hostBits, maxHostBits)
	if n > 2 { // leave out the first and the last address
		return n - 2, 1
	}
	return n, 0
}

// Nth returns the i-th client address of prefix, wrapping around at the end. It skips the first and the last address,
// such as .0 and .255 of a /24, unless the prefix has only one or two. It uses at most 2^20 different addresses, and
// returns an invalid address for an invalid prefix.
func Nth(prefix netip.Prefix, i int) netip.Addr {
	if !prefix.IsValid() {
		return netip.Addr{}
	}
	base := prefix.Masked().Addr()
	n, firstOffset := clientAddresses(prefix)
	carry := firstOffset + i%n
	addrBytes := base.AsSlice()
	// Add the offset to the address as a big-endian number, from the last byte to the first.
	for k := len(addrBytes) - 1; carry > 0; k-- {
		sum := int(addrBytes[k]) + carry
		addrBytes[k], carry = byte(sum), sum>>8
	}
	addr, _ := netip.AddrFromSlice(addrBytes)
	return addr
}
