package growth

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// meterName is the name under which the test binary runs and measures another program. That needs a process of its own:
// it adopts orphans such as a lab's owner, and a child's peak memory starts at that of its parent.
const meterName = "meter"

// usage is the cost of a program and of all processes that it started.
type usage struct {
	Status  int // the program's exit status, or -1 after a signal
	Elapsed time.Duration
	CPU     time.Duration
	Peak    int64 // resident bytes of the largest process
}

func TestMain(m *testing.M) {
	var err error
	name := filepath.Base(os.Args[0])
	switch name {
	case meterName:
		used, errMeter := meterWithServer(os.Args[2:])
		text, errJSON := json.Marshal(used)
		err = errors.Join(errMeter, errJSON, os.WriteFile(os.Args[1], text, 0o600))
	case senderName:
		err = sendSingly(os.Args[1:])
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(1)
	}
}

// meterWithServer is like meter. If the variable SERVER has the ID of a running process, it adds the CPU time that this
// process takes meanwhile.
func meterWithServer(args []string) (usage, error) {
	before, errBefore := serverCPU()
	used, err := meter(args)
	after, errAfter := serverCPU()
	used.CPU += after - before
	return used, errors.Join(errBefore, err, errAfter)
}

func serverCPU() (time.Duration, error) {
	if os.Getenv("SERVER") == "" {
		return 0, nil
	}
	pid, err := strconv.Atoi(os.Getenv("SERVER"))
	if err != nil {
		return 0, fmt.Errorf("SERVER is not a process ID: %w", err)
	}
	server, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	stat, err := server.Stat()
	return time.Duration(stat.CPUTime() * float64(time.Second)), err
}

// meter runs a program, and waits until all its descendants have ended.
func meter(args []string) (usage, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return usage{}, fmt.Errorf("adopt orphans: %w", err)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return usage{}, err
	}
	var used usage
	for {
		var status syscall.WaitStatus
		var child syscall.Rusage
		pid, err := syscall.Wait4(-1, &status, 0, &child)
		switch {
		case errors.Is(err, syscall.EINTR):
			continue
		case errors.Is(err, syscall.ECHILD):
			return used, nil
		case err != nil:
			return usage{}, fmt.Errorf("wait for %s: %w", args[0], err)
		case pid == cmd.Process.Pid:
			used.Status, used.Elapsed = status.ExitStatus(), time.Since(began)
		}
		used.CPU += time.Duration(child.Utime.Nano() + child.Stime.Nano())
		used.Peak = max(used.Peak, child.Maxrss<<10)
	}
}
