package connbench

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// fragileEnv makes the test binary the [fragile] broker that its value describes.
const fragileEnv = "BROKERLAB_CONNBENCH_FRAGILE"

// fragile is a broker that, like Apache Kafka, keeps no descriptors in reserve and exits when it has none left.
type fragile struct {
	Limit    uint64 // of descriptors
	Extra    int    // files that it opens for each connection
	LoadAt   int    // the connection at which it opens Load more files
	Load     int
	ExitAt   int    // the connection at which it closes all others, and exits a moment later
	KeyStore string // "": plaintext
}

func (f fragile) run() error {
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: f.Limit, Max: f.Limit}); err != nil {
		return err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	if f.KeyStore != "" {
		pair, loadErr := tls.LoadX509KeyPair(f.KeyStore, f.KeyStore)
		if loadErr != nil {
			return loadErr
		}
		l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12})
	}
	_, _ = fmt.Fprintln(os.Stdout, l.Addr())
	var all []net.Conn
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		all = append(all, c)
		switch len(all) {
		case f.LoadAt:
			_, err = openFiles(f.Load)
		case f.ExitAt:
			shutDown(all)
			return nil
		}
		files, extraErr := openFiles(f.Extra)
		if err != nil || extraErr != nil {
			return unix.EMFILE
		}
		go respond(c, files)
	}
}

func shutDown(all []net.Conn) {
	const rest = 700 * time.Millisecond // of a broker's shutdown
	for _, c := range all {
		_ = c.Close()
	}
	<-time.After(rest)
}

func openFiles(n int) (fds []int, _ error) {
	for range n {
		fd, err := unix.Dup(0)
		if err != nil {
			return nil, err
		}
		fds = append(fds, fd)
	}
	return fds, nil
}

// respond sends an empty response to each request, and in the end closes c and its files.
func respond(c net.Conn, files []int) {
	defer func() {
		_ = c.Close()
		for _, fd := range files {
			_ = unix.Close(fd)
		}
	}()
	for {
		var size uint32
		if binary.Read(c, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(c, request); err != nil {
			return
		}
		resp := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(request)))
		resp.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		frame := request[:8] // room for the size, and the correlation ID
		if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
			frame = append(frame, 0)
		}
		frame = resp.AppendTo(frame)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		_, _ = c.Write(frame) // the next read fails too
	}
}

// start starts the broker. Its exit status is not collected before the test ends.
func (f fragile) start(t *testing.T) Target {
	t.Helper()
	config, err := json.Marshal(f)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), fragileEnv+"="+string(config))
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	name := strings.TrimSpace(line)
	return Target{Name: name, Addr: netip.MustParseAddrPort(name), PID: cmd.Process.Pid}
}

// options starts the broker, and returns options for a ramp of 50 and 1,000 connections.
func (f fragile) options(t *testing.T) *Options {
	t.Helper()
	return &Options{
		Targets: []Target{f.start(t)}, Protocol: fleet.Plaintext, Steps: []int{50, 1000}, Parallel: 48, Timeout: 20 * time.Second, Worker: worker,
	}
}

// sizeOptions starts the broker with TLS, and returns options that measure so many connections.
func (f fragile) sizeOptions(t *testing.T, connections int) *SizeOptions {
	t.Helper()
	var cert *x509.Certificate
	f.KeyStore, cert = store(t)
	o := f.options(t)
	o.Protocol = fleet.SSL
	o.Settle = time.Millisecond
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	target := &o.Targets[0]
	var err error
	target.Pin, err = Verify(t.Context(), (&net.Dialer{}).DialContext, target.Name, target.Addr, &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	return &SizeOptions{Options: *o, Memory: 1 << 30, Connections: connections}
}
