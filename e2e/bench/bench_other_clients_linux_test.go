package bench

import (
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestLoadOnTheInterBrokerListenerNeedsConsentToEvictOtherClients(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t, "max.connections=30", "inter.broker.listener.name=PLAINTEXT")
	target := b.Address("PLAINTEXT")
	bench := []string{"bench", "connections", "--bootstrap-server", target, "--settle", "0", "--yes", "--max"}
	clients := make([]unix.PollFd, 10)
	for i := range clients {
		s := harness.BoundSocket(t, netip.MustParseAddrPort("127.1.1.1:0"), false)
		harness.Must(t, s.Connect(netip.MustParseAddrPort(b.Address("SASL_PLAINTEXT"))))
		clients[i] = unix.PollFd{Fd: int32(s.FD), Events: unix.POLLIN}
	}
	evicted := func() (n int) {
		harness.Must(t, harness.Uninterrupted(func() (err error) { n, err = unix.Poll(clients, 0); return err }))
		return n
	}
	harness.Brokerlab(t, slices.Concat(bench, []string{"5"})...).Expect(t, 0, "all 5 connections are up")
	harness.Brokerlab(t, slices.Concat(bench, []string{"25"})...).Expect(t, 2, "max.connections=30", "--allow-eviction")
	harness.Brokerlab(t, "fleet", "run", "--bootstrap-server", target, "--topic", "fleet", "--brokers", target, "--connections", "25", "--yes", "--wait", "1s").
		Expect(t, 2, "--allow-eviction")
	if n := evicted(); n != 0 {
		t.Fatalf("%d clients were disconnected without --allow-eviction", n)
	}
	harness.Brokerlab(t, slices.Concat(bench, []string{"25", "--allow-eviction"})...).Expect(t, 0, "all 25 connections are up")
	kit.Eventually(t, "the broker has disconnected other clients", func() bool { return evicted() > 0 })
}

//nolint:paralleltest // it loads the machine with its clients
func TestABenchNamesTheDescriptorLimitOfABrokerWithALargeReserve(t *testing.T) {
	kit.Long(t, "it opens 20,000 connections")
	const files = 19200 // of which the broker reserves 300
	var limit unix.Rlimit
	harness.Must(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
	if limit.Max < files {
		t.Skipf("the descriptor limit is below %d", files)
	}
	address := "127.0.0.1:" + strconv.Itoa(kit.FreePort())
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -n "$0" && exec "$@"`, strconv.Itoa(files), harness.BinaryPath(t), "broker", "--set", "node.id=1",
		"--set", "listeners=PLAINTEXT://"+address, "--set", "log.dirs="+t.TempDir(), "--set", "kernel.accounting=off")
	harness.Background(t, cmd)
	kit.Eventually(t, "the broker listens", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	p := harness.RunLong(t, "bench", "connections", "--bootstrap-server", address, "--pid", strconv.Itoa(cmd.Process.Pid), "--steps", strconv.Itoa(files), "--settle", "0")
	if !strings.Contains(p.Log.String(), "of its 19,200 file descriptors") {
		t.Errorf("the verdict does not name the descriptor limit:\n%s", p.LogTail())
	}
}
