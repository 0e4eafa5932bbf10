package target

import (
	"bufio"
	"errors"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/internal/observe/jvm"
)

// startListeningJVM starts the JDK's web server on a loopback port, and returns its process ID.
func startListeningJVM(t *testing.T, heap string) int {
	t.Helper()
	java, err := exec.LookPath("java")
	if err != nil {
		t.Skip("missing dependency: java")
	}
	cmd := exec.Command(java, "-XX:+UseG1GC", "-Xmx"+heap, "-m", "jdk.httpserver", "-b", "127.0.0.1", "-p", "0", "-d", t.TempDir())
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Signal(syscall.SIGTERM), cmd.Wait() })
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "URL ") {
			return cmd.Process.Pid
		}
	}
	t.Fatal("the JVM has ended")
	return 0
}

func TestAJVMThatIsShortOfMemoryIsListedOnlyWithoutTheAgent(t *testing.T) {
	for heap, isShort := range map[string]bool{"6m": true, "64m": false} {
		pid := startListeningJVM(t, heap)
		list := func(attach bool) error {
			s := Selection{PIDs: []int{pid}, Attach: attach}
			defer s.Close()
			if err := s.Resolve(t.Context()); err != nil {
				t.Fatal(err)
			}
			_, err := s.Processes[0].List(t.Context())
			return err
		}
		if err := list(true); errors.Is(err, jvm.ErrNoRoom) != isShort { // the other is refused because it is not Kafka
			t.Errorf("a heap of %s: List() with the agent = %v, want a lack of memory: %v", heap, err, isShort)
		}
		if err := list(false); err != nil {
			t.Errorf("a heap of %s: List() without the agent = %v, want nil", heap, err)
		}
	}
}
