package kit

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// If this variable is set, the test binary acts as a child process that takes ports and holds them until its standard
// input is closed.
const portsEnv = "BROKERLAB_KIT_PORTS"

func TestProcessesAreNeverGivenTheSamePort(t *testing.T) {
	if os.Getenv(portsEnv) != "" {
		for range 2 * blockSize {
			fmt.Fprintln(os.Stdout, "port", FreePort())
		}
		fmt.Fprintln(os.Stdout, "done")
		_, _ = os.Stdin.Read(make([]byte, 1))
		return
	}
	t.Parallel()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
	child.Env = append(os.Environ(), portsEnv+"=1")
	out := &Log{}
	child.Stdout, child.Stderr = out, out
	stdin, err := child.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = stdin.Close(), child.Wait() }()
	Eventually(t, "the other process has its ports", func() bool { return strings.Contains(out.String(), "done") })
	var childPorts []int
	for line := range strings.Lines(out.String()) {
		var port int
		if n, _ := fmt.Sscanf(line, "port %d", &port); n == 1 {
			childPorts = append(childPorts, port)
		}
	}
	if len(childPorts) != 2*blockSize {
		t.Fatalf("the other process took %d ports, want %d", len(childPorts), 2*blockSize)
	}
	for range 2 * blockSize {
		if port := FreePort(); slices.Contains(childPorts, port) {
			t.Fatalf("port %d was given to two processes", port)
		}
	}
}

func TestNoStartingChildProcessHoldsAFreePort(t *testing.T) {
	t.Parallel()
	var children sync.WaitGroup
	var stop atomic.Bool
	for range 4 {
		children.Go(func() {
			for !stop.Load() {
				_ = exec.CommandContext(t.Context(), "true").Run()
			}
		})
	}
	defer children.Wait()
	defer stop.Store(true)
	for range 3 * blockSize {
		port := FreePort()
		if conn, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
			_ = conn.Close()
			t.Fatalf("port %d still accepts connections", port)
		}
	}
}
