package listing

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// clientSummary is one client in the output of `brokerlab connections clients --format json`.
type clientSummary struct {
	ClientID string
	Role     string
	Actual   int
	Bound    int
	Excess   int
}

// seedBroker is the only bootstrap server of the clients in this file. A client with several bootstrap servers might
// keep an extra connection to each of them.
const seedBroker = "broker1:9094"

// produceToEveryBroker starts a producer with the given client ID at the address 10.1.0.hostNumber. The producer writes
// one record to each of three partitions, which have different leaders, and then stays connected.
func produceToEveryBroker(ctx context.Context, s *stage.Stage, id string, hostNumber int) {
	GinkgoHelper()
	producer := s.Client("10.1.0.0/24", fmt.Sprintf("10.1.0.%d", hostNumber), "SASL_PLAINTEXT", "alice",
		kgo.ClientID(id), kgo.SeedBrokers(seedBroker), kgo.DefaultProduceTopic("orders"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for partition := range int32(3) {
		Expect(producer.ProduceSync(ctx, &kgo.Record{Partition: partition, Value: []byte(id)}).FirstErr()).
			NotTo(HaveOccurred())
	}
}

var _ = Describe("The list of connections", Label("listing"), stage.Needs(stage.ClientIDs), func() {
	It("of three brokers gives each producer's and consumer's actual, expected and excess connections", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Brokers(3), stage.Subnet("10.1.0.0/24"))
		s.CreateTopic(ctx, "orders", 3)

		By("starting the producers and consumers, one producer twice")
		// At scale 10, these are 900 producers and 40 consumers.
		producers, consumers := stage.Scale(90), stage.Scale(4)
		for i := range producers {
			produceToEveryBroker(ctx, s, fmt.Sprintf("producer-%d", i), 10+i%200)
		}
		for i := range consumers {
			s.Client("10.1.0.0/24", fmt.Sprintf("10.1.0.%d", 220+i%20), "SASL_PLAINTEXT", "bob",
				kgo.ClientID(fmt.Sprintf("consumer-%d", i)), kgo.SeedBrokers(seedBroker), kgo.ConsumeTopics("orders"),
				kgo.ConsumerGroup("billing"))
		}
		// A second producer with this client ID imitates an application that was started twice.
		const duplicateID = "producer-0"
		produceToEveryBroker(ctx, s, duplicateID, 10)

		By("running `connections clients` until all consumers have joined their group")
		var output struct{ Clients []clientSummary }
		var summaries map[string]clientSummary
		connections := 0
		Eventually(func() int { // Repeat the command, because the consumers join their group asynchronously.
			output.Clients = nil
			summaries = map[string]clientSummary{}
			connections = 0
			out := s.Command(ctx, "connections",
				"clients", "--format", "json", "--bootstrap-server", s.Bootstrap("PLAINTEXT"))
			Expect(json.Unmarshal([]byte(out), &output)).To(Succeed(), "output %q", out)
			members := 0
			for _, c := range output.Clients {
				if c.Role == "consumer" {
					members++
				}
				if strings.HasPrefix(c.ClientID, "producer-") || strings.HasPrefix(c.ClientID, "consumer-") {
					summaries[c.ClientID] = c
					connections += c.Actual
				}
			}
			return members
		}).WithContext(ctx).WithTimeout(time.Minute).WithPolling(time.Second).
			Should(Equal(consumers), "clients that `connections clients` shows as consumers")
		report.Attach(report.Figure{Name: "clients", Value: float64(len(summaries))})
		report.Attach(report.Figure{Name: "their connections", Value: float64(connections)})

		By("only the duplicated producer has excess connections")
		Expect(summaries).To(HaveLen(producers+consumers), "producers and consumers that `connections clients` shows")
		Expect(output.Clients[0].ClientID).To(Equal(duplicateID),
			"client ID in the first row, which has the greatest excess (%+v)", output.Clients[0])
		Expect(output.Clients[0].Excess).
			To(And(BeNumerically(">", 0), Equal(output.Clients[0].Actual-output.Clients[0].Bound)),
				"excess connections of %s, which has %d and may have %d",
				duplicateID, output.Clients[0].Actual, output.Clients[0].Bound)
		for id, c := range summaries {
			// A client ID starts with the client's role, as in "producer-7".
			Expect(c.Role).To(Equal(strings.SplitN(id, "-", 2)[0]), "role of the client %s", id)
			if c.Role == "producer" {
				Expect(c.Actual).To(BeNumerically(">=", 3), "connections of %s, which writes to three brokers", id)
			}
			if id != duplicateID {
				Expect(c.Excess).To(BeZero(),
					"excess connections of %s, which has %d and may have %d", id, c.Actual, c.Bound)
			}
		}
	}, SpecTimeout(3*time.Minute))
})
