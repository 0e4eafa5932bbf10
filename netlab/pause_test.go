package netlab

import (
	"errors"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestAPausedNodeAcceptsConnectionsButDoesNotRespond(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {dc: {cidr: 10.1.0.0/24}}`, Options{})
	ctx, dc, node := testContext(t), mustSubnet(t, lab, "dc"), webNode(t, lab)
	open := echoConn(t, dc, "10.1.0.1")
	if err := node.Pause(ctx); err != nil {
		t.Fatal(err)
	}
	if st, err := node.Status(ctx); err != nil || st.State != StatePaused || st.PID == 0 {
		t.Errorf("Status = %+v, %v, want a paused process", st, err)
	}
	if _, err := echo(open, 200*time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("echo = %v, want a timeout", err)
	}
	queued, err := dc.Dial(ctx, netip.Addr{}, netip.AddrPortFrom(node.Addr(false), node.Ports[0]))
	if err != nil {
		t.Fatalf("Dial = %v, want a connection in the accept queue", err)
	}
	defer queued.Close()
	if err = node.Resume(ctx); err != nil {
		t.Fatal(err)
	}
	_ = queued.SetDeadline(time.Now().Add(time.Minute))
	if _, err = queued.Read(make([]byte, 1)); err != nil {
		t.Errorf("read after Resume = %v, want the greeting", err)
	}
}

func TestStopKillRestartAndStartWorkOnAPausedNode(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode, Options{})
	ctx, node := testContext(t), webNode(t, lab)
	for op, want := range map[string]string{opStop: StateStopped, opKill: StateKilled, opRestart: StateRunning, opStart: StateRunning} {
		err := errors.Join(node.Start(ctx), node.Pause(ctx), node.runOp(ctx, op))
		if st, _ := node.Status(ctx); err != nil || st.State != want {
			t.Errorf("%s = %v, state %q, want %q", op, err, st.State, want)
		}
	}
	if err := errors.Join(node.Kill(ctx), node.Pause(ctx)); err == nil || !strings.Contains(err.Error(), "not running") {
		t.Errorf("Pause after Kill = %v, want not running", err)
	}
	// Leave the node paused: startLab's cleanup checks that Down removes it anyway.
	if err := errors.Join(node.Start(ctx), node.Pause(ctx)); err != nil {
		t.Error(err)
	}
}

func TestANodeStartsWithItsLimitOfOpenFiles(t *testing.T) {
	t.Parallel()
	lab := startLab(t, `defaults: {exec: {open-files: 77, env: {PATH: /nonexistent}}}
nodes: {web: {kind: exec, cmd: 'echo "limits $(ulimit -Sn) $(ulimit -Hn)"; exec SELF serve 80', ports: [80]}}`, Options{})
	if log, err := os.ReadFile(webNode(t, lab).LogPath()); err != nil || !strings.Contains(string(log), "limits 77 77") {
		t.Errorf("log = %q, %v, want both limits at 77", log, err)
	}
}

func TestAnIdleConnectionIsResetAtItsNextPacket(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {wan: {cidr: [10.1.0.0/24, "fd00:1::/64"], link: {idle-timeout: 1h, on-idle: reset}}}`, Options{})
	wan := mustSubnet(t, lab, "wan")
	for _, source := range []string{"10.1.0.1", "fd00:1::1"} {
		setLink(t, wan, topology.FileLink{IdleTimeout: "1h"})
		c := echoConn(t, wan, source)
		setLink(t, wan, topology.FileLink{IdleTimeout: "100ms"})
		_ = c.SetDeadline(time.Now().Add(500 * time.Millisecond))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: read from an idle connection = %v, want a timeout", source, err)
		}
		if _, err := echo(c, 30*time.Second); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: echo on a forgotten connection = %v, want a reset", source, err)
		}
	}
}
