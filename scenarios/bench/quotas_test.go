package bench

import (
	"context"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	defaultQuota    = 1_000_000 // bytes per second
	lowQuota        = 50_000    // so low that one fetch exceeds the allowance of a whole quota window
	quotaRecordSize = 1000
	javaBatch       = 16 << 10 // the Java producer's batch.size
)

// quotaWarmUp returns the time before measuring starts. It skips the first quota window, which allows a burst.
func quotaWarmUp() time.Duration { return fullOrShort(22*time.Second, time.Second) }

// quotaMeasureTime returns the length of the measurement: ten quota windows, because rates oscillate with the window's
// period.
func quotaMeasureTime() time.Duration { return fullOrShort(110*time.Second, 15*time.Second) }

// quotaLoad describes a set of clients that share one client ID, and so one quota.
type quotaLoad struct {
	kind    string // produce or fetch
	clients int
	quota   int
	topic   quotaTopic
}

func (l quotaLoad) String() string {
	return fmt.Sprintf("%s-%d-clients-%dkBps-%s", l.kind, l.clients, l.quota/1000, l.topic.name)
}

// quotaTopic describes a topic that the quota benchmark writes or reads.
type quotaTopic struct {
	name              string
	partitions, batch int32
	fill              float64 // bytes written to the topic in advance, per second that the run lasts
}

// quotaLoads returns the loads that the quota benchmark measures. Quotas are in bytes per second.
func quotaLoads() (loads []quotaLoad) {
	const fill = 1.25 * defaultQuota
	var (
		empty        = quotaTopic{name: "empty", partitions: 1, batch: javaBatch}
		smallBatches = quotaTopic{name: "small-batches", partitions: 1, batch: javaBatch, fill: fill}
		largeBatches = quotaTopic{name: "large-batches", partitions: 1, batch: 400_000, fill: fill}
		partitions12 = quotaTopic{name: "12-partitions", partitions: 12, batch: javaBatch, fill: fill}
		partitions48 = quotaTopic{name: "48-partitions", partitions: 48, batch: javaBatch, fill: 3 * fill}
	)
	for _, quota := range []int{defaultQuota, lowQuota} {
		for _, clients := range []int{1, 20} {
			loads = append(loads,
				quotaLoad{kind: "produce", clients: clients, quota: quota, topic: empty},
				quotaLoad{kind: "fetch", clients: clients, quota: quota, topic: smallBatches},
			)
		}
	}
	return append(loads,
		quotaLoad{kind: "fetch", clients: 1, quota: defaultQuota, topic: largeBatches},
		quotaLoad{kind: "fetch", clients: 1, quota: defaultQuota, topic: partitions12},
		quotaLoad{kind: "fetch", clients: 1, quota: 2_500_000, topic: partitions48},
		quotaLoad{kind: "fetch", clients: 1, quota: 5_000_000, topic: partitions48},
	)
}

// BenchmarkQuotasBesideKafka runs franz-go clients as fast as a byte-rate quota lets them, against brokerlab and Apache Kafka at
// the same time. It checks their sustained rates of record values with [quotaLoad.checkRates].
func BenchmarkQuotasBesideKafka(b *testing.B) {
	loads, cert := quotaLoads(), newCertificate(b, tlsparams.DefaultKeyType)
	both := [2]*peer{brokerlabPeer(b, fleet.Plaintext, cert), kafkaPeer(b, fleet.Plaintext, cert)}
	for _, p := range both {
		printProgress("starting and filling %s", p.name)
		p.launch(b)
		prepareQuotas(b, p, loads)
	}
	rates := sustainedRates(b, both, loads)
	for i, l := range loads {
		ratio := rates[0][i] / rates[1][i]
		report(b, l.String(), rates[0][i]/1000, "kB/s")
		report(b, l.String(), rates[1][i]/1000, "kafka-kB/s")
		report(b, l.String(), ratio, "ratio")
		if !testing.Short() {
			l.checkRates(b, rates[0][i], rates[1][i])
		}
	}
}

// checkRates requires brokerlab's rate to be within 10 % of Kafka's. Consumers that share the low quota are compared
// with that quota instead: their rate depends on whether they fetch in step, and varies by more on Kafka itself.
func (l quotaLoad) checkRates(b *testing.B, rate, kafkaRate float64) {
	b.Helper()
	isSharedFetch := l.kind == "fetch" && l.clients > 1
	if isSharedFetch && l.quota == lowQuota {
		if share := rate / lowQuota; math.IsNaN(share) || share < 0.45 || share > 1 {
			b.Errorf("%s: brokerlab's rate is %.2f times the quota, want 0.45 to 1", l, share)
		}
		return
	}
	if ratio := rate / kafkaRate; math.IsNaN(ratio) || math.Abs(ratio-1) > 0.1 {
		b.Errorf("%s: brokerlab's rate is %.2f times Kafka's, want 0.9 to 1.1", l, ratio)
	}
}

// quotaClient returns a client of p with this client ID, which by default produces uncompressed batches to the topic.
// The client is closed when the benchmark ends.
func quotaClient(b *testing.B, p *peer, id string, topic quotaTopic, options ...kgo.Opt) *kgo.Client {
	b.Helper()
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(p.addr.String()), kgo.ClientID(id),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(topic.batch), kgo.DefaultProduceTopic(topic.name))...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(cl.Close)
	return cl
}

// prepareQuotas creates the topics and sets a quota for each load's client ID.
func prepareQuotas(b *testing.B, p *peer, loads []quotaLoad) {
	b.Helper()
	const replicationFactor = 1
	admin := kadm.NewClient(quotaClient(b, p, "setup", loads[0].topic))
	created := map[quotaTopic]bool{}
	for _, l := range loads {
		if !created[l.topic] {
			created[l.topic] = true
			if _, err := admin.CreateTopic(b.Context(), l.topic.partitions, replicationFactor, nil, l.topic.name); err != nil {
				b.Fatal(err)
			}
			if l.kind == "fetch" {
				fillTopic(b, p, l.topic)
			}
		}
		altered, err := admin.AlterClientQuotas(b.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new(l.String())}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: float64(l.quota)}, {Key: "consumer_byte_rate", Value: float64(l.quota)}},
		}})
		if err != nil || altered[0].Err != nil {
			b.Fatalf("set the quotas: %v, %+v", err, altered)
		}
	}
	<-time.After(time.Second) // Kafka applies a quota after it has responded
}

// fillTopic writes more records than a throttled consumer can read, in full batches.
func fillTopic(b *testing.B, p *peer, topic quotaTopic) {
	b.Helper()
	runTime := quotaWarmUp() + quotaMeasureTime()
	totalBytes := topic.fill * runTime.Seconds()
	records := make([]*kgo.Record, int(totalBytes/quotaRecordSize))
	value := make([]byte, quotaRecordSize)
	for i := range records {
		records[i] = &kgo.Record{Value: value, Partition: int32(i) % topic.partitions}
	}
	cl := quotaClient(b, p, "setup", topic, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(time.Second), kgo.MaxBufferedRecords(len(records)),
		kgo.UnknownTopicRetries(-1)) // Kafka serves a new topic some time after it has created it
	if err := cl.ProduceSync(b.Context(), records...).FirstErr(); err != nil {
		b.Fatal(err)
	}
}

// sustainedRates runs all loads at once and returns their bytes per second, by peer.
func sustainedRates(b *testing.B, peers [2]*peer, loads []quotaLoad) (rates [2][]float64) {
	b.Helper()
	ctx, stop := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var delivered [2][]deliveries
	for i, p := range peers {
		delivered[i] = make([]deliveries, len(loads))
		for j, l := range loads {
			for range l.clients {
				work := produceUntilDone
				options := []kgo.Opt{kgo.MaxBufferedRecords(500)}
				if l.kind == "fetch" {
					work = fetchUntilDone
					options = []kgo.Opt{kgo.ConsumeTopics(l.topic.name)}
				}
				cl := quotaClient(b, p, l.String(), l.topic, options...)
				running.Go(func() { work(ctx, cl, &delivered[i][j]) })
			}
		}
	}
	printProgress("warming up for %v", quotaWarmUp())
	<-time.After(quotaWarmUp())
	for i := range delivered {
		for j := range delivered[i] {
			delivered[i][j].reset()
		}
	}
	printProgress("measuring for %v", quotaMeasureTime())
	<-time.After(quotaMeasureTime())
	for i := range delivered {
		for j := range delivered[i] {
			rates[i] = append(rates[i], delivered[i][j].rate())
		}
	}
	return rates
}

// produceUntilDone produces records until ctx ends, and adds each acknowledged record to delivered.
func produceUntilDone(ctx context.Context, cl *kgo.Client, delivered *deliveries) {
	value := make([]byte, quotaRecordSize)
	for ctx.Err() == nil {
		cl.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err == nil {
				delivered.add(quotaRecordSize)
			}
		})
	}
}

func fetchUntilDone(ctx context.Context, cl *kgo.Client, moved *deliveries) {
	for ctx.Err() == nil {
		if n := cl.PollFetches(ctx).NumRecords(); n > 0 {
			moved.add(n * quotaRecordSize)
		}
	}
}

// deliveries measures a throughput between the first and the last delivery of records. A throttled consumer gets a
// whole quota window's bytes in one burst, so a count over a fixed time would depend on where that time happens to end.
type deliveries struct {
	mu          sync.Mutex
	first, last time.Time
	bytes       int // bytes received, not counting the first delivery
}

// add records a delivery of this many bytes. The first delivery only starts the clock.
func (d *deliveries) add(bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = time.Now()
	if d.first.IsZero() {
		d.first = d.last
		return
	}
	d.bytes += bytes
}

func (d *deliveries) reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.first, d.bytes = time.Time{}, 0
}

// rate returns bytes per second, or NaN if the deliveries span less than half of the measured time, as they do after a
// stall.
func (d *deliveries) rate() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	span := d.last.Sub(d.first)
	if d.first.IsZero() || span < quotaMeasureTime()/2 {
		return math.NaN()
	}
	return float64(d.bytes) / span.Seconds()
}
