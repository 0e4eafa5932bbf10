package bench

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// connectionsPerTurn is the number of connections that one kind of client opens before the next kind takes over.
const connectionsPerTurn = 1000

// BenchmarkGeneratorCPU measures the load generator's CPU time per connection: connect, TLS 1.3 handshake (ECDSA P-256,
// X25519, certificate verified), ApiVersions and reset. Three kinds of client take turns against one broker process,
// with 1,000 connections each: a fleet-worker process, a population as scenario files use it, and a bare crypto/tls
// client. The last two run in the benchmark's process.
func BenchmarkGeneratorCPU(b *testing.B) {
	rounds := fullOrShort(4, 1)
	for _, name := range []string{"TLS", "mTLS", "mTLS-resumed"} {
		b.Run(name, func(b *testing.B) {
			mutualTLS := name != "TLS"
			group := generatorGroup(b, mutualTLS, connectionsPerTurn)
			group.TLS.Resume = name == "mTLS-resumed"
			// Each of these functions opens and closes all clients once, and returns the CPU time used.
			runWorker := workerTurn(b, group)
			runPopulation := populationTurn(b, group)
			runBare := bareTurn(b, group)
			// Warm up.
			runWorker()
			runPopulation()
			runBare()
			for b.Loop() {
				var workerCPU, populationCPU, bareCPU time.Duration
				for range rounds {
					workerCPU += runWorker()
					populationCPU += runPopulation()
					bareCPU += runBare()
				}
				connections := rounds * connectionsPerTurn
				b.ReportMetric(micros(workerCPU, connections), "worker-cpu-us/conn")
				b.ReportMetric(micros(populationCPU, connections), "scenario-cpu-us/conn")
				b.ReportMetric(micros(bareCPU, connections), "bare-cpu-us/conn")
				b.ReportMetric(float64(workerCPU)/float64(bareCPU), "worker-ratio")
				b.ReportMetric(float64(populationCPU)/float64(bareCPU), "scenario-ratio")
			}
		})
	}
}

// generatorGroup starts a broker, and returns a group of count TLS clients for it. If mutualTLS is set, the broker
// requires a client certificate and the clients present one.
func generatorGroup(b *testing.B, mutualTLS bool, count int) *fleet.Group {
	b.Helper()
	g := &fleet.Group{
		Name: "generator", Count: count, Protocol: fleet.SSL,
		From: &fleet.SourceSpec{Prefix: netip.MustParsePrefix("127.1.0.0/24")},
	}
	properties := []string{"socket.listen.backlog.size=4096"}
	if mutualTLS {
		clientIdentity := &server{dir: b.TempDir()} // never started; it only creates the clients' certificate
		keyStore, err := os.ReadFile(clientIdentity.makeCertificate(b))
		truststorePath := filepath.Join(clientIdentity.dir, "trusted.pem")
		writeErr := os.WriteFile(truststorePath, []byte(clientIdentity.ca), 0o600)
		if err = errors.Join(err, writeErr); err != nil {
			b.Fatal(err)
		}
		g.TLS.Certificate, g.TLS.Key = string(keyStore), string(keyStore)
		properties = append(properties, "ssl.client.auth=required", "ssl.truststore.type=PEM", "ssl.truststore.location="+truststorePath)
	}
	s := startBroker(b, "SSL", properties...)
	g.Target = s.addr
	g.TLS.CA = s.ca
	g.Source = fleet.Loopback(g.From.Prefix)
	return g
}

// startGenerator starts a fleet-worker process without clients.
func startGenerator(b *testing.B) (*fleet.Workers, *server) {
	b.Helper()
	process := &server{cmd: exec.Command(testenv.Binary(b), "fleet-worker")}
	w, err := fleet.StartWorkers(b.Context(), 1, func(context.Context) *exec.Cmd { return process.cmd })
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = w.Close() })
	return w, process
}

func addClients(b *testing.B, w *fleet.Workers, g *fleet.Group) {
	b.Helper()
	if err := w.Add(b.Context(), []fleet.Plan{{Groups: []fleet.Group{*g}}}, nil); err != nil {
		b.Fatal(err)
	}
}

// closeClients closes all clients of the workers with RST. It fails the benchmark unless the number of clients that
// were still up equals the want parameter.
func closeClients(b *testing.B, w *fleet.Workers, want int) {
	b.Helper()
	if n, err := w.CloseAll(fleet.RST); n != want || err != nil {
		failed, _ := w.Failures(1)
		b.Fatalf("CloseAll() = %d, %v, want %d; first failure: %+v", n, err, want, failed)
	}
}

// checkResumed fails unless each client did one handshake, and sessions were resumed only if g asks for it.
func checkResumed(b *testing.B, g *fleet.Group, handshakes []fleet.Handshakes) {
	b.Helper()
	if len(handshakes) != 1 || handshakes[0].Count != g.Count || (handshakes[0].Resumed > 0) != g.TLS.Resume {
		b.Fatalf("handshakes = %+v, want %d of one kind, resumed: %t", handshakes, g.Count, g.TLS.Resume)
	}
}

// workerTurn returns a function that opens and closes all of g's clients once, in a fleet-worker process. That function
// returns the CPU time that the worker used.
func workerTurn(b *testing.B, g *fleet.Group) func() time.Duration {
	b.Helper()
	w, process := startGenerator(b)
	return func() time.Duration {
		before := process.cpu(b)
		addClients(b, w, g)
		closeClients(b, w, g.Count)
		spent := process.cpu(b) - before
		handshakes, err := w.Handshakes()
		if err != nil {
			b.Fatal(err)
		}
		checkResumed(b, g, handshakes)
		return spent
	}
}

func thisProcess() *server { return &server{cmd: &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}} }

// populationTurn returns a function that opens and closes all of g's clients once, with a [fleet.Population] in this
// process. That function returns the CPU time that this process used.
func populationTurn(b *testing.B, g *fleet.Group) func() time.Duration {
	b.Helper()
	f, err := fleet.New(0) // 0 selects the default timeout
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = f.Close() })
	const seed = 1
	population := fleet.NewPopulation(f, seed)
	cohort := fleet.Cohort{Group: *g, Targets: []fleet.Target{{Address: g.Target}}, Reconnect: fleet.Preset("java")}
	// no early timeouts, so that a busy machine causes no retries
	cohort.Reconnect.Setup, cohort.Reconnect.SetupMax = time.Minute, 0
	isFirstTurn := true
	return func() time.Duration {
		before := thisProcess().cpu(b)
		if err := population.Connect(cohort); err != nil {
			b.Fatal(err)
		}
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for deadline := time.Now().Add(time.Minute); f.UpCount() < g.Count; <-tick.C {
			if time.Now().After(deadline) {
				b.Fatalf("%d of %d clients are up: %v", f.UpCount(), g.Count, f.FirstError())
			}
		}
		if err := population.Disconnect(g.Name, fleet.RST); err != nil {
			b.Fatal(err)
		}
		spent := thisProcess().cpu(b) - before
		// Skip the check on the first call, in which all clients may start before any has a session ticket.
		handshakes := f.TakeHandshakes()
		if !isFirstTurn {
			checkResumed(b, g, handshakes)
		}
		isFirstTurn = false
		return spent
	}
}

// bareTurn returns a function that opens and closes all of g's clients once, with plain crypto/tls in this process.
// That function returns the CPU time that this process used.
func bareTurn(b *testing.B, g *fleet.Group) func() time.Duration {
	b.Helper()
	config := bareConfig(b, g)
	apiVersions := kmsg.NewPtrApiVersionsRequest()
	apiVersions.Version = 3
	apiVersions.ClientSoftwareName = fleet.DefaultSoftware
	apiVersions.ClientSoftwareVersion = fleet.DefaultSoftwareVersion
	const correlationID = 1
	request := kmsg.NewRequestFormatter().AppendRequest(nil, apiVersions, correlationID)
	return func() time.Duration {
		before := thisProcess().cpu(b)
		conns := make([]*tls.Conn, g.Count)
		var dials errgroup.Group
		dials.SetLimit(256) // a fleet's default limit on concurrent connection setups
		for i := range conns {
			dials.Go(func() (err error) {
				conns[i], err = bareClient(g.Target, config, request)
				return err
			})
		}
		if err := dials.Wait(); err != nil {
			b.Fatal(err)
		}
		for _, c := range conns {
			raw := c.NetConn().(*net.TCPConn)
			// With a linger time of 0, Close sends RST.
			if err := errors.Join(raw.SetLinger(0), raw.Close()); err != nil {
				b.Fatal(err)
			}
		}
		spent := thisProcess().cpu(b) - before
		if resumed := conns[len(conns)-1].ConnectionState().DidResume; resumed != g.TLS.Resume {
			b.Fatalf("the last bare client resumed: %t, want %t", resumed, g.TLS.Resume)
		}
		return spent
	}
}

// bareConfig returns a crypto/tls config with the same CA, key exchanges, session resumption and client certificate as
// g's clients.
func bareConfig(b *testing.B, g *fleet.Group) *tls.Config {
	b.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: g.Target.Addr().String(), CurvePreferences: g.TLS.KeyExchanges()}
	config.RootCAs.AppendCertsFromPEM([]byte(g.TLS.CA))
	if g.TLS.Resume {
		config.ClientSessionCache = tls.NewLRUClientSessionCache(0)
	}
	if g.TLS.Certificate != "" {
		keyPair, err := tls.X509KeyPair([]byte(g.TLS.Certificate), []byte(g.TLS.Key))
		if err != nil {
			b.Fatal(err)
		}
		config.Certificates = []tls.Certificate{keyPair}
	}
	return config
}

// bareClient connects, sends an encoded request and reads the response, without decoding it.
func bareClient(target netip.AddrPort, config *tls.Config, request []byte) (*tls.Conn, error) {
	dialer := net.Dialer{KeepAlive: -1}
	raw, err := dialer.Dial("tcp", target.String())
	if err != nil {
		return nil, err
	}
	c := tls.Client(raw, config)
	var size [4]byte
	if err = c.SetDeadline(time.Now().Add(time.Minute)); err == nil {
		_, err = c.Write(request)
	}
	if err == nil {
		_, err = io.ReadFull(c, size[:])
	}
	if err == nil {
		_, err = io.ReadFull(c, make([]byte, binary.BigEndian.Uint32(size[:])))
	}
	return c, err
}

// BenchmarkGeneratorMemory measures the growth of the generator's resident memory per idle TLS client, from no clients
// to 10,000. "worker" is a fleet-worker process, and "scenario" is brokerlab run with clients that reconnect as Java's
// do. The benchmark forces no garbage collection, but both commands run one on their own after a burst of connections,
// so the peak is reported too.
func BenchmarkGeneratorMemory(b *testing.B) {
	clients := fullOrShort(idleConnections, 3000)
	testenv.NeedDescriptors(b, idleConnections+500)
	for _, name := range []string{"TLS", "mTLS"} {
		b.Run("worker/"+name, func(b *testing.B) {
			for b.Loop() {
				group := generatorGroup(b, name == "mTLS", clients)
				w, process := startGenerator(b)
				process.awaitStableMemory(b)
				measure := watchGrowth(b, process, clients)
				addClients(b, w, group)
				process.awaitStableMemory(b)
				measure()
				closeClients(b, w, clients)
			}
		})
	}
	// rateField is added to the clients' definition in the scenario file.
	for _, arrival := range []struct{ name, rateField string }{{"paced", ", rate: 1000"}, {"at-once", ""}} {
		b.Run("scenario/mTLS-"+arrival.name, func(b *testing.B) {
			testenv.NeedRoot(b)
			for b.Loop() {
				measureScenario(b, clients, arrival.rateField)
			}
		})
	}
}

// watchGrowth records the process's current memory. It returns a function that reports two benchmark metrics: how much
// the anonymous memory and the peak resident memory have grown since then, per client.
func watchGrowth(b *testing.B, process *server, clients int) func() {
	b.Helper()
	anonymousBefore, residentBefore := process.anonymousMemory(b), process.statusBytes(b, "VmRSS:")
	return func() {
		anonymousGrowth := process.anonymousMemory(b) - anonymousBefore
		b.ReportMetric(float64(anonymousGrowth)/float64(clients), "B/client")
		peakGrowth := process.statusBytes(b, "VmHWM:") - residentBefore
		b.ReportMetric(float64(peakGrowth)/float64(clients), "peak-B/client")
	}
}

const generatorScenario = `name: generator
nodes:
  broker1: {kind: broker, config: {socket.listen.backlog.size: 4096, listener.name.ssl.ssl.client.auth: required}}
subnets:
  dc: {cidr: 10.1.0.0/22}
clients:
  idle: {count: %[1]d, from: dc, listener: SSL, user: alice, reconnect: java, setup-timeout: 5m%[2]s}
steps:
  - {name: without-clients, for: 2s}
  - {for: 500ms}
  - {connect: [idle], until: {connected: %[1]d}, timeout: 5m}
  - {name: with-clients, for: 4s, assert: {connected: %[1]d}}
  - {for: 500ms}
`

// measureScenario runs generatorScenario, and reads the runner's memory when it prints the end of the two named steps.
func measureScenario(b *testing.B, clients int, rateField string) {
	b.Helper()
	dir := b.TempDir()
	file := filepath.Join(dir, "generator.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, generatorScenario, clients, rateField), 0o600); err != nil {
		b.Fatal(err)
	}
	runner := &server{cmd: exec.Command(testenv.Binary(b), "run", file)}
	runner.cmd.Dir = dir
	out, err := runner.cmd.StdoutPipe()
	runner.cmd.Stderr = runner.cmd.Stdout
	if err = errors.Join(err, runner.cmd.Start()); err != nil {
		b.Fatal(err)
	}
	var measure func()
	var output strings.Builder
	measured := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		fmt.Fprintln(&output, lines.Text())
		switch {
		case strings.Contains(lines.Text(), ". without-clients"):
			measure = watchGrowth(b, runner, clients)
		case strings.Contains(lines.Text(), ". with-clients") && measure != nil:
			measure()
			measured = true
		}
	}
	// Clients in worker processes would not show in the runner's memory.
	if err := runner.cmd.Wait(); err != nil || !measured || strings.Contains(output.String(), "worker processes") {
		b.Fatalf("brokerlab run = %v, want both named steps to pass in one process:\n%s", err, &output)
	}
}
