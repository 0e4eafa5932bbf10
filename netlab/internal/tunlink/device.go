package tunlink

import (
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// kernelQueue is how many packets the kernel holds for a device while this process is not reading. The default of 500 overflows
// when a few thousand clients connect at once.
const kernelQueue = 20_000

// Device is a TUN device.
type Device struct {
	file    *os.File
	netlink *netlink.Handle // in the device's namespace
	index   int
}

// Open creates a device with this name and interface index in the calling thread's network namespace, and sets it up.
func Open(name string, index int) (*Device, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if errors.Is(err, unix.EACCES) {
		return nil, fmt.Errorf("open /dev/net/tun: %w: run the command with sudo, or give this user access to the device", err)
	}
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	if err = attach(fd, name, index); err != nil {
		return nil, errors.Join(fmt.Errorf("create TUN device %s: %w", name, err), unix.Close(fd))
	}
	d := &Device{file: os.NewFile(uintptr(fd), name), index: index} // only an attached file can be polled
	if d.netlink, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		return nil, errors.Join(err, d.file.Close())
	}
	if err = d.setUp(); err != nil {
		return nil, errors.Join(fmt.Errorf("set up TUN device %s: %w", name, err), d.Close())
	}
	return d, nil
}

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

func (d *Device) setUp() error {
	link := &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: d.index}}
	if err := d.netlink.LinkSetTxQLen(link, kernelQueue); err != nil {
		return err
	}
	// The host's default discipline, often fq_codel, could reorder packets, and would drop them without the device counting it.
	err := d.netlink.QdiscReplace(&netlink.GenericQdisc{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: d.index, Parent: netlink.HANDLE_ROOT}, QdiscType: "noqueue",
	})
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) { // without CONFIG_NET_SCHED there is only a FIFO
		return err
	}
	return d.netlink.LinkSetUp(link)
}

// overflows returns how many packets the kernel dropped because this process did not read them in time.
func (d *Device) overflows() (uint64, error) {
	link, err := d.netlink.LinkByIndex(d.index)
	if _, gone := errors.AsType[netlink.LinkNotFoundError](err); gone { // a program in the lab deleted it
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
