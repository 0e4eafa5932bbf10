package lab

import (
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// A terminal sends Ctrl-C to the whole pipeline, so the command also sees the end of its input.
func TestCtrlCOnAPipelineDoesNotPassAPartForTheInput(t *testing.T) {
	t.Parallel()
	const repeats = 10
	dir := newInterruptDir(t)
	before := filesBelow(t, dir)
	for _, args := range []string{"acls export - --to jsonl -o old", "lab init --acls - -o old --force", "acls explain -" + question} {
		for range repeats {
			reader, writer, err := os.Pipe()
			harness.Must(t, err)
			_, err = writer.WriteString(oneACL)
			harness.Must(t, err)
			source := exec.Command("sleep", "infinity")
			source.Stdout = writer
			source.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			kill := harness.Background(t, source)
			harness.Must(t, writer.Close())

			cmd := exec.Command(harness.BinaryPath(t), strings.Fields(args)...)
			cmd.Dir = dir
			cmd.Stdin = reader
			cmd.Env = append(os.Environ(), "TMPDIR="+filepath.Join(dir, "tmp"))
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: source.Process.Pid}
			hasExited := startWatched(t, cmd)
			kit.Eventually(t, "the command has read the part", func() bool {
				queued, _ := unix.IoctlGetInt(int(reader.Fd()), unix.TIOCINQ)
				return queued == 0
			})
			harness.Must(t, syscall.Kill(-source.Process.Pid, syscall.SIGINT))
			kit.Eventually(t, "the command has exited", hasExited)
			kill()
			harness.Must(t, reader.Close())

			expectEndBy(t, cmd, syscall.SIGINT)
			if after := filesBelow(t, dir); !maps.Equal(after, before) {
				t.Fatalf("the files after %s = %.40q, want %.40q", args, after, before)
			}
		}
	}
}

// Deeply nested prefixes make a matrix take minutes to compute.
func TestASignalEndsABusyCommand(t *testing.T) {
	t.Parallel()
	acls := []byte(oneACL)
	for i := range 5_000 {
		acls = fmt.Appendf(acls, "User:u%d,Topic,PREFIXED,%s,Read,Allow,10.0.%d.0/24\n", i%50, strings.Repeat("a", i%249+1), i%256)
	}
	cmd := exec.Command(harness.BinaryPath(t), "acls", "matrix", harness.WriteFile(t, t.TempDir(), "acls.csv", string(acls)))
	hasExited := startWatched(t, cmd)
	kit.Eventually(t, "the command shows its progress", func() bool {
		return strings.Contains(fmt.Sprint(cmd.Stderr), "resources evaluated") || hasExited()
	})
	harness.Must(t, cmd.Process.Signal(syscall.SIGINT))
	kit.Eventually(t, "the command has exited", hasExited)
	expectEndBy(t, cmd, syscall.SIGINT)
}

func TestWithoutRootASignalEndsACommandThatWaitsForItsInput(t *testing.T) {
	t.Parallel()
	u := newOrdinaryUser(t)
	const signalBase = 128
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		for _, command := range []string{"run", "check"} {
			// The user may not open root's pipe again, as /dev/stdin does.
			u.setUp = "chmod o+r /dev/stdin"
			cmd := u.command("brokerlab", command, "/dev/stdin")
			signalWhileWaiting(t, cmd, signal)
			if status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus); status.ExitStatus() != signalBase+int(signal) && status.Signal() != signal {
				t.Errorf("%s ended with %v, want %v\n%s", command, cmd.ProcessState, signal, cmd.Stderr)
			}
		}
	}
}

// The machine may have no Maven repository, so a script takes the place of a slow download.
func TestAnInterruptedFetchLeavesNoDirectoryAndNoMaven(t *testing.T) {
	t.Parallel()
	bin, releases := t.TempDir(), t.TempDir()
	pidFile := filepath.Join(bin, "pid")
	script := fmt.Sprintf("#!/bin/sh\necho $$ >%[1]s.new; mv %[1]s.new %[1]s; exec sleep infinity\n", pidFile)
	harness.MustRun(t, script, "install", "/dev/stdin", filepath.Join(bin, "mvn"))
	cmd := exec.Command(harness.BinaryPath(t), "kafka", "fetch", "3.9.1", "--dir", releases)
	cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH")}
	hasExited := startWatched(t, cmd)
	kit.Eventually(t, "Maven runs", func() bool { return !isAbsent(pidFile) || hasExited() })
	harness.Must(t, cmd.Process.Signal(syscall.SIGTERM))
	kit.Eventually(t, "the command has exited", hasExited)
	expectEndBy(t, cmd, syscall.SIGTERM)
	if left, err := os.ReadDir(releases); err != nil || len(left) > 0 {
		t.Errorf("the directory of releases has %v, %v, want nothing", left, err)
	}
	if pid := strings.TrimSpace(harness.ReadFile(t, pidFile)); !isAbsent("/proc/" + pid) {
		t.Errorf("Maven's process %s is left", pid)
	}
}

func TestCommandsThatRunUntilInterruptedEndWell(t *testing.T) {
	t.Parallel()
	lab := harness.UpLab(t, "broker", t.TempDir(), oneBrokerLab)
	server := " --bootstrap-server " + harness.StartBroker(t).Address("PLAINTEXT")
	for _, args := range []string{
		fmt.Sprintf("engine --nodes 1 --listen 127.0.0.1:%d --metadata= --data %s", kit.FreePort(), t.TempDir()),
		"ui --listen 127.0.0.1:0" + server,
		"fleet worker --topic work" + server,
		"connections watch" + server,
		"limits watch" + server,
		"kernel watch --lab " + lab,
		"lab logs --follow " + lab + " k",
	} {
		t.Run(strings.Split(args, " -")[0], func(t *testing.T) {
			screen, tty := openTerminal(t)
			mode := terminalMode(t, tty)
			var shown kit.Log
			go func() { _, _ = io.Copy(&shown, screen) }()
			cmd := exec.Command(harness.BinaryPath(t), strings.Fields(args)...)
			cmd.Stdin = tty
			cmd.Stdout = tty
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
			hasExited := startWatched(t, cmd)
			readsKeys := strings.Contains(args, " watch ")
			kit.Eventually(t, "the command runs", func() bool {
				isRaw := terminalMode(t, tty) != mode
				return shown.String() != "" && isRaw == readsKeys || hasExited()
			})
			_, err := screen.WriteString("\x03") // Ctrl-C
			harness.Must(t, err)
			kit.Eventually(t, "the command has exited", hasExited)
			if after := terminalMode(t, tty); !cmd.ProcessState.Success() || after != mode {
				t.Errorf("the command ended with %v and the terminal mode %v, want 0 and %v\n%s", cmd.ProcessState, after, mode, cmd.Stderr)
			}
		})
	}
}

// openTerminal opens a pseudo-terminal. screen has its output, and takes its keys.
func openTerminal(t *testing.T) (screen, tty *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminals here: %v", err)
	}
	t.Cleanup(func() { _ = screen.Close() })
	harness.Must(t, unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	harness.Must(t, err)
	tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	harness.Must(t, err)
	t.Cleanup(func() { _ = tty.Close() })
	return screen, tty
}

func terminalMode(t *testing.T, tty *os.File) unix.Termios {
	t.Helper()
	mode, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
	harness.Must(t, err)
	return *mode
}
