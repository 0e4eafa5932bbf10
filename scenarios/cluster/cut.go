package cluster

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("fences a broker that is partitioned from the engine, and lets it rejoin once it has caught up", Label(stage.Long), func(ctx SpecContext) {
		s := three(ctx)
		l := begin(ctx, s)
		lone := s.Broker(3)
		heal := lone.Cut(ctx, "engine")
		at := time.Now()
		Eventually(s.Broker(1).Faces).WithContext(ctx).WithTimeout(patience).Should(Equal([]int32{1, 2}), "advertised brokers")
		report.Attach(report.Figure{Name: "time until the partitioned broker is no longer advertised", Value: time.Since(at).Seconds(), Unit: "s"})
		// At a listener for clients: the one for brokers stays open.
		Eventually(func() error { return lone.Knock(ctx, office, "SASL_PLAINTEXT") }).WithContext(ctx).WithTimeout(patience).
			ShouldNot(Succeed(), "a fenced broker must refuse new clients")
		Expect(lone.Closed(ctx)).To(HaveKeyWithValue("fenced", BeNumerically(">", 0)), "close reasons")
		rule := mark(ctx, s.Broker(1), "while-broker3-was-cut-off")

		heal(ctx)
		at = time.Now()
		Eventually(s.Broker(1).Faces).WithContext(ctx).WithTimeout(patience).Should(Equal([]int32{1, 2, 3}), "advertised brokers")
		report.Attach(report.Figure{Name: "time until it is advertised after the partition ends", Value: time.Since(at).Seconds(), Unit: "s"})
		Eventually(func() error { return lone.Knock(ctx, office, "SASL_PLAINTEXT") }).WithContext(ctx).WithTimeout(patience).Should(Succeed(), "the broker must accept new clients again")
		everywhere(ctx, s, rule)
		l.finish(ctx)
	}, SpecTimeout(4*time.Minute))
})
