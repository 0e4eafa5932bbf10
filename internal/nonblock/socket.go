package nonblock

import (
	"encoding/binary"
	"net/netip"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Send is send(2) with MSG_NOSIGNAL.
func Send(fd int, p []byte) (int, error) {
	data := unsafe.Pointer(unsafe.SliceData(p)) //nolint:gosec // the call has its length
	return syscallResult(unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(data), uintptr(len(p)), unix.MSG_NOSIGNAL, 0, 0))
}

// Bind is bind(2).
func Bind(fd int, local netip.AddrPort) error { return withAddress(unix.SYS_BIND, fd, local) }

// Connect is connect(2).
func Connect(fd int, remote netip.AddrPort) error { return withAddress(unix.SYS_CONNECT, fd, remote) }

func withAddress(call uintptr, fd int, a netip.AddrPort) error {
	port := networkOrder(a.Port())
	var address unsafe.Pointer
	var size uintptr
	if a.Addr().Is4() {
		address, size = unsafe.Pointer(&unix.RawSockaddrInet4{Family: unix.AF_INET, Port: port, Addr: a.Addr().As4()}), unix.SizeofSockaddrInet4 //nolint:gosec // with its size
	} else {
		address, size = unsafe.Pointer(&unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: port, Addr: a.Addr().As16()}), unix.SizeofSockaddrInet6 //nolint:gosec // with its size
	}
	_, err := syscallResult(unix.RawSyscall(call, uintptr(fd), uintptr(address), size))
	return err
}

// Accept is accept4(2) for a TCP socket that does not block and is closed on exec. An IPv6 peer's zone is its interface's number.
func Accept(listening int) (fd int, peer netip.AddrPort, err error) {
	var v6 unix.RawSockaddrInet6
	size := uint32(unix.SizeofSockaddrInet6)
	to, room := unsafe.Pointer(&v6), unsafe.Pointer(&size) //nolint:gosec // the call has its size
	fd, err = syscallResult(unix.RawSyscall6(unix.SYS_ACCEPT4, uintptr(listening), uintptr(to), uintptr(room), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0, 0))
	addr := netip.AddrFrom16(v6.Addr)
	if v6.Family == unix.AF_INET {
		addr = netip.AddrFrom4((*unix.RawSockaddrInet4)(to).Addr)
	} else if v6.Scope_id != 0 {
		addr = addr.WithZone(strconv.FormatUint(uint64(v6.Scope_id), 10))
	}
	return fd, netip.AddrPortFrom(addr, networkOrder(v6.Port)), err
}

// networkOrder converts a port to or from network byte order.
func networkOrder(port uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, port))
}

// Enable sets a socket option to 1.
func Enable(fd, level, option int) error {
	one := int32(1)
	value := unsafe.Pointer(&one) //nolint:gosec // the call has its size
	_, err := syscallResult(unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option), uintptr(value), unsafe.Sizeof(one), 0))
	return err
}

// Option is getsockopt(2).
func Option[T int32 | uint64 | unix.TCPInfo](fd, level, option int) (value T, err error) {
	size := uint32(unsafe.Sizeof(value))
	to, room := unsafe.Pointer(&value), unsafe.Pointer(&size) //nolint:gosec // the call has its size
	_, err = syscallResult(unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option), uintptr(to), uintptr(room), 0))
	return value, err
}
