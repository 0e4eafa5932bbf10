package bench

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	proxyRecordSize  = 1 << 10 // bytes in a record's value
	proxyLatencyRate = 500     // records per second while latency is measured
)

// proxyRecordCount returns the number of records that one measurement writes or reads.
func proxyRecordCount() int { return fullOrShort(400_000, 4000) }

// BenchmarkFrontDoor measures the cost of proxy mode. The same clients write to and read from the same Kafka,
// alternately directly and through brokerlab.
func BenchmarkFrontDoor(b *testing.B) {
	p := &proxyBench{}
	p.start(b)
	b.Run("idle", p.benchIdleClients)
	p.benchThroughput(b, "plaintext", p.plaintextRoutes())
	// This load resembles librdkafka's producers, which are not idempotent by default.
	p.benchThroughput(b, "not-idempotent", p.plaintextRoutes(kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5)))
	// This load resembles keyed records from a Java producer with the default batch.size.
	p.benchThroughput(b, "small-batches", p.plaintextRoutes(kgo.ProducerBatchMaxBytes(16<<10), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())))
	p.benchThroughput(b, "tls", p.tlsRoutes())
	b.Run("latency", p.benchLatency)
	p.switchToTLSUpstream(b)
	p.benchThroughput(b, "tls-both-hops", p.tlsRoutes())
}

// proxyBench holds the servers of the proxy benchmark: Apache Kafka, and a proxy broker in front of it.
type proxyBench struct {
	kafka         *peer
	proxy         *server
	proxyTLSAddr  netip.AddrPort // the proxy's SSL listener
	topicsCreated int
}

// route is a client's path to Kafka: the address that it connects to, and its options.
type route struct {
	addr netip.AddrPort
	opts []kgo.Opt
}

// plaintextRoutes returns the direct and the proxied route without TLS, in that order.
func (p *proxyBench) plaintextRoutes(opts ...kgo.Opt) [2]route {
	return [2]route{{p.kafka.internalAddr, opts}, {p.proxy.addr, opts}}
}

// tlsRoutes returns the direct and the proxied route over TLS. On the proxied route, the client's TLS ends at the
// proxy.
func (p *proxyBench) tlsRoutes() [2]route {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(p.kafka.ca + p.proxy.ca))
	opts := []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: roots})}
	return [2]route{{p.kafka.addr, opts}, {p.proxyTLSAddr, opts}}
}

// start launches Apache Kafka, and a proxy broker that connects to Kafka over plaintext.
func (p *proxyBench) start(b *testing.B) {
	b.Helper()
	// The short delays make Kafka remove a deleted topic's files promptly, so that their removal does not slow down a
	// later round.
	cert := newCertificate(b, tlsparams.DefaultKeyType)
	p.kafka = kafkaPeer(b, fleet.SSL, cert, "log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100")
	printProgress("start Apache Kafka, and a broker in front of it")
	p.kafka.launch(b)
	p.startProxy(b, "engine.bootstrap.servers="+p.kafka.internalAddr.String())
}

// switchToTLSUpstream starts a second proxy, which connects to Kafka over TLS. Later routes go through it.
func (p *proxyBench) switchToTLSUpstream(b *testing.B) {
	b.Helper()
	ca := filepath.Join(b.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, []byte(p.kafka.ca), 0o600); err != nil {
		b.Fatal(err)
	}
	p.startProxy(b, "engine.bootstrap.servers="+p.kafka.addr.String(), "engine.security.protocol=SSL",
		"engine.ssl.truststore.type=PEM", "engine.ssl.truststore.location="+ca, "metadata.topic=__brokerlab_metadata_encrypted")
}

// startProxy starts a proxy broker. engineProperties configure its connection to Kafka.
func (p *proxyBench) startProxy(b *testing.B, engineProperties ...string) {
	b.Helper()
	p.proxy = &server{dir: b.TempDir(), addr: lowAddr(b)}
	p.proxyTLSAddr = lowAddr(b)
	store := p.proxy.makeCertificate(b)
	config := filepath.Join(p.proxy.dir, "server.properties")
	lines := []string{
		"node.id=1",
		"listeners=PLAINTEXT://" + p.proxy.addr.String() + ",SSL://" + p.proxyTLSAddr.String(),
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + store,
		"log.dirs=" + filepath.Join(p.proxy.dir, "data"),
		"kernel.accounting=off",
	}
	if err := os.WriteFile(config, []byte(strings.Join(append(lines, engineProperties...), "\n")), 0o600); err != nil {
		b.Fatal(err)
	}
	p.proxy.start(b, brokerCommand(b, config))
	ctx, cancel := context.WithTimeout(b.Context(), startTimeout)
	defer cancel()
	if err := waitResponding(ctx, p.proxy.addr); err != nil {
		b.Fatal(err)
	}
}

// newRouteClient returns a client that uses a route. It is closed when the benchmark ends.
func newRouteClient(b *testing.B, via route, extraOpts ...kgo.Opt) *kgo.Client {
	b.Helper()
	c, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(via.addr.String())}, via.opts, extraOpts)...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	return c
}

// createTopic creates a new topic directly in Kafka, and returns its name once both plaintext routes serve the topic.
// The wait is needed because Metadata names a leader before that leader has created its log, and a client that arrives
// too early backs off for 5 s.
func (p *proxyBench) createTopic(b *testing.B) string {
	b.Helper()
	const partitions, replicationFactor = 6, 1
	p.topicsCreated++
	name := "bench-" + strconv.Itoa(p.topicsCreated)
	directRoute := p.plaintextRoutes()[0]
	kafkaAdmin := kadm.NewClient(newRouteClient(b, directRoute))
	if _, err := kafkaAdmin.CreateTopic(b.Context(), partitions, replicationFactor, nil, name); err != nil {
		b.Fatal(err)
	}
	for _, via := range p.plaintextRoutes() {
		// Without these options the client caches an unknown topic for 5 s.
		client := newRouteClient(b, via, kgo.RequestRetries(0), kgo.MetadataMinAge(10*time.Millisecond))
		admin := kadm.NewClient(client)
		testenv.Eventually(b, name+" is served at "+via.addr.String(), func() bool {
			offsets, err := admin.ListEndOffsets(b.Context(), name)
			return err == nil && offsets.Error() == nil && len(offsets[name]) == partitions
		})
	}
	return name
}

// deleteTopic deletes a topic and waits until its files are gone, so that every measurement starts with the same free
// disk space and memory.
func (p *proxyBench) deleteTopic(b *testing.B, topic string) {
	b.Helper()
	directRoute := p.plaintextRoutes()[0]
	kafkaAdmin := kadm.NewClient(newRouteClient(b, directRoute))
	deleted, err := kafkaAdmin.DeleteTopics(b.Context(), topic)
	if err == nil {
		err = deleted.Error()
	}
	if err != nil {
		b.Fatal(err)
	}
	testenv.Eventually(b, "the files of "+topic+" are gone", func() bool {
		remaining, err := filepath.Glob(filepath.Join(p.kafka.dir, "data", topic+"-*"))
		return err == nil && len(remaining) == 0
	})
}

// cpuTimes returns the CPU time that Kafka and the proxy have used so far, in that order.
func (p *proxyBench) cpuTimes(b *testing.B) [2]time.Duration {
	b.Helper()
	return [2]time.Duration{p.kafka.cpu(b), p.proxy.cpu(b)}
}

// routeOrder returns the indexes of the direct route (0) and the proxied route (1), in the order in which to measure
// them. round counts the repetitions of a benchmark, and the order alternates between repetitions.
func routeOrder(round int) [2]int {
	if round%2 == 1 {
		return [2]int{1, 0}
	}
	return [2]int{0, 1}
}

// transferStats holds the throughput and the CPU time of writing or reading all records once.
type transferStats struct {
	megabytesPerSecond float64 // MB/s
	kafkaCPU, proxyCPU float64 // CPU ms per MB
}

// benchThroughput runs a sub-benchmark that is named by the load parameter. In each repetition, it writes and reads a
// new topic on the direct route, routes[0], and on the proxied route, routes[1]. It reports the results of every
// repetition after the warm-up.
func (p *proxyBench) benchThroughput(b *testing.B, load string, routes [2]route) {
	b.Helper()
	b.Run(load, func(b *testing.B) {
		warmUpRounds, rounds := fullOrShort(2, 0), fullOrShort(9, 1) // the warm-up is for Kafka's JIT compiler
		if p.topicsCreated == 0 {                                    // Kafka has not had any load yet
			warmUpRounds *= 2
		}
		for round := range warmUpRounds + rounds {
			printProgress("%s: round %d of %d", b.Name(), round+1, warmUpRounds+rounds)
			var writeStats, readStats [2]transferStats
			for _, i := range routeOrder(round) {
				topic := p.createTopic(b)
				writeStats[i] = p.measure(b, func() { writeAll(b, routes[i], topic) })
				readStats[i] = p.measure(b, func() { readAll(b, routes[i], topic) })
				p.deleteTopic(b, topic)
			}
			if round >= warmUpRounds {
				reportTransfers(b, "write", writeStats[0], writeStats[1])
				reportTransfers(b, "read", readStats[0], readStats[1])
			}
		}
	})
}

// measure runs transfer, which writes or reads all records once, and returns its throughput and CPU cost.
func (p *proxyBench) measure(b *testing.B, transfer func()) transferStats {
	b.Helper()
	megabytes := float64(proxyRecordCount()) * proxyRecordSize / 1e6
	const kafka, proxy = 0, 1 // indexes into the result of cpuTimes
	before := p.cpuTimes(b)
	begun := time.Now()
	transfer()
	took := time.Since(begun)
	after := p.cpuTimes(b)
	return transferStats{
		megabytesPerSecond: megabytes / took.Seconds(),
		kafkaCPU:           millis(after[kafka]-before[kafka]) / megabytes,
		proxyCPU:           millis(after[proxy]-before[proxy]) / megabytes,
	}
}

// reportTransfers reports the throughput and CPU cost of the direct and the proxied route under the given name, and the
// ratio of their throughputs.
func reportTransfers(b *testing.B, name string, direct, proxied transferStats) {
	b.Helper()
	report(b, name, proxied.megabytesPerSecond, "MB/s")
	report(b, name, direct.megabytesPerSecond, "direct-MB/s")
	report(b, name, proxied.megabytesPerSecond/direct.megabytesPerSecond, "ratio")
	report(b, name, proxied.proxyCPU, "cpu-ms/MB")
	report(b, name, proxied.kafkaCPU, "kafka-cpu-ms/MB")
	report(b, name, direct.kafkaCPU, "direct-kafka-cpu-ms/MB")
}

// writeAll produces the records with acks=all, as fast as the client can batch them.
func writeAll(b *testing.B, via route, topic string) {
	b.Helper()
	c := newRouteClient(b, via, kgo.DefaultProduceTopic(topic), kgo.MaxBufferedRecords(50_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := make([]byte, proxyRecordSize)
	firstErr := kgo.AbortingFirstErrPromise(c)
	for range proxyRecordCount() {
		c.Produce(b.Context(), &kgo.Record{Value: value}, firstErr.Promise())
	}
	if err := firstErr.Err(); err != nil {
		b.Fatal(err)
	}
	c.Close()
}

// readAll consumes all records of a topic.
func readAll(b *testing.B, via route, topic string) {
	b.Helper()
	c := newRouteClient(b, via, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	for n := 0; n < proxyRecordCount(); {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			b.Fatalf("read %d of %d records: %v", n, proxyRecordCount(), err)
		}
		n += fetches.NumRecords()
	}
	c.Close()
}

// benchLatency writes single records at a fixed rate, on each route in turn, and reports the time until they are
// acknowledged.
func (p *proxyBench) benchLatency(b *testing.B) {
	b.Helper()
	for round := range fullOrShort(5, 1) {
		for _, i := range routeOrder(round) {
			latencies := fleet.NewHistogram()
			writeAtFixedRate(b, p.plaintextRoutes()[i], p.createTopic(b), latencies)
			routeName := [2]string{"direct", "proxied"}[i]
			for _, percentile := range []float64{50, 99} {
				latencyMillis := float64(latencies.ValueAtQuantile(percentile)) / 1000
				report(b, routeName, latencyMillis, fmt.Sprintf("p%.0f-ms", percentile))
			}
		}
	}
}

// writeAtFixedRate produces proxyLatencyRate records per second for a few seconds, and records their latencies in
// microseconds.
func writeAtFixedRate(b *testing.B, via route, topic string, latencies *hdrhistogram.Histogram) {
	b.Helper()
	c := newRouteClient(b, via, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
	value := make([]byte, proxyRecordSize)
	tick := time.NewTicker(time.Second / proxyLatencyRate)
	defer tick.Stop()
	const warmUpRecords = proxyLatencyRate // the first second is a warm-up
	for n := range warmUpRecords + proxyLatencyRate*fullOrShort(3, 1) {
		due := <-tick.C // latency counts from the tick, so a late send adds to it
		c.Produce(b.Context(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				b.Errorf("at %s: %v", via.addr, err)
			}
			if n >= warmUpRecords {
				// RecordValue cannot fail, because the value is in range. No lock is needed, because kgo runs one
				// callback at a time.
				_ = latencies.RecordValue(time.Since(due).Microseconds())
			}
		})
	}
	if err := c.Flush(b.Context()); err != nil {
		b.Fatal(err)
	}
	c.Close()
}

// benchIdleClients connects many idle TLS clients to the proxy, and reports how many more connections Kafka then has.
// Idle clients should need none.
func (p *proxyBench) benchIdleClients(b *testing.B) {
	b.Helper()
	testenv.NeedDescriptors(b, idleConnections+500)
	before := p.countKafkaConnections(b)
	n := fullOrShort(idleConnections, 100)
	printProgress("%d idle TLS clients", n)
	clients := openAll(b, fleet.Group{
		Name: "idle", Count: n, Target: p.proxyTLSAddr, Protocol: fleet.SSL,
		TLS: fleet.TLS{Pin: p.proxy.ca}, Source: loopbackSources(),
	})
	if clients.UpCount() != n {
		b.Fatalf("%d of %d clients are up", clients.UpCount(), n)
	}
	after := 0
	testenv.Eventually(b, "the proxy releases its connections to Kafka", func() bool {
		after = p.countKafkaConnections(b)
		return after <= before+1
	})
	report(b, "kafka", float64(max(0, after-before)), "connections")
	if err := clients.Close(); err != nil {
		b.Fatal(err)
	}
}

// countKafkaConnections returns the number of established connections on Kafka's plaintext listener.
func (p *proxyBench) countKafkaConnections(b *testing.B) int {
	b.Helper()
	n := 0
	port := fmt.Sprintf(":%04X", p.kafka.internalAddr.Port())
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, err := os.ReadFile(table)
		if err != nil {
			continue // tcp6 is absent without IPv6
		}
		for line := range strings.Lines(string(text)) {
			const localField, stateField, established = 1, 3, "01"
			fields := strings.Fields(line)
			if len(fields) <= stateField {
				continue
			}
			if strings.HasSuffix(fields[localField], port) && fields[stateField] == established {
				n++
			}
		}
	}
	return n
}
