package kernel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"syscall"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/btf"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/rootless"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
)

// minDescriptors is the file descriptor limit that the simulated clients of the scenario suites need.
const minDescriptors = 20000

func probeSockDiag(context.Context) error {
	c, err := sockdiag.Open()
	if err != nil {
		return err
	}
	_, err = c.Dump(0, sockdiag.Set(sockdiag.Listen))
	return errors.Join(err, c.Close())
}

func probeBTF(context.Context) error {
	_, err := btf.LoadKernelSpec()
	return err
}

func probeBPF(context.Context) error {
	m, err := ebpf.NewMap(&ebpf.MapSpec{Type: ebpf.Array, KeySize: 4, ValueSize: 8, MaxEntries: 1})
	if err != nil {
		return err
	}
	return m.Close()
}

func probeCgroup2(context.Context) error {
	dir, err := sockacct.Cgroup2()
	if err != nil || sockacct.IsRootCgroup(dir) {
		return err
	}
	return partial(dir)
}

func probeAccounting(context.Context) error {
	c, _, err := Load(sockacct.Options{NoSeeding: true, NoListing: true})
	if err != nil {
		return err
	}
	return c.Close()
}

func probeListing(context.Context) error {
	c, _, err := Load(sockacct.Options{NoSeeding: true})
	if err != nil {
		return err
	}
	return errors.Join(c.Listing(), c.Close())
}

// probeSeeding checks that a connection can be seeded, which means counted although it opened before counting began. It
// uses a real connection, because some kernels load the BPF program and then refuse its operations.
func probeSeeding(ctx context.Context) error {
	counter, _, err := Load(sockacct.Options{NoListing: true})
	if err != nil {
		return err
	}
	return errors.Join(seedTestConnection(ctx, counter), counter.Close())
}

// seedTestConnection opens a loopback connection, and only then starts watching the listener's port. It returns an
// error unless the counter still finds the connection.
func seedTestConnection(ctx context.Context, counter *sockacct.Counter) error {
	if err := counter.Seeding(); err != nil {
		return err
	}
	lc := net.ListenConfig{}
	l, err := lc.Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("open a test connection: %w", err)
	}
	defer l.Close() //nolint:errcheck // only this probe uses the listener
	d := net.Dialer{}
	conn, err := d.DialContext(ctx, "tcp", l.Addr().String())
	if err != nil {
		return fmt.Errorf("open a test connection: %w", err)
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	return seedPort(counter, l.Addr())
}

// seedPort watches the port of addr, and checks that seeding counts its single connection.
func seedPort(counter *sockacct.Counter, addr net.Addr) error {
	netnsCookie, err := sockacct.NetnsCookie()
	if err != nil {
		return err
	}
	tcp, _ := addr.(*net.TCPAddr)
	port := uint16(tcp.Port)
	const noGroup = 0
	err = counter.Watch(netnsCookie, port, noGroup)
	if err == nil {
		inCurrentNetns := func(f func() error) error { return f() }
		err = counter.Seed(inCurrentNetns)
	}
	if err != nil {
		return err
	}
	counted, err := counter.Port(netnsCookie, port)
	if err != nil {
		return err
	}
	if counted.Seeded != 1 {
		return errors.New("the kernel does not let an iterator follow a socket")
	}
	return nil
}

// probeNamespaces starts a process in a new network namespace. An image may have no program to run, so the process only
// gets as far as to find that its program is missing.
func probeNamespaces(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, "/proc/self/no-program")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := cmd.Run(); !errors.Is(err, unix.ENOENT) {
		return err
	}
	return machine.CheckKernel()
}

func probeRepair(context.Context) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	err = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR, 1)
	if errors.Is(err, unix.EPERM) && rootless.Inside() {
		err = nil // the kernel has the option, and CAP_NET_ADMIN applies to the sockets of labs, though not to this one
	}
	return errors.Join(err, unix.Close(fd))
}

// probeDescriptors returns an error if the hard limit on file descriptors is below minDescriptors.
func probeDescriptors(context.Context) error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return err
	}
	if limit.Max < minDescriptors {
		return fmt.Errorf("this process is limited to %d file descriptors", limit.Max)
	}
	return nil
}

// capability is a Linux capability, as in capabilities(7).
type capability uint

// The capabilities that features require.
const (
	capBPF      capability = unix.CAP_BPF
	capPerfmon  capability = unix.CAP_PERFMON
	capNetAdmin capability = unix.CAP_NET_ADMIN
	capSysAdmin capability = unix.CAP_SYS_ADMIN
)

func (c capability) String() string {
	switch c {
	case capBPF:
		return "CAP_BPF"
	case capPerfmon:
		return "CAP_PERFMON"
	case capNetAdmin:
		return "CAP_NET_ADMIN"
	default:
		return "CAP_SYS_ADMIN"
	}
}

// missingCapabilities returns the names of the required capabilities that this process lacks. It returns nil if capget
// fails.
func missingCapabilities(required []capability) []string {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return nil
	}
	// Each element of data has one bit for each of 32 capabilities.
	has := func(c capability) bool { return data[c/32].Effective&(1<<(c%32)) != 0 }
	var missing []string
	for _, c := range required {
		// CAP_SYS_ADMIN includes CAP_BPF and CAP_PERFMON, which were split from it in Linux 5.8.
		if !has(c) && (c == capNetAdmin || !has(capSysAdmin)) {
			missing = append(missing, c.String())
		}
	}
	return missing
}
