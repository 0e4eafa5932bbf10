package bench

import (
	"encoding/json"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// BenchmarkStartup measures the time from exec to the first response, with a new data directory, and the resident memory without
// clients. brokerlab has its default kernel accounting, which it uses if it runs as root.
func BenchmarkStartup(b *testing.B) {
	cert := newCertificate(b, tlsparams.DefaultKeyType)
	for range fullOrShort(3, 1) {
		both := []*peer{brokerlabPeer(b, fleet.Plaintext, cert, "kernel.accounting=auto"), kafkaPeer(b, fleet.Plaintext, cert)}
		for _, p := range both {
			report(b, p.name, millis(p.launch(b)), "ms")
		}
		stableMemory(b, both[0].server, both[1].server)
		for _, p := range both {
			report(b, p.name, float64(p.statusBytes(b, "VmRSS:"))/1e6, "MB")
			report(b, p.name, float64(p.anonymousMemory(b))/1e6, "anonymous-MB")
			p.stop()
		}
	}
}

// BenchmarkFreedSlot closes connections of a full listener one by one, while other clients wait. Each sample is the time from a close
// to the next client's first response.
func BenchmarkFreedSlot(b *testing.B) {
	const slots = 200
	limit := "listener.name.bench.max.connections=" + strconv.Itoa(slots)
	for _, protocol := range []fleet.Protocol{fleet.Plaintext, fleet.SSL} {
		b.Run(string(protocol), func(b *testing.B) {
			cert := newCertificate(b, tlsparams.DefaultKeyType)
			for _, p := range []*peer{brokerlabPeer(b, protocol, cert, limit), kafkaPeer(b, protocol, cert, limit)} {
				p.launch(b)
				measureFreedSlots(b, p, fleet.Group{Name: "inside", Count: slots, Target: p.addr, Protocol: protocol, Source: loopbackSources()})
				p.stop()
			}
		})
	}
}

func loopbackSources() fleet.Source { return fleet.Loopback(netip.MustParsePrefix("127.1.0.0/24")) }

// measureFreedSlots fills a listener's connection limit with the clients of group, and connects further clients, which
// have to wait. It then closes one admitted client at a time, and reports how long the broker takes to serve a waiting
// one.
func measureFreedSlots(b *testing.B, p *peer, group fleet.Group) {
	b.Helper()
	const warmUpSlots = 20
	waitingCount := warmUpSlots + fullOrShort(100, 3)
	admitted := openAll(b, group)
	group.Name, group.Count = "waiting", waitingCount
	waitingClients, err := fleet.New(5 * time.Minute)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = waitingClients.Close() })
	added := make(chan error, 1)
	go func() {
		added <- waitingClients.Add(b.Context(), fleet.Plan{Groups: []fleet.Group{group}, Parallel: waitingCount})
	}()
	testenv.Eventually(b, "all clients wait", func() bool { return waitingClients.Stats().Connected == waitingCount })
	for n := range waitingCount {
		if waitingClients.UpCount() != n {
			b.Fatalf("%s admitted %d waiting clients for %d freed slots", p.name, waitingClients.UpCount(), n)
		}
		took := timeFreedSlot(b, admitted, waitingClients, n)
		if n >= warmUpSlots {
			report(b, p.name, millis(took), "ms")
		}
	}
	if err := <-added; err != nil {
		b.Fatal(err)
	}
}

// openAll connects all clients of a group, and fails the benchmark if any client fails. The clients are closed when the
// benchmark ends.
func openAll(b *testing.B, group fleet.Group) *fleet.Fleet {
	b.Helper()
	f, err := fleet.Open(b.Context(), fleet.Plan{Groups: []fleet.Group{group}, Parallel: 32, Timeout: 5 * time.Minute})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = f.Close() })
	if err := f.FirstError(); err != nil {
		b.Fatal(err)
	}
	return f
}

// timeFreedSlot closes the admitted client with ID n, and returns the time until a waiting client got its first
// response. Exactly n of waitingClients must have been admitted before.
func timeFreedSlot(b *testing.B, admitted, waitingClients *fleet.Fleet, n int) time.Duration {
	b.Helper()
	wasUp := map[int]bool{}
	up := waitingClients.Up()
	for i := range up {
		wasUp[up[i].ID] = true
	}
	closedAt := time.Now()
	if _, err := admitted.CloseWhere(func(r fleet.Record) bool { return r.ID == n }, fleet.FIN); err != nil {
		b.Fatal(err)
	}
	testenv.Eventually(b, "one is let in", func() bool { return waitingClients.UpCount() > n })
	up = waitingClients.Up()
	for i := range up {
		if r := &up[i]; !wasUp[r.ID] {
			firstResponseAt := r.Started.Add(r.First)
			return firstResponseAt.Sub(closedAt)
		}
	}
	b.Fatal("nobody is in")
	return 0
}

// BenchmarkKafkaAuthorizer times Kafka's StandardAuthorizer, without a broker, on the ACLs and requests that BenchmarkAuthorize in
// broker/acl calls "ranges".
func BenchmarkKafkaAuthorizer(b *testing.B) {
	home := testkafka.Need(b, kafkahome.Default)
	args := []string{
		"-Xms1g", "-Xmx4g", "-XX:+UseParallelGC", "-Dlog4j2.configurationFile=" + writeQuietLogConfig(b, b.TempDir()),
		"-cp", filepath.Join(home.Folder, "libs", "*"), filepath.Join("..", "..", "e2e", "java", "Authorize.java"), "--time", "ranges", "1",
	}
	sizes := fullOrShort(slices.Repeat([]string{"100", "10000", "1000000"}, 3), []string{"100"})
	java := exec.CommandContext(b.Context(), kafkahome.Program("java", os.Getenv), append(args, sizes...)...)
	java.Stderr = os.Stderr
	out, err := java.Output()
	if err != nil {
		b.Errorf("Authorize.java: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		var r struct {
			ACLs int     `json:"acls"`
			NS   float64 `json:"ns_per_decision"`
		}
		if json.Unmarshal([]byte(line), &r) == nil && r.ACLs > 0 {
			report(b, strconv.Itoa(r.ACLs), r.NS, "ns/op")
		}
	}
}
