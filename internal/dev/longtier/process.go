//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/wait"
)

// asRoot runs its arguments as root.
const asRoot = "scripts/as-root.sh"

// gracePeriod is the time that processes get to exit after a signal.
const gracePeriod = 30 * time.Second

// acquireLock waits until no other process holds the named lock. The lock is an abstract socket, so that all users and
// checkouts share it, and no child inherits it.
func acquireLock(ctx context.Context, name string, out io.Writer) (lock io.Closer, _ error) {
	notice := sync.OnceFunc(func() { fmt.Fprintln(out, "long tier: waiting for another run on this machine") })
	err := wait.Until(ctx, 100*time.Millisecond, time.Second, func() (bool, error) {
		listener, err := new(net.ListenConfig).Listen(ctx, "unix", "@"+name)
		if errors.Is(err, syscall.EADDRINUSE) {
			notice()
			return false, nil
		}
		lock = listener
		return true, err
	})
	return lock, err
}

// supervise runs a command until it exits or ctx ends, and returns its exit status. It then ends all descendants of
// this process, including those that have detached, such as the owners of labs. No other command may run meanwhile.
func supervise(ctx context.Context, command []string) (status int, _ error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("adopt orphaned processes: %w", err)
	}
	childExited := make(chan os.Signal, 1)
	signal.Notify(childExited, syscall.SIGCHLD)
	defer signal.Stop(childExited)

	cleanupCtx := context.WithoutCancel(ctx)
	cmd := exec.CommandContext(cleanupCtx, command[0], command[1:]...) //nolint:gosec // the command comes from the Makefile
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	defer cmd.Process.Release() //nolint:errcheck // reap collects the process
	if os.Geteuid() != 0 {
		_ = exec.CommandContext(cleanupCtx, asRoot, "--keep").Start() // without it, sudo only asks again
	}
	for ctx.Err() == nil {
		statuses, _ := reap()
		if exit, exited := statuses[cmd.Process.Pid]; exited {
			return exit, endDescendants(cleanupCtx)
		}
		select {
		case <-childExited:
		case <-ctx.Done():
		}
	}
	return statusInterrupted, endDescendants(cleanupCtx)
}

// reap collects the exit statuses of the children that have ended, by process ID, and reports whether none is left.
// Tests wait for orphans to disappear, so those must not stay zombies.
func reap() (statuses map[int]int, isLast bool) {
	statuses = map[int]int{}
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if pid <= 0 {
			return statuses, errors.Is(err, syscall.ECHILD)
		}
		statuses[pid] = status.ExitStatus()
		if status.Signaled() {
			statuses[pid] = 128 + int(status.Signal())
		}
	}
}

// endDescendants removes the labs that descendants own, and sends SIGTERM to the other descendants. After [gracePeriod]
// it sends SIGKILL to all. It returns when they are gone.
func endDescendants(ctx context.Context) error {
	allEnded := func() (bool, error) {
		_, isLast := reap()
		return isLast, nil
	}
	others, owners := descendants(isLabOwner)
	signalAll(ctx, others, syscall.SIGTERM)
	for _, owner := range owners {
		removeLab(ctx, owner)
	}
	if ended, err := wait.Poll(ctx, gracePeriod, allEnded); ended || err != nil {
		return err
	}
	ended, err := wait.PollAt(ctx, time.Second, gracePeriod, func() (bool, error) {
		if isLast, _ := allEnded(); isLast {
			return true, nil
		}
		all, _ := descendants(func(procfs.Proc) bool { return false })
		signalAll(ctx, all, syscall.SIGKILL) // repeated, for those that were started meanwhile
		return false, nil
	})
	if err == nil && !ended {
		return errors.New("processes of the tests are still running after SIGKILL")
	}
	return err
}

// descendants returns the processes below this one. Those for which isSpared holds are returned separately, without
// their own descendants.
func descendants(isSpared func(procfs.Proc) bool) (others, spared []procfs.Proc) {
	all, _ := procfs.AllProcs() // without /proc, endDescendants reports that processes remain
	children := map[int][]procfs.Proc{}
	for _, p := range all {
		if stat, err := p.Stat(); err == nil { // it may have exited
			children[stat.PPID] = append(children[stat.PPID], p)
		}
	}
	for queue := children[os.Getpid()]; len(queue) > 0; queue = queue[1:] {
		if p := queue[0]; isSpared(p) {
			spared = append(spared, p)
		} else {
			others, queue = append(others, p), append(queue, children[p.PID]...)
		}
	}
	return others, spared
}

// signalAll signals processes. It uses sudo for those of root.
func signalAll(ctx context.Context, processes []procfs.Proc, sig syscall.Signal) {
	var ofRoot []string
	for _, p := range processes {
		if errors.Is(syscall.Kill(p.PID, sig), syscall.EPERM) {
			ofRoot = append(ofRoot, strconv.Itoa(p.PID))
		}
	}
	if len(ofRoot) > 0 {
		kill := fmt.Sprintf("kill -%d %s", sig, strings.Join(ofRoot, " "))
		_, _ = output(ctx, asRoot, "sh", "-c", kill) // it fails for a process that has exited
	}
}

// labDirectory returns the directory of the lab that a process owns, or "".
func labDirectory(p procfs.Proc) string {
	args, _ := p.CmdLine()
	if len(args) != 4 || args[1] != "lab" || args[2] != "owner" {
		return ""
	}
	return args[3]
}

func isLabOwner(p procfs.Proc) bool { return labDirectory(p) != "" }

// removeLab runs lab down for the lab of an owner process, because a signal would leave its namespaces and its name
// behind. An owner with a private /run only gets the signal: here, its lab's name may be that of somebody else's lab.
func removeLab(ctx context.Context, owner procfs.Proc) {
	const script = `if [ "/proc/$1/root$2" -ef "$2" ]; then "$BROKERLAB_BINARY" lab down "${2##*/}"; else kill "$1"; fi`
	ctx, cancel := context.WithTimeout(ctx, gracePeriod)
	defer cancel()
	// It fails if the owner has removed its lab meanwhile.
	_, _ = output(ctx, asRoot, "bash", "-c", script, "bash", strconv.Itoa(owner.PID), labDirectory(owner))
}
