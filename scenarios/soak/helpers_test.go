//go:build soak

package soak

import (
	"bufio"
	"bytes"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// envCount returns the positive number in an environment variable, or defaultValue if it is not set.
func envCount(t *testing.T, name string, defaultValue int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return defaultValue
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s=%s: want a number above 0", name, text)
	}
	return n
}

// progress prints progress lines and a final summary to standard error, so that they are visible while the test runs.
type progress struct {
	name        string
	total       int
	started     time.Time
	lastPrinted time.Time
}

func newProgress(name string, total int) *progress {
	return &progress{name: name, total: total, started: time.Now(), lastPrinted: time.Now()}
}

// update prints that n of p.total items are done, followed by detail. It prints at most every three seconds, unless all
// are done.
func (p *progress) update(n int, detail string) {
	if time.Since(p.lastPrinted) < 3*time.Second && n < p.total {
		return
	}
	p.lastPrinted = time.Now()
	_, _ = fmt.Fprintf(os.Stderr, "%s: %d of %d (%d %%), %s%s\n", p.name, n, p.total, 100*n/p.total, time.Since(p.started).Round(time.Second), detail)
}

// summary prints the final line, with the total time and a formatted message.
func (p *progress) summary(format string, args ...any) {
	_, _ = fmt.Fprintf(os.Stderr, "%s: done in %s: %s\n", p.name, time.Since(p.started).Round(time.Second), fmt.Sprintf(format, args...))
}

// brokerlabBinary returns the path of the binary that `make soak` has built.
func brokerlabBinary(t *testing.T) string {
	t.Helper()
	path, err := filepath.Abs(os.Getenv("BROKERLAB_BINARY"))
	if err != nil || os.Getenv("BROKERLAB_BINARY") == "" {
		t.Fatal("BROKERLAB_BINARY must name brokerlab's binary; make soak sets it")
	}
	return path
}

// brokerProcess is a running `brokerlab broker` and its output.
type brokerProcess struct {
	cmd *exec.Cmd
	log *lockedBuffer
}

type lockedBuffer struct {
	mu sync.Mutex // guards b
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// startBroker runs `brokerlab broker` with a properties file, and kills it when the test ends.
func startBroker(t *testing.T, config string) *brokerProcess {
	t.Helper()
	ctx := context.WithoutCancel(t.Context())
	cmd := exec.CommandContext(ctx, brokerlabBinary(t), "broker", "--properties", config, "--log-level", "WARN")
	p := &brokerProcess{cmd: cmd, log: &lockedBuffer{}}
	p.cmd.Stdout, p.cmd.Stderr = p.log, p.log
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			text := p.log.String()
			t.Logf("the broker said:\n%s", text[max(0, len(text)-4000):])
		}
	})
	return p
}

// kill sends SIGKILL and waits for the process to exit.
func (p *brokerProcess) kill() {
	_ = p.cmd.Process.Kill() // it may have exited already
	_ = p.cmd.Wait()
}

// countDescriptors returns the number of the broker's open file descriptors.
func (p *brokerProcess) countDescriptors(t *testing.T) int {
	t.Helper()
	names, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	return len(names)
}

// residentBytes returns the broker's resident memory.
func (p *brokerProcess) residentBytes(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.cmd.Process.Pid))
	if err != nil {
		t.Fatal(err)
	}
	const residentField = 1
	pages, err := strconv.Atoi(strings.Fields(string(text))[residentField])
	if err != nil {
		t.Fatal(err)
	}
	return pages * os.Getpagesize()
}

// newClient returns a client that supports brokerlab's admin requests and retries after 20 ms. It is closed when the
// test ends.
func newClient(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{
		admin.Versions(), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
	}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// awaitBroker waits until the broker of c responds.
func awaitBroker(t *testing.T, c *kgo.Client) {
	t.Helper()
	testenv.Eventually(t, "the broker answers", func() bool {
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		return c.Ping(ctx) == nil
	})
}

// readMetric scrapes the broker's metrics and returns the value of a series. For a name without labels it returns the
// sum of all series with that name. It returns 0 if none matches.
func readMetric(t *testing.T, address, name string) float64 {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/metrics", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DisableKeepAlives: true}
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	sum := 0.0
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		line := lines.Text()
		if series, value, ok := strings.Cut(line, " "); ok && (series == name || strings.HasPrefix(series, name+"{")) {
			v, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
			if err != nil {
				t.Fatalf("metric %s = %q", name, value)
			}
			sum += v
		}
	}
	return sum
}

// sleep waits for d, or until ctx ends. Tests use it to pick the moment of a kill, not to wait for a condition.
func sleep(ctx context.Context, d time.Duration) {
	wait, stop := context.WithTimeout(ctx, d)
	defer stop()
	<-wait.Done()
}

// writeSelfSignedKeyStore writes a PEM key store with a self-signed certificate, and returns its path.
func writeSelfSignedKeyStore(t *testing.T) string {
	t.Helper()
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "broker"}}
	return testenv.WriteKeyStore(t, testenv.Certificate(t, template, nil))
}
