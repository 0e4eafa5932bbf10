package kernelsource

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
)

func TestPeekReportsWhatAnotherClientWatchesAndWatchesNothing(t *testing.T) {
	needFull(t)
	socket := filepath.Join(t.TempDir(), "kernel.sock")
	owner(t, socket, Options{})
	n, other := newNode(t), newNode(t)
	path := func(n *node) string { return fmt.Sprintf("/proc/self/fd/%d", n.file.Fd()) }
	l, port := n.bindTo(t, ":9092")
	c := dials(t, socket, n)
	watches(t, c, port)
	client, _ := n.join(t, l)
	says(t, client, hello)
	becomes(t, c, "one TLS connection", func(r broker.KernelReport) bool { return r.Group.TLS == 1 })

	r, err := Peek(t.Context(), socket, path(n))
	if err != nil || r.Group.TLS != 1 || r.Exactness != broker.KernelExact {
		t.Errorf("Peek() = %+v, %v, want exactly one TLS connection", r, err)
	}
	other.bindTo(t, ":9092")
	for range 2 {
		if r, err = Peek(t.Context(), socket, path(other)); err == nil || !strings.Contains(err.Error(), errNotWatched.Error()) {
			t.Errorf("Peek() of a namespace without a watcher = %+v, %v, want %v", r, err, errNotWatched)
		}
	}
}
