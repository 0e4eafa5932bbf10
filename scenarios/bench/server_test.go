package bench

import (
	"bytes"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// server is a process that is being measured, and the address that clients connect to.
type server struct {
	cmd  *exec.Cmd
	addr netip.AddrPort
	dir  string
	ca   string // the server's self-signed certificate in PEM, which clients trust
	// workers holds the PIDs of child processes, whose CPU time and memory count as the server's.
	workers []int
}

// startBroker starts `brokerlab broker` with one listener of this protocol on a free port of 127.0.0.1. extraProperties
// are added to its server.properties.
func startBroker(b *testing.B, protocol string, extraProperties ...string) *server {
	b.Helper()
	s := &server{dir: b.TempDir()}
	store := s.makeCertificate(b)
	s.addr = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(testenv.FreePort(b)))
	properties := strings.Join(append([]string{
		"node.id=1",
		fmt.Sprintf("listeners=%s://%s", protocol, s.addr),
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + store,
		"log.dirs=" + s.dir + "/data",
		"kernel.accounting=off",
	}, extraProperties...), "\n")
	config := filepath.Join(s.dir, "server.properties")
	if err := os.WriteFile(config, []byte(properties), 0o600); err != nil {
		b.Fatal(err)
	}
	s.start(b, brokerCommand(b, config))
	return s
}

// brokerCommand returns the command that runs a broker with a properties file.
func brokerCommand(b *testing.B, config string) *exec.Cmd {
	b.Helper()
	return exec.Command(testenv.Binary(b), "broker", "--properties", config)
}

// startTimeout is long, because it only ends a benchmark that has already failed.
const startTimeout = 10 * time.Minute

// start runs cmd and waits until it accepts connections. The process is killed when the benchmark ends.
func (s *server) start(b *testing.B, cmd *exec.Cmd) {
	b.Helper()
	log := &bytes.Buffer{}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		b.Fatalf("start %s: %v", cmd.Path, err)
	}
	s.cmd = cmd
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if b.Failed() {
			b.Logf("%s said:\n%s", cmd.Path, tail(log.String(), 4000))
		}
	})
	ctx, cancel := context.WithTimeout(b.Context(), startTimeout)
	defer cancel()
	if err := waitAccepting(ctx, s.addr); err != nil {
		b.Fatalf("%s: %v", cmd.Path, err)
	}
}

// waitAccepting polls addr until it accepts a connection.
func waitAccepting(ctx context.Context, addr netip.AddrPort) error {
	return dialUntilConnected(ctx, addr, net.Conn.Close)
}

// waitResponding polls addr until it accepts a connection, and then waits for the response to an ApiVersions request.
func waitResponding(ctx context.Context, addr netip.AddrPort) error {
	return dialUntilConnected(ctx, addr, func(c net.Conn) error {
		apiVersionsV0 := []byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}
		_, err := c.Write(apiVersionsV0)
		if err == nil {
			_, err = io.ReadFull(c, make([]byte, 8)) // size and correlation ID
		}
		return errors.Join(err, c.Close())
	})
}

// dialUntilConnected dials addr every millisecond until it succeeds or ctx ends. On success it returns the result of
// calling onConnect with the connection.
func dialUntilConnected(ctx context.Context, addr netip.AddrPort, onConnect func(net.Conn) error) error {
	var d net.Dialer
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		c, err := d.DialContext(ctx, "tcp", addr.String())
		if err == nil {
			return onConnect(c)
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-tick.C:
		}
	}
}

// anonymousMemory returns the server's anonymous resident memory in bytes. That includes the heap and the stacks, where
// connections use memory, but not mapped files.
func (s *server) anonymousMemory(b *testing.B) int64 {
	b.Helper()
	return s.statusBytes(b, "RssAnon:")
}

func (s *server) pids() []int { return append([]int{s.cmd.Process.Pid}, s.workers...) }

// statusBytes returns a size field of /proc/PID/status in bytes, summed over the server's processes.
func (s *server) statusBytes(b *testing.B, field string) (sum int64) {
	b.Helper()
	for _, pid := range s.pids() {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			b.Fatal(err)
		}
		_, afterField, _ := strings.Cut(string(text), field)
		var kb int64
		if _, err := fmt.Sscan(afterField, &kb); err != nil {
			b.Fatalf("read %s of process %d: %v", field, pid, err)
		}
		sum += kb << 10
	}
	return sum
}

// cpu returns the CPU time of all threads of the server's processes, to the nanosecond.
func (s *server) cpu(b *testing.B) (sum time.Duration) {
	b.Helper()
	const cpuClockSched = 2 // CPUCLOCK_SCHED of linux/posix-timers.h
	for _, pid := range s.pids() {
		clockID := int32(^pid<<3 | cpuClockSched) // how Linux encodes the CPU clock of a process
		var t unix.Timespec
		if err := unix.ClockGettime(clockID, &t); err != nil {
			b.Fatal(err)
		}
		sum += time.Duration(t.Nano())
	}
	return sum
}

// awaitStableMemory waits until the server's memory has stopped falling. See [stableMemory].
func (s *server) awaitStableMemory(b *testing.B) {
	b.Helper()
	stableMemory(b, s)
}

// stableMemory waits until no server's anonymous memory has fallen by more than 64 KiB for three seconds, and returns
// each server's anonymous memory. The wait is needed because a server releases pages only some time after a burst.
func stableMemory(b *testing.B, servers ...*server) []int64 {
	b.Helper()
	const noise, stableFor = 64 << 10, 3 * time.Second
	highest, current := make([]int64, len(servers)), make([]int64, len(servers))
	lastDrop := time.Now()
	for time.Since(lastDrop) < stableFor {
		for i, s := range servers {
			current[i] = s.anonymousMemory(b)
			if current[i] < highest[i]-noise {
				highest[i] = current[i] // the next drop is measured from here
				lastDrop = time.Now()
			}
			highest[i] = max(highest[i], current[i])
		}
		<-time.After(100 * time.Millisecond)
	}
	return current
}

// certificate is a self-signed certificate for 127.0.0.1.
type certificate struct {
	keyType string
	store   string // the path of a PEM file with the key and the certificate
	ca      string // the certificate in PEM
}

// newCertificate creates a self-signed certificate for 127.0.0.1, and writes it with its key to a PEM key store.
func newCertificate(b *testing.B, keyType string) certificate {
	b.Helper()
	key, err := tlsparams.GenerateKey(keyType)
	if err != nil {
		b.Fatal(err)
	}
	c, err := testenv.IssueCertificate(&x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "bench"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}, nil, key)
	if err != nil {
		b.Fatal(err)
	}
	return certificate{keyType: keyType, store: testenv.WriteKeyStore(b, c), ca: testenv.CertificatePEM(c.Leaf)}
}

// makeCertificate gives the server a new ECDSA certificate and returns the path of its key store.
func (s *server) makeCertificate(b *testing.B) (store string) {
	b.Helper()
	c := newCertificate(b, tlsparams.DefaultKeyType)
	s.ca = c.ca
	return c.store
}

func tail(s string, n int) string { return s[max(0, len(s)-n):] }
