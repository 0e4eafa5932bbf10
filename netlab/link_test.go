package netlab

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const echoNode = `nodes: {web: {kind: exec, SERVE "80"], ports: [80]}}` + "\n"

// echoConn connects to the node web and reads its greeting.
func echoConn(t *testing.T, s *Subnet, source string) net.Conn {
	t.Helper()
	c, err := s.Dialer(netip.MustParseAddr(source))(testContext(t), "tcp", "web:80")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if got := readGreeting(t, c); got.String() != source {
		t.Fatalf("source seen = %s, want %s", got, source)
	}
	return c
}

// echo sends a byte and waits at most timeout for it to return.
func echo(c net.Conn, timeout time.Duration) (time.Duration, error) {
	start, b := time.Now(), []byte{1}
	if err := c.SetDeadline(start.Add(timeout)); err != nil {
		return 0, err
	}
	if _, err := c.Write(b); err != nil {
		return 0, err
	}
	_, err := c.Read(b)
	return time.Since(start), err
}

// wantRTT checks that no round trip is shorter than rtt, and waits for one that is not much longer.
func wantRTT(t *testing.T, c net.Conn, rtt time.Duration) {
	t.Helper()
	testenv.Eventually(t, "a round trip of "+rtt.String(), func() bool {
		took, err := echo(c, time.Minute)
		if err != nil || took < rtt {
			t.Fatalf("round trip = %v, %v, want at least %v", took, err, rtt)
		}
		return took < rtt+20*time.Millisecond
	})
}

// setLink applies a change and returns the link's status.
func setLink(t *testing.T, s *Subnet, f topology.FileLink) LinkStatus {
	t.Helper()
	change, err := f.Change()
	if err != nil {
		t.Fatal(err)
	}
	st, err := s.SetLink(testContext(t), change)
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// sendUDP sends n datagrams from a subnet to a closed port of the node web.
func sendUDP(t *testing.T, s *Subnet, n int) {
	t.Helper()
	ns, err := s.Netns()
	if err != nil {
		t.Fatal(err)
	}
	to := toSockaddr(netip.AddrPortFrom(webNode(t, s.lab).Addr(false), 9))
	err = ns.Do(func() error {
		fd, sendErr := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		for i := 0; i < n && sendErr == nil; i++ {
			sendErr = unix.Sendto(fd, []byte{1}, 0, to)
		}
		return errors.Join(sendErr, unix.Close(fd))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// waitForPackets waits until a link has accounted for this many packets from its subnet, and returns the counters.
func waitForPackets(t *testing.T, s *Subnet, packets uint64) (c LinkCounters) {
	t.Helper()
	testenv.Eventually(t, "the link to account for all packets", func() bool {
		c = setLink(t, s, topology.FileLink{}).Out // an empty change only returns the status
		return c.Delivered+c.Lost+c.Idle+c.NoCPU+c.QueueFull == packets
	})
	return c
}

func ownerPID(t *testing.T, lab *Lab) int {
	t.Helper()
	st, err := lab.Inspect(testContext(t))
	if err != nil || st.OwnerPID == 0 {
		t.Fatalf("Inspect = %+v, %v, want an owner", st, err)
	}
	return st.OwnerPID
}

func TestALinkDelaysItsSubnetAndCanBeChanged(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets:
  wan: {cidr: [10.1.0.0/24, "fd00:1::/64"], link: {rtt: 80ms}}
  nat: {cidr: 203.0.113.7/32, link: {rtt: 40ms}}
  dc: {cidr: 10.2.0.0/24}
`, Options{})
	wan := mustSubnet(t, lab, "wan")
	v4, v6 := echoConn(t, wan, "10.1.0.255"), echoConn(t, wan, "fd00:1::dead:beef")
	wantRTT(t, v4, 80*time.Millisecond)
	wantRTT(t, v6, 80*time.Millisecond)
	wantRTT(t, echoConn(t, mustSubnet(t, lab, "nat"), "203.0.113.7"), 40*time.Millisecond)
	wantRTT(t, echoConn(t, mustSubnet(t, lab, "dc"), "10.2.0.1"), 0)
	setLink(t, wan, topology.FileLink{RTT: "150ms"})
	wantRTT(t, v6, 150*time.Millisecond)
	setLink(t, wan, topology.FileLink{RTT: "0"})
	wantRTT(t, v4, 0)

	if _, err := wan.SetLink(testContext(t), topology.LinkChange{Jitter: new(time.Second)}); err == nil || !strings.Contains(err.Error(), "invalid jitter 1s") {
		t.Errorf("SetLink with jitter above rtt = %v, want invalid jitter", err)
	}
	if _, err := mustSubnet(t, lab, "dc").LinkStatus(testContext(t)); err == nil || !strings.Contains(err.Error(), "link: {}") {
		t.Errorf("LinkStatus of a subnet without a link = %v, want how to get one", err)
	}
	st, err := lab.Inspect(testContext(t))
	if err != nil || len(st.Links) != 2 || st.Links[0].RTT != 40*time.Millisecond || st.Links[1].Link != (topology.Link{}) {
		t.Errorf("Inspect = %+v, %v, want the links of nat and wan as they are now", st, err)
	}
}

func TestDataSurvivesJitterAndLoss(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {wan: {cidr: 10.1.0.0/24, link: {rtt: 4ms, jitter: 4ms, loss: 2%}}}`, Options{})
	wan := mustSubnet(t, lab, "wan")
	c := echoConn(t, wan, "10.1.0.1")
	want, got := make([]byte, 1<<20), make([]byte, 1<<20)
	_, _ = rand.Read(want)
	var writing sync.WaitGroup
	writing.Go(func() { _, _ = c.Write(want) })
	_, err := io.ReadFull(c, got)
	writing.Wait()
	if err != nil || !bytes.Equal(got, want) {
		t.Fatalf("read = %v, want the data that was sent", err)
	}
	if st := setLink(t, wan, topology.FileLink{}); st.Out.Lost == 0 || st.In.Lost == 0 || st.Overloaded() != 0 {
		t.Errorf("link = %+v, want loss in both directions and no overload", st)
	}
}

func TestTheSameSeedLosesTheSamePackets(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {wan: {cidr: [10.1.0.0/24, "fd00:1::/64"], link: {loss: 30%}}}`, Options{})
	wan := mustSubnet(t, lab, "wan")
	var lost []uint64
	var before uint64
	for i, seed := range []int64{1, 7, 1} {
		if i > 0 { // a lab starts with 1
			if err := lab.SeedLinks(testContext(t), seed); err != nil {
				t.Fatal(err)
			}
		}
		sendUDP(t, wan, 5000)
		now := waitForPackets(t, wan, uint64(i+1)*5000).Lost
		lost, before = append(lost, now-before), now
	}
	if lost[0] != lost[2] || lost[0] == lost[1] || lost[0] < 1350 || lost[0] > 1650 {
		t.Errorf("lost of 5,000 with seeds 1, 7, 1 = %v, want about 1,500, the same for the same seed only", lost)
	}
}

func TestAnIdleConnectionIsDroppedSilentlyAndANewOneWorks(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {wan: {cidr: [10.1.0.0/24, "fd00:1::/64"], link: {}}}`, Options{})
	wan := mustSubnet(t, lab, "wan")
	old := []net.Conn{echoConn(t, wan, "10.1.0.1"), echoConn(t, wan, "fd00:1::1")}
	setLink(t, wan, topology.FileLink{IdleTimeout: "200ms"})
	for _, c := range old { // silence, during which no FIN or RST may arrive
		_ = c.SetDeadline(time.Now().Add(time.Second))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("read from an idle connection = %v, want a timeout", err)
		}
	}
	for _, timeout := range []topology.Text{"200ms", "1h"} {
		setLink(t, wan, topology.FileLink{IdleTimeout: timeout})
		for _, c := range old {
			if _, err := echo(c, 300*time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("idle-timeout %s: echo on a dropped connection = %v, want a timeout", timeout, err)
			}
		}
	}
	wantRTT(t, echoConn(t, wan, "10.1.0.1"), 0)
	wantRTT(t, echoConn(t, wan, "fd00:1::1"), 0)
	if st := setLink(t, wan, topology.FileLink{}); st.Out.Idle < 2 || st.Out.Lost != 0 {
		t.Errorf("link = %+v, want idle drops and no loss", st)
	}
}

func TestASubnetWithALinkCanBeCutAndHealed(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {wan: {cidr: [10.1.0.0/24, "fd00:1::/64"], link: {rtt: 10ms}}}`, Options{})
	wan := mustSubnet(t, lab, "wan")
	if err := lab.Cut(testContext(t), "wan", "web"); err != nil {
		t.Fatal(err)
	}
	if canReach(t, wan, webNode(t, lab).Addr(false)) || canReach(t, wan, webNode(t, lab).Addr(true)) {
		t.Error("dial across a cut = nil, want an error")
	}
	if err := lab.Heal(testContext(t), "wan", "web"); err != nil {
		t.Fatal(err)
	}
	wantRTT(t, echoConn(t, wan, "10.1.0.1"), 10*time.Millisecond)
	wantRTT(t, echoConn(t, wan, "fd00:1::1"), 10*time.Millisecond)
}

func TestPacketsDroppedForLackOfCPUAreNotCountedAsLoss(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {wan: {cidr: 10.1.0.0/24, link: {}}}`, Options{})
	wan, owner := mustSubnet(t, lab, "wan"), ownerPID(t, lab)
	if err := unix.Kill(owner, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	sendUDP(t, wan, 40_000)
	if err := unix.Kill(owner, unix.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if c := waitForPackets(t, wan, 40_000); c.NoCPU == 0 || c.Delivered < 20_000 || c.Lost != 0 {
		t.Errorf("counters = %+v, want at least 20,000 delivered and the rest dropped for lack of CPU", c)
	}
}

func TestALabWithALinkIsRebuiltAfterItsOwnerWasKilled(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {wan: {cidr: 10.1.0.0/24, link: {rtt: 10ms}}}`, Options{})
	echoConn(t, mustSubnet(t, lab, "wan"), "10.1.0.1")
	if err := unix.Kill(ownerPID(t, lab), unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the owner to end", func() bool { return !lab.dir.hasOwner() })
	again, err := Up(testContext(t), lab.state.Asked, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	wantRTT(t, echoConn(t, mustSubnet(t, again, "wan"), "10.1.0.1"), 10*time.Millisecond)
}

func TestNodesDoNotInheritThePriorityOfLinks(t *testing.T) {
	t.Parallel()
	lab := startLab(t, echoNode+`subnets: {wan: {cidr: 10.1.0.0/24, link: {}}}`, Options{})
	node, err := webNode(t, lab).Status(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	want, errSelf := unix.Getpriority(unix.PRIO_PROCESS, 0)
	got, errNode := unix.Getpriority(unix.PRIO_PROCESS, node.PID)
	if err := errors.Join(errSelf, errNode); err != nil || got != want {
		t.Errorf("priority of the node = %d, %v, want %d as that of lab up", got, err, want)
	}
}

// BenchmarkLinkRTT measures round trips over an 80 ms link while 2,000 clients connect at once. It fails if the median of their TCP
// handshakes is more than 10% off, or if the link dropped a packet. It also reports one echo per client, which includes the time
// that client and server wait for a CPU.
func BenchmarkLinkRTT(b *testing.B) {
	const clients, rtt = 2000, 80 * time.Millisecond
	testenv.NeedDescriptors(b, 3*clients)
	lab := startLab(b, echoNode+`subnets: {wan: {cidr: 10.1.0.0/16, link: {rtt: 80ms}}}`, Options{})
	wan := lab.Subnets()[0]
	var connects, echoes []time.Duration
	for b.Loop() {
		connect, echoed := connectAll(b, wan, clients)
		connects, echoes = append(connects, connect...), append(echoes, echoed...)
	}
	for name, all := range map[string][]time.Duration{"connect": connects, "echo": echoes} {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2].Seconds()*1000, name+"-p50-ms")
		b.ReportMetric(all[len(all)*99/100].Seconds()*1000, name+"-p99-ms")
	}
	if median := connects[len(connects)/2]; (median - rtt).Abs() > rtt/10 {
		b.Errorf("median round trip of a handshake = %v, want within 10%% of %v", median, rtt)
	}
	if st, err := wan.LinkStatus(b.Context()); err != nil || st.Overloaded() != 0 {
		b.Errorf("LinkStatus = %+v, %v, want no packet dropped", st, err)
	}
}

// connectAll connects n clients at once. It returns the round-trip time of each handshake as the client's kernel measured it, which
// leaves out the client's own wait for a CPU, and the wall time of one echo each.
func connectAll(b *testing.B, s *Subnet, n int) (connects, echoes []time.Duration) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	connects, echoes = make([]time.Duration, n), make([]time.Duration, n)
	conns, errs := make([]net.Conn, n), make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			if conns[i], errs[i] = s.Dialer(s.Addr(i))(ctx, "tcp", "web:80"); errs[i] == nil {
				connects[i], echoes[i], errs[i] = roundTrips(conns[i])
			}
		})
	}
	all.Wait()
	for _, c := range conns {
		if c != nil {
			_ = c.Close()
		}
	}
	if err := errors.Join(errs...); err != nil {
		b.Fatal(err)
	}
	return connects, echoes
}

func roundTrips(c net.Conn) (connect, echoed time.Duration, err error) {
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		return 0, 0, err
	}
	var info *unix.TCPInfo
	var infoErr error
	err = raw.Control(func(fd uintptr) { info, infoErr = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	err = errors.Join(err, infoErr)
	if err != nil {
		return 0, 0, err
	}
	if _, err = c.Read(make([]byte, 100)); err != nil { // the greeting
		return 0, 0, err
	}
	echoed, err = echo(c, time.Minute)
	return time.Duration(info.Rtt) * time.Microsecond, echoed, err
}
