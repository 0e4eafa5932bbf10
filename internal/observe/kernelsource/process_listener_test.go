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
	// Both are children: other tests may leave this process's main thread, which /proc/PID/net shows, in another namespace.
	socket, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = l.Close(), socket.Close() })
	for want, files := range map[bool][]*os.File{true: {socket}, false: nil} {
		child := exec.CommandContext(t.Context(), "sleep", "60")
		child.ExtraFiles = files
		if err := child.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = child.Wait() })
		if got, err := HoldsListener(child.Process.Pid); got != want || err != nil {
			t.Errorf("HoldsListener of a process with %d listeners = %t, %v, want %t", len(files), got, err, want)
		}
	}
}
