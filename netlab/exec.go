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

	"github.com/brokerlab/brokerlab/netlab/netns"
)

// Command is a program to run in a node or subnet.
type Command struct {
	Args   []string
	Env    []string // added to the caller's
	Dir    string   // "" is the caller's
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	// Started, unless nil, is told the process once it runs, to be killed by whoever cannot wait for what a context does.
	Started func(*os.Process)
	// Cgroup, unless nil, gives the program a cgroup of its own, and is called with that directory before the program starts. When the
	// program has ended, the cgroup is removed with all processes and cgroups in it.
	Cgroup func(dir string) error
	// Family, unless it is the zero value, limits the addresses of the lab's host names to the family of this address.
	Family netip.Addr
}

// Exec runs a program in the namespace of a node, a subnet or the router, with the lab's hosts and the namespace's /sys, and
// waits for its end. A program that ended with a code other than 0 gives an [exec.ExitError]. When ctx ends the program
// gets SIGTERM, and SIGKILL five seconds later. A program that cannot be found gives [exec.ErrNotFound] or [os.ErrNotExist].
func (l *Lab) Exec(ctx context.Context, in string, c Command) (err error) {
	ns, group, err := l.prepareExec(in, c.Args)
	if err != nil {
		return err
	}
	defer ns.Close() //nolint:errcheck // entered for this program only
	if c.Cgroup != nil {
		if group, err = l.state.Cgroup.makeUnique(execCgroup + "-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, group.destroy(ctx)) }()
		err = c.Cgroup(string(group))
		if err != nil {
			return err
		}
	}
	view := l.home.view(l.state.Lab, in)
	if c.Family.IsValid() {
		view.Files["/etc/hosts"] = l.home.path(hostsFile(c.Family.Is4(), c.Family.Is6()))
	}
	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...) //nolint:gosec // running what the caller says is the purpose
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 5 * time.Second // then it is killed
	cmd.Env, cmd.Dir = append(os.Environ(), c.Env...), c.Dir
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, c.Stdout, c.Stderr
	if err := ns.Start(view, func() error { return group.start(cmd) }); err != nil {
		return err
	}
	if c.Started != nil {
		c.Started(cmd.Process)
	}
	return cmd.Wait()
}

// ReplaceProcess is [Lab.Exec] in the manner of execve(2): the program takes over the calling process, with its ID, open files and
// terminal, so signals and the exit status need no forwarding. It returns only on failure. The process may then be in the lab's
// cgroup, where [Down] kills it.
func (l *Lab) ReplaceProcess(in string, args []string) error {
	ns, group, err := l.prepareExec(in, args)
	if err != nil {
		return err
	}
	defer ns.Close() //nolint:errcheck // entered for this program only
	path, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	return ns.Start(l.home.view(l.state.Lab, in), func() error {
		if err := group.join(); err != nil {
			return err
		}
		return fmt.Errorf("run %s: %w", path, syscall.Exec(path, args, os.Environ())) //nolint:gosec // running what the caller says is the purpose
	})
}

// prepareExec opens the namespace and creates the cgroup in which a program is to run.
func (l *Lab) prepareExec(in string, args []string) (*netns.Handle, cgroup, error) {
	if len(args) == 0 {
		return nil, "", errors.New("no program to run")
	}
	if in != routerName && !slices.Contains(names(l.nodes), in) {
		if _, err := l.Subnet(in); err != nil {
			return nil, "", l.noPlace(in)
		}
	}
	ns, err := l.home.openNetns(in)
	if err != nil {
		return nil, "", err
	}
	group := l.state.Cgroup.node(execCgroup)
	if err := group.makeIn(); err != nil {
		return nil, "", errors.Join(err, ns.Close())
	}
	return ns, group, nil
}
