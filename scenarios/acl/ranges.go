package acl

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A CIDR ACL", Label("acl"), stage.Needs(stage.Ranges), func() {
	It("matches all 256 addresses of an IPv4 /24 and of an IPv6 /120, and no others", Label(stage.Demo, kip.CIDRACLs), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4, net6))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "allow alice READ Topic:orders from 10.1.7.0/24",
			"allow alice READ Topic:orders from fd00:1::700/120")

		By("connecting from every address of both ranges, and from addresses outside them")
		inside4 := connectFromRange(ctx, s, net4, "10.1.7.0/24", "alice", 256)
		inside6 := connectFromRange(ctx, s, net6, "fd00:1::700/120", "alice", 256)
		outside4 := connectFrom(ctx, s, net4, "alice", "10.1.6.254", "10.1.6.255", "10.1.8.0", "10.1.8.1",
			"10.1.0.7", "10.1.135.0")
		outside6 := connectFrom(ctx, s, net6, "alice", "fd00:1::6fe", "fd00:1::6ff", "fd00:1::800", "fd00:1::801",
			"fd00:1::7", "fd00:1:0:0:1::700")
		bob := connectFromRange(ctx, s, net4, "10.1.7.0/24", "bob", 256)

		Expect(slices.Equal(inside4.addresses, numberedAddresses("10.1.7.", "%d", 0, 255))).
			To(BeTrue(), "whether the IPv4 clients have the addresses 10.1.7.0 to 10.1.7.255")
		Expect(slices.Equal(inside6.addresses, numberedAddresses("fd00:1::", "%x", 0x700, 0x7ff))).
			To(BeTrue(), "whether the IPv6 clients have the addresses fd00:1::700 to fd00:1::7ff")

		By("only the addresses inside 10.1.7.0/24 and fd00:1::700/120 may read")
		for _, c := range []struct {
			where   string
			clients []*userClients
			want    []string
		}{
			{"in 10.1.7.0/24", []*userClients{inside4}, inside4.addresses},
			{"in fd00:1::700/120", []*userClients{inside6}, inside6.addresses},
			{"outside both ranges", []*userClients{outside4, outside6}, nil},
		} {
			var tried, allowed []string
			for _, group := range c.clients {
				tried = append(tried, group.addresses...)
				allowed = append(allowed, group.allowedAddresses(ctx, fetchProbe("orders"))...)
			}
			report.Attach(report.Figure{
				Name: "addresses allowed to read " + c.where, Value: float64(len(allowed)),
				Note: fmt.Sprintf("clients; %d tried", len(tried)),
			})
			Expect(wrongDecisions(allowed, c.want)).To(BeEmpty(),
				"wrong decisions on Fetch for topic orders as User:alice from %d addresses %s", len(tried), c.where)
		}

		By("the ACLs allow no other user and no other operation")
		bob.expectAllowed(ctx, "READ from 10.1.7.0/24, only for alice", fetchProbe("orders"))
		inside4.expectAllowed(ctx, "only READ from 10.1.7.0/24", produceProbe("orders"))
		// The spec sent four probes from 256 addresses each, and one probe from the 12 addresses outside the ranges.
		reportDecisionCount(256*4+12, "one connection each")
	}, SpecTimeout(stage.Within(time.Minute)))

	It("matches at every prefix length, with host bits set and in any spelling, but never the other address family", Label(kip.CIDRACLs), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4, "200.1.0.0/16", net6, "2001:db8::/32"))
		s.CreateTopic(ctx, "orders", 1)
		near4 := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.7.3", "10.1.7.4", "10.1.7.5", "10.1.7.6",
			"10.1.7.255", "10.1.8.0")
		far4 := connectFrom(ctx, s, "200.1.0.0/16", "alice", "200.1.1.1")
		near6 := connectFrom(ctx, s, net6, "alice", "fd00:1::3", "fd00:1::4", "fd00:1::5", "fd00:1::6", "fd00:1::ff",
			"fd00:1::100")
		far6 := connectFrom(ctx, s, "2001:db8::/32", "alice", "2001:db8::5", "2001:db8:0:0:1::5", "2001:db8:0:1::5")
		every4 := append(slices.Clone(near4.addresses), far4.addresses...)
		every6 := append(slices.Clone(near6.addresses), far6.addresses...)
		// inSlash24 holds the addresses of near4 that are within 10.1.7.0/24.
		inSlash24 := []string{"10.1.7.0", "10.1.7.3", "10.1.7.4", "10.1.7.5", "10.1.7.6", "10.1.7.255"}

		checksUnusualNotations := suitekit.ChecksBeyond(kip.CIDRACLs, kafkasChoices)

		var table decisionTable
		defer table.attach()
		for _, test := range []struct {
			host string
			want []string
		}{
			{"10.1.7.5/32", []string{"10.1.7.5"}},
			{"10.1.7.05/32", []string{"10.1.7.5"}},
			{"10.1.7.5/31", []string{"10.1.7.4", "10.1.7.5"}},
			{"10.1.7.4/30", []string{"10.1.7.4", "10.1.7.5", "10.1.7.6"}},
			{"10.1.7.5/24", inSlash24},
			{"010.001.007.005/24", inSlash24},
			{"10.1.7.0/023", nil}, // invalid: the prefix length has three digits
			{"10.1.7.9/8", near4.addresses},
			{"10.0.0.0/08", near4.addresses},
			{"128.0.0.0/1", far4.addresses},
			{"0.0.0.0/1", near4.addresses},
			{"0.0.0.0/0", every4},
			{"255.255.255.255/00", every4},
			{"fd00:1::5/128", []string{"fd00:1::5"}},
			{"FD00:1::5/128", []string{"fd00:1::5"}},
			{"FD00:0001::5/127", []string{"fd00:1::4", "fd00:1::5"}},
			{"fd00:1::/120", []string{"fd00:1::3", "fd00:1::4", "fd00:1::5", "fd00:1::6", "fd00:1::ff"}},
			{"[fd00:1::9]/064", near6.addresses},
			{"2001:db8::5/64", []string{"2001:db8::5", "2001:db8::1:0:0:5"}},
			{"2001:db8::/32", far6.addresses},
			{"::/0", every6},
			{"::10.1.7.0/120", nil}, // an IPv6 range, which does not contain the IPv4 addresses
			{"::/96", nil},
		} {
			if _, err := netip.ParsePrefix(test.host); err != nil && !checksUnusualNotations {
				continue
			}
			rule := "allow alice READ Topic:orders from " + test.host
			By("creating and trying the ACL " + rule)
			refusal := s.Create(ctx, stage.Rule(rule))[0]
			if test.host == "10.1.7.0/023" {
				Expect(refusal).To(Equal(stage.Refusal{
					Code: kerr.InvalidRequest.Code,
					Text: "Invalid CIDR notation '10.1.7.0/023': Could not parse [10.1.7.0/023]",
				}), "result of CreateAcls for the invalid host %q (INVALID_REQUEST expected)", test.host)
				continue
			}
			Expect(refusal).To(Equal(stage.Refusal{}), "result of CreateAcls for the host %q", test.host)
			for _, group := range []*userClients{near4, far4, near6, far6} {
				table.check(ctx, test.host, group, fetchProbe("orders"), intersect(group.addresses, test.want)...)
			}
			s.Revoke(ctx, rule)
		}
		reportDecisionCount(len(table.rows), "one per group of connections, which stay open")
	}, SpecTimeout(stage.Within(time.Minute)))

	It("lets a transactional producer and a consumer group work from its range", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "allow alice WRITE Topic:orders from 10.1.7.0/24",
			"allow alice WRITE TransactionalId:pay* from 10.1.7.0/24",
			"allow bob READ Topic:orders from 10.1.0.0/16", "allow bob READ Group:billing from 10.1.8.0/24")

		By("a transactional producer commits a record")
		producer := s.Client(net4, "10.1.7.9", "SASL_PLAINTEXT", "alice", kgo.DefaultProduceTopic("orders"),
			kgo.TransactionalID("payments"))
		Expect(producer.BeginTransaction()).To(Succeed())
		Expect(producer.ProduceSync(ctx, kgo.StringRecord("a")).FirstErr()).NotTo(HaveOccurred())
		Expect(producer.EndTransaction(ctx, kgo.TryCommit)).To(Succeed())

		By("a consumer group reads it")
		consumer := s.Client(net4, "10.1.8.9",
			"SASL_PLAINTEXT", "bob", kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
		Expect(pollFirstValue(ctx, consumer)).To(Equal("a"), "value of the first record that User:bob consumed")
		Expect(consumer.CommitUncommittedOffsets(ctx)).To(Succeed())
	}, SpecTimeout(stage.Within(time.Minute)))

	It("matches IPv4 clients as IPv4 on listeners for [::] and for 0.0.0.0", Label("kafka", kip.CIDRACLs), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4, net6),
			stage.Listeners("PLAINTEXT://:9092", "BOTH://[::]:9094", "FOUR://0.0.0.0:9095"),
			stage.Broker("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,BOTH:SASL_PLAINTEXT,FOUR:SASL_PLAINTEXT"))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "allow alice READ Topic:orders from 10.1.7.0/24", "allow alice WRITE Topic:orders from ::/0")

		const acls = "READ from 10.1.7.0/24, WRITE from ::/0"
		for _, listener := range []string{"BOTH", "FOUR"} {
			By("IPv4 clients match only the IPv4 range, on the listener " + listener)
			g := s.Group(net4, listener, "alice", 2)
			g.Source = s.Network(net4).These("10.1.7.1", "10.1.8.1")
			g.From = nil // From describes the default source addresses, which no longer apply.
			v4 := connect(ctx, s, g)
			v4.expectAllowed(ctx, acls, fetchProbe("orders"), "10.1.7.1")
			v4.expectAllowed(ctx, acls, produceProbe("orders"))
		}

		By("an IPv6 client matches only the IPv6 range")
		g := s.Group(net6, "BOTH", "alice", 1)
		v6 := connect(ctx, s, g)
		v6.expectAllowed(ctx, acls, fetchProbe("orders"))
		v6.expectAllowed(ctx, acls, produceProbe("orders"), v6.addresses...)

		By("the list shows IPv4 clients with IPv4 addresses")
		for _, row := range s.Connections(ctx) {
			Expect(row.ClientAddress).NotTo(ContainSubstring("ffff"),
				"listed client address on the listener %s (not to be shown as IPv4-mapped)", row.ListenerName)
		}
	}, SpecTimeout(stage.Within(time.Minute)))
})

// intersect returns the elements of addresses that are also in wanted, keeping their order.
func intersect(addresses, wanted []string) []string {
	var common []string
	for _, address := range addresses {
		if slices.Contains(wanted, address) {
			common = append(common, address)
		}
	}
	return common
}
