package bench

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/observe/jvm"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	// The benchmark opens warmUpConnections to brokerlab, and then measures the memory that idleConnections more add.
	idleConnections, warmUpConnections = 10000, 1000
	// For nginx and Kafka, both connection counts are divided by othersDivisor, so that one process has enough file
	// descriptors for the clients of all three servers.
	othersDivisor = 5
	// maxIdleTLSBytes is the memory that brokerlab may use per idle TLS connection. The benchmark fails above it.
	maxIdleTLSBytes = 5500
)

// BenchmarkIdleMemory measures the growth of anonymous resident memory per idle connection. Each connection has sent a
// small request and a request of 16 KB. Each repetition starts new processes, because all three servers reuse memory
// that was freed.
func BenchmarkIdleMemory(b *testing.B) {
	const (
		toBrokerlab     = idleConnections + warmUpConnections
		toKafkaAndNginx = 2 * toBrokerlab / othersDivisor
		spare           = 500
	)
	testenv.NeedDescriptors(b, toBrokerlab+toKafkaAndNginx+spare)
	eachListener(b, func(b *testing.B, protocol fleet.Protocol, cert certificate) {
		b.Helper()
		rounds := fullOrShort(3, 1)
		for round := range rounds {
			printProgress("%s: round %d of %d", b.Name(), round+1, rounds)
			peers := comparedPeers(b, protocol, cert, toBrokerlab/othersDivisor)
			idleRound(b, protocol, peers)
		}
	})
}

// idleRound measures idle memory once. It starts the peers, opens idle connections to them, and reports each peer's
// memory per connection, and Kafka's live heap too. Without -short, it fails if brokerlab uses more than
// maxIdleTLSBytes per TLS connection.
func idleRound(b *testing.B, protocol fleet.Protocol, peers []*peer) {
	b.Helper()
	conns := make([][]net.Conn, len(peers))
	servers := make([]*server, len(peers))
	for i, p := range peers {
		p.launch(b)
		servers[i] = p.server
	}
	countFor := func(p *peer, n int) int {
		if p.name != brokerlabName {
			n /= othersDivisor
		}
		return fullOrShort(n, n/20)
	}
	addConnections := func(n int) (resident []int64, heap int64) {
		for i, p := range peers {
			opened := holdIdle(b, newCaller(p, protocol), countFor(p, n))
			conns[i] = append(conns[i], opened...)
			if p.name == kafkaName {
				heap = liveHeap(b, p)
			}
		}
		return stableMemory(b, servers...), heap
	}
	before, heapBefore := addConnections(warmUpConnections)
	after, heapAfter := addConnections(idleConnections)
	for i, p := range peers {
		requireOpen(b, p, conns[i])
		p.stop()
		for _, conn := range conns[i] {
			_ = conn.Close()
		}
		n := float64(countFor(p, idleConnections))
		bytesPerConn := float64(after[i]-before[i]) / n
		report(b, p.name, bytesPerConn, "B/conn")
		if p.name == kafkaName {
			report(b, p.name, float64(heapAfter-heapBefore)/n, "heap-B/conn")
		}
		hasBudget := p.name == brokerlabName && protocol.TLS() && !testing.Short()
		if hasBudget && bytesPerConn > maxIdleTLSBytes {
			b.Errorf("an idle TLS connection costs brokerlab %.0f bytes, want at most %d", bytesPerConn, maxIdleTLSBytes)
		}
	}
}

// holdIdle opens n connections and sends a large request on each.
func holdIdle(b *testing.B, c *caller, n int) []net.Conn {
	b.Helper()
	conns := make([]net.Conn, n)
	b.Cleanup(func() {
		for _, conn := range conns {
			if conn != nil {
				_ = conn.Close()
			}
		}
	})
	c.repeat(b, n, func(i int) (err error) {
		if conns[i], err = c.open(); err != nil {
			return err
		}
		const large = true
		return c.request(conns[i], large)
	})
	return conns
}

// requireOpen sends a request on each connection, and fails the benchmark if the server has closed one. A closed
// connection would make the memory per connection look too low.
func requireOpen(b *testing.B, p *peer, conns []net.Conn) {
	b.Helper()
	c := newCaller(p, fleet.Plaintext) // the connections are open already, so no TLS config is needed
	c.repeat(b, len(conns), func(i int) error {
		const large = false
		deadlineErr := conns[i].SetDeadline(time.Now().Add(callTimeout))
		return errors.Join(deadlineErr, c.request(conns[i], large))
	})
}

// liveHeap runs a full collection in Kafka and returns the bytes that remain in its heap.
func liveHeap(b *testing.B, p *peer) int64 {
	b.Helper()
	live, err := jvm.LiveHeap(b.Context(), p.cmd.Process.Pid)
	if err != nil {
		b.Fatal(err)
	}
	return live
}
