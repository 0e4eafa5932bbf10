package kernelsource

import (
	"net"
	"os"
	"os/exec"
	"testing"
)

func TestAWrapperProcessHoldsNoListener(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	wrapper := exec.CommandContext(t.Context(), "sleep", "60")
	if err := wrapper.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = l.Close(), wrapper.Wait() })
	for pid, want := range map[int]bool{os.Getpid(): true, wrapper.Process.Pid: false} {
		if got, err := HoldsListener(pid); got != want || err != nil {
			t.Errorf("HoldsListener(%d) = %t, %v, want %t", pid, got, err, want)
		}
	}
}
