package acl

import (
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Among ACLs for nested CIDR ranges", Label("acl"), stage.Needs(stage.Ranges), func() {
	It("a DENY overrides every ALLOW, regardless of range size and creation order, and ALLOWs add up", Label(kip.CIDRACLs), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet("10.0.0.0/8", "2001:db8::/32"))
		s.CreateTopic(ctx, "orders", 1)
		s.CreateTopic(ctx, "payments", 1)
		v4 := connectFrom(ctx, s, "10.0.0.0/8", "alice", "10.1.0.5", "10.1.0.200", "10.1.1.5", "10.200.0.1")
		v6 := connectFrom(ctx, s, "2001:db8::/32", "alice", "2001:db8:abcd::5", "2001:db8:abcd:ffff::1",
			"2001:db8:1::5")
		const (
			allowFrom = "allow alice READ Topic:orders from "
			firstHost = "10.1.0.5"
			outside   = "10.200.0.1"
		)

		var table decisionTable
		defer table.attach()
		for _, test := range []struct {
			name  string
			rules []string
			want4 []string
			want6 []string
		}{
			{
				"DENY inside a wider ALLOW",
				[]string{
					allowFrom + "10.0.0.0/8", "deny alice READ Topic:orders from 10.1.0.0/25",
					allowFrom + "2001:db8::/32", "deny alice READ Topic:orders from 2001:db8:abcd::/48",
				},
				[]string{"10.1.0.200", "10.1.1.5", outside},
				[]string{"2001:db8:1::5"},
			},
			{
				"ALLOW inside a wider DENY",
				[]string{
					"deny alice READ Topic:orders from 10.0.0.0/8", allowFrom + "10.1.0.0/24", allowFrom + "*",
					"deny alice READ Topic:orders from 2001:db8::/32", allowFrom + "2001:db8:abcd::/48",
				},
				nil, nil,
			},
			{
				"DENY inside an ALLOW for all hosts",
				[]string{allowFrom + "*", "deny alice READ Topic:orders from 10.1.0.0/24"},
				[]string{"10.1.1.5", outside},
				v6.addresses,
			},
			{
				"DENY for one address",
				[]string{allowFrom + "10.1.0.0/16", "deny alice READ Topic:orders from 10.1.0.5"},
				[]string{"10.1.0.200", "10.1.1.5"},
				nil,
			},
			{
				"DENY for everybody",
				[]string{allowFrom + "10.0.0.0/8", "deny * READ Topic:orders from 10.1.0.0/16"},
				[]string{outside},
				nil,
			},
			{
				"DENY on a prefix of the name",
				[]string{allowFrom + "10.0.0.0/8", "deny alice READ Topic:or* from 10.1.0.0/24"},
				[]string{"10.1.1.5", outside},
				nil,
			},
			{
				"DENY on all topics",
				[]string{allowFrom + "10.0.0.0/8", "deny alice ALL Topic:* from 10.1.0.0/24"},
				[]string{"10.1.1.5", outside},
				nil,
			},
			{
				"DENY on another topic",
				[]string{allowFrom + "10.0.0.0/8", "deny alice READ Topic:payments from 10.0.0.0/8"},
				v4.addresses, nil,
			},
			{
				"DENY of another operation",
				[]string{allowFrom + "10.0.0.0/8", "deny alice DESCRIBE Topic:orders from 10.0.0.0/8"},
				v4.addresses,
				nil,
			},
			{
				"DENY for another principal",
				[]string{allowFrom + "10.0.0.0/8", "deny bob READ Topic:orders from 10.0.0.0/8"},
				v4.addresses, nil,
			},
			{
				"DENY of the other family",
				[]string{allowFrom + "10.1.0.0/24", "deny alice READ Topic:orders from ::/0"},
				[]string{firstHost, "10.1.0.200"},
				nil,
			},
			{
				"overlapping ALLOWs",
				[]string{
					allowFrom + "10.1.0.0/25", allowFrom + "10.1.0.128/25", allowFrom + "10.1.0.0/24",
					allowFrom + "10.200.0.1",
				},
				[]string{firstHost, "10.1.0.200", outside},
				nil,
			},
		} {
			for _, order := range []string{"", ", created in the other order"} {
				rules := slices.Clone(test.rules)
				if order != "" {
					slices.Reverse(rules)
				}
				byACLs(rules...)
				for _, rule := range rules { // one request per ACL, so that the broker creates them in this order
					s.Grant(ctx, rule)
				}
				table.check(ctx, test.name+order, v4, fetchProbe("orders"), test.want4...)
				table.check(ctx, test.name+order, v6, fetchProbe("orders"), test.want6...)
				s.RevokeAll(ctx)
			}
		}
		byACLs()
		table.check(ctx, "no ACL", v4, fetchProbe("orders"))
		reportDecisionCount(len(table.rows), "one per group of connections, which stay open")
	}, SpecTimeout(stage.Within(time.Minute)))
})
