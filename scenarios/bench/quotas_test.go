package bench

import (
	"context"
	"fmt"
	"math"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/netlab/kafkahome"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	benchQuota  = 50_000 // bytes per second; low, so that the quota and not the CPU sets the pace
	quotaRecord = 1000
	// The first window allows a burst, so it is left out. Rates swing with the period of the window, so ten are measured.
	quotaWarmUp, quotaMeasured = 22 * time.Second, 110 * time.Second
)

// quotaLoad is clients that share one client ID, and so one quota.
type quotaLoad struct {
	kind    string // produce or fetch
	clients int
}

func (l quotaLoad) String() string { return fmt.Sprintf("%s-%d-clients", l.kind, l.clients) }

// BenchmarkQuotasBesideKafka runs franz-go clients as fast as a byte-rate quota lets them, against brokerlab and Apache Kafka at
// the same time. It fails if their sustained rates of record values differ by more than 10 %.
func BenchmarkQuotasBesideKafka(b *testing.B) {
	if _, wanted := os.LookupEnv(besideEnv); !wanted {
		b.Skipf("%s is not set", besideEnv)
	}
	home, err := kafkahome.Find(kafkahome.Default)
	if err == nil {
		err = kafkahome.CheckJava()
	}
	if err != nil {
		b.Skipf("missing dependency: %v", err)
	}
	loads := []quotaLoad{{"produce", 1}, {"produce", 20}, {"fetch", 1}, {"fetch", 20}}
	for b.Loop() {
		m := &besideKafka{home: home, began: time.Now()}
		both := m.peers(b, fleet.Plaintext)
		for _, p := range both {
			m.doing("starting and filling %s", p.name)
			p.run(b)
			prepareQuotas(b, p)
		}
		rates := m.sustainedRates(b, both, loads)
		for i, l := range loads {
			ratio := rates[0][i] / rates[1][i]
			b.ReportMetric(rates[0][i], l.String()+"-B/s")
			b.ReportMetric(rates[1][i], "kafka-"+l.String()+"-B/s")
			b.Logf("%-18s brokerlab %.0f B/s, Kafka %.0f B/s, ratio %.3f", l, rates[0][i], rates[1][i], ratio)
			if math.IsNaN(ratio) || math.Abs(ratio-1) > 0.1 {
				b.Errorf("%s: the rates differ by more than 10 %%", l)
			}
		}
	}
}

// quotaClient has the batch size of the Java producer.
func quotaClient(b *testing.B, p *peer, id string, options ...kgo.Opt) *kgo.Client {
	b.Helper()
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(p.addr.String()), kgo.ClientID(id), kgo.MaxBufferedRecords(500),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(cl.Close)
	return cl
}

// prepareQuotas writes more records than a throttled consumer can read, and then sets a quota for every client ID.
func prepareQuotas(b *testing.B, p *peer) {
	b.Helper()
	cl := quotaClient(b, p, "setup")
	if _, err := kadm.NewClient(cl).CreateTopics(b.Context(), 1, 1, nil, "produce", "fetch"); err != nil {
		b.Fatal(err)
	}
	records, value := make([]*kgo.Record, int(1.5*benchQuota*(quotaWarmUp+quotaMeasured).Seconds()/quotaRecord)), make([]byte, quotaRecord)
	for i := range records {
		records[i] = &kgo.Record{Topic: "fetch", Value: value}
	}
	if err := cl.ProduceSync(b.Context(), records...).FirstErr(); err != nil {
		b.Fatal(err)
	}
	altered, err := kadm.NewClient(cl).AlterClientQuotas(b.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: benchQuota}, {Key: "consumer_byte_rate", Value: benchQuota}},
	}})
	if err != nil || altered[0].Err != nil {
		b.Fatalf("set the quotas: %v, %+v", err, altered)
	}
	<-time.After(time.Second) // Kafka applies a quota after it has responded
}

// sustainedRates runs all loads at once and returns their bytes per second, by peer.
func (m *besideKafka) sustainedRates(b *testing.B, both [2]*peer, loads []quotaLoad) (rates [2][]float64) {
	b.Helper()
	ctx, stop := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var moved [2][]deliveries
	for i, p := range both {
		moved[i] = make([]deliveries, len(loads))
		for j, l := range loads {
			for range l.clients {
				work, options := produceUntilDone, []kgo.Opt(nil)
				if l.kind == "fetch" {
					work, options = fetchUntilDone, []kgo.Opt{kgo.ConsumeTopics("fetch")}
				}
				cl := quotaClient(b, p, l.String(), options...)
				running.Go(func() { work(ctx, cl, &moved[i][j]) })
			}
		}
	}
	m.doing("warming up for %v", quotaWarmUp)
	<-time.After(quotaWarmUp)
	for i := range moved {
		for j := range moved[i] {
			moved[i][j].reset()
		}
	}
	m.doing("measuring for %v", quotaMeasured)
	<-time.After(quotaMeasured)
	for i := range moved {
		for j := range moved[i] {
			rates[i] = append(rates[i], moved[i][j].rate())
		}
	}
	return rates
}

func produceUntilDone(ctx context.Context, cl *kgo.Client, moved *deliveries) {
	value := make([]byte, quotaRecord)
	for ctx.Err() == nil {
		cl.Produce(ctx, &kgo.Record{Topic: "produce", Value: value}, func(_ *kgo.Record, err error) {
			if err == nil {
				moved.add(quotaRecord)
			}
		})
	}
}

func fetchUntilDone(ctx context.Context, cl *kgo.Client, moved *deliveries) {
	for ctx.Err() == nil {
		if n := cl.PollFetches(ctx).NumRecords(); n > 0 {
			moved.add(n * quotaRecord)
		}
	}
}

// deliveries measures a rate from the first delivery to the last. A throttled consumer gets a whole window's worth at once, so
// a count over a fixed time would depend on where that time happens to end.
type deliveries struct {
	mu          sync.Mutex
	first, last time.Time
	bytes       int // after the first delivery
}

func (d *deliveries) add(bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last = time.Now(); d.first.IsZero() {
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

// rate is in bytes per second, or NaN if the deliveries span less than half of the measured time, as they do after a stall.
func (d *deliveries) rate() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	span := d.last.Sub(d.first)
	if d.first.IsZero() || span < quotaMeasured/2 {
		return math.NaN()
	}
	return float64(d.bytes) / span.Seconds()
}
