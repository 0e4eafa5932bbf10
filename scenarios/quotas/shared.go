package quotas

import (
	"math"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// crowd is a number of producers of one user, and how long their rate is measured.
type crowd struct {
	clients  int
	samples  int // quota.window.num
	measured time.Duration
	// round is how long the quota needs for one request of every client. Each client sends again after its throttle time, so
	// a crowd exceeds its quota by about round divided by the window, on Apache Kafka too.
	round time.Duration
}

var _ = Describe("A user's producer_byte_rate", Label("quotas"), func() {
	small, full := crowd{40, 3, 3 * time.Second, 400 * time.Millisecond}, crowd{1000, 21, 42 * time.Second, 4 * time.Second}

	It("is shared by 40 TLS clients, and another user is unaffected", func(ctx SpecContext) {
		shareQuota(ctx, small)
	}, SpecTimeout(stage.Within(3*time.Minute)))

	It("is shared by 1,000 TLS clients, and another user is unaffected", Label(stage.Long, "kafka"), func(ctx SpecContext) {
		shareQuota(ctx, full)
	}, SpecTimeout(stage.Within(6*time.Minute)))

	It("is enforced by a proxy in front of Apache Kafka", Label(stage.Long), stage.Needs(stage.Faces), func(ctx SpecContext) {
		shareQuota(ctx, small, stage.BeforeKafka())
	}, SpecTimeout(6*time.Minute))
})

// shareQuota gives a crowd a quota of a fifth of what it offers. Each client alone stays far below the quota.
func shareQuota(ctx SpecContext, c crowd, options ...stage.Option) {
	const (
		recordSize = 2000
		otherSize  = 64 << 10
	)
	count, window := max(stage.Scale(c.clients), 10), time.Duration(c.samples)*time.Second
	quota := math.Round(float64(count*recordSize) / c.round.Seconds())

	t := newTenants(ctx, c.samples, options...)
	t.setQuota(ctx, produceQuota, quota)
	t.start(ctx, load{limited, limited, count, fleet.Produce, c.round / 5, recordSize})
	t.start(ctx, load{unlimited, unlimited, 4, fleet.Produce, time.Duration(otherSize / quota * float64(time.Second)), otherSize})

	By("the crowd uses up its first window and is throttled")
	t.await(ctx, limited, fleet.CountThrottled, count)
	t.watch(ctx, window, limited, unlimited)
	Expect(t.tally(unlimited).Counts[fleet.CountThrottled]).To(BeZero(), "throttled responses of the other user")

	By("its sustained rate is the quota, and the other user is never throttled")
	t.reset()
	began := time.Now()
	t.watch(ctx, c.measured, limited, unlimited)
	ofCrowd, ofOther, seconds := t.tally(limited), t.tally(unlimited), time.Since(began).Seconds()
	rate := float64(ofCrowd.Counts[fleet.CountRecords]*recordSize) / seconds
	otherRate := float64(ofOther.Counts[fleet.CountRecords]*otherSize) / seconds
	report.Attach(report.Figure{Name: "Quota", Value: quota, Unit: "B/s"})
	report.Attach(report.Figure{Name: "Rate of the user with the quota", Value: rate, Unit: "B/s", Note: "acknowledged record values; it offers five times the quota"})
	report.Attach(report.Figure{Name: "Rate of the other user", Value: otherRate, Unit: "B/s", Note: "acknowledged record values; it offers four times the quota"})
	Expect(rate/quota).To(And(BeNumerically(">", 0.5), BeNumerically("<", 1.5)), "rate of the crowd divided by its quota")
	Expect(ofCrowd.Counts[fleet.CountThrottled]).To(BeNumerically(">", 0))
	Expect(ofCrowd.Connected).To(Equal(count))
	Expect(ofOther.Counts[fleet.CountThrottled]).To(BeZero(), "throttled responses of the other user")
	Expect(otherRate).To(BeNumerically(">", 0), "rate of the other user")

	By("removing the quota frees the open connections")
	t.setQuota(ctx, produceQuota, -1)
	Eventually(ctx, func() int {
		t.reset()
		t.await(ctx, limited, fleet.CountResponses, 3*count)
		return t.tally(limited).Counts[fleet.CountThrottled]
	}).WithTimeout(timeout).Should(BeZero(), "throttled responses")
	Expect(t.tally(limited).Connected).To(Equal(count))
}

var _ = Describe("A user's consumer_byte_rate", Label("quotas"), func() {
	It("is shared by its consumers, and another user reads at full speed", Label("kafka"), func(ctx SpecContext) {
		const (
			recordSize, records = 10_000, 300
			quota, samples      = 200_000, 2
			consumers           = 10
			every               = 10 * time.Millisecond
		)
		t := newTenants(ctx, samples)
		t.setQuota(ctx, fetchQuota, quota)
		t.start(ctx, load{"writers", unlimited, 10, fleet.Produce, every, recordSize})
		t.await(ctx, "writers", fleet.CountRecords, records)
		Expect(t.clients.Disconnect("writers", fleet.FIN)).To(Succeed())

		began := time.Now()
		t.start(ctx, load{name: limited, user: limited, count: consumers, behaviour: fleet.Consume, every: every})
		t.start(ctx, load{name: unlimited, user: unlimited, count: consumers, behaviour: fleet.Consume, every: every})
		t.await(ctx, unlimited, fleet.CountRecords, consumers*records)
		By("the throttled consumers keep making progress")
		t.await(ctx, limited, fleet.CountRecords, 3*quota/recordSize)
		got := t.tally(limited)
		Expect(got.Counts[fleet.CountThrottled]).To(BeNumerically(">", 0))
		Expect(got.Counts[fleet.CountErrors]).To(BeZero(), got.LastError)
		Expect(got.Counts[fleet.CountRecords]*recordSize).To(BeNumerically("<", 1.5*quota*(time.Since(began).Seconds()+samples)), "bytes read")
		Expect(t.tally(unlimited).Counts[fleet.CountThrottled]).To(BeZero(), "throttled responses of the other user")
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
