package netlab

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/internal/base/rootless"
	"github.com/brokerlab/brokerlab/internal/kafka/jvmlog"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// nodeProcess runs the program of one node, in the node's namespace and cgroup and with the lab's /etc/hosts.
// Operations such as start, stop and kill are serialized by opMu. The status can be read at any time under mu.
type nodeProcess struct {
	labDir       labDir
	node         *topology.Node
	ns           *netns.Handle
	mountView    netns.View
	cgroupPath   cgroup
	kernelSocket string // the path of the socket from which a broker reads the kernel's counts
	cachedStarts CachedStarts
	fileLimits   topology.FileLimits
	// restorePriority, if not nil, keeps the program from inheriting the owner's raised priority.
	restorePriority func() error

	opMu    sync.Mutex // held during an operation; must be locked before mu
	program program    // guarded by opMu

	mu         sync.Mutex // guards the fields below
	cmd        *exec.Cmd
	logStart   int64         // the log offset at which the output of the latest start begins
	exited     chan struct{} // closed when the program has exited; nil before the first start
	lastChange time.Time     // the time of the last start or exit
	state      string
	exitReason string // such as "exit status 1"; empty while the program runs
}

// States of a node's program.
const (
	StateNew     = "not started"
	StateRunning = "running"
	StatePaused  = "paused"
	StateExited  = "exited" // exited by itself, or was killed from outside the lab
	StateStopped = "stopped"
	StateKilled  = "killed"
)

func (p *nodeProcess) logPath() string { return p.labDir.path("nodes", p.node.Name, "log") }

// start starts the program if it is not running, and resumes it if it is paused. It does not wait until the program is
// ready.
func (p *nodeProcess) start(ctx context.Context) error {
	p.opMu.Lock()
	defer p.opMu.Unlock()
	if p.isRunning() {
		return p.setFrozen(ctx, false) // resumes a paused program
	}
	if err := p.cgroupPath.kill(ctx); err != nil { // Kill any processes that an earlier run left behind.
		return err
	}
	// Remove the cgroup, so that launch creates a new one. Linux 6.18 kills a process that is cloned into a cgroup on
	// which cgroup.kill was ever used.
	if err := p.cgroupPath.remove(ctx); err != nil {
		return err
	}
	if err := p.launch(ctx); err != nil {
		return fmt.Errorf("start node %s: %w", p.node.Name, err)
	}
	return nil
}

// launch runs the setup commands, starts the program, and records its exit in the background. The caller holds opMu.
func (p *nodeProcess) launch(ctx context.Context) error {
	nodeDir := p.labDir.path("nodes", p.node.Name)
	if err := os.MkdirAll(nodeDir, 0o700); err != nil {
		return err
	}
	if err := p.cgroupPath.createAll(); err != nil {
		return err
	}
	log, err := os.OpenFile(p.logPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the process has its own descriptor
	startCmd := func(cmd *exec.Cmd, out io.Writer) error {
		cmd.Dir = cmp.Or(p.program.dir, nodeDir)
		cmd.Env = append(os.Environ(), p.program.env...)
		cmd.Stdout, cmd.Stderr = out, out
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		return p.ns.Start(p.mountView, func() error { return p.startOnThread(cmd) })
	}
	cacheOptions := p.cacheOptions(ctx)
	if p.program.setupCommands != nil {
		err = p.runSetupCommands(ctx, cacheOptions, startCmd)
		if err != nil {
			return err
		}
	}
	logStart, err := log.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	cmd := p.command(withOptions(p.program.args, cacheOptions))
	if err := startCmd(cmd, log); err != nil {
		return err
	}
	exited := make(chan struct{})
	p.mu.Lock()
	p.cmd = cmd
	p.logStart = logStart
	p.exited = exited
	p.lastChange = time.Now()
	p.state = StateRunning
	p.exitReason = ""
	p.mu.Unlock()
	go func() {
		_ = cmd.Wait() // cmd.ProcessState describes the exit
		p.mu.Lock()
		defer p.mu.Unlock()
		p.lastChange = time.Now()
		p.exitReason = cmd.ProcessState.String()
		if p.state == StateRunning || p.state == StatePaused {
			p.state = StateExited
		}
		close(exited)
	}()
	return nil
}

// command returns the command for the node's program. If the node has an open-files limit, a shell sets it and then
// executes the program.
func (p *nodeProcess) command(args []string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...) //nolint:gosec,noctx // this function exists to run the lab file's command, which must outlive any context
	// Resolve the path here, because the shell below would search the node's PATH.
	path := cmd.Path
	// If the program is this binary, run it through /proc, because its file may have been replaced or removed, as under
	// "go run".
	if self, _ := os.Executable(); self == args[0] {
		cmd.Path = "/proc/self/exe"
		path = fmt.Sprintf("/proc/%d/exe", os.Getpid())
	}
	// Set the open-files limit with a shell: a program reads the limit at startup, and Go cannot set it between fork
	// and exec.
	if limit := p.node.OpenFiles; limit > 0 {
		script := fmt.Sprintf(`ulimit -n %d && exec "$@"`, limit)
		cmd.Path = "/bin/sh"
		// "open-files" becomes $0, the name in the shell's error messages.
		cmd.Args = append([]string{"sh", "-c", script, "open-files", path}, args[1:]...)
	}
	return cmd
}

// startOnThread starts cmd in the node's cgroup, without the owner's raised priority. In a rootless lab, it gives
// Kafka's JVM a private /tmp. The calling thread must have private mounts, and must exit afterwards.
func (p *nodeProcess) startOnThread(cmd *exec.Cmd) error {
	if p.restorePriority != nil {
		// A new session takes the program out of the owner's autogroup, whose priority is raised too.
		cmd.SysProcAttr.Setpgid = false
		cmd.SysProcAttr.Setsid = true
		if err := p.restorePriority(); err != nil {
			return err
		}
	}
	if p.node.Kind == topology.Kafka && rootless.Inside() {
		if err := isolateJVM(cmd); err != nil {
			return err
		}
	}
	return p.cgroupPath.start(cmd)
}

// runSetupCommands runs the program's setup commands in order, using startCmd. A command is killed when ctx ends. Its
// output is discarded unless it fails, in which case the error includes the last lines.
func (p *nodeProcess) runSetupCommands(
	ctx context.Context, cacheOptions []string, startCmd func(*exec.Cmd, io.Writer) error,
) error {
	commands, err := p.program.setupCommands()
	if err != nil {
		return err
	}
	for _, args := range commands {
		args = withOptions(args, cacheOptions)
		var out bytes.Buffer
		cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // the command comes from the node's kind
		if err := startCmd(cmd, &out); err != nil {
			return err
		}
		if err := cmd.Wait(); err != nil {
			if ctx.Err() != nil {
				err = context.Cause(ctx)
			}
			return fmt.Errorf("%s: %w%s", filepath.Base(args[0]), err, formatTail(out.Bytes(), "its output"))
		}
	}
	return nil
}

// isRunning reports whether the program has been started and has not exited. A paused program counts as running.
func (p *nodeProcess) isRunning() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.exited != nil && !isClosed(p.exited)
}

// isClosed reports, without blocking, whether c is closed. Nothing may ever be sent on c.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// waitUntilReady waits until the program listens on all its ports and has logged its ready message, if it has one. It
// returns an error if the program exits first. It calls progress whenever it waits for something else than before.
func (p *nodeProcess) waitUntilReady(ctx context.Context, progress func(string)) error {
	p.mu.Lock()
	exited, logStart := p.exited, p.logStart
	p.mu.Unlock()
	p.opMu.Lock()
	readyMessage := p.program.readyMessage
	p.opMu.Unlock()
	var missingPorts []uint16
	var reported string
	err := pollUntil(ctx, func() (bool, error) {
		if exited == nil || isClosed(exited) {
			return false, cmp.Or(p.exceededFileLimit(logStart), p.exitError(logStart))
		}
		openPorts, err := listeningPorts(p.ns)
		missingPorts = slices.DeleteFunc(slices.Clone(p.node.Ports), func(port uint16) bool { return openPorts[port] })
		if text := waitingText(p.node.Name, missingPorts); text != reported {
			reported = text
			progress(text)
		}
		isReady := len(missingPorts) == 0
		if err == nil && isReady && readyMessage != "" {
			isReady, err = logContains(p.logPath(), logStart, readyMessage)
		}
		if err != nil || isReady {
			return isReady, err
		}
		return false, p.exceededFileLimit(logStart)
	})
	switch {
	case err != nil && ctx.Err() != nil && len(missingPorts) == 0:
		return fmt.Errorf("node %s is listening but has not finished starting: %w%s",
			p.node.Name, err, logTailFrom(p.logPath(), logStart))
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("node %s does not listen on %v yet: %w%s",
			p.node.Name, missingPorts, err, logTailFrom(p.logPath(), logStart))
	}
	return err
}

// exitError describes a program that has exited before it was ready.
func (p *nodeProcess) exitError(logStart int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return fmt.Errorf("node %s %w (%s)%s%s",
		p.node.Name, ErrNodeExited, p.exitReason, p.fewDescriptors(), logTailFrom(p.logPath(), logStart))
}

func waitingText(node string, missingPorts []uint16) string {
	if len(missingPorts) == 0 {
		return fmt.Sprintf("waiting for %s to finish starting", node)
	}
	return fmt.Sprintf("waiting for %s to listen on port %d", node, missingPorts[0])
}

// logContains reports whether the file at path contains text at or after offset. The file may still be growing.
func logContains(path string, offset int64, text string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close() //nolint:errcheck // the file is only read
	content, err := io.ReadAll(io.NewSectionReader(f, offset, math.MaxInt64-offset))
	return bytes.Contains(content, []byte(text)), err
}

// stop sends SIGTERM to the program and waits until it has exited. It then kills any processes that are left in its
// cgroup.
func (p *nodeProcess) stop(ctx context.Context) error {
	p.opMu.Lock()
	defer p.opMu.Unlock()
	return p.terminate(ctx, StateStopped, func() error {
		if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return err
		}
		return p.cgroupPath.setFrozen(ctx, false) // thaw the program, because it cannot handle the signal while paused
	})
}

// kill kills the program and all its children with SIGKILL.
func (p *nodeProcess) kill(ctx context.Context) error {
	p.opMu.Lock()
	defer p.opMu.Unlock()
	return p.terminate(ctx, StateKilled, func() error { return p.cgroupPath.kill(ctx) })
}

// terminate ends the program if it is running: it sets the state to finalState, calls sendSignal and waits for the
// exit. It then kills any processes that are left in the cgroup. If sendSignal fails or ctx ends first, it returns an
// error instead, and a program that is still alive goes back to StateRunning. The caller holds opMu.
func (p *nodeProcess) terminate(ctx context.Context, finalState string, sendSignal func() error) error {
	if p.isRunning() {
		p.mu.Lock()
		p.state = finalState
		exited := p.exited
		p.mu.Unlock()
		err := sendSignal()
		if err == nil {
			select {
			case <-exited:
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		}
		if err != nil {
			p.mu.Lock()
			if !isClosed(exited) {
				p.state = StateRunning // the program has not exited after all
			}
			p.mu.Unlock()
			return fmt.Errorf("stop node %s: %w", p.node.Name, err)
		}
	}
	return p.cgroupPath.kill(ctx)
}

// logTail returns the last lines of a log file, formatted as a suffix for an error message. It returns "" if the file
// is empty or cannot be read.
func logTail(path string) string { return logTailFrom(path, 0) }

// logTailFrom is like logTail, without what comes before offset, such as the output of earlier starts.
func logTailFrom(path string, offset int64) string {
	return formatTail(readLog(path, offset), filepath.Base(filepath.Dir(path))+"/"+filepath.Base(path))
}

// readLog returns a log from an offset on, or nil if it cannot be read.
func readLog(path string, offset int64) []byte {
	text, _ := os.ReadFile(path)
	return text[min(offset, int64(len(text))):]
}

// formatTail formats the last lines of text as a suffix for an error message, in which label names their source.
func formatTail(text []byte, label string) string {
	const maxBytes, maxLines = 16 << 10, 12
	if len(text) == 0 {
		return ""
	}
	lines := jvmlog.Tail(string(text[max(0, len(text)-maxBytes):]), maxLines)
	return fmt.Sprintf("; the end of %s:\n  %s", label, strings.Join(lines, "\n  "))
}

// setFrozen pauses or resumes the program, and updates its state. It returns an error if the program is neither running
// nor paused. The caller holds opMu.
func (p *nodeProcess) setFrozen(ctx context.Context, frozen bool) error {
	state := StateRunning
	if frozen {
		state = StatePaused
	}
	p.mu.Lock()
	alive := p.state == StateRunning || p.state == StatePaused
	if alive {
		p.state = state
	}
	p.mu.Unlock()
	if !alive {
		return fmt.Errorf("node %s is not running", p.node.Name)
	}
	return p.cgroupPath.setFrozen(ctx, frozen)
}
