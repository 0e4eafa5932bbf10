package nonblock

import (
	"encoding/binary"
	"net/netip"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Send calls send(2) with MSG_NOSIGNAL.
func Send(fd int, p []byte) (int, error) {
	data := unsafe.Pointer(unsafe.SliceData(p)) //nolint:gosec // the length is passed with the pointer
	return syscallResult(unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(data), uintptr(len(p)), unix.MSG_NOSIGNAL, 0, 0))
}

// Bind is bind(2).
func Bind(fd int, local netip.AddrPort) error { return callWithAddress(unix.SYS_BIND, fd, local) }

// Connect is connect(2).
func Connect(fd int, remote netip.AddrPort) error {
	return callWithAddress(unix.SYS_CONNECT, fd, remote)
}

// callWithAddress makes a system call that takes a descriptor and a socket address, such as bind(2) or connect(2).
func callWithAddress(syscallNumber uintptr, fd int, addrPort netip.AddrPort) error {
	port := networkOrder(addrPort.Port())
	var address unsafe.Pointer
	var size uintptr
	if addrPort.Addr().Is4() {
		size = unix.SizeofSockaddrInet4
		address = unsafe.Pointer(&unix.RawSockaddrInet4{Family: unix.AF_INET, Port: port, Addr: addrPort.Addr().As4()}) //nolint:gosec // the size is passed with the pointer
	} else {
		size = unix.SizeofSockaddrInet6
		address = unsafe.Pointer(&unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: port, Addr: addrPort.Addr().As16()}) //nolint:gosec // the size is passed with the pointer
	}
	_, err := syscallResult(unix.RawSyscall(syscallNumber, uintptr(fd), uintptr(address), size))
	return err
}

// Accept calls accept4(2) on a TCP listener. The new socket is non-blocking and closed on exec. If the peer's IPv6
// address has a zone, the zone is the interface index, not its name.
func Accept(listenerFD int) (fd int, peer netip.AddrPort, err error) {
	// An IPv4 address fits into this struct too, and has its family and port at the same offsets.
	var v6 unix.RawSockaddrInet6
	size := uint32(unix.SizeofSockaddrInet6)
	addrPtr, sizePtr := unsafe.Pointer(&v6), unsafe.Pointer(&size) //nolint:gosec // the size is passed with the pointer
	fd, err = syscallResult(unix.RawSyscall6(unix.SYS_ACCEPT4, uintptr(listenerFD), uintptr(addrPtr), uintptr(sizePtr), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0, 0))
	addr := netip.AddrFrom16(v6.Addr)
	if v6.Family == unix.AF_INET {
		addr = netip.AddrFrom4((*unix.RawSockaddrInet4)(addrPtr).Addr)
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
	value := unsafe.Pointer(&one) //nolint:gosec // the size is passed with the pointer
	_, err := syscallResult(unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option), uintptr(value), unsafe.Sizeof(one), 0))
	return err
}

// Option returns the value of a socket option, using getsockopt(2).
func Option[T int32 | uint64 | unix.TCPInfo](fd, level, option int) (value T, err error) {
	size := uint32(unsafe.Sizeof(value))
	valuePtr, sizePtr := unsafe.Pointer(&value), unsafe.Pointer(&size) //nolint:gosec // the size is passed with the pointer
	_, err = syscallResult(unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), uintptr(level), uintptr(option), uintptr(valuePtr), uintptr(sizePtr), 0))
	return value, err
}
