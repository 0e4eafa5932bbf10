package listing

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafkaversion/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("ListClientConnections", Label("listing"), stage.Needs(stage.Listing), func() {
	It("is advertised with key 93, and returns the connection ID and the principal type", Label(kip.Listing), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"))
		group := s.Group("10.1.0.0/24", "SASL_PLAINTEXT", "alice", 1)
		client := s.Fleet(ctx, group)
		stage.AllUp(client)

		By("ApiVersions lists version 0")
		req := suitekit.APIVersionsRequest(3, fleet.DefaultSoftware, fleet.DefaultSoftwareVersion)
		Expect(client.Call(ctx, 0, req)).To(HaveField("ApiKeys",
			ContainElement(kmsg.ApiVersionsResponseApiKey{ApiKey: 93, MinVersion: 0, MaxVersion: 0})))

		By("the ID has the broker's address, the client's address, a network thread and an index")
		Expect(s.Connections(ctx)).To(ConsistOf(And(
			HaveField("ConnectionID", MatchRegexp(`^\Q%s-%s\E-\d+-\d+$`, group.Target, client.Up()[0].Local)),
			HaveField("Principal", "User:alice"),
			HaveField("PrincipalType", "User"),
		)))
	}, SpecTimeout(stage.Within(time.Minute)))
})
