package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// startPiped starts brokerlab with its output in a pipe, and returns the pipe's other end.
func startPiped(t *testing.T, args ...string) (*exec.Cmd, *os.File) {
	t.Helper()
	reader, writer, err := os.Pipe()
	harness.Must(t, err)
	cmd := exec.CommandContext(t.Context(), harness.BinaryPath(t), args...)
	cmd.Stdout, cmd.Stderr = writer, writer
	harness.Must(t, errors.Join(cmd.Start(), writer.Close()))
	t.Cleanup(func() { _, _ = cmd.Wait(), reader.Close() })
	return cmd, reader
}

func isAbsent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

func TestABrokerStopsCleanlyWithoutTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGHUP} {
		dir, address := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", kit.FreePort())
		cmd, reader := startPiped(t, "broker", "--set", "listeners=PLAINTEXT://"+address, "--set", "log.dirs="+dir, "--set", "kernel.accounting=off")
		kit.Eventually(t, "the broker listens", func() bool {
			c, err := net.Dial("tcp", address)
			return err == nil && c.Close() == nil
		})
		harness.Must(t, cmd.Process.Signal(syscall.SIGPIPE)) // as a closed socket raises it
		harness.MustRun(t, "", harness.BinaryPath(t), "connections", "list", "--bootstrap-server", address)
		harness.Must(t, errors.Join(reader.Close(), cmd.Process.Signal(signal)))
		if err := cmd.Wait(); err != nil || harness.MustRun(t, "", "find", dir, "-name", "engine.clean") == "" {
			t.Errorf("the broker after %v = %v, want exit status 0 and engine.clean", signal, err)
		}
	}
}

//nolint:paralleltest // another run's sweep could remove the lab of the killed runner
func TestALabAndItsProgramsEndWithTheirRunner(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedRoot(t)
	for name, c := range map[string]struct {
		signal    syscall.Signal
		closePipe bool
	}{"SIGKILL": {syscall.SIGKILL, false}, "SIGHUP": {syscall.SIGHUP, false}, "closed pipe": {0, true}, "Ctrl-C on a pipeline": {syscall.SIGINT, true}} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			cmd, reader := startPiped(t, "run", "--report", dir, harness.WriteFile(t, dir, "s.yaml", `name: test
subnets: {dc: {cidr: 10.1.0.0/24}}
steps:
  - exec: {in: dc, background: true, cmd: 'echo $$ $BROKERLAB_LAB_DIR > new; mv new began; exec sleep infinity'}
  - {exec: {in: dc, cmd: 'until [ -e next ]; do sleep 0.05; done'}, timeout: 5m}
  - {exec: {in: dc, cmd: 'sleep infinity'}, timeout: 5m}
`))
			kit.Eventually(t, "the program runs", func() bool { return !isAbsent(filepath.Join(dir, "began")) })
			began, err := os.ReadFile(filepath.Join(dir, "began"))
			harness.Must(t, err)
			pid, lab, _ := strings.Cut(strings.TrimSpace(string(began)), " ")
			t.Cleanup(func() { harness.MustRun(t, "", harness.BinaryPath(t), "lab", "down", filepath.Base(lab)) })
			if c.closePipe {
				harness.Must(t, reader.Close())
			}
			harness.Must(t, cmd.Process.Signal(c.signal))
			harness.WriteFile(t, dir, "next", "")
			err = cmd.Wait()
			if c.signal != syscall.SIGKILL && (cmd.ProcessState.ExitCode() != 2 || !isAbsent(lab) || isAbsent(filepath.Join(dir, "report.json"))) {
				t.Errorf("run = %v, want exit status 2, a report and no lab", err)
			}
			kit.Eventually(t, "the lab and its program are gone", func() bool {
				line, _ := os.ReadFile("/proc/" + pid + "/cmdline")
				return len(line) == 0 && isAbsent(lab) && isAbsent(lab+".lock")
			})
		})
	}
}
