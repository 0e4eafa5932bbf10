package machine

import (
	"errors"

	"golang.org/x/sys/unix"
)

// ErrOldKernel is the error of [CheckKernel]. No privilege helps with it.
var ErrOldKernel = errors.New("labs and exact counts need Linux 5.14 or later: this kernel lacks SO_NETNS_COOKIE")

// OldKernelRemedy is the advice for [ErrOldKernel].
const OldKernelRemedy = "boot a newer kernel, or use a virtual machine"

// CheckKernel returns [ErrOldKernel] if the kernel cannot identify a network namespace, and otherwise nil. It needs no
// privileges.
func CheckKernel() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		_, err = unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_NETNS_COOKIE)
		_ = unix.Close(fd) // the socket was never used
	}
	if errors.Is(err, unix.ENOPROTOOPT) {
		return ErrOldKernel
	}
	return nil
}
