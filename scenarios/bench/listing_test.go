package bench

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const listedRows = 15_000

// A listing lists all connections once, and returns the elapsed time and the client's CPU time.
type listing func(b *testing.B) (took, cpu time.Duration)

// BenchmarkListing lists 15,000 idle plaintext connections of a broker process from a client process. "list" and "wide"
// time the calls of broker/admin, from the first request to the sorted rows. "table" and "json" time the whole command
// `connections list`. CPU times are means per listing.
func BenchmarkListing(b *testing.B) {
	testenv.NeedDescriptors(b, listedRows+1000)
	binary, broker := testenv.Binary(b), startBroker(b, "PLAINTEXT")
	plan := fleet.Plan{Parallel: 48, Groups: []fleet.Group{{
		Name: "listed", Count: listedRows, Target: broker.addr, Protocol: fleet.Plaintext,
		From: &fleet.SourceSpec{Prefix: netip.MustParsePrefix("127.1.0.0/24")},
	}}}
	workers, err := fleet.OpenWorkers(context.WithoutCancel(b.Context()), []fleet.Plan{plan}, func(ctx context.Context) *exec.Cmd {
		return exec.CommandContext(ctx, binary, "fleet-worker")
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = workers.Close() })
	newListing := startLister(b, broker)
	for _, request := range []string{"list", "wide"} {
		newListing(request)(b) // an untimed first call, which connects and warms up
		b.Run(request, func(b *testing.B) { timeListings(b, broker, fullOrShort(51, 3), newListing(request)) })
	}
	for _, format := range []string{"table", "json"} {
		b.Run(format, func(b *testing.B) { timeListings(b, broker, fullOrShort(7, 1), listCommand(binary, broker, format)) })
	}
}

// startLister builds and starts the client program in testdata/lister. It returns a function that takes a request,
// "list" or "wide", and returns a [listing] that sends this request to the program and measures it.
func startLister(b *testing.B, broker *server) func(request string) listing {
	b.Helper()
	path := filepath.Join(b.TempDir(), "lister")
	build := exec.Command("go", "build", "-buildvcs=false", "-o", path, "./testdata/lister")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if stdout, err := build.CombinedOutput(); err != nil {
		b.Fatalf("build the lister: %v\n%s", err, stdout)
	}
	cmd := exec.CommandContext(b.Context(), path, broker.addr.String())
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	stdoutPipe, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = cmd.Wait() })
	lister := &server{cmd: cmd} // only for measuring the program's CPU time
	stdout := bufio.NewReader(stdoutPipe)
	return func(request string) listing {
		return func(b *testing.B) (took, cpu time.Duration) {
			b.Helper()
			before := lister.cpu(b)
			var rows int
			fmt.Fprintln(stdin, request)
			if _, err := fmt.Fscanln(stdout, &rows, &took); err != nil || rows < listedRows {
				b.Fatalf("%s = %d rows, %v, want at least %d", request, rows, err, listedRows)
			}
			return took, lister.cpu(b) - before
		}
	}
}

// listCommand returns a [listing] that runs `brokerlab connections list`, and measures it from exec to exit.
func listCommand(binary string, broker *server, format string) listing {
	return func(b *testing.B) (took, cpu time.Duration) {
		b.Helper()
		cmd := exec.CommandContext(b.Context(), binary, "connections", "list", "--bootstrap-server", broker.addr.String(), "--format", format)
		cmd.Stderr = os.Stderr
		start := time.Now()
		out, err := cmd.Output()
		took = time.Since(start)
		if rows := bytes.Count(out, []byte("User:ANONYMOUS")); err != nil || rows < listedRows {
			b.Fatalf("%v = %d rows, %v, want at least %d", cmd, rows, err, listedRows)
		}
		return took, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
}

// timeListings calls list as many times as rounds says. It reports the median, lowest and highest duration, and the
// mean CPU time of the broker and the client.
func timeListings(b *testing.B, broker *server, rounds int, list listing) {
	b.Helper()
	for b.Loop() {
		took := make([]time.Duration, rounds)
		before := broker.cpu(b)
		var clientCPU time.Duration
		for i := range took {
			elapsed, cpu := list(b)
			took[i] = elapsed
			clientCPU += cpu
		}
		slices.Sort(took)
		b.ReportMetric(millis(took[rounds/2]), "median-ms")
		b.ReportMetric(millis(took[0]), "min-ms")
		b.ReportMetric(millis(took[rounds-1]), "max-ms")
		b.ReportMetric(millis(broker.cpu(b)-before)/float64(rounds), "broker-cpu-ms")
		b.ReportMetric(millis(clientCPU)/float64(rounds), "client-cpu-ms")
	}
}
