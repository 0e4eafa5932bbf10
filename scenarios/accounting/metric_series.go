package accounting

import (
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The broker's metrics", Label("accounting"), stage.Needs(stage.Metrics), func() {
	It("add no series for 1,000 client IDs and addresses, and at most 100 for 1,000 software names", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/16"), stage.Broker("socket.listen.backlog.size=4096"))
		uniqueClient := func(i int) fleet.Group {
			g := s.Group("10.1.0.0/16", "PLAINTEXT", stage.Nobody, 1)
			// Client i gets an address of its own, with 250 addresses in each /24.
			g.Source = s.Network("10.1.0.0/16").At(fmt.Sprintf("10.1.%d.%d", i/250, i%250+1))
			g.ClientID = fmt.Sprintf("id-%d", i)
			g.Software = fmt.Sprintf("tool-%d", i)
			g.SoftwareVersion = fmt.Sprintf("%d.0", i)
			return g
		}

		By("reading the metrics with one client")
		firstClient := s.Fleet(ctx, uniqueClient(0))
		stage.AllUp(firstClient)
		before := s.Metrics(ctx)
		Expect(before).NotTo(BeEmpty(), "series in the broker's metrics")

		By("connecting many clients, each with its own ID, address and software name")
		groups := make([]fleet.Group, 0, stage.Scale(1000))
		for i := range stage.Scale(1000) {
			groups = append(groups, uniqueClient(i+1))
		}
		moreClients := s.Fleet(ctx, groups...)
		stage.AllUp(moreClients)

		By("comparing the number of series")
		after := s.Metrics(ctx)
		// The broker adds a series for at most this many software names, and one more series for all other names
		// together.
		const maxSoftwareNames = 100
		const otherNewSeries = 16 // a margin for series that appear on first use
		Expect(len(after)-len(before)).To(BeNumerically("<=", maxSoftwareNames+otherNewSeries),
			"new metric series (only software names and the first use of a close reason or an API may add one)")
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
