package bench

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/observe/jvm"
	"github.com/brokerlab/brokerlab/internal/testenv"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	// held is how many idle connections brokerlab's memory is measured with, and warmUp how many it has before.
	held, warmUp = 10000, 1000
	// othersShare divides both counts for nginx and Kafka, so that one process can hold the clients of all three.
	othersShare = 5
	// maxIdleTLSBytes is the most that an idle TLS connection may cost brokerlab.
	maxIdleTLSBytes = 5500
)

// BenchmarkIdleMemory measures the growth of anonymous resident memory per idle connection, each after a small request and one of
// 16 KB. Each round has new processes, because all three servers reuse memory that was freed.
func BenchmarkIdleMemory(b *testing.B) {
	testenv.NeedFiles(b, 2*(held+warmUp)/othersShare+held+warmUp+500)
	eachListener(b, func(b *testing.B, protocol fleet.Protocol, cert certificate) {
		b.Helper()
		rounds := sized(3, 1)
		for round := range rounds {
			doing("%s: round %d of %d", b.Name(), round+1, rounds)
			idleRound(b, protocol, comparedPeers(b, protocol, cert, (held+warmUp)/othersShare))
		}
	})
}

func idleRound(b *testing.B, protocol fleet.Protocol, peers []*peer) {
	b.Helper()
	open := make([][]net.Conn, len(peers))
	servers := make([]*server, len(peers))
	for i, p := range peers {
		p.run(b)
		servers[i] = p.server
	}
	share := func(p *peer, n int) int {
		if p.name != brokerlabName {
			n /= othersShare
		}
		return sized(n, n/20)
	}
	add := func(n int) (resident []int64, heap int64) {
		for i, p := range peers {
			open[i] = append(open[i], holdIdle(b, newCaller(p, protocol), share(p, n))...)
			if p.name == kafkaName {
				heap = liveHeap(b, p)
			}
		}
		return settledTogether(b, servers...), heap
	}
	before, heapBefore := add(warmUp)
	after, heapAfter := add(held)
	for i, p := range peers {
		requireOpen(b, p, open[i])
		p.end()
		for _, conn := range open[i] {
			_ = conn.Close()
		}
		n := float64(share(p, held))
		each := float64(after[i]-before[i]) / n
		report(b, p.name, each, "B/conn")
		if p.name == kafkaName {
			report(b, p.name, float64(heapAfter-heapBefore)/n, "heap-B/conn")
		}
		if p.name == brokerlabName && protocol.TLS() && !testing.Short() && each > maxIdleTLSBytes {
			b.Errorf("an idle TLS connection costs brokerlab %.0f bytes, want at most %d", each, maxIdleTLSBytes)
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
		return c.request(conns[i], true)
	})
	return conns
}

// requireOpen fails if the server has closed one of the connections, whose memory would then be missing.
func requireOpen(b *testing.B, p *peer, conns []net.Conn) {
	b.Helper()
	c := newCaller(p, fleet.Plaintext) // makes no handshake
	c.repeat(b, len(conns), func(i int) error {
		return errors.Join(conns[i].SetDeadline(time.Now().Add(callTimeout)), c.request(conns[i], false))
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
