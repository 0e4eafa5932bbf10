package kafkaagent

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/interrupt"
)

// lock waits until no other caller attaches to the process. Closing the file releases the lock.
func (p *process) lock(ctx context.Context) (*os.File, error) {
	// Only root and the process's user can open this directory, and so hold the lock.
	lock, err := os.Open(p.path("fd"))
	if err != nil {
		return nil, p.unreadable(err)
	}
	err = p.await(ctx, func() bool { return unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil })
	if err != nil {
		_ = lock.Close()
		return nil, err
	}
	return lock, nil
}

// attach loads the agent, unless another caller does so first.
func (p *process) attach(ctx context.Context, tool string) error {
	lock, err := p.lock(ctx)
	if err != nil {
		return err
	}
	defer lock.Close() //nolint:errcheck // only read
	threads, err := p.threads()
	if err != nil || hasAgent(threads) {
		return err
	}
	err = p.checkAttach(threads)
	if err != nil {
		return err
	}
	tmp, err := p.openTmp()
	if err != nil {
		return err
	}
	defer tmp.dir.Close() //nolint:errcheck // only read
	err = tmp.checkAttachSocket()
	if err != nil {
		return err
	}

	ctx, release := interrupt.PostponeContext(ctx) // until the files in the JVM's /tmp are removed
	defer release()
	name := ".brokerlab-agent-" + rand.Text() + ".jar"
	jar := "/tmp/" + name // as the process sees it
	cmd, err := p.toolCommand(ctx, tool, []string{"load", "instrument", "false", jar}, []string{"JVMTI.agent_load", jar})
	if err != nil {
		return err
	}
	defer tmp.remove(name) // the JVM keeps it open
	err = tmp.create(ctx, name, Jar())
	if err != nil {
		return err
	}
	defer tmp.removeTrigger()
	return p.load(ctx, cmd)
}

// removeTrigger removes the file that the tools leave if they are killed, and jcmd also in a container.
func (t *tmpDir) removeTrigger() {
	trigger := ".attach_pid" + t.owner.innerPID
	t.remove(trigger)
	_ = unix.Unlink(t.owner.path("cwd/" + trigger)) // it is seldom there
}

// toolCommand returns a jattach or jcmd command that attaches to the process. The tool parameter is [Options.Tool]. For
// jcmd, it prefers the executable of the process's own JDK to the one in PATH. It returns an error if no tool can
// attach safely.
func (p *process) toolCommand(ctx context.Context, tool string, jattachArgs, jcmdArgs []string) (*exec.Cmd, error) {
	pid := strconv.Itoa(p.pid)
	if path, err := exec.LookPath("jattach"); err == nil && tool != "jcmd" {
		return exec.CommandContext(ctx, path, append([]string{pid}, jattachArgs...)...), nil //nolint:gosec // the program comes from PATH
	}
	if tool == "jattach" {
		return nil, p.refuse(NoTool, "cannot be attached to: jattach is not in PATH")
	}
	// The JVM has a private /tmp but no PID namespace of its own. JDK 17's jcmd would wait for the attach socket in the
	// wrong /tmp, and then send a second SIGQUIT, which makes the JVM print a thread dump.
	if p.innerPID == pid && !p.sharesWithSelf("root/tmp") {
		return nil, p.refuse(NoTool, "has a private /tmp, where jcmd may not find it: install the package jattach")
	}
	// The JVM runs as another user in another user namespace. jcmd would connect as root, which that JVM does not
	// accept.
	if os.Geteuid() != p.uid && !p.sharesWithSelf("ns/user") {
		return nil, p.refuse(NoTool, "is in a user namespace, where jcmd cannot reach it: install the package jattach")
	}
	args := append([]string{"-J-XX:-UsePerfData", "-J-Xmx32m", pid}, jcmdArgs...)
	if path := p.ownJcmd(); path != "" {
		cmd := exec.CommandContext(ctx, path, args...) //nolint:gosec // the JVM's user controls this path, so the command runs as that user
		if os.Geteuid() != p.uid {
			cmd.SysProcAttr = p.asUser()
		}
		return cmd, nil
	}
	if path, err := exec.LookPath("jcmd"); err == nil {
		return exec.CommandContext(ctx, path, args...), nil //nolint:gosec // the program comes from PATH
	}
	return nil, p.refuse(NoTool, "cannot be attached to without jattach or a JDK's jcmd in PATH: install the package jattach")
}

// ownJcmd returns the jcmd beside the process's java, or "". A container's programs must not run outside it.
func (p *process) ownJcmd() string {
	java, err := os.Readlink(p.path("exe"))
	if err != nil || !p.sharesWithSelf("ns/mnt") || !p.sharesWithSelf("ns/user") || !p.sharesWithSelf("root") {
		return ""
	}
	path, _ := exec.LookPath(filepath.Join(filepath.Dir(java), "jcmd"))
	return path
}

// runTool runs the tool. The tool knows only the PID, so it is killed as soon as the process exits.
func (p *process) runTool(ctx context.Context, cmd *exec.Cmd, output io.Writer) error {
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.Env, cmd.Dir, cmd.WaitDelay = []string{}, "/", time.Second
	if p.exited() {
		return ErrExited
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("run %s: %w", filepath.Base(cmd.Path), err)
	}
	done := make(chan struct{}, 1)
	go func() {
		_ = cmd.Wait()
		done <- struct{}{}
	}()
	err := p.await(ctx, func() bool { return len(done) > 0 })
	if err != nil {
		_ = cmd.Process.Kill()
	}
	<-done // only a receive orders Wait before the caller's use of cmd and output
	return err
}

// load runs the tool that loads the agent.
func (p *process) load(ctx context.Context, cmd *exec.Cmd) error {
	var output head
	if err := p.runTool(ctx, cmd, &output); err != nil {
		return err
	}
	// The tools' exit statuses do not tell whether the agent started.
	threads, err := p.threads()
	if err != nil || hasAgent(threads) {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("%s did not load the agent (%v, output %q): see the broker's standard error",
		filepath.Base(cmd.Path), cmd.ProcessState, strings.TrimSpace(string(output)))
}

// head keeps the first bytes that are written to it.
type head []byte

func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), 500-len(*h))]...)
	return len(p), nil
}
