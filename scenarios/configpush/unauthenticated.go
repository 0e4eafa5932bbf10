package configpush

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A push before authentication", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("closes the connection, before and after SaslHandshake, and never reaches the policy", func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)
		for _, listener := range []string{"SASL_PLAINTEXT", "SASL_SSL"} {
			By(listener)
			g := f.pushingClient(listener, "alice")
			g.Behaviour = fleet.HalfSASL
			client := f.Connect(ctx, g)
			Expect(sendPush(ctx, client, fleet.Config{Key: "acks", Value: "1"}).ErrorCode).
				To(BeEquivalentTo(kerr.IllegalSaslState.Code), "the error that Kafka returns before it closes")
			Eventually(func() fleet.Outcome { return client.Records()[0].Outcome }).
				WithContext(ctx).WithTimeout(timeout).
				Should(BeElementOf(fleet.ClosedByBroker, fleet.Reset))

			// Push without any SaslHandshake, like a client that is not configured for SASL.
			g = f.pushingClient(listener, "alice", fleet.Config{Key: "acks", Value: "1"})
			if g.Protocol.TLS() {
				g.Protocol = fleet.SSL
			} else {
				g.Protocol = fleet.Plaintext
			}
			client = f.Fleet(ctx, g)
			Expect(client.Records()[0].Outcome).To(BeElementOf(fleet.ClosedByBroker, fleet.Reset))
			Expect(client.Records()[0].Phase).To(Equal(fleet.Pushing))
		}

		By("neither push reached the policy")
		Expect(f.storedConfigs(ctx)).To(BeEmpty())
		Expect(f.pushCount(ctx, "accepted")).To(BeZero())
	}, SpecTimeout(time.Minute))
})
