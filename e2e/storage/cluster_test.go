package storage

import (
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// process is a brokerlab command that can be stopped and started again.
type process struct {
	args []string
	cmd  *exec.Cmd
	done chan struct{}
	log  kit.Log
}

func (p *process) running() bool {
	if p.cmd == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// start starts p unless it is running.
func (p *process) start(t *testing.T) {
	t.Helper()
	if p.running() {
		return
	}
	cmd, done := exec.Command(kit.Binary(t), p.args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = &p.log, &p.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p.cmd, p.done = cmd, done
	go func() {
		_ = cmd.Wait()
		close(done)
	}()
}

// stop sends sig and waits for the exit, which must have status 0 after SIGTERM.
func (p *process) stop(t *testing.T, sig syscall.Signal) {
	t.Helper()
	if !p.running() {
		t.Fatalf("brokerlab %s exited by itself: %v", p.args[0], p.cmd.ProcessState)
	}
	if err := p.cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
	select {
	case <-p.done:
	case <-time.After(kit.Timeout):
		t.Fatalf("brokerlab %s still runs %v after signal %d", p.args[0], kit.Timeout, sig)
	}
	if sig == syscall.SIGTERM && !p.cmd.ProcessState.Success() {
		t.Fatalf("brokerlab %s after SIGTERM: %v, want exit status 0", p.args[0], p.cmd.ProcessState)
	}
}

// mode selects the kind of process that stores the data: a standalone broker or `brokerlab engine`.
type mode string

const (
	embedded mode = "embedded" // the broker
	shared   mode = "shared"   // `brokerlab engine`, behind one broker
)

// cluster is one broker and, in shared mode, its engine.
type cluster struct {
	t             *testing.T
	brokerAddress string
	processes     []*process // in the order in which they start: the one that stores the data is first, the broker last
}

// newCluster prepares a cluster that stores its data in dir. The process that stores it gets engineConfigs, the broker
// brokerConfigs. Its processes are killed when the test ends.
func newCluster(t *testing.T, m mode, dir string, engineConfigs, brokerConfigs []string) *cluster {
	t.Helper()
	c := &cluster{t: t, brokerAddress: loopback(kit.FreePort())}
	broker := []string{"broker", "--set", "node.id=1", "--set", "listeners=PLAINTEXT://" + c.brokerAddress, "--set", "kernel.accounting=off"}
	broker = append(broker, overrides(brokerConfigs)...)
	if m == embedded {
		broker = append(broker, overrides(append([]string{"log.dirs=" + dir}, engineConfigs...))...)
	} else {
		data, metadata := loopback(twoFreePorts()), loopback(kit.FreePort())
		engine := []string{"engine", "--nodes", "1", "--data", dir, "--listen", data, "--metadata", metadata}
		c.processes = append(c.processes, &process{args: append(engine, overrides(engineConfigs)...)})
		broker = append(broker, overrides([]string{
			"engine.bootstrap.servers=" + data, "metadata.bootstrap.servers=" + metadata,
			// After a kill, a broker can register again only when its previous session has expired.
			"broker.heartbeat.interval.ms=100", "broker.session.timeout.ms=1000",
		})...)
	}
	c.processes = append(c.processes, &process{args: broker})
	t.Cleanup(func() {
		for _, p := range c.processes {
			if p.running() {
				p.stop(t, syscall.SIGKILL)
			}
			if t.Failed() {
				t.Logf("end of the log of brokerlab %s:\n%s", p.args[0], kit.LastLines(p.log.String(), kit.LogTailLines))
			}
		}
	})
	return c
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// twoFreePorts returns a free port whose successor is free too: the engine's node listens there.
func twoFreePorts() int {
	for port := kit.FreePort(); ; {
		next := kit.FreePort()
		if next == port+1 {
			return port
		}
		port = next
	}
}

func overrides(configs []string) (args []string) {
	for _, c := range configs {
		args = append(args, "--set", c)
	}
	return args
}

// start starts the processes that are not running, and returns when the broker lists itself in Metadata.
func (c *cluster) start() {
	c.t.Helper()
	for _, p := range c.processes {
		p.start(c.t)
	}
	kit.Eventually(c.t, "the broker is ready", func() bool {
		for _, p := range c.processes {
			if !p.running() {
				c.t.Fatalf("brokerlab %s did not start: %v", p.args[0], p.cmd.ProcessState)
			}
		}
		return ready(c.brokerAddress)
	})
}

// stop sends sig to the broker, then to the engine.
func (c *cluster) stop(sig syscall.Signal) {
	c.t.Helper()
	for _, p := range slices.Backward(c.processes) {
		p.stop(c.t, sig)
	}
}
