package bench

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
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
	"github.com/brokerlab/brokerlab/netlab/kafkahome"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// frontDoorEnv, when set, lets [BenchmarkFrontDoor] run: it takes minutes. Its value is the file for the table.
const frontDoorEnv = "BROKERLAB_BENCH_FRONT_DOOR"

const (
	frontDoorRounds = 31      // of each load
	frontDoorRecord = 1 << 10 // bytes of a value
	frontDoorMany   = 400_000 // records written and read by a turn
	frontDoorRate   = 500     // records a second where latencies are measured
	frontDoorPaced  = 5 * time.Second
)

// BenchmarkFrontDoor measures what a front door costs those who have an Apache Kafka behind it: the same clients write to and read from the
// same Kafka, directly and through brokerlab, in turns, in one run.
func BenchmarkFrontDoor(b *testing.B) {
	file, wanted := os.LookupEnv(frontDoorEnv)
	if !wanted {
		b.Skipf("%s is not set: make bench-front-door runs it", frontDoorEnv)
	}
	home, err := kafkahome.Find(kafkahome.Default)
	if err == nil {
		err = kafkahome.CheckJava()
	}
	if err != nil {
		b.Skip(err)
	}
	for b.Loop() {
		f := &frontDoor{besideKafka: besideKafka{home: home, began: time.Now()}}
		f.start(b)
		f.idle(b)
		f.throughput(b, "plaintext", f.plain())
		// As librdkafka's producers are by default.
		f.throughput(b, "not idempotent", f.plain(kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5)))
		// As keyed records of a Java producer with its default batch.size.
		f.throughput(b, "16 KB batches", f.plain(kgo.ProducerBatchMaxBytes(16<<10), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())))
		f.throughput(b, "TLS", f.encrypted())
		f.paced(b)
		f.encryptToKafka(b)
		f.throughput(b, "TLS on both hops", f.encrypted())
		text := f.table()
		b.Log("\n" + text)
		if file != "" {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				b.Fatal(err)
			}
		}
	}
}

// frontDoor is one run: a Kafka, and a broker in front of it.
type frontDoor struct {
	besideKafka

	kafka  *peer
	door   *server
	tls    netip.AddrPort // of the door
	topics int
	flows  []string // rows of the table of throughput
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
	f.kafka = f.peers(b, fleet.SSL, "log.segment.delete.delay.ms=100", "log.initial.task.delay.ms=100")[1]
	f.doing("start Apache Kafka, and a broker in front of it")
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
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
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

// flow is what one way has carried.
type flow struct {
	perSecond []float64 // MB/s of each round
	megabytes float64
	kafka     time.Duration
	door      time.Duration
}

// throughput writes and reads many records, in turns: each round has one of either way, now this first and now that.
func (f *frontDoor) throughput(b *testing.B, load string, ways [2]route) {
	b.Helper()
	const warm = 4
	var wrote, read [2]flow
	for round := range warm + frontDoorRounds { // Java compiles what it has run often
		f.doing("throughput, %s, round %d of %d", load, round+1, warm+frontDoorRounds)
		for _, i := range inTurn(round) {
			way, topic := ways[i], f.topic(b)
			for _, half := range []struct {
				into *flow
				do   func(*testing.B, route, string)
			}{{&wrote[i], writeAll}, {&read[i], readAll}} {
				before, begun := f.spent(b), time.Now()
				half.do(b, way, topic)
				took, after := time.Since(begun), f.spent(b)
				if round < warm {
					continue
				}
				const megabytes = float64(frontDoorMany) * frontDoorRecord / 1e6
				half.into.perSecond = append(half.into.perSecond, megabytes/took.Seconds())
				half.into.megabytes += megabytes
				half.into.kafka += after[0] - before[0]
				half.into.door += after[1] - before[1]
			}
			f.end(b, topic)
		}
	}
	f.flow(load+", written", &wrote[0], &wrote[1])
	f.flow(load+", read", &read[0], &read[1])
}

// flow adds the row of what was written, or read, and how far the rounds are apart.
func (f *frontDoor) flow(what string, direct, through *flow) {
	parts := make([]float64, len(through.perSecond))
	for i := range parts {
		parts[i] = through.perSecond[i] / direct.perSecond[i]
	}
	slices.Sort(parts)
	quarter := len(parts) / 4
	f.flows = append(f.flows, fmt.Sprintf("| %s | %d | %.0f / %.0f | **%.2f** | %.2f to %.2f | %.2f | %.2f / %.2f |",
		what, len(parts), median(through.perSecond), median(direct.perSecond), median(parts), parts[quarter], parts[len(parts)-1-quarter],
		millis(through.door)/through.megabytes, millis(through.kafka)/through.megabytes, millis(direct.kafka)/direct.megabytes))
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// writeAll writes the records, acknowledged by all replicas, in batches as they come.
func writeAll(b *testing.B, way route, topic string) {
	b.Helper()
	c := clientOf(b, way, kgo.DefaultProduceTopic(topic), kgo.MaxBufferedRecords(50_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := make([]byte, frontDoorRecord)
	first := kgo.AbortingFirstErrPromise(c)
	for range frontDoorMany {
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
	for n := 0; n < frontDoorMany; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			b.Fatalf("read %d of %d records: %v", n, frontDoorMany, err)
		}
		n += fetches.NumRecords()
	}
	c.Close()
}

// paced writes single records at a fixed rate, in turns, and looks at how long each took to be acknowledged. Of all turns the middle one
// counts: another guest of the same host spoils some.
func (f *frontDoor) paced(b *testing.B) {
	b.Helper()
	const turns = 11
	quantiles := []float64{50, 99}
	var took [2][][]float64 // ms of each quantile, of each turn
	for i := range took {
		took[i] = make([][]float64, len(quantiles))
	}
	for round := range turns {
		f.doing("latency at %d records per second, round %d of %d", frontDoorRate, round+1, turns)
		for _, i := range inTurn(round) {
			turn := fleet.NewHistogram()
			pace(b, f.plain()[i], f.topic(b), turn)
			for k, q := range quantiles {
				took[i][k] = append(took[i][k], float64(turn.ValueAtQuantile(q))/1000)
			}
		}
	}
	for k, q := range quantiles {
		f.row(fmt.Sprintf("produce latency at %d records per second, ms, p%.0f", frontDoorRate, q), median(took[1][k]), median(took[0][k]))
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
	for n := range frontDoorRate * int(frontDoorPaced/time.Second) {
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
	before := f.connections(b)
	f.doing("%d idle TLS clients", held)
	group := fleet.Group{Name: "idle", Count: held, Target: f.tls, Protocol: fleet.SSL, TLS: fleet.TLS{Pin: f.door.ca}, Source: fleet.Loopback(netip.MustParsePrefix("127.1.0.0/24"))}
	clients := openAll(b, group)
	if clients.UpCount() != held {
		b.Fatalf("%d of %d clients are up", clients.UpCount(), held)
	}
	settled := 0
	testenv.Eventually(b, "links that clients have used are given back", func() bool { settled = f.connections(b); return settled <= before+1 })
	f.row(fmt.Sprintf("connections to Kafka for %d idle TLS clients", held), float64(max(0, settled-before)), math.NaN())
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

// table is Markdown.
func (f *frontDoor) table() string {
	f.notes = append(f.notes, "| load | rounds | MB/s, proxied / direct | ratio | interquartile range | brokerlab CPU, ms/MB | Kafka CPU, ms/MB, proxied / direct |\n"+
		"|---|---|---|---|---|---|---|\n"+strings.Join(f.flows, "\n"))
	if control, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control"); err == nil {
		f.notes = append(f.notes, "TCP congestion control: "+strings.TrimSpace(string(control))+".")
	}
	text := f.besideKafka.table()
	text = strings.Replace(text, "; the authorizer alone: "+authorizerHeap, "", 1)
	return strings.Replace(text, "| | brokerlab | Apache Kafka | Kafka/brokerlab |", "| | proxied | direct | direct/proxied |", 1)
}
