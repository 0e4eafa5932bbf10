package bench

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/testenv"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	listedRows = 15_000
	// baselineEnv names the source tree of an older release to compare with.
	baselineEnv = "BROKERLAB_BASELINE_SOURCE"
)

// Listing 15,000 idle plaintext connections of a broker process from a client process. list and wide time the calls of broker/admin,
// from the first request to the sorted rows; table and json time the whole command connections list. With BROKERLAB_BASELINE_SOURCE,
// that tree's broker and client take turns with this one's, and ratio is that of the medians. CPU times are means per listing.
func BenchmarkListing(b *testing.B) {
	calls, commands := 51, 7
	if testing.Short() {
		calls, commands = 3, 1
	}
	testenv.NeedFiles(b, listedRows+1000)
	binary := brokerBinary(b)
	sides := []*listingSide{startListingSide(b, "", ".", binary, binary)}
	if tree := os.Getenv(baselineEnv); tree != "" {
		old := buildInTree(b, tree, "./cmd/brokerlab")
		sides = append(sides, startListingSide(b, "baseline-", tree, old, binary))
	}
	requireSameRows(b, sides)
	for _, what := range []string{"list", "wide"} {
		b.Run(what, func(b *testing.B) {
			compareListings(b, sides, calls, func(s *listingSide) time.Duration { return s.call(b, what) })
		})
	}
	for _, format := range []string{"table", "json"} {
		b.Run(format, func(b *testing.B) {
			compareListings(b, sides, commands, func(s *listingSide) time.Duration { return s.command(b, format) })
		})
	}
}

// listingSide is the broker, the command and testdata/lister of one source tree.
type listingSide struct {
	prefix         string // of its metrics
	binary         string
	broker, lister *server
	in             io.Writer
	out            *bufio.Reader
	commandCPU     time.Duration // of all commands so far
}

// startListingSide starts a side whose connections are held by a worker of workerBinary: one process may not have descriptors for two.
func startListingSide(b *testing.B, prefix, tree, binary, workerBinary string) *listingSide {
	b.Helper()
	s := &listingSide{prefix: prefix, binary: binary}
	s.startLister(b, tree)
	b.Setenv("BROKERLAB_BINARY", binary)
	s.broker = startBroker(b, "PLAINTEXT")
	plan := fleet.Plan{Parallel: 48, Groups: []fleet.Group{{
		Name: "listed", Count: listedRows, Target: s.broker.addr, Protocol: fleet.Plaintext,
		From: &fleet.SourceSpec{Prefix: netip.MustParsePrefix("127.1.0.0/24")},
	}}}
	workers, err := fleet.OpenWorkers(context.WithoutCancel(b.Context()), []fleet.Plan{plan}, func(ctx context.Context) *exec.Cmd {
		return exec.CommandContext(ctx, workerBinary, "fleet-worker")
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = workers.Close() })
	return s
}

func (s *listingSide) startLister(b *testing.B, tree string) {
	b.Helper()
	source, err := filepath.Abs("testdata/lister/main.go")
	if err != nil {
		b.Fatal(err)
	}
	cmd := exec.CommandContext(b.Context(), buildInTree(b, tree, source))
	cmd.Stderr = os.Stderr
	if s.in, err = cmd.StdinPipe(); err != nil {
		b.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = cmd.Wait() })
	s.lister, s.out = &server{cmd: cmd}, bufio.NewReader(out)
}

// buildInTree builds a program with the packages of a source tree.
func buildInTree(b *testing.B, tree, program string) string {
	b.Helper()
	path := filepath.Join(b.TempDir(), "program")
	build := exec.Command("go", "build", "-C", tree, "-buildvcs=false", "-o", path, program)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		b.Fatalf("build %s in %s: %v\n%s", program, tree, err, out)
	}
	return path
}

// ask sends the lister one request about a broker. All connections must be listed.
func (s *listingSide) ask(b *testing.B, broker *server, what string) (result string) {
	b.Helper()
	fmt.Fprintln(s.in, broker.addr, what)
	var rows int
	if _, err := fmt.Fscanln(s.out, &rows, &result); err != nil || rows < listedRows {
		b.Fatalf("%s%s = %d rows, %v, want at least %d", s.prefix, what, rows, err, listedRows)
	}
	return result
}

// requireSameRows checks that each side's client reads the same rows, in the same order, from each side's broker.
func requireSameRows(b *testing.B, sides []*listingSide) {
	b.Helper()
	for _, of := range sides {
		want := of.ask(b, of.broker, "digest")
		for _, by := range sides {
			if got := by.ask(b, of.broker, "digest"); got != want {
				b.Fatalf("the %sclient reads other rows from the %sbroker than its own client", by.prefix, of.prefix)
			}
		}
	}
}

// call is the time of one call of broker/admin.
func (s *listingSide) call(b *testing.B, what string) time.Duration {
	b.Helper()
	nanos, err := strconv.ParseInt(s.ask(b, s.broker, what), 10, 64)
	if err != nil {
		b.Fatal(err)
	}
	return time.Duration(nanos)
}

// command is the time of connections list, from exec to exit.
func (s *listingSide) command(b *testing.B, format string) time.Duration {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), s.binary, "connections", "list", "--bootstrap-server", s.broker.addr.String(), "--format", format)
	cmd.Stderr = os.Stderr
	start := time.Now()
	out, err := cmd.Output()
	took := time.Since(start)
	if rows := bytes.Count(out, []byte("User:ANONYMOUS")); err != nil || rows < listedRows {
		b.Fatalf("%v = %d rows, %v, want at least %d", cmd, rows, err, listedRows)
	}
	s.commandCPU += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return took
}

// compareListings lets the sides list in turns, and reports their times.
func compareListings(b *testing.B, sides []*listingSide, rounds int, list func(*listingSide) time.Duration) {
	b.Helper()
	for b.Loop() {
		took := make([][]time.Duration, len(sides))
		broker, client := make([]time.Duration, len(sides)), make([]time.Duration, len(sides))
		for i, s := range sides {
			broker[i], client[i] = s.broker.cpu(b), s.lister.cpu(b)+s.commandCPU
		}
		for range rounds {
			for i, s := range sides {
				took[i] = append(took[i], list(s))
			}
		}
		for i, s := range sides {
			report := func(unit string, d time.Duration) {
				b.ReportMetric(float64(d)/float64(time.Millisecond), s.prefix+unit)
			}
			slices.Sort(took[i])
			report("median-ms", took[i][rounds/2])
			report("min-ms", took[i][0])
			report("max-ms", took[i][rounds-1])
			report("broker-cpu-ms", (s.broker.cpu(b)-broker[i])/time.Duration(rounds))
			report("client-cpu-ms", (s.lister.cpu(b)+s.commandCPU-client[i])/time.Duration(rounds))
		}
		if len(sides) > 1 {
			b.ReportMetric(float64(took[0][rounds/2])/float64(took[1][rounds/2]), "ratio")
		}
	}
}
