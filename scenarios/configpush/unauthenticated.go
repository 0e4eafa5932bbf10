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
			By("pushing over " + listener + " between SaslHandshake and SaslAuthenticate")
			g := f.pushingClient(listener, "alice")
			g.Behaviour = fleet.HalfSASL
			client := f.Connect(ctx, g)
			Expect(sendPush(ctx, client, fleet.Config{Key: "acks", Value: "1"}).ErrorCode).
				To(BeEquivalentTo(kerr.IllegalSaslState.Code),
					"error code of PushConfig (ILLEGAL_SASL_STATE expected, as Kafka returns before it closes)")
			Eventually(func() fleet.Outcome { return client.Records()[0].Outcome }).
				WithContext(ctx).WithTimeout(timeout).
				Should(BeElementOf(fleet.ClosedByBroker, fleet.Reset), "state of the client's connection")

			By("pushing over " + listener + " without SaslHandshake, like a client that is not configured for SASL")
			g = f.pushingClient(listener, "alice", fleet.Config{Key: "acks", Value: "1"})
			if g.Protocol.TLS() {
				g.Protocol = fleet.SSL
			} else {
				g.Protocol = fleet.Plaintext
			}
			client = f.Fleet(ctx, g)
			Expect(client.Records()[0].Outcome).
				To(BeElementOf(fleet.ClosedByBroker, fleet.Reset), "state of the client's connection")
			Expect(client.Records()[0].Phase).To(Equal(fleet.Pushing), "phase in which the client's connection ended")
		}

		By("neither push reached the policy")
		Expect(f.storedConfigs(ctx)).To(BeEmpty(), "clients with a stored configuration")
		Expect(f.pushCount(ctx, "accepted")).To(BeZero(), "pushes that the broker counted as accepted")
	}, SpecTimeout(time.Minute))
})
