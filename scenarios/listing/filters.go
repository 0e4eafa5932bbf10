package listing

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// addressSpellings returns notations of addr that a filter must treat as equal. For IPv4, they are the dotted form and
// two IPv4-mapped forms. For IPv6, they are the compressed and expanded forms, and Java's form (all eight groups,
// without leading zeros) in lower and upper case.
func addressSpellings(addr netip.Addr) []string {
	if addr.Is4() {
		return []string{addr.String(), "::ffff:" + addr.String(), netip.AddrFrom16(addr.As16()).StringExpanded()}
	}
	groups := strings.Split(addr.StringExpanded(), ":")
	for i := range groups {
		// Strip leading zeros, but keep the last of the four digits.
		groups[i] = strings.TrimLeft(groups[i][:3], "0") + groups[i][3:]
	}
	java := strings.Join(groups, ":")
	return []string{addr.String(), addr.StringExpanded(), java, strings.ToUpper(java)}
}

// describeFilter names the filters that are set, with the names of the request's fields.
func describeFilter(f admin.ListFilter) string {
	var parts []string
	add := func(name string, value *string) {
		if value != nil {
			parts = append(parts, fmt.Sprintf("%s %q", name, *value))
		}
	}
	add("PrincipalFilter", f.Principal)
	add("ClientAddressFilter", f.ClientAddress)
	add("ListenerFilter", f.Listener)
	return strings.Join(parts, " and ")
}

var _ = Describe("The list of connections", Label("listing"), func() {
	It("can be filtered by principal, address in any notation, and listener, alone and combined", Label(kip.Listing), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
		clients := s.Fleet(ctx,
			s.Group("10.1.0.0/24", "PLAINTEXT", stage.Nobody, 5),
			s.Group("10.1.0.0/24", "SSL", "alice", 5),
			s.Group("10.1.0.0/24", "SASL_SSL", "bob", 5),
			s.Group("fd00:1::/64", "SSL", "bob", 5),
			s.Group("fd00:1::/64", "SASL_PLAINTEXT", "alice", 5),
		)
		stage.AllUp(clients)
		records := clients.Up()

		// Another implementation may compare addresses as text, so its filters get the notation of its own list.
		listedAs := map[netip.Addr]string{}
		for _, row := range s.Connections(ctx) {
			address, err := clientAddress(&row)
			Expect(err).NotTo(HaveOccurred())
			listedAs[address.Addr()] = row.ClientAddress
		}
		expectListed := func(filter admin.ListFilter, match func(*fleet.Record) bool) {
			GinkgoHelper()
			got := listedAddresses(s.ListWhere(ctx, filter))
			want := suitekit.LocalAddresses(filterRecords(records, match))
			subject := "connections that are listed with " + describeFilter(filter)
			Expect(got).To(HaveLen(len(want)), "%s, of %d in all", subject, len(records))
			Expect(got).To(Equal(want), "client addresses of the %s", subject)
		}
		matchNone := func(*fleet.Record) bool { return false }
		checksSpellings := suitekit.ChecksBeyond(kip.Listing, "filters in another notation or case, and empty ones")

		By("filtering by principal")
		principals := []string{"User:alice", "User:bob", stage.Anonymous, "User:carol"}
		if checksSpellings {
			principals = append(principals, "alice", "User:Alice", "user:alice", "User:", "User:*", "", "User:alice ")
		}
		for _, p := range principals {
			expectListed(admin.ListFilter{Principal: &p}, func(r *fleet.Record) bool { return r.Principal == p })
		}

		By("filtering by address")
		for i := range records {
			addr := records[i].Local.Addr()
			spellings := []string{listedAs[addr]}
			if checksSpellings {
				spellings = addressSpellings(addr)
			}
			for _, text := range spellings {
				expectListed(admin.ListFilter{ClientAddress: &text}, func(r *fleet.Record) bool {
					return r.Local.Addr() == addr
				})
			}
		}
		unmatched := []string{"10.1.0.200", "::"}
		if suitekit.ChecksListExtension("address filters that are not addresses") {
			unmatched = append(unmatched, "10.1.0", "10.1.0.0/24", "broker", "", "fd00:1::zz", "10.1.0.01")
		}
		for _, text := range unmatched {
			expectListed(admin.ListFilter{ClientAddress: &text}, matchNone)
		}

		By("filtering by listener")
		listeners := []string{"PLAINTEXT", "SSL", "SASL_SSL", "SASL_PLAINTEXT", "NOSUCH"}
		if checksSpellings {
			listeners = append(listeners, "sasl_ssl", "Ssl", "", "SSL ")
		}
		for _, l := range listeners {
			expectListed(admin.ListFilter{Listener: &l}, func(r *fleet.Record) bool {
				return strings.EqualFold(r.Listener, l)
			})
		}

		By("combining all three filters")
		alice, ssl := "User:alice", "SSL"
		for i := range records {
			addr := records[i].Local.Addr()
			text := listedAs[addr]
			if checksSpellings {
				text = addr.String()
			}
			filter := admin.ListFilter{Principal: &alice, ClientAddress: &text, Listener: &ssl}
			expectListed(filter, func(r *fleet.Record) bool {
				return r.Principal == alice && r.Local.Addr() == addr && r.Listener == ssl
			})
		}
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("can be filtered by network, protocol and software, and paged", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
		var groups []fleet.Group
		for i, listener := range []string{"PLAINTEXT", "SSL", "SASL_SSL", "SASL_PLAINTEXT"} {
			for _, prefix := range []string{"10.1.0.0/24", "fd00:1::/64"} {
				user := []string{stage.Nobody, "alice", "bob", "alice"}[i]
				g := s.Group(prefix, listener, user, 6)
				g.Software = fmt.Sprintf("tool-%d", i%3)
				g.SoftwareVersion = "2.0"
				g.ClientID = "who-" + listener
				groups = append(groups, g)
			}
		}
		clients := s.Fleet(ctx, groups...)
		stage.AllUp(clients)
		records := clients.Up()

		// selection names the filter in the description of a failure.
		expectDescribed := func(selection string, filter admin.DescribeFilter, match func(*fleet.Record) bool) {
			GinkgoHelper()
			rows := s.Describe(ctx, filter)
			want := filterRecords(records, match)
			got := make([]netip.AddrPort, len(rows))
			for i := range rows {
				addr, err := netip.ParseAddr(rows[i].ClientAddress)
				Expect(err).NotTo(HaveOccurred())
				got[i] = netip.AddrPortFrom(addr, uint16(rows[i].ClientPort))
			}
			Expect(got).To(ConsistOf(suitekit.LocalAddresses(want)),
				"client addresses that DescribeConnections returns for %s", selection)
		}

		By("filtering by network")
		for _, cidr := range []string{
			"10.1.0.0/24", "10.1.0.0/30", "10.0.0.0/8", "0.0.0.0/0",
			"::/0", "fd00:1::/64", "fd00:1::4/126", "10.9.0.0/16",
		} {
			prefix := netip.MustParsePrefix(cidr)
			expectDescribed("the network "+cidr, admin.DescribeFilter{Address: &cidr}, func(r *fleet.Record) bool {
				return prefix.Contains(r.Local.Addr())
			})
		}

		By("filtering by protocol")
		for _, protocol := range []string{"PLAINTEXT", "SSL", "SASL_SSL", "SASL_PLAINTEXT"} {
			filter := admin.DescribeFilter{Protocol: &protocol}
			expectDescribed("the protocol "+protocol, filter, func(r *fleet.Record) bool {
				return string(r.Protocol) == protocol
			})
		}

		By("filtering by software")
		for _, software := range []string{"tool-0", "tool-1", "tool-2", "tool", ""} {
			filter := admin.DescribeFilter{Software: &software}
			expectDescribed(fmt.Sprintf("the software %q", software), filter, func(r *fleet.Record) bool {
				return r.Software == software
			})
		}

		if suitekit.ChecksListExtension("paging") {
			By("reading the list in pages")
			for _, size := range []int32{1, 7, 1000} {
				filter := admin.DescribeFilter{PageSize: size}
				expectDescribed(fmt.Sprintf("pages of %d", size), filter, func(*fleet.Record) bool { return true })
			}
		}

		By("checking all fields of each connection")
		exact := s.KernelExact(ctx)
		clientIDs := stage.Checks("client IDs", stage.ClientIDs)
		for _, row := range s.Describe(ctx, admin.DescribeFilter{Kernel: true}) {
			connection := fmt.Sprintf("the connection %s on %s", row.ConnectionID, row.ListenerName)
			if clientIDs {
				Expect(row.ClientID).To(HaveValue(Equal("who-"+row.ListenerName)), "client ID of %s", connection)
			}
			Expect(row.State).To(Equal("open"), "state of %s", connection)
			Expect(row.TLS != nil).To(Equal(strings.HasSuffix(row.ListenerName, "SSL")),
				"whether %s has TLS details", connection)
			Expect(row.SASL != nil).To(Equal(strings.HasPrefix(row.ListenerName, "SASL")),
				"whether %s has SASL details", connection)
			if exact {
				Expect(row.Kernel).NotTo(BeNil(), "kernel details of %s", connection)
				Expect(row.Kernel.State).To(Equal("ESTAB"), "TCP state of %s", connection)
				kernelSeesTLS := row.Kernel.Protocol == "tls"
				Expect(kernelSeesTLS).To(Equal(row.TLS != nil),
					"whether the kernel sees TLS on %s (protocol %q)", connection, row.Kernel.Protocol)
			}
		}
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
