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

// workload describes the producers of the user with the quota, and how long their rate is measured.
type workload struct {
	clients       int
	windowSamples int // quota.window.num
	measureFor    time.Duration
	// round is the time in which the quota allows one request from every client. Each client sends again after its
	// throttle time, so the clients exceed the quota by a fraction of about round divided by the quota window, on
	// Apache Kafka too.
	round time.Duration
}

var _ = Describe("A user's producer_byte_rate", Label("quotas"), func() {
	small := workload{clients: 40, windowSamples: 3, measureFor: 3 * time.Second, round: 400 * time.Millisecond}
	full := workload{clients: 1000, windowSamples: 21, measureFor: 42 * time.Second, round: 4 * time.Second}

	It("is shared by 40 TLS clients, and another user is unaffected", func(ctx SpecContext) {
		checkSharedQuota(ctx, small)
	}, SpecTimeout(stage.Within(3*time.Minute)))

	It("is shared by 1,000 TLS clients, and another user is unaffected", Label(stage.Long, "kafka"), func(ctx SpecContext) {
		checkSharedQuota(ctx, full)
	}, SpecTimeout(stage.Within(6*time.Minute)))

	It("is enforced by a proxy in front of Apache Kafka", Label(stage.Long), stage.Needs(stage.Faces), func(ctx SpecContext) {
		checkSharedQuota(ctx, small, stage.BeforeKafka())
	}, SpecTimeout(6*time.Minute))
})

// checkSharedQuota gives a user a quota of one fifth of the rate that its producers attempt, and checks their combined
// rate. Each producer alone stays far below the quota.
func checkSharedQuota(ctx SpecContext, w workload, options ...stage.Option) {
	const (
		recordSize = 2000
		otherSize  = 64 << 10
	)
	count := max(stage.Scale(w.clients), 10)
	window := time.Duration(w.windowSamples) * time.Second
	quota := math.Round(float64(count*recordSize) / w.round.Seconds())

	f := newFixture(ctx, w.windowSamples, options...)
	f.setQuota(ctx, produceQuota, quota)
	f.connect(ctx, clientGroup{
		name: limitedUser, user: limitedUser, count: count,
		behaviour: fleet.Produce, every: w.round / 5, recordSize: recordSize,
	})
	f.connect(ctx, clientGroup{
		name: otherUser, user: otherUser, count: 4,
		behaviour: fleet.Produce, every: time.Duration(otherSize / quota * float64(time.Second)), recordSize: otherSize,
	})

	By("the limited user's clients use up their first quota window and are throttled")
	f.waitForCount(ctx, limitedUser, fleet.CountThrottled, count)
	f.runWithoutErrors(ctx, window, limitedUser, otherUser)
	Expect(f.tally(otherUser).Counts[fleet.CountThrottled]).To(BeZero(), "throttled responses of the other user")

	By("their sustained rate is the quota, and the other user is never throttled")
	f.resetTallies()
	began := time.Now()
	f.runWithoutErrors(ctx, w.measureFor, limitedUser, otherUser)
	limitedTally, otherTally := f.tally(limitedUser), f.tally(otherUser)
	seconds := time.Since(began).Seconds()
	rate := float64(limitedTally.Counts[fleet.CountRecords]*recordSize) / seconds
	otherRate := float64(otherTally.Counts[fleet.CountRecords]*otherSize) / seconds
	report.Attach(report.Figure{Name: "Quota", Value: quota, Unit: "B/s"})
	report.Attach(report.Figure{
		Name:  "Rate of the user with the quota",
		Value: rate,
		Unit:  "B/s",
		Note:  "acknowledged record values; it offers five times the quota",
	})
	report.Attach(report.Figure{
		Name:  "Rate of the other user",
		Value: otherRate,
		Unit:  "B/s",
		Note:  "acknowledged record values; it offers four times the quota",
	})
	Expect(rate/quota).To(And(BeNumerically(">", 0.5), BeNumerically("<", 1.5)),
		"rate of the crowd divided by its quota")
	Expect(limitedTally.Counts[fleet.CountThrottled]).To(BeNumerically(">", 0))
	Expect(limitedTally.Connected).To(Equal(count))
	Expect(otherTally.Counts[fleet.CountThrottled]).To(BeZero(), "throttled responses of the other user")
	Expect(otherRate).To(BeNumerically(">", 0), "rate of the other user")

	By("removing the quota ends the throttling of the open connections")
	f.setQuota(ctx, produceQuota, -1)
	Eventually(ctx, func() int {
		f.resetTallies()
		f.waitForCount(ctx, limitedUser, fleet.CountResponses, 3*count)
		return f.tally(limitedUser).Counts[fleet.CountThrottled]
	}).WithTimeout(timeout).Should(BeZero(), "throttled responses")
	Expect(f.tally(limitedUser).Connected).To(Equal(count))
}

var _ = Describe("A user's consumer_byte_rate", Label("quotas"), func() {
	It("is shared by its consumers, and another user reads at full speed", Label("kafka"), func(ctx SpecContext) {
		const (
			recordSize, records = 10_000, 300
			quota, samples      = 200_000, 2
			consumers           = 10
			every               = 10 * time.Millisecond
		)
		f := newFixture(ctx, samples)
		f.setQuota(ctx, fetchQuota, quota)

		By("filling the topic")
		f.connect(ctx, clientGroup{
			name: "writers", user: otherUser, count: 10,
			behaviour: fleet.Produce, every: every, recordSize: recordSize,
		})
		f.waitForCount(ctx, "writers", fleet.CountRecords, records)
		Expect(f.clients.Disconnect("writers", fleet.FIN)).To(Succeed())

		By("both users consume, and the one without a quota reads everything")
		began := time.Now()
		f.connect(ctx, clientGroup{
			name: limitedUser, user: limitedUser, count: consumers, behaviour: fleet.Consume, every: every,
		})
		f.connect(ctx, clientGroup{
			name: otherUser, user: otherUser, count: consumers, behaviour: fleet.Consume, every: every,
		})
		f.waitForCount(ctx, otherUser, fleet.CountRecords, consumers*records)

		By("the throttled consumers keep making progress")
		f.waitForCount(ctx, limitedUser, fleet.CountRecords, 3*quota/recordSize)
		got := f.tally(limitedUser)
		Expect(got.Counts[fleet.CountThrottled]).To(BeNumerically(">", 0))
		Expect(got.Counts[fleet.CountErrors]).To(BeZero(), got.LastError)
		Expect(got.Counts[fleet.CountRecords]*recordSize).To(BeNumerically("<",
			1.5*quota*(time.Since(began).Seconds()+samples)), "bytes read")
		Expect(f.tally(otherUser).Counts[fleet.CountThrottled]).To(BeZero(), "throttled responses of the other user")
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
