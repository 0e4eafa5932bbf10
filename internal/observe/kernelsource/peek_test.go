package kernelsource

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
)

func TestPeekReportsWhatAnotherClientWatchesAndWatchesNothing(t *testing.T) {
	needAccounting(t)
	socket := filepath.Join(t.TempDir(), "kernel.sock")
	startOwner(t, socket, Options{})
	n, other := newTestNetns(t), newTestNetns(t)
	path := func(n *testNetns) string { return fmt.Sprintf("/proc/self/fd/%d", n.file.Fd()) }
	l, port := n.listenOn(t, ":9092")
	c := mustDial(t, socket, n)
	mustWatch(t, c, port)
	client, _ := n.connect(t, l)
	mustWrite(t, client, tlsClientHello)
	awaitReport(t, c, "one TLS connection", func(r broker.KernelReport) bool { return r.Group.TLS == 1 })

	r, err := Peek(t.Context(), socket, path(n))
	if err != nil || r.Group.TLS != 1 || r.Exactness != broker.KernelExact {
		t.Errorf("Peek() = %+v, %v, want exactly one TLS connection", r, err)
	}
	other.listenOn(t, ":9092")
	for range 2 {
		if r, err = Peek(t.Context(), socket, path(other)); err == nil || !strings.Contains(err.Error(), errNotWatched.Error()) {
			t.Errorf("Peek() of a namespace without a watcher = %+v, %v, want %v", r, err, errNotWatched)
		}
	}
}
