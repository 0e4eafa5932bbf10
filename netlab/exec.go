package netlab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/netns"
)

// Command describes a program to run in a node or subnet.
type Command struct {
	Args   []string
	Env    []string // added to the caller's environment
	Dir    string   // the working directory; "" for the caller's
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	// Started, if not nil, is called with the process once it has started. A caller can use it to kill the process
	// immediately, without the grace period that follows the end of the context.
	Started func(*os.Process)
	// Cgroup, if not nil, gives the program its own cgroup. It is called with the cgroup's directory before the program
	// starts. When the program has exited, all processes left in the cgroup are killed, and it is removed with any
	// cgroups below it.
	Cgroup func(dir string) error
	// Family, if it is a valid address, makes the names of the lab's nodes resolve only to addresses of its family,
	// IPv4 or IPv6.
	Family netip.Addr
}

// Exec runs a program in the named namespace, which is that of a node, a subnet or the router, and waits for it to
// exit. The program sees the lab's /etc/hosts and the namespace's /sys. When ctx ends, it gets SIGTERM, and SIGKILL
// five seconds later. Exec returns an [exec.ExitError] if the exit status is not 0, and [exec.ErrNotFound] or
// [os.ErrNotExist] if the program cannot be found.
func (l *Lab) Exec(ctx context.Context, namespace string, command Command) (err error) {
	ns, group, err := l.prepareExec(namespace, command.Args)
	if err != nil {
		return err
	}
	defer ns.Close() //nolint:errcheck // the handle was opened only to start this program
	if command.Cgroup != nil {
		if group, err = l.state.Cgroup.createUnique(execCgroup + "-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, group.destroy(ctx)) }()
		err = command.Cgroup(string(group))
		if err != nil {
			return err
		}
	}
	view := l.dir.mountView(l.state.Lab, namespace)
	if command.Family.IsValid() {
		view.Files["/etc/hosts"] = l.dir.path(hostsFileName(command.Family.Is4(), command.Family.Is6()))
	}
	cmd := exec.CommandContext(ctx, command.Args[0], command.Args[1:]...) //nolint:gosec // this function exists to run the caller's command
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 5 * time.Second // the grace period between SIGTERM and SIGKILL
	cmd.Env = append(os.Environ(), command.Env...)
	cmd.Dir = command.Dir
	cmd.Stdin, cmd.Stdout, cmd.Stderr = command.Stdin, command.Stdout, command.Stderr
	if err := ns.Start(view, func() error { return group.start(cmd) }); err != nil {
		return err
	}
	if command.Started != nil {
		command.Started(cmd.Process)
	}
	return cmd.Wait()
}

// ReplaceProcess is like [Lab.Exec], but uses execve(2): the program takes over the calling process with its PID,
// descriptors and terminal, so signals and the exit status need no forwarding. It returns only on failure. The calling
// process may by then have joined the lab's cgroup, where [Down] kills it.
func (l *Lab) ReplaceProcess(namespace string, args []string) error {
	ns, group, err := l.prepareExec(namespace, args)
	if err != nil {
		return err
	}
	defer ns.Close() //nolint:errcheck // the handle was opened only to start this program
	path, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	return ns.Start(l.dir.mountView(l.state.Lab, namespace), func() error {
		if err := group.join(); err != nil {
			return err
		}
		return fmt.Errorf("run %s: %w", path, syscall.Exec(path, args, os.Environ())) //nolint:gosec // this function exists to run the caller's command
	})
}

// prepareExec opens the namespace and creates the cgroup in which a program is to run.
func (l *Lab) prepareExec(namespace string, args []string) (*netns.Handle, cgroup, error) {
	if len(args) == 0 {
		return nil, "", errors.New("no program to run")
	}
	if namespace != routerName && !slices.Contains(nodeNames(l.nodes), namespace) {
		if _, err := l.Subnet(namespace); err != nil {
			return nil, "", l.unknownMemberError(namespace)
		}
	}
	ns, err := l.dir.openNetns(namespace)
	if err != nil {
		return nil, "", err
	}
	group := l.state.Cgroup.child(execCgroup)
	if err := group.create(); err != nil {
		return nil, "", errors.Join(err, ns.Close())
	}
	return ns, group, nil
}
