package netlab

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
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
}

// Exec runs a program in the namespace of a node, a subnet or the router, with the lab's hosts, and waits for its end.
// A program that ended with a code other than 0 gives an [exec.ExitError]. When ctx ends the program is asked to end too, and
// killed if it has not in five seconds. A program that cannot be found gives [exec.ErrNotFound] or [os.ErrNotExist].
func (l *Lab) Exec(ctx context.Context, in string, c Command) error {
	if len(c.Args) == 0 {
		return errors.New("no program to run")
	}
	known := in == routerName
	for _, n := range l.nodes {
		known = known || n.Name == in
	}
	if !known {
		if _, err := l.Subnet(in); err != nil {
			return l.noPlace(in)
		}
	}
	ns, err := netns.Open(l.home.netns(in))
	if err != nil {
		return err
	}
	defer ns.Close() //nolint:errcheck // entered for this program only
	group := l.state.Cgroup.node(execCgroup)
	err = group.makeIn()
	if err != nil {
		return err
	}
	into, err := group.file()
	if err != nil {
		return err
	}
	defer into.Close()                                        //nolint:errcheck // only needed for the start
	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...) //nolint:gosec // running what the caller says is the purpose
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 5 * time.Second // then it is killed
	cmd.Env, cmd.Dir = append(os.Environ(), c.Env...), c.Dir
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, c.Stdout, c.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(into.Fd())}
	if err := ns.Start(l.home.view(l.state.Lab, in), cmd.Start); err != nil {
		return err
	}
	if c.Started != nil {
		c.Started(cmd.Process)
	}
	return cmd.Wait()
}
