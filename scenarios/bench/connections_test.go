package bench

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/tlsparams"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// eachListener runs a sub-benchmark for TLS with each key type, and one for plaintext.
func eachListener(b *testing.B, run func(*testing.B, fleet.Protocol, certificate)) {
	b.Helper()
	for _, keyType := range []string{tlsparams.DefaultKeyType, "rsa-2048"} {
		b.Run(keyType, func(b *testing.B) { run(b, fleet.SSL, newCertificate(b, keyType)) })
	}
	b.Run("plaintext", func(b *testing.B) { run(b, fleet.Plaintext, newCertificate(b, tlsparams.DefaultKeyType)) })
}

// contender is a caller with the name under which its results are reported.
type contender struct {
	*caller

	name string
}

// BenchmarkConnections measures the server's CPU time for a whole connection (accept, handshake, one small request, close) and the
// connections per second. The servers take turns in batches, so that a change in the machine's speed affects all of them.
func BenchmarkConnections(b *testing.B) {
	eachListener(b, func(b *testing.B, protocol fleet.Protocol, cert certificate) {
		b.Helper()
		all := startContenders(b, protocol, cert)
		for _, c := range all {
			printProgress("%s: warming up %s", b.Name(), c.name)
			c.repeat(b, 1, func(int) error { return c.openAndClose() }) // gets a ticket to resume with
			warm := fullOrShort(300, 20)
			if c.name == kafkaName {
				warm = fullOrShort(4000, 20) // for the JIT compiler
			}
			c.runBatch(b, warm)
		}
		rounds := fullOrShort(7, 1)
		for round := range rounds {
			printProgress("%s: round %d of %d", b.Name(), round+1, rounds)
			cpu := map[string]float64{}
			for i := range all {
				c := all[(i+round)%len(all)]
				n := fullOrShort(1000, 50)
				if c.name == kafkaName {
					n /= 2
				}
				spent, took := c.runBatch(b, n)
				cpu[c.name] = micros(spent, n)
				report(b, c.name, cpu[c.name], "cpu-us")
				report(b, c.name, float64(n)/took.Seconds(), "conn/s")
			}
			if nginx, ok := cpu[nginxName]; ok {
				report(b, brokerlabName, cpu[brokerlabName]/nginx, "x-nginx")
			}
		}
	})
}

// startContenders starts the servers to compare. With TLS they include a plain Go server, and brokerlab with other TLS
// parameters.
func startContenders(b *testing.B, protocol fleet.Protocol, cert certificate) (all []contender) {
	b.Helper()
	add := func(name string, p *peer) *caller {
		if p.cmd == nil {
			p.launch(b)
		}
		all = append(all, contender{newCaller(p, protocol), name})
		return all[len(all)-1].caller
	}
	peers := comparedPeers(b, protocol, cert, concurrentCalls)
	for _, p := range peers {
		add(p.name, p)
	}
	if !protocol.TLS() {
		return all
	}
	add(plainGoName, plainGoPeer(b, cert))
	add("resumed", peers[0]).tickets.resume = true
	if cert.keyType != tlsparams.DefaultKeyType {
		return all
	}
	for _, name := range []string{"secp256r1", "x25519mlkem768", "secp384r1"} {
		add(name, peers[0]).config.CurvePreferences = []tls.CurveID{tlsparams.Group(name)}
	}
	client := newCertificate(b, cert.keyType)
	pair, err := tls.LoadX509KeyPair(client.store, client.store)
	if err != nil {
		b.Fatal(err)
	}
	mutual := brokerlabPeer(b, protocol, cert, "ssl.client.auth=required", "ssl.truststore.type=PEM",
		"ssl.truststore.location="+peers[0].writeFile(b, "client.pem", client.ca))
	add("mutual", mutual).config.Certificates = []tls.Certificate{pair}
	return all
}

// runBatch makes n connections, and returns the server's CPU time and the elapsed time. It then waits for the server to
// become idle, so the CPU time includes later work such as garbage collection or JIT compilation, which would otherwise
// slow down the next server's batch.
func (c contender) runBatch(b *testing.B, n int) (cpu, elapsed time.Duration) {
	b.Helper()
	const window, quiet, maxWait = 30 * time.Millisecond, 2 * time.Millisecond, 5 * time.Second
	before, begun := c.peer.cpu(b), time.Now()
	c.repeat(b, n, func(int) error { return c.openAndClose() })
	elapsed = time.Since(begun)
	for last, ended := before, time.Now(); c.peer.cpu(b)-last >= quiet && time.Since(ended) < maxWait; <-time.After(window) {
		last = c.peer.cpu(b)
	}
	return c.peer.cpu(b) - before, elapsed
}
