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
	clients int
	// windowSamples is the broker's quota.window.num: the length of the quota window in one-second samples.
	windowSamples int
	measureFor    time.Duration
	// roundDuration is the time in which the quota allows one request from every client, so it determines the quota.
	// Each client sends again as soon as its throttle time ends. Together the clients therefore exceed the quota by a
	// fraction of about roundDuration divided by the quota window, as they do on Apache Kafka.
	roundDuration time.Duration
}

var _ = Describe("A user's producer_byte_rate", Label("quotas"), func() {
	small := workload{clients: 40, windowSamples: 3, measureFor: 3 * time.Second, roundDuration: 400 * time.Millisecond}
	full := workload{clients: 1000, windowSamples: 21, measureFor: 42 * time.Second, roundDuration: 4 * time.Second}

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

// checkSharedQuota gives one user a quota of a fifth of the rate that its producers attempt together. No single
// producer attempts more than half of the quota. It checks that their combined rate is near the quota, that another
// user is never throttled, and that removing the quota ends the throttling.
func checkSharedQuota(ctx SpecContext, w workload, options ...stage.Option) {
	const (
		recordSize      = 2000
		otherRecordSize = 64 << 10
	)
	clientCount := max(stage.Scale(w.clients), 10)
	window := time.Duration(w.windowSamples) * time.Second
	quota := math.Round(float64(clientCount*recordSize) / w.roundDuration.Seconds())

	f := newFixture(ctx, w.windowSamples, options...)
	f.setQuota(ctx, produceQuota, quota)
	f.connect(ctx, clientGroup{
		name: limitedUser, user: limitedUser, count: clientCount,
		behaviour: fleet.Produce, requestInterval: w.roundDuration / 5, recordSize: recordSize,
	})
	// At this interval, each of the other user's clients sends as many bytes as the whole quota allows.
	otherInterval := time.Duration(otherRecordSize / quota * float64(time.Second))
	f.connect(ctx, clientGroup{
		name: otherUser, user: otherUser, count: 4,
		behaviour: fleet.Produce, requestInterval: otherInterval,
		recordSize: otherRecordSize,
	})

	By("the limited user's clients use up their first quota window and are throttled")
	f.waitForCount(ctx, limitedUser, fleet.CountThrottled, clientCount)
	f.runWithoutErrors(ctx, window, limitedUser, otherUser)
	Expect(f.tally(otherUser).Counts[fleet.CountThrottled]).
		To(BeZero(), "throttled responses of %s, who has no quota", otherUser)

	By("the limited user's sustained rate is the quota, and the other user is never throttled")
	f.resetTallies()
	began := time.Now()
	f.runWithoutErrors(ctx, w.measureFor, limitedUser, otherUser)
	limitedTally, otherTally := f.tally(limitedUser), f.tally(otherUser)
	seconds := time.Since(began).Seconds()
	rate := float64(limitedTally.Counts[fleet.CountRecords]*recordSize) / seconds
	otherRate := float64(otherTally.Counts[fleet.CountRecords]*otherRecordSize) / seconds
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
		"produce rate of %s's %d clients (%.0f B/s) divided by the producer_byte_rate (%.0f B/s)",
		limitedUser, clientCount, rate, quota)
	Expect(limitedTally.Counts[fleet.CountThrottled]).
		To(BeNumerically(">", 0), "throttled responses of %s", limitedUser)
	Expect(limitedTally.Connected).To(Equal(clientCount), "connected clients of %s", limitedUser)
	Expect(otherTally.Counts[fleet.CountThrottled]).
		To(BeZero(), "throttled responses of %s, who has no quota", otherUser)
	Expect(otherRate).To(BeNumerically(">", 0), "produce rate in B/s of %s, who has no quota", otherUser)

	By("removing the quota ends the throttling of the open connections")
	f.setQuota(ctx, produceQuota, -1) // -1 removes the quota
	Eventually(ctx, func() int {
		f.resetTallies()
		f.waitForCount(ctx, limitedUser, fleet.CountResponses, 3*clientCount)
		return f.tally(limitedUser).Counts[fleet.CountThrottled]
	}).WithTimeout(timeout).Should(BeZero(), "throttled responses among the latest responses of %s", limitedUser)
	Expect(f.tally(limitedUser).Connected).To(Equal(clientCount), "connected clients of %s", limitedUser)
}

var _ = Describe("A user's consumer_byte_rate", Label("quotas"), func() {
	It("is shared by its consumers, and another user reads at full speed", Label("kafka"), func(ctx SpecContext) {
		const (
			recordSize, records = 10_000, 300
			quota, samples      = 200_000, 2
			consumers           = 10
			requestInterval     = 10 * time.Millisecond
		)
		f := newFixture(ctx, samples)
		f.setQuota(ctx, fetchQuota, quota)

		By("filling the topic")
		f.connect(ctx, clientGroup{
			name: "writers", user: otherUser, count: 10,
			behaviour: fleet.Produce, requestInterval: requestInterval, recordSize: recordSize,
		})
		f.waitForCount(ctx, "writers", fleet.CountRecords, records)
		Expect(f.clients.Disconnect("writers", fleet.FIN)).To(Succeed())

		By("both users consume, and the one without a quota reads everything")
		began := time.Now()
		f.connect(ctx, clientGroup{
			name: limitedUser, user: limitedUser, count: consumers, behaviour: fleet.Consume,
			requestInterval: requestInterval,
		})
		f.connect(ctx, clientGroup{
			name: otherUser, user: otherUser, count: consumers, behaviour: fleet.Consume,
			requestInterval: requestInterval,
		})
		f.waitForCount(ctx, otherUser, fleet.CountRecords, consumers*records)

		By("the throttled consumers keep making progress")
		f.waitForCount(ctx, limitedUser, fleet.CountRecords, 3*quota/recordSize)
		limitedTally := f.tally(limitedUser)
		Expect(limitedTally.Counts[fleet.CountThrottled]).
			To(BeNumerically(">", 0), "throttled Fetch responses of %s", limitedUser)
		Expect(limitedTally.Counts[fleet.CountErrors]).
			To(BeZero(), "error responses of %s (last error: %q)", limitedUser, limitedTally.LastError)
		// The bound is the quota for the elapsed time plus one quota window, with a margin of 50%.
		Expect(limitedTally.Counts[fleet.CountRecords]*recordSize).To(BeNumerically("<",
			1.5*quota*(time.Since(began).Seconds()+samples)),
			"bytes that %s has consumed with consumer_byte_rate=%d", limitedUser, quota)
		Expect(f.tally(otherUser).Counts[fleet.CountThrottled]).
			To(BeZero(), "throttled responses of %s, who has no quota", otherUser)
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
