// Package testkafka runs Apache Kafka for a test. [New] prepares a node, [Node.Start] starts or restarts it, and it is
// killed when the test ends. Tests never share a node, and the package never downloads a release.
package testkafka

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv/testbinary"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

// Host is the address of the default listeners. Outgoing connections use 127.0.0.1 as their source address, so none of
// them can take a port on Host before Kafka binds it.
const Host = "127.0.0.2"

// Need returns the home of a Kafka version. It skips tb if that version or Java is not installed. When either
// changes, `go test` runs the package again.
func Need(tb testing.TB, version string) kafkahome.Home {
	tb.Helper()
	home, err := kafkahome.Find(version)
	if err = errors.Join(err, kafkahome.CheckJava()); err != nil {
		tb.Skip("missing dependency:", err)
	}
	testbinary.Watch(filepath.Join(home.Folder, "libs"))
	if java, lookErr := exec.LookPath(kafkahome.Program("java", os.Getenv)); lookErr == nil {
		testbinary.Watch(java)
	}
	return home
}

// Node is a Kafka process with its data directory. Only the test's goroutine may use it.
type Node struct {
	// The next Start uses these fields, so a test may change them.
	Home                 kafkahome.Home
	Addr, ControllerAddr string   // of the default listeners PLAINTEXT and CONTROLLER
	DebugLoggers         []string // as for kafkahome.WriteDebugLogging
	SysProcAttr          *syscall.SysProcAttr

	// Each Start replaces these files.
	PropertiesFile, LogFile string
	// Process and Exited belong to the last Start. Exited is closed when the process has ended.
	Process *os.Process
	Exited  <-chan struct{}

	tb  testing.TB
	dir string
}

// New returns a node that has not started yet. It skips tb if that Kafka version or Java is not installed.
func New(tb testing.TB, version string) *Node {
	tb.Helper()
	n := &Node{Home: Need(tb, version), tb: tb, dir: tb.TempDir()}
	addresses := FreeAddresses(tb, Host, 2)
	n.Addr, n.ControllerAddr = addresses[0], addresses[1]
	n.PropertiesFile, n.LogFile = filepath.Join(n.dir, "server.properties"), filepath.Join(n.dir, "server.log")
	tb.Cleanup(func() {
		n.kill()
		if tb.Failed() {
			const tailBytes = 4000
			log := n.Log()
			tb.Logf("the end of Kafka's log:\n%s", log[max(0, len(log)-tailBytes):])
		}
	})
	return n
}

// Start kills the node if it is running, and starts it on the same data. It does not wait until Kafka is ready. By
// default the node has the ID 1, and is a broker and the only controller. The properties add to that or replace it.
func (n *Node) Start(properties ...string) {
	n.tb.Helper()
	n.kill()
	data := filepath.Join(n.dir, "data")
	text := strings.Join(append([]string{
		"node.id=1", "process.roles=broker,controller", "log.dirs=" + data,
		"listeners=PLAINTEXT://" + n.Addr + ",CONTROLLER://" + n.ControllerAddr,
		"controller.listener.names=CONTROLLER", "controller.quorum.voters=1@" + n.ControllerAddr,
	}, properties...), "\n")
	n.must(os.WriteFile(n.PropertiesFile, []byte(text+"\n"), 0o600))
	n.must(kafkahome.WriteDebugLogging(n.dir, n.DebugLoggers))
	if _, err := os.Stat(data); err != nil {
		const clusterID, defaultRelease = "MkU3OEVBNTcwNTJENDM2Qg", ""
		n.must(n.Home.Format(n.tb.Context(), n.PropertiesFile, clusterID, defaultRelease))
	}
	log, err := os.Create(n.LogFile)
	n.must(err)
	options := []string{"-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", n.Home.LoggingOption(n.dir)}
	args := n.Home.JavaWith(options, kafkahome.Server, n.PropertiesFile)
	ctx := context.WithoutCancel(n.tb.Context())          // Kafka outlives the cleanups of its clients
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // runs an installed Kafka release
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, n.SysProcAttr
	n.must(errors.Join(cmd.Start(), log.Close()))
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed, or fails on purpose
		close(exited)
	}()
	n.Process, n.Exited = cmd.Process, exited
}

// Stop shuts a started node down cleanly. If that takes more than 30 seconds, Stop kills it.
func (n *Node) Stop() {
	_ = n.Process.Signal(syscall.SIGTERM) // it may have exited already
	select {
	case <-n.Exited:
	case <-time.After(30 * time.Second):
		n.kill()
	}
}

// Log returns the output of the last Start so far.
func (n *Node) Log() string {
	text, _ := os.ReadFile(n.LogFile) // there is none before the first Start
	return string(text)
}

func (n *Node) kill() {
	if n.Process != nil {
		_ = n.Process.Kill() // it may have exited already
		<-n.Exited
	}
}

func (n *Node) must(err error) {
	n.tb.Helper()
	if err != nil {
		n.tb.Fatalf("start Kafka: %v", err)
	}
}

// FreeAddresses returns count different host:port addresses that nothing listens on.
func FreeAddresses(tb testing.TB, host string, count int) (addresses []string) {
	tb.Helper()
	for range count {
		l, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			tb.Fatal(err)
		}
		defer l.Close() //nolint:errcheck,gocritic // all stay open until the function returns, so that the ports differ
		addresses = append(addresses, l.Addr().String())
	}
	return addresses
}
