package configpush

import (
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A client that pushes again", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("replaces its configuration, and is refused for a while if it pushes too often", func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)

		By("a second push replaces the first")
		client := f.Connect(ctx, f.pushingClient("SASL_SSL", "alice", fleet.Config{Key: "linger.ms", Value: "5"}))
		Expect(sendPush(ctx, client, fleet.Config{Key: "linger.ms", Value: "6"}).ErrorCode).
			To(BeZero(), "error code of the second PushConfig")
		rows := f.storedConfigs(ctx)
		Expect(rows).To(HaveLen(1), "clients with a stored configuration")
		Expect(rows[0].Configurations).To(HaveLen(1), "stored configurations of the client")
		Expect(rows[0].Configurations[0].Entries[0].Value).To(Equal("6"), "stored value of linger.ms")

		By("150 more pushes exceed the connection's rate")
		refused := 0
		for range 150 {
			if code := sendPush(ctx, client, fleet.Config{Key: "linger.ms", Value: "6"}).ErrorCode; code != 0 {
				Expect(code).To(BeEquivalentTo(kerr.UnknownServerError.Code),
					"error code of a refused PushConfig (UNKNOWN_SERVER_ERROR expected)")
				refused++
			}
		}
		Expect(refused).To(BeNumerically(">", 0), "refused pushes")
		Expect(f.pushCount(ctx, "too_often")).To(Equal(refused), "pushes that the broker counted as too_often")

		By("only that connection is refused")
		otherClient := f.Connect(ctx, f.pushingClient("SASL_SSL", "alice", fleet.Config{Key: "linger.ms", Value: "6"}))
		Expect(otherClient.Records()[0].Push).To(BeZero(), "error code of PushConfig on another connection")
	}, SpecTimeout(time.Minute))

	It("is reported with a count if it keeps sending oversized pushes", func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy, "client.config.max.bytes=1024")
		g := f.pushingClient("PLAINTEXT", stage.Nobody, fleet.Config{Key: "x", Value: strings.Repeat("v", 5<<10)})
		g.ClientID = "stubborn"
		client := f.Connect(ctx, g)
		for range 63 { // With the push that the client sent when it connected, that makes 64.
			Expect(sendPush(ctx, client, g.Push...).ErrorCode).To(Equal(codeTooLarge),
				"error code of a PushConfig of 5 KiB with client.config.max.bytes=1024 (CONFIG_TOO_LARGE expected)")
		}
		Expect(f.pushCount(ctx, "too_large")).To(Equal(64), "pushes that the broker counted as too_large")
		Eventually(f.LogText).WithTimeout(timeout).
			Should(MatchRegexp(`too large.*refused_on_connection=64.*client_id=stubborn`), "the broker's log")
	}, SpecTimeout(time.Minute))

	It("is refused for an empty or duplicate key", func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)
		client := f.Connect(ctx, f.pushingClient("PLAINTEXT", stage.Nobody, fleet.Config{Key: "", Value: "1"}))
		Expect(client.Records()[0].Push).To(BeEquivalentTo(kerr.InvalidRequest.Code),
			"error code of PushConfig with an empty key (INVALID_REQUEST expected)")
		Expect(sendPush(ctx, client, fleet.Config{Key: "acks"}, fleet.Config{Key: "acks"}).ErrorCode).
			To(BeEquivalentTo(kerr.InvalidRequest.Code),
				"error code of PushConfig with a duplicate key (INVALID_REQUEST expected)")
		Expect(f.storedConfigs(ctx)).To(BeEmpty(), "clients with a stored configuration after two invalid pushes")
		Expect(sendPush(ctx, client, fleet.Config{Key: "acks"}).ErrorCode).
			To(BeZero(), "error code of PushConfig with an empty value")
		Expect(sendPush(ctx, client).ErrorCode).To(BeZero(), "error code of PushConfig without entries")
	}, SpecTimeout(time.Minute))
})
