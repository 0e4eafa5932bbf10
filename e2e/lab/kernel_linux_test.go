package lab

import (
	"encoding/json"
	"net/netip"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// brokerAt starts a broker behind a command prefix, waits until it responds at address, and returns its process ID.
func brokerAt(t *testing.T, prefix []string, address string, properties ...string) (pid string) {
	t.Helper()
	line := slices.Concat(prefix, []string{harness.BinaryPath(t), "broker", "--set", "node.id=1", "--set", "listeners=PLAINTEXT://" + address})
	for _, p := range properties {
		line = append(line, "--set", p)
	}
	cmd := exec.Command(line[0], line[1:]...)
	harness.Background(t, cmd)
	kit.Eventually(t, "the broker responds", func() bool { return harness.Brokerlab(t, "kernel", "show", "--bootstrap-server", address).Code == 0 })
	return strconv.Itoa(cmd.Process.Pid)
}

func TestListenersOnOnePortAreCountedSeparately(t *testing.T) {
	t.Parallel()
	for mode, off := range map[string]string{"full": "", "sock_diag": "bpf"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			ownNetwork(t)
			harness.NeedEveryFeature(t)
			env := []string{"env", "BROKERLAB_KERNEL_OFF=" + off}
			brokerAt(t, env, "127.0.0.1:9092", "listeners=PLAINTEXT://127.0.0.1:9092,SIX://[::1]:9092",
				"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SIX:PLAINTEXT")
			other := brokerAt(t, env, "127.0.0.2:9092")
			connectMany(t, 8, "[::1]:9092")
			connectMany(t, 10, "127.0.0.2:9092")

			c := kernelShow(t, nil, "--bootstrap-server", "127.0.0.1:9092")
			rows := c.Report.Ports
			if c.Report.Mode != mode || len(rows) != 2 || rows[0].Listener != "PLAINTEXT" || rows[0].Established >= 8 ||
				rows[1].Listener != "SIX" || rows[1].Address != "::1" || rows[1].Established != 8 {
				t.Errorf("show = %+v, want the command's own connections on PLAINTEXT, and 8 on SIX", c)
			}
			harness.MustRun(t, "", harness.BinaryPath(t), "kernel", "reconcile", "--bootstrap-server", "127.0.0.1:9092")
			kit.Eventually(t, "only the clients are left", func() bool { return kernelShow(t, env, "--port", "9092").Report.Ports[0].Established == 18 })
			if c := kernelShow(t, env, "--pid", other); len(c.Report.Ports) != 1 || c.Report.Ports[0].Established != 10 {
				t.Errorf("show --pid = %+v, want the 10 connections of that process's listener", c)
			}
			if r := harness.Brokerlab(t, "kernel", "show", "--port", "9092", "--address", "0.0.0.0"); r.Code == 0 || !strings.Contains(r.Stderr, "127.0.0.1, 127.0.0.2, ::1") {
				t.Errorf("show of an address that nobody is bound to = %+v, want an error with those that are", r)
			}
		})
	}
}

//nolint:paralleltest // a count's exactness depends on the listeners of all namespaces
func TestABrokerInAContainerIsCountedByItsProcess(t *testing.T) {
	harness.NeedIdleMachine(t)
	ownNetwork(t)
	harness.NeedEveryFeature(t)
	pid := brokerAt(t, nil, "127.0.0.1:19192", "kernel.accounting=off")
	connectMany(t, 7, "127.0.0.1:19192")
	kit.Eventually(t, "the count from outside is exact", func() bool {
		c := kernelShow(t, fromOutside(), "--port", "19192", "--pid", pid)
		return c.Report.Exactness == "exact" && c.Report.Ports[0].Established == 7
	})
	reconcile := []string{"-n", harness.BinaryPath(t), "kernel", "reconcile", "--bootstrap-server", "127.0.0.1:19192", "--format", "json", "--pid", pid}
	var compared []struct {
		Exactness string
		Listeners []struct{ Matched int }
	}
	harness.Must(t, json.Unmarshal([]byte(harness.MustRun(t, "", "unshare", reconcile...)), &compared))
	if len(compared) != 1 || compared[0].Exactness != "exact" || compared[0].Listeners[0].Matched < 7 {
		t.Errorf("reconcile --pid = %+v, want the 7 connections matched", compared)
	}

	// A second namespace stands for the host.
	host := ownNetwork(t)
	for _, state := range []string{"nobody listens", "a proxy listens"} {
		if c := kernelShow(t, nil, "--port", "19192"); c.Report.Exactness == "exact" || !strings.Contains(c.Report.Why, "another network namespace") {
			t.Errorf("show where %s = %+v, want a lower bound that names the other namespace", state, c)
		}
		harness.Must(t, unix.Listen(harness.BoundSocket(t, netip.MustParseAddrPort("0.0.0.0:19192"), false).FD, 1))
	}
	if c := kernelShow(t, nil, "--port", "19192", "--pid", host); c.Report.Exactness != "exact" {
		t.Errorf("show of the proxy by its namespace = %+v, want it exact", c)
	}
	brokerAt(t, nil, "127.0.0.1:9093")
	if r := harness.Brokerlab(t, "kernel", "reconcile", "--bootstrap-server", "127.0.0.1:9093", "--pid", pid); r.Code != 2 || !strings.Contains(r.Stderr, "none of the brokers") {
		t.Errorf("reconcile with the process of another broker = %+v, want exit status 2", r)
	}
}

//nolint:paralleltest // another test's fork could keep a closed socket open
func TestInACgroupNamespaceOnlyItsOwnListenersAreExact(t *testing.T) {
	ownNetwork(t)
	harness.NeedEveryFeature(t)
	box := harness.NewContainer(t)
	doctor := append(box.InNamespace(), harness.BinaryPath(t), "doctor")
	if r := harness.Run(t, "", doctor[0], doctor[1:]...); r.Code != 3 || !strings.Contains(r.Stdout, "only a part of the cgroup hierarchy") ||
		!strings.Contains(r.Stdout, "counted here by: polling the socket table") {
		t.Errorf("doctor = %+v, want it to say that it sees a part of the cgroups", r)
	}

	// A connection of an earlier server in another cgroup: its end would never be seen.
	at := netip.MustParseAddrPort("127.0.0.1:9093")
	earlier, client := harness.BoundSocket(t, at, false), harness.BoundSocket(t, netip.MustParseAddrPort("127.0.0.1:0"), false)
	harness.Must(t, unix.Listen(earlier.FD, 1))
	harness.Must(t, client.Connect(at))
	fd, _, err := unix.Accept4(earlier.FD, unix.SOCK_CLOEXEC)
	harness.Must(t, err)
	server := &harness.TCPSocket{FD: fd}
	t.Cleanup(server.Close)
	if c := kernelShow(t, box.InNamespace(), "--port", "9093"); c.Report.Mode != "sock_diag" || c.Report.Ports[0].Established != 1 {
		t.Errorf("show of a listener outside = %+v, want 1 from the socket table", c)
	}
	earlier.Close()
	brokerAt(t, box.InNamespace(), "127.0.0.1:9093")
	watch := startKernelWatch(t, nil, "--bootstrap-server", "127.0.0.1:9093")
	server.Close()
	client.Close()
	kit.Eventually(t, "the broker's count loses the earlier connection", func() bool {
		c := watch.after(t, time.Now())
		return c.Report.Exactness == "lower bound" && c.Report.Ports[0].Seeded == 1 &&
			harness.Brokerlab(t, "kernel", "reconcile", "--bootstrap-server", "127.0.0.1:9093").Code == 0
	})

	brokerAt(t, box.InNamespace(), "127.0.0.1:9092", "kernel.accounting=require")
	connectMany(t, 4, "127.0.0.1:9092")
	for _, c := range []kernelCount{kernelShow(t, nil, "--bootstrap-server", "127.0.0.1:9092"), kernelShow(t, box.InNamespace(), "--port", "9092")} {
		if c.Report.Exactness != "exact" || c.Report.Ports[0].Established < 4 {
			t.Errorf("show of a broker inside = %+v, want it exact", c)
		}
	}
	unseen := append(box.OnlyMounted(), harness.BinaryPath(t), "broker", "--set", "node.id=1", "--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "kernel.accounting=require")
	if r := harness.Run(t, "", unseen[0], unseen[1:]...); r.Code != 2 || !strings.Contains(r.Stderr, "this process is outside it") {
		t.Errorf("a broker outside the mounted part = %+v, want exit status 2 and why", r)
	}
}
