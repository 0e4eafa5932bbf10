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

	"github.com/brokerlab/brokerlab/internal/testenv"
	"github.com/brokerlab/brokerlab/internal/tlsparams"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	frontDoorRecord = 1 << 10 // bytes of a value
	frontDoorRate   = 500     // records per second while latency is measured
)

// frontDoorMany is how many records one turn writes and reads.
func frontDoorMany() int { return sized(400_000, 4000) }

// BenchmarkFrontDoor measures the cost of proxy mode: the same clients write to and read from the same Kafka, directly and through
// brokerlab in turns.
func BenchmarkFrontDoor(b *testing.B) {
	f := &frontDoor{}
	f.start(b)
	b.Run("idle", f.idle)
	f.throughput(b, "plaintext", f.plain())
	// The default of librdkafka's producers.
	f.throughput(b, "not-idempotent", f.plain(kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5)))
	// Like keyed records from a Java producer with the default batch.size.
	f.throughput(b, "small-batches", f.plain(kgo.ProducerBatchMaxBytes(16<<10), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())))
	f.throughput(b, "tls", f.encrypted())
	b.Run("latency", f.paced)
	f.encryptToKafka(b)
	f.throughput(b, "tls-both-hops", f.encrypted())
}

// frontDoor is one run: a Kafka, and a broker in front of it.
type frontDoor struct {
	kafka  *peer
	door   *server
	tls    netip.AddrPort // of the door
	topics int
}

// route is how a client gets to Kafka, and what it is set to.
type route struct {
	addr netip.AddrPort
	opts []kgo.Opt
}

// plain are the two ways to the same Kafka without TLS, the direct one first.
func (f *frontDoor) plain(opts ...kgo.Opt) [2]route {
	return [2]route{{f.kafka.internal, opts}, {f.door.addr, opts}}
}

// encrypted are the same over TLS, which ends at whoever the client connects to.
func (f *frontDoor) encrypted() [2]route {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(f.kafka.ca + f.door.ca))
	opts := []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: roots})}
	return [2]route{{f.kafka.addr, opts}, {f.tls, opts}}
}

func (f *frontDoor) start(b *testing.B) {
	b.Helper()
	// What is deleted takes no time from a later turn.
	f.kafka = kafkaPeer(b, fleet.SSL, newCertificate(b, tlsparams.DefaultKeyType), "log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100")
	doing("start Apache Kafka, and a broker in front of it")
	f.kafka.run(b)
	f.open(b, "engine.bootstrap.servers="+f.kafka.internal.String())
}

// encryptToKafka has clients go through another broker from now on, which speaks TLS to Kafka.
func (f *frontDoor) encryptToKafka(b *testing.B) {
	b.Helper()
	ca := filepath.Join(b.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, []byte(f.kafka.ca), 0o600); err != nil {
		b.Fatal(err)
	}
	f.open(b, "engine.bootstrap.servers="+f.kafka.addr.String(), "engine.security.protocol=SSL",
		"engine.ssl.truststore.type=PEM", "engine.ssl.truststore.location="+ca, "metadata.topic=encrypted")
}

// open starts a broker whose properties tell how it gets to Kafka.
func (f *frontDoor) open(b *testing.B, engine ...string) {
	b.Helper()
	f.door = &server{dir: b.TempDir(), addr: lowAddr(b)}
	f.tls = lowAddr(b)
	store := f.door.makeCertificate(b)
	config := filepath.Join(f.door.dir, "server.properties")
	lines := []string{
		"node.id=1",
		"listeners=PLAINTEXT://" + f.door.addr.String() + ",SSL://" + f.tls.String(),
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + store,
		"log.dirs=" + filepath.Join(f.door.dir, "data"),
		"kernel.accounting=off",
	}
	if err := os.WriteFile(config, []byte(strings.Join(append(lines, engine...), "\n")), 0o600); err != nil {
		b.Fatal(err)
	}
	f.door.start(b, brokerCommand(b, config))
	ctx, cancel := context.WithTimeout(b.Context(), startTimeout)
	defer cancel()
	if err := waitAnswering(ctx, f.door.addr); err != nil {
		b.Fatal(err)
	}
}

// clientOf is a client of one way.
func clientOf(b *testing.B, way route, more ...kgo.Opt) *kgo.Client {
	b.Helper()
	c, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(way.addr.String())}, way.opts, more)...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	return c
}

// topic makes another topic of some partitions, in Kafka itself, and returns its name once both ways serve it. Metadata has a
// leader before that has its log, and a client that is too early waits 5 s.
func (f *frontDoor) topic(b *testing.B) string {
	b.Helper()
	const partitions = 6
	f.topics++
	name := "bench-" + strconv.Itoa(f.topics)
	if _, err := kadm.NewClient(clientOf(b, f.plain()[0])).CreateTopic(b.Context(), partitions, 1, nil, name); err != nil {
		b.Fatal(err)
	}
	for _, way := range f.plain() {
		admin := kadm.NewClient(clientOf(b, way, kgo.RequestRetries(0), kgo.MetadataMinAge(10*time.Millisecond))) // else "unknown" is remembered for 5 s
		testenv.Eventually(b, name+" is served at "+way.addr.String(), func() bool {
			all, err := admin.ListEndOffsets(b.Context(), name)
			return err == nil && all.Error() == nil && len(all[name]) == partitions
		})
	}
	return name
}

// end deletes the newest topic and waits until its files are gone: the next turn has the disk and the memory that this one had.
func (f *frontDoor) end(b *testing.B, topic string) {
	b.Helper()
	deleted, err := kadm.NewClient(clientOf(b, f.plain()[0])).DeleteTopics(b.Context(), topic)
	if err == nil {
		err = deleted.Error()
	}
	if err != nil {
		b.Fatal(err)
	}
	testenv.Eventually(b, "the files of "+topic+" are gone", func() bool {
		left, err := filepath.Glob(filepath.Join(f.kafka.dir, "data", topic+"-*"))
		return err == nil && len(left) == 0
	})
}

// spent is the processor time of Kafka and of the broker in front of it so far.
func (f *frontDoor) spent(b *testing.B) [2]time.Duration {
	b.Helper()
	return [2]time.Duration{f.kafka.cpu(b), f.door.cpu(b)}
}

// inTurn is the order of the two ways in a round: each is the first one in every other.
func inTurn(round int) [2]int {
	if round%2 == 1 {
		return [2]int{1, 0}
	}
	return [2]int{0, 1}
}

// flow is the throughput and the CPU time of writing or reading all records once.
type flow struct {
	perSecond   float64 // MB/s
	kafka, door float64 // CPU ms per MB
}

// throughput reports each round of a load. A round writes and reads a new topic on both paths.
func (f *frontDoor) throughput(b *testing.B, load string, ways [2]route) {
	b.Helper()
	b.Run(load, func(b *testing.B) {
		warm, rounds := sized(2, 0), sized(9, 1) // the warm-up is for Kafka's JIT compiler
		if f.topics == 0 {
			warm *= 2
		}
		for round := range warm + rounds {
			doing("%s: round %d of %d", b.Name(), round+1, warm+rounds)
			var wrote, read [2]flow
			for _, i := range inTurn(round) {
				topic := f.topic(b)
				wrote[i] = f.measure(b, func() { writeAll(b, ways[i], topic) })
				read[i] = f.measure(b, func() { readAll(b, ways[i], topic) })
				f.end(b, topic)
			}
			if round >= warm {
				reportFlows(b, "write", wrote[0], wrote[1])
				reportFlows(b, "read", read[0], read[1])
			}
		}
	})
}

func (f *frontDoor) measure(b *testing.B, do func()) flow {
	b.Helper()
	megabytes := float64(frontDoorMany()) * frontDoorRecord / 1e6
	before, begun := f.spent(b), time.Now()
	do()
	took, after := time.Since(begun), f.spent(b)
	return flow{megabytes / took.Seconds(), millis(after[0]-before[0]) / megabytes, millis(after[1]-before[1]) / megabytes}
}

func reportFlows(b *testing.B, name string, direct, proxied flow) {
	b.Helper()
	report(b, name, proxied.perSecond, "MB/s")
	report(b, name, direct.perSecond, "direct-MB/s")
	report(b, name, proxied.perSecond/direct.perSecond, "ratio")
	report(b, name, proxied.door, "cpu-ms/MB")
	report(b, name, proxied.kafka, "kafka-cpu-ms/MB")
	report(b, name, direct.kafka, "direct-kafka-cpu-ms/MB")
}

// writeAll writes the records, acknowledged by all replicas, in batches as they come.
func writeAll(b *testing.B, way route, topic string) {
	b.Helper()
	c := clientOf(b, way, kgo.DefaultProduceTopic(topic), kgo.MaxBufferedRecords(50_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := make([]byte, frontDoorRecord)
	first := kgo.AbortingFirstErrPromise(c)
	for range frontDoorMany() {
		c.Produce(b.Context(), &kgo.Record{Value: value}, first.Promise())
	}
	if err := first.Err(); err != nil {
		b.Fatal(err)
	}
	c.Close()
}

// readAll reads all records of a topic.
func readAll(b *testing.B, way route, topic string) {
	b.Helper()
	c := clientOf(b, way, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	for n := 0; n < frontDoorMany(); {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			b.Fatalf("read %d of %d records: %v", n, frontDoorMany(), err)
		}
		n += fetches.NumRecords()
	}
	c.Close()
}

// paced writes single records at a fixed rate, on both paths in turns, and reports the time until they are acknowledged.
func (f *frontDoor) paced(b *testing.B) {
	b.Helper()
	for round := range sized(5, 1) {
		for _, i := range inTurn(round) {
			took := fleet.NewHistogram()
			pace(b, f.plain()[i], f.topic(b), took)
			for _, q := range []float64{50, 99} {
				report(b, [2]string{"direct", "proxied"}[i], float64(took.ValueAtQuantile(q))/1000, fmt.Sprintf("p%.0f-ms", q))
			}
		}
	}
}

// pace writes for a while.
func pace(b *testing.B, way route, topic string, took *hdrhistogram.Histogram) {
	b.Helper()
	c := clientOf(b, way, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
	value := make([]byte, frontDoorRecord)
	tick := time.NewTicker(time.Second / frontDoorRate)
	defer tick.Stop()
	const warm = frontDoorRate // the first second is not counted
	for n := range warm + frontDoorRate*sized(3, 1) {
		due := <-tick.C // what waits for its turn waits in the figure, too
		c.Produce(b.Context(), &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				b.Errorf("at %s: %v", way.addr, err)
			}
			if n >= warm {
				_ = took.RecordValue(time.Since(due).Microseconds()) // in range; kgo calls one promise at a time
			}
		})
	}
	if err := c.Flush(b.Context()); err != nil {
		b.Fatal(err)
	}
	c.Close()
}

// idle holds many TLS clients at the front door and counts the connections that Kafka has then: none is theirs.
func (f *frontDoor) idle(b *testing.B) {
	b.Helper()
	testenv.NeedFiles(b, held+500)
	before, n := f.connections(b), sized(held, 100)
	doing("%d idle TLS clients", n)
	clients := openAll(b, fleet.Group{Name: "idle", Count: n, Target: f.tls, Protocol: fleet.SSL, TLS: fleet.TLS{Pin: f.door.ca}, Source: loopbackSources()})
	if clients.UpCount() != n {
		b.Fatalf("%d of %d clients are up", clients.UpCount(), n)
	}
	settled := 0
	testenv.Eventually(b, "the proxy releases its connections to Kafka", func() bool { settled = f.connections(b); return settled <= before+1 })
	report(b, "kafka", float64(max(0, settled-before)), "connections")
	if err := clients.Close(); err != nil {
		b.Fatal(err)
	}
}

// connections are those that Kafka has established at its listener.
func (f *frontDoor) connections(b *testing.B) int {
	b.Helper()
	n := 0
	port := fmt.Sprintf(":%04X", f.kafka.internal.Port())
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, err := os.ReadFile(table)
		if err != nil {
			continue // a machine without IPv6
		}
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); len(fields) > 3 && strings.HasSuffix(fields[1], port) && fields[3] == "01" {
				n++
			}
		}
	}
	return n
}
