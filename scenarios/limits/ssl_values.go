package limits

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("max.ssl.connections", Label("limits"), stage.Needs(stage.MaxSSL), func() {
	It("refuses invalid values, keeps its old value, and is unlimited again when it is deleted", Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx)
		f.Set(ctx, "max.ssl.connections=2")

		By("invalid values are refused")
		for _, value := range []string{"abc", "2147483648"} {
			Expect(f.TrySet(ctx, "max.ssl.connections="+value).Code).
				NotTo(BeZero(), "error code of setting max.ssl.connections to %s, which is not an INT", value)
		}
		if suitekit.ChecksBeyond(kip.TLSLimit, "the refusal of 0 and -1, and the errors for invalid values") {
			for value, message := range map[string]string{
				"-1":         "Invalid value -1 for configuration max.ssl.connections: Value must be at least 0",
				"abc":        "Invalid value abc for configuration max.ssl.connections: Not a number of type INT",
				"2147483648": "Invalid value 2147483648 for configuration max.ssl.connections: Not a number of type INT",
			} {
				Expect(f.TrySet(ctx, "max.ssl.connections="+value)).To(
					Equal(stage.Refusal{Code: kerr.InvalidRequest.Code, Text: message}),
					"error of setting max.ssl.connections to %s (42 is INVALID_REQUEST)", value)
			}
			Expect(f.TrySet(ctx, "max.ssl.connections=0").Code).To(BeEquivalentTo(kerr.InvalidRequest.Code),
				"error code of setting max.ssl.connections to 0, which would lock every TLS client out "+
					"(42 is INVALID_REQUEST)")
		}

		By("the old limit of 2 still applies")
		connected := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 2))
		waitingClient := f.connectOneInBackground(ctx, clientNet, saslSSL, "bob")
		f.expectAcceptorBlocked(ctx, saslSSL)

		By("deleting the config removes the limit")
		f.Unset(ctx, "max.ssl.connections")
		expectConnected(ctx, waitingClient, 1)
		moreClients := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 50))
		f.expectCounts(ctx, connectionCounts{total: 53, ssl: 53})

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, connected, waitingClient, moreClients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})
