package command

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// openPTY opens a pseudo-terminal. Output that is written to tty can be read from screen.
func openPTY(t *testing.T) (screen, tty *os.File) {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no pseudo-terminals here: %v", err)
	}
	t.Cleanup(func() { _ = screen.Close() })
	if err = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tty.Close() })
	return screen, tty
}

func TestALoadAsksAboutEachRisk(t *testing.T) {
	t.Parallel()
	servers := startOtherVendor(t).Addr() + "," + startOtherVendor(t).Addr() // neither process is a known broker
	line := strings.Fields("brokerlab fleet run --topic fleet --wait 1s --bootstrap-server " + servers + " --brokers " + servers)
	screen, tty := openPTY(t)
	var shown lineBuffer
	go func() { _, _ = io.Copy(&shown, screen) }()
	Run(t.Context(), line, cli.Env{Stdin: strings.NewReader("y\nn\n"), Stdout: io.Discard, Stderr: tty})
	testenv.Eventually(t, "two questions", func() bool { return strings.Count(strings.Join(shown.lines(), ""), "[y/N]") == 2 })
}

// watchOnScreen runs a watch command in a terminal of 100x30 until a screen has all of want, presses q, and returns that screen's lines.
// Every screen must fit.
func watchOnScreen(t *testing.T, args string, want ...string) []string {
	t.Helper()
	const width, height = 100, 30
	screen, tty := openPTY(t)
	fd := int(tty.Fd())
	before, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil || unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: height, Col: width}) != nil {
		t.Fatal("set up the terminal:", err)
	}
	var drawn lineBuffer
	go func() { _, _ = io.Copy(&drawn, screen) }()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		Run(t.Context(), strings.Fields("brokerlab "+args+" --interval 20ms"), cli.Env{Stdin: tty, Stdout: tty, Stderr: io.Discard})
	}()
	var last string
	defer func() { t.Logf("%s:\n%s", args, last) }()
	testenv.Eventually(t, fmt.Sprintf("a screen with %q", want), func() bool {
		screens := strings.Split(strings.ReplaceAll(strings.Join(drawn.lines(), "\n"), "\r", ""), cli.Refresh)
		if len(screens) < 3 {
			return false
		}
		last = screens[len(screens)-2]
		return !slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(strings.Join(strings.Fields(last), " "), s) })
	})
	if _, err = screen.WriteString("xq"); err != nil {
		t.Fatal(err)
	}
	select {
	case <-ended:
	case <-time.After(testenv.Timeout):
		t.Fatal("q did not end the watch")
	}
	if after, _ := unix.IoctlGetTermios(fd, unix.TCGETS); *after != *before {
		t.Errorf("the terminal's mode = %+v, want %+v again", after, before)
	}
	lines := strings.Split(strings.TrimSuffix(last, "\n"), "\n")
	if len(lines) >= height || !strings.HasPrefix(lines[len(lines)-1], "q quits") {
		t.Errorf("%d lines, want fewer than %d that end with the key", len(lines), height)
	}
	for _, line := range lines {
		if strings.ContainsAny(line, "\x1b\u009b") || utf8.RuneCountInString(line) > width {
			t.Errorf("line = %q", line)
		}
	}
	return lines
}

func TestWatchScreensEscapeClientText(t *testing.T) {
	t.Parallel()
	evil := "User:\x1b[31m\u009b2J" + strings.Repeat("x", 300)
	l := &fakeConnections{rows: []protocol.ListClientConnectionsResponseConnection{
		connectionRow("a", evil, "10.0.0.1", 1, "x/1", 1), connectionRow("b", "User:bob", "10.0.0.1", 1, "x/1", 1), connectionRow("c", "User:bob", "10.0.0.1", 1, "x/1", 1),
	}}
	c := admintest.Start(t, l.broker(1))
	watchOnScreen(t, "connections watch --group-by principal --bootstrap-server "+c.Addr(0), "3 connections", "limits not known", `User:bob 2 User:\x1b[31m`)
}

func TestWatchScreensShowAFullListenerAndWaitingConnections(t *testing.T) {
	t.Parallel()
	b := admintest.Real(t, []string{
		"listeners=A://127.0.0.1:0,B://127.0.0.1:0,CLIENTS://127.0.0.1:0,INSIDE://127.0.0.1:0", "inter.broker.listener.name=INSIDE",
		"listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,CLIENTS:PLAINTEXT,INSIDE:PLAINTEXT",
		"max.connections=100", "listener.name.clients.max.connections=2", "max.connections.per.ip=90",
	})
	openConnections(t, b.Addr("CLIENTS").String(), 50)
	for _, command := range []string{"limits", "connections"} {
		watchOnScreen(t, command+" watch --bootstrap-server "+b.Addr("INSIDE").String(),
			"TREND 1 CLIENTS 2 2/2 listener 48 ", " FULL ██", "1 A 0 3/100 broker 0 ")
	}
}

func TestWatchScreensOfALargeClusterKeepTheirHeadingAndNameMissingBrokers(t *testing.T) {
	t.Parallel()
	limits, counts := []*admintest.Broker{}, []*admintest.Broker{}
	for node := int32(1); node <= 30; node++ {
		limits = append(limits, brokerWithAPI(node, protocol.DefaultDescribeLimitsKey, func(kmsg.Request) kmsg.Response { return fullListenerResponse(node) }))
		counts = append(counts, exactCounts(10, 10).broker(node))
	}
	for command, brokers := range map[string][]*admintest.Broker{"limits": limits, "kernel": counts} {
		c := admintest.Start(t, append(brokers, &admintest.Broker{NodeID: 31, Down: true})...)
		lines := watchOnScreen(t, command+" watch --bootstrap-server "+c.Addr(0), "1 broker did not respond broker 31", "NODE LISTENER", "more lines")
		if !strings.Contains(strings.Join(lines[:3], " "), "counted") {
			t.Errorf("%s watch begins with %q, want the source of its numbers", command, lines[:3])
		}
	}
}

func TestWatchingLimitsLeavesOutThoseThatAreNotSet(t *testing.T) {
	t.Parallel()
	c := admintest.Start(t, brokerWithAPI(1, protocol.DefaultDescribeLimitsKey, func(kmsg.Request) kmsg.Response { return fullListenerResponse(1) }))
	lines := watchOnScreen(t, "limits watch --bootstrap-server "+c.Addr(0), "127.0.0.5 1.5s", "SSL 2 2/2 listener 10 ≤7 FULL", "INSIDE 11 11/10 listener - -")
	if strings.Contains(strings.Join(lines, "\n"), "max.connection.creation.rate") {
		t.Error("the screen shows a limit that is not set")
	}
}
