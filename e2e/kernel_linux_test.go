package e2e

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

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// needEveryFeature skips t if brokerlab doctor reports a missing feature.
func needEveryFeature(t *testing.T) {
	t.Helper()
	switch r := brokerlab(t, "doctor"); r.code {
	case 0:
	case 3: // a feature is missing
		t.Skip(r.stdout)
	default:
		t.Fatalf("doctor: exit %d\n%s%s", r.code, r.stdout, r.stderr)
	}
}

// brokerAt starts a broker behind a command prefix, waits until it responds at address, and returns its process ID.
func brokerAt(t *testing.T, prefix []string, address string, properties ...string) (pid string) {
	t.Helper()
	line := slices.Concat(prefix, []string{binaryPath(t), "broker", "-o", "node.id=1", "-o", "listeners=PLAINTEXT://" + address})
	for _, p := range properties {
		line = append(line, "-o", p)
	}
	cmd := exec.Command(line[0], line[1:]...)
	background(t, cmd)
	kit.Eventually(t, "the broker responds", func() bool { return brokerlab(t, "kernel", "show", "--bootstrap-server", address).code == 0 })
	return strconv.Itoa(cmd.Process.Pid)
}

func TestListenersOnOnePortAreCountedSeparately(t *testing.T) {
	t.Parallel()
	for mode, off := range map[string]string{"full": "", "sock_diag": "bpf"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			ownNetwork(t)
			needEveryFeature(t)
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
			mustRun(t, "", binaryPath(t), "kernel", "reconcile", "--bootstrap-server", "127.0.0.1:9092")
			kit.Eventually(t, "only the clients are left", func() bool { return kernelShow(t, env, "--port", "9092").Report.Ports[0].Established == 18 })
			if c := kernelShow(t, env, "--pid", other); len(c.Report.Ports) != 1 || c.Report.Ports[0].Established != 10 {
				t.Errorf("show --pid = %+v, want the 10 connections of that process's listener", c)
			}
			if r := brokerlab(t, "kernel", "show", "--port", "9092", "--address", "0.0.0.0"); r.code == 0 || !strings.Contains(r.stderr, "127.0.0.1, 127.0.0.2, ::1") {
				t.Errorf("show of an address that nobody is bound to = %+v, want an error with those that are", r)
			}
		})
	}
}

//nolint:paralleltest // a count's exactness depends on the listeners of all namespaces
func TestABrokerInAContainerIsCountedByItsProcess(t *testing.T) {
	needIdleMachine(t)
	ownNetwork(t)
	needEveryFeature(t)
	pid := brokerAt(t, nil, "127.0.0.1:19192", "kernel.accounting=off")
	connectMany(t, 7, "127.0.0.1:19192")
	kit.Eventually(t, "the count from outside is exact", func() bool {
		c := kernelShow(t, fromOutside(), "--port", "19192", "--pid", pid)
		return c.Report.Exactness == "exact" && c.Report.Ports[0].Established == 7
	})
	reconcile := []string{"-n", binaryPath(t), "kernel", "reconcile", "--bootstrap-server", "127.0.0.1:19192", "--format", "json", "--pid", pid}
	var compared []struct {
		Exactness string
		Listeners []struct{ Matched int }
	}
	must(t, json.Unmarshal([]byte(mustRun(t, "", "unshare", reconcile...)), &compared))
	if len(compared) != 1 || compared[0].Exactness != "exact" || compared[0].Listeners[0].Matched < 7 {
		t.Errorf("reconcile --pid = %+v, want the 7 connections matched", compared)
	}

	// A second namespace stands for the host.
	host := ownNetwork(t)
	for _, state := range []string{"nobody listens", "a proxy listens"} {
		if c := kernelShow(t, nil, "--port", "19192"); c.Report.Exactness == "exact" || !strings.Contains(c.Report.Why, "another network namespace") {
			t.Errorf("show where %s = %+v, want a lower bound that names the other namespace", state, c)
		}
		must(t, unix.Listen(boundSocket(t, netip.MustParseAddrPort("0.0.0.0:19192"), false).fd, 1))
	}
	if c := kernelShow(t, nil, "--port", "19192", "--pid", host); c.Report.Exactness != "exact" {
		t.Errorf("show of the proxy by its namespace = %+v, want it exact", c)
	}
	brokerAt(t, nil, "127.0.0.1:9093")
	if r := brokerlab(t, "kernel", "reconcile", "--bootstrap-server", "127.0.0.1:9093", "--pid", pid); r.code != 2 || !strings.Contains(r.stderr, "none of the brokers") {
		t.Errorf("reconcile with the process of another broker = %+v, want exit status 2", r)
	}
}

//nolint:paralleltest // another test's fork could keep a closed socket open
func TestInACgroupNamespaceOnlyItsOwnListenersAreExact(t *testing.T) {
	ownNetwork(t)
	needEveryFeature(t)
	box := newContainer(t)
	doctor := append(box.inNamespace(), binaryPath(t), "doctor")
	if r := run(t, "", doctor[0], doctor[1:]...); r.code != 3 || !strings.Contains(r.stdout, "only a part of the cgroup hierarchy") ||
		!strings.Contains(r.stdout, "counted here by: polling the socket table") {
		t.Errorf("doctor = %+v, want it to say that it sees a part of the cgroups", r)
	}

	// A connection of an earlier server in another cgroup: its end would never be seen.
	at := netip.MustParseAddrPort("127.0.0.1:9093")
	earlier, client := boundSocket(t, at, false), boundSocket(t, netip.MustParseAddrPort("127.0.0.1:0"), false)
	must(t, unix.Listen(earlier.fd, 1))
	must(t, client.connect(at))
	fd, _, err := unix.Accept4(earlier.fd, unix.SOCK_CLOEXEC)
	must(t, err)
	server := &tcpSocket{fd}
	t.Cleanup(server.close)
	if c := kernelShow(t, box.inNamespace(), "--port", "9093"); c.Report.Mode != "sock_diag" || c.Report.Ports[0].Established != 1 {
		t.Errorf("show of a listener outside = %+v, want 1 from the socket table", c)
	}
	earlier.close()
	brokerAt(t, box.inNamespace(), "127.0.0.1:9093")
	watch := startKernelWatch(t, nil, "--bootstrap-server", "127.0.0.1:9093")
	server.close()
	client.close()
	kit.Eventually(t, "the broker's count loses the earlier connection", func() bool {
		c := watch.after(t, time.Now())
		return c.Report.Exactness == "lower bound" && c.Report.Ports[0].Seeded == 1 &&
			brokerlab(t, "kernel", "reconcile", "--bootstrap-server", "127.0.0.1:9093").code == 0
	})

	brokerAt(t, box.inNamespace(), "127.0.0.1:9092", "kernel.accounting=require")
	connectMany(t, 4, "127.0.0.1:9092")
	for _, c := range []kernelCount{kernelShow(t, nil, "--bootstrap-server", "127.0.0.1:9092"), kernelShow(t, box.inNamespace(), "--port", "9092")} {
		if c.Report.Exactness != "exact" || c.Report.Ports[0].Established < 4 {
			t.Errorf("show of a broker inside = %+v, want it exact", c)
		}
	}
	unseen := append(box.onlyMounted(), binaryPath(t), "broker", "-o", "node.id=1", "-o", "listeners=PLAINTEXT://127.0.0.1:0", "-o", "kernel.accounting=require")
	if r := run(t, "", unseen[0], unseen[1:]...); r.code != 2 || !strings.Contains(r.stderr, "this process is outside it") {
		t.Errorf("a broker outside the mounted part = %+v, want exit status 2 and why", r)
	}
}
