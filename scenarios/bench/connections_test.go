package bench

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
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

// startContenders starts the servers to compare, and returns a client for each case. With TLS, it adds a plain Go
// server and a case that resumes sessions with brokerlab. With the default key type, it also adds cases for brokerlab
// with other key exchange groups and with mutual TLS.
func startContenders(b *testing.B, protocol fleet.Protocol, cert certificate) (contenders []contender) {
	b.Helper()
	addCase := func(name string, p *peer) *caller {
		if p.cmd == nil {
			p.launch(b)
		}
		contenders = append(contenders, contender{newCaller(p, protocol), name})
		return contenders[len(contenders)-1].caller
	}
	peers := comparedPeers(b, protocol, cert, concurrentCalls)
	for _, p := range peers {
		addCase(p.name, p)
	}
	if !protocol.TLS() {
		return contenders
	}
	addCase(plainGoName, plainGoPeer(b, cert))
	brokerlab := peers[0]
	resuming := addCase("resumed", brokerlab)
	resuming.tickets.resume = true
	if cert.keyType != tlsparams.DefaultKeyType {
		return contenders
	}
	for _, name := range []string{"secp256r1", "x25519mlkem768", "secp384r1"} {
		client := addCase(name, brokerlab)
		client.config.CurvePreferences = []tls.CurveID{tlsparams.Group(name)}
	}
	clientCert := newCertificate(b, cert.keyType)
	keyPair, err := tls.LoadX509KeyPair(clientCert.store, clientCert.store)
	if err != nil {
		b.Fatal(err)
	}
	truststore := brokerlab.writeFile(b, "client.pem", clientCert.ca)
	mutualTLSPeer := brokerlabPeer(b, protocol, cert, "ssl.client.auth=required", "ssl.truststore.type=PEM",
		"ssl.truststore.location="+truststore)
	mutualTLSClient := addCase("mutual", mutualTLSPeer)
	mutualTLSClient.config.Certificates = []tls.Certificate{keyPair}
	return contenders
}

// runBatch opens and closes n connections, and returns the server's CPU time and the elapsed time. After the last
// connection it waits up to 5 s for the server to become idle. So the CPU time includes deferred work, such as garbage
// collection or JIT compilation, and that work does not slow down the next server's batch.
func (c contender) runBatch(b *testing.B, n int) (cpu, elapsed time.Duration) {
	b.Helper()
	const (
		pollInterval = 30 * time.Millisecond
		idleCPU      = 2 * time.Millisecond // a server that uses less per pollInterval is idle
		maxWait      = 5 * time.Second
	)
	cpuBefore := c.peer.cpu(b)
	begun := time.Now()
	c.repeat(b, n, func(int) error { return c.openAndClose() })
	elapsed = time.Since(begun)
	lastCPU := cpuBefore
	batchEnd := time.Now()
	for c.peer.cpu(b)-lastCPU >= idleCPU && time.Since(batchEnd) < maxWait {
		lastCPU = c.peer.cpu(b)
		<-time.After(pollInterval)
	}
	return c.peer.cpu(b) - cpuBefore, elapsed
}
