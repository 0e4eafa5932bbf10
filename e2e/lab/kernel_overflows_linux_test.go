package lab

import (
	"errors"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// listenOverflows is the kernel's count for the test's network namespace.
func listenOverflows(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile("/proc/thread-self/net/netstat")
	harness.Must(t, err)
	lines := strings.Split(string(text), "\n")
	n, err := strconv.Atoi(strings.Fields(lines[1])[slices.Index(strings.Fields(lines[0]), "ListenOverflows")])
	harness.Must(t, err)
	return n
}

// strayReset sends a listener an RST that belongs to no connection, as a client's late one does. The listener counts it as a drop.
func strayReset(t *testing.T, to netip.AddrPort) {
	t.Helper()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	harness.Must(t, err)
	defer unix.Close(fd)
	const fromPort, headerAndRST, loopback = 19999, 0x5004, 0x7f00 + 1
	sum := 2*loopback + unix.IPPROTO_TCP + 20 + fromPort + int(to.Port()) + headerAndRST
	sum = sum&0xffff + sum>>16
	var segment []byte
	for _, word := range []uint16{fromPort, to.Port(), 0, 0, 0, 0, headerAndRST, 0, ^uint16(sum), 0} {
		segment = append(segment, byte(word>>8), byte(word))
	}
	harness.Must(t, unix.Sendto(fd, segment, 0, harness.Sockaddr(to)))
}

//nolint:paralleltest // another test's fork could keep a closed socket open
func TestOverflowsEqualThoseOfTheNamespaceAndLeaveOutOtherDrops(t *testing.T) {
	harness.NeedRoot(t)
	ownNetwork(t)
	to := netip.MustParseAddrPort("127.0.0.1:9092")
	harness.Must(t, unix.Listen(harness.BoundSocket(t, to, false).FD, 1))
	watch := startKernelWatch(t, nil, "--port", "9092")
	compare := func(when string) {
		t.Helper()
		want := listenOverflows(t)
		for name, c := range map[string]kernelCount{"show": kernelShow(t, nil, "--port", "9092"), "watch": watch.after(t, time.Now())} {
			if r := c.Report; r.Ports[0].Overflows != want || strings.Contains(r.Why, "overflows are an upper bound") != (want > 0) {
				t.Errorf("%s, kernel %s has %d overflows (%q), want %d", when, name, r.Ports[0].Overflows, r.Why, want)
			}
		}
	}
	for range 3 {
		strayReset(t, to)
	}
	compare("after stray RSTs")
	connectMany(t, 2, to.String())
	for range 4 {
		s := harness.BoundSocket(t, netip.MustParseAddrPort("127.1.0.2:0"), false)
		harness.Must(t, unix.SetNonblock(s.FD, true))
		if err := s.Connect(to); !errors.Is(err, unix.EINPROGRESS) {
			t.Fatalf("connect to a full queue = %v, want EINPROGRESS", err)
		}
		s.Close() // before it sends its SYN again
	}
	kit.Eventually(t, "the queue overflows", func() bool { return listenOverflows(t) >= 4 })
	compare("with a full queue")
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestClientsThatFailToAuthenticateOverflowNoQueue(t *testing.T) {
	kit.Long(t, "clients reconnect for seconds")
	const lab = `name: drops
nodes: {broker1: {kind: broker}}
subnets: {wan: {cidr: 10.1.0.0/24, link: {rtt: 20ms}}}
users: {alice: {}}
clients:
  wrong: {count: 10, listener: SASL_SSL, user: alice, password: wrong, reconnect: java}
steps:
  - connect: wrong
    for: 4s
    assert: {kernel.overflows: 0, attempts: "> 10", connected: 0}
`
	if code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "drops.yaml", lab)); code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}
