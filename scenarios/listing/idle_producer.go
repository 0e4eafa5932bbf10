package listing

import (
	"fmt"
	"net/netip"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A producer that is idle for too long", Label("listing"), func() {
	It("loses its connection with the reason idle, and its next record comes over a new one", func(ctx SpecContext) {
		const idleTimeout = 1500 * time.Millisecond
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"),
			stage.Broker(fmt.Sprintf("connections.max.idle.ms=%d", idleTimeout.Milliseconds())))
		s.CreateTopic(ctx, "slow", 1)
		producer, err := kgo.NewClient(
			kgo.SeedBrokers("broker:9092"), kgo.DefaultProduceTopic("slow"),
			kgo.Dialer(s.Network("10.1.0.0/24").Dialer(netip.MustParseAddr("10.1.0.77"))),
		)
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(producer.Close)
		produce := func(text string) {
			GinkgoHelper()
			Expect(producer.ProduceSync(ctx, kgo.StringRecord(text)).FirstErr()).NotTo(HaveOccurred())
		}

		By("producing one record")
		produce("first")
		before := s.Connections(ctx)
		Expect(before).NotTo(BeEmpty(), "listed connections of the producer")

		By("the broker closes the idle connections")
		begin := time.Now()
		Eventually(listedIDs).WithContext(ctx).WithArguments(ctx, s).WithTimeout(30*time.Second).
			Should(BeEmpty(), "connections of the idle producer that are still listed")
		Expect(time.Since(begin)).To(BeNumerically(">", idleTimeout/2),
			"time until the idle connections were closed, with connections.max.idle.ms=%d", idleTimeout.Milliseconds())
		expectClosed(ctx, s, "idle", BeNumerically(">=", len(before)))

		By("the next record uses a new connection")
		produce("second")
		after := s.Connections(ctx)
		Expect(after).NotTo(BeEmpty(), "listed connections of the producer")
		for _, row := range after {
			Expect(row.ClientAddress).To(Equal("10.1.0.77"),
				"client address of the listed connection %s", row.ConnectionID)
			Expect(connectionIDs(before)).NotTo(ContainElement(row.ConnectionID),
				"IDs of the producer's closed connections, which a new connection must not have")
		}
		endOffset, err := s.EndOffset(ctx, "slow", 0)
		Expect(err).NotTo(HaveOccurred())
		Expect(endOffset).To(BeEquivalentTo(2), "end offset of the topic after two records")
	}, SpecTimeout(stage.Within(time.Minute)))
})
