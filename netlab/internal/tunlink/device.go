package tunlink

import (
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// txQueueLen is the number of packets that the kernel queues for a device while this process is not reading. The
// default of 500 overflows when a few thousand clients connect at the same time.
const txQueueLen = 20_000

// Device is a TUN device.
type Device struct {
	file    *os.File
	netlink *netlink.Handle // a netlink socket in the device's namespace
	index   int
}

// Open creates a TUN device with this name and interface index in the calling thread's network namespace, and brings it
// up.
func Open(name string, index int) (*Device, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if errors.Is(err, unix.EACCES) {
		return nil, fmt.Errorf(
			"open /dev/net/tun: %w: run the command with sudo, or give this user access to the device", err,
		)
	}
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err = attach(fd, name, index); err != nil {
		return nil, errors.Join(fmt.Errorf("create TUN device %s: %w", name, err), unix.Close(fd))
	}
	// Wrap the descriptor only now: it cannot be polled until it is attached to a device.
	d := &Device{file: os.NewFile(uintptr(fd), name), index: index}
	if d.netlink, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		return nil, errors.Join(err, d.file.Close())
	}
	if err = d.setUp(); err != nil {
		return nil, errors.Join(fmt.Errorf("set up TUN device %s: %w", name, err), d.Close())
	}
	return d, nil
}

// attach creates the TUN device and attaches fd to it.
func attach(fd int, name string, index int) error {
	if err := unix.IoctlSetPointerInt(fd, unix.TUNSETIFINDEX, index); err != nil {
		return err
	}
	request, err := unix.NewIfreq(name)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	return unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
}

// setUp sets the device's queue length, removes its queueing discipline and brings the device up.
func (d *Device) setUp() error {
	link := &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: d.index}}
	if err := d.netlink.LinkSetTxQLen(link, txQueueLen); err != nil {
		return err
	}
	// Remove the queueing discipline. The host's default, often fq_codel, could reorder packets, and its drops would
	// not show in the device's counters.
	err := d.netlink.QdiscReplace(&netlink.GenericQdisc{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: d.index, Parent: netlink.HANDLE_ROOT}, QdiscType: "noqueue",
	})
	// EOPNOTSUPP means that the kernel lacks CONFIG_NET_SCHED. It then uses a plain FIFO, which is fine.
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	return d.netlink.LinkSetUp(link)
}

// droppedPackets returns the number of packets that the kernel dropped because this process did not read them in time.
func (d *Device) droppedPackets() (uint64, error) {
	link, err := d.netlink.LinkByIndex(d.index)
	// A program in the lab may have deleted the device, which is not an error.
	if _, deleted := errors.AsType[netlink.LinkNotFoundError](err); deleted {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the counters of TUN device %s: %w", d.file.Name(), err)
	}
	return link.Attrs().Statistics.TxDropped, nil
}

// Close removes the device.
func (d *Device) Close() error {
	d.netlink.Close()
	return d.file.Close()
}
