package listing

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// principalBeforeHandshake returns the principal that is listed for an SSL client whose TLS handshake has not finished.
// That is the anonymous principal, except on Apache Kafka, where such a client has no principal.
func principalBeforeHandshake() string {
	if stage.Target().IsKafka() {
		return ""
	}
	return stage.Anonymous
}

// withoutPrincipals clears the principals on both sides of a comparison.
func withoutPrincipals(clients []fleet.Record, rows []admin.ClientConnection) ([]fleet.Record, []admin.ClientConnection) {
	for i := range clients {
		clients[i].Principal = ""
	}
	for i := range rows {
		rows[i].Principal = ""
	}
	return clients, rows
}

var _ = Describe("The list of connections", Label("listing"), func() {
	It("includes clients that have not authenticated yet", Label(kip.Listing), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
		unauthenticated := func(prefix, listener, principal string, behaviour fleet.Behaviour) fleet.Group {
			user := stage.Nobody
			if principal == "" {
				// The group gets a user, but its clients stop before they send the name, so they are listed without a
				// principal.
				user = "alice"
			}
			g := s.Group(prefix, listener, user, 5)
			g.Behaviour = behaviour
			g.Principal = principal
			g.Name = string(behaviour) + " at " + g.Name
			return g
		}

		By("clients stop at each step before authentication, and all are listed")
		clients := s.Fleet(ctx,
			unauthenticated("10.1.0.0/24", "PLAINTEXT", stage.Anonymous, fleet.Silent),
			unauthenticated("fd00:1::/64", "SSL", principalBeforeHandshake(), fleet.Silent),
			unauthenticated("10.1.0.0/24", "SSL", principalBeforeHandshake(), fleet.HalfHello),
			unauthenticated("fd00:1::/64", "SASL_SSL", "", fleet.Silent),
			unauthenticated("10.1.0.0/24", "SASL_SSL", "", fleet.HalfHello),
			unauthenticated("10.1.0.0/24", "SASL_PLAINTEXT", "", fleet.Silent),
			unauthenticated("fd00:1::/64", "SASL_PLAINTEXT", "", fleet.HalfSASL),
			unauthenticated("10.1.0.0/24", "SASL_SSL", "", fleet.HalfSASL),
			s.Group("10.1.0.0/24", "SASL_SSL", "alice", 5),
		)
		stage.AllUp(clients)
		checksPrincipals := suitekit.ChecksBeyond(kip.Listing, "the principal of a client that has not authenticated")
		Eventually(func() []string {
			if !checksPrincipals {
				return differences(withoutPrincipals(clients.Up(), s.Connections(ctx)))
			}
			return differences(clients.Up(), s.Connections(ctx))
		}).WithContext(ctx).WithTimeout(20*time.Second).Should(BeEmpty(), "differences between the list and the clients")
		Expect(s.Connections(ctx)).To(HaveLen(45), "listed connections (nine groups of five clients)")
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
		if !checksPrincipals {
			return
		}

		By("filtering by principal: clients without one match only the empty principal")
		for _, principal := range []string{"", "User:alice", stage.Anonymous, "User:"} {
			want := filterRecords(clients.Up(), func(r *fleet.Record) bool { return r.Principal == principal })
			Expect(differences(want, s.ListWhere(ctx, admin.ListFilter{Principal: &principal}))).To(BeEmpty(),
				"differences between the list for the principal %q and its clients", principal)
		}
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("keeps a client's principal during re-authentication", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"), stage.Broker("connections.max.reauth.ms=600000"))
		clients := s.Fleet(ctx, s.Group("10.1.0.0/24", "SASL_PLAINTEXT", "alice", 3))
		stage.AllUp(clients)

		By("each client starts to re-authenticate, and does not finish")
		for _, r := range clients.Up() {
			_, err := clients.Call(ctx, r.ID, suitekit.PlainHandshakeRequest())
			Expect(err).NotTo(HaveOccurred())
		}
		Expect(differences(clients.Up(), s.Connections(ctx))).To(BeEmpty(),
			"differences between the list and the re-authenticating clients")
	}, SpecTimeout(stage.Within(time.Minute)))
})
