package acl

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// kafkasChoices names what Kafka 4.4 decides beyond the text of KIP-1276.
const kafkasChoices = "error codes, messages and unusual notations"

var _ = Describe("CreateAcls", Label("acl"), func() {
	It("accepts or refuses each ACL separately, and stores any host without a slash as it is written", Label(kip.CIDRACLs), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer())

		By("creating an invalid ACL and valid ones in one request")
		invalidClusterACL := stage.Rule("allow alice DESCRIBE Cluster")
		invalidClusterACL.Name = "cluster"
		validHosts := []string{"10.0.0.5", "10.0.0.05", "badhost", "10.0.0.1-10.0.0.9"}
		bindings := append([]acl.Binding{invalidClusterACL}, bindingsForHosts(validHosts...)...)
		results := s.Create(ctx, bindings...)
		Expect(results[0]).To(Equal(stage.Refusal{
			Code: kerr.InvalidRequest.Code, Text: "The only valid name for the CLUSTER resource is kafka-cluster",
		}), "result of CreateAcls for a cluster resource with the wrong name (INVALID_REQUEST expected)")
		for i, host := range validHosts {
			Expect(results[1+i]).To(Equal(stage.Refusal{}), "result of CreateAcls for the host %q", host)
		}

		By("creating an existing ACL succeeds")
		Expect(s.Create(ctx, bindingsForHosts(validHosts[0], validHosts[0])...)).
			To(Equal([]stage.Refusal{{}, {}}),
				"results of CreateAcls for two copies of the existing ACL for %q", validHosts[0])

		By("each valid host is stored as it was written")
		for _, host := range validHosts {
			Expect(describeHosts(ctx, s, host)).To(Equal([]string{host}), "hosts in DescribeAcls for the host %q", host)
		}

		By("the refused ACL is not stored")
		Expect(describeHosts(ctx, s, "*")).To(BeEmpty(), "hosts in DescribeAcls for *, the host of the refused ACL")
	}, SpecTimeout(stage.Within(time.Minute)))

	It("accepts or refuses each CIDR notation, with Kafka's error messages", stage.Needs(stage.Ranges), Label(kip.CIDRACLs), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))

		By("invalid notations are refused")
		refusals := map[string]string{
			"0010.0.0.0/8": "Could not parse [0010.0.0.0/8]", "10.0.0.0/33": "Value [33] not in range [0,32]",
			"10.0.0.0/-1": "Could not parse [10.0.0.0/-1]",
			"256.0.0.0/8": "Value [256] not in range [0,255]", "10.0.0.0/": "Could not parse [10.0.0.0/]",
			"/": "Could not parse [/]", "10.0.0.0/ 8": "Could not parse [10.0.0.0/ 8]",
			"10.0.0.0/8/8": "Could not parse [10.0.0.0/8/8]", "example.com/24": "Could not parse [example.com/24]",
			"10.0.0.0/255.0.0.0":    "Could not parse [10.0.0.0/255.0.0.0]",
			"2001:db8::/129":        "Could not parse [2001:db8::/129] - prefix length must be between 0 and 128",
			"2001:db8::/":           "Could not parse [2001:db8::/] - invalid prefix length",
			"::ffff:192.168.1.0/24": "Could not parse [::ffff:192.168.1.0] - not an IPv6 address",
			"::ffff:c0a8:100/120":   "Could not parse [::ffff:c0a8:100] - not an IPv6 address",
			"g::/32":                "Could not parse [g::]", "[::1]:80/64": "Could not parse [[::1]:80]",
		}
		checksKafkasChoices := suitekit.ChecksBeyond(kip.CIDRACLs, kafkasChoices)
		for host, reason := range refusals {
			result := s.Create(ctx, bindingsForHosts(host)...)[0]
			Expect(result.Code).NotTo(BeZero(), "error code of CreateAcls for the invalid host %q", host)
			if checksKafkasChoices {
				want := stage.Refusal{Code: kerr.InvalidRequest.Code, Text: "Invalid CIDR notation '" + host + "': " + reason}
				Expect(result).
					To(Equal(want), "result of CreateAcls for the invalid host %q (INVALID_REQUEST expected)", host)
			}
		}
		if !checksKafkasChoices {
			By("valid ranges are accepted")
			s.Grant(ctx, "allow alice READ Topic:orders from 10.0.0.0/8", "allow alice READ Topic:orders from 2001:db8::/32")
			return
		}

		By("valid notations are accepted")
		validHosts := []string{
			"10.0.0.0/8", "10.0.0.5/8", "010.0.0.0/08", "2001:db8::/32", "2001:000000db8::/032", "::192.168.1.0/24",
			"::/0", "fe80::1%1/64", "[2001:db8::]/32", "2001:db8::/+64", "badhost", "10.0.0.1-10.0.0.9",
		}
		for i, r := range s.Create(ctx, bindingsForHosts(validHosts...)...) {
			Expect(r).To(Equal(stage.Refusal{}), "result of CreateAcls for the host %q", validHosts[i])
		}

		By("a principal without a type is refused")
		untypedPrincipalACL := stage.Rule("allow alice READ Topic:orders")
		// This case is in the spec that needs CIDR support, because Kafka 3.7 accepts a principal without a type such
		// as "User:".
		untypedPrincipalACL.Principal = "alice"
		Expect(s.Create(ctx, untypedPrincipalACL)[0].Code).To(BeEquivalentTo(kerr.InvalidRequest.Code),
			"error code of CreateAcls for the principal %q (INVALID_REQUEST expected)", untypedPrincipalACL.Principal)

		By("each spelling of a CIDR range is a separate ACL, found only by that spelling")
		for _, host := range validHosts {
			Expect(describeHosts(ctx, s, host)).To(Equal([]string{host}), "hosts in DescribeAcls for the host %q", host)
		}
		for _, host := range []string{"10.0.0.1", "*", "10.0.0.0/08"} {
			Expect(describeHosts(ctx, s, host)).
				To(BeEmpty(), "hosts in DescribeAcls for the host %q, which has no ACL", host)
		}
		s.Revoke(ctx, "allow alice READ Topic:orders from 10.0.0.0/8")
		Expect(describeHosts(ctx, s, "10.0.0.5/8")).
			To(HaveLen(1), "ACLs for 10.0.0.5/8 after the one for 10.0.0.0/8 was deleted")

		By("creating an existing ACL succeeds, and adds no copy")
		Expect(s.Create(ctx, bindingsForHosts("10.0.0.5/8", "10.0.0.5/8")...)).
			To(Equal([]stage.Refusal{{}, {}}),
				"results of CreateAcls for two copies of the existing ACL for 10.0.0.5/8")
		Expect(describeHosts(ctx, s, "10.0.0.5/8")).To(HaveLen(1), "ACLs for the host 10.0.0.5/8")
	}, SpecTimeout(stage.Within(time.Minute)))
})

// describeHosts sends DescribeAcls with a host filter, and returns the hosts of the matching ACLs.
func describeHosts(ctx SpecContext, s *stage.Stage, host string) []string {
	GinkgoHelper()
	filter := acl.AnyFilter()
	filter.Host = &host
	adminClient := s.Of(nil)
	described, err := admin.ACLs(adminClient).Describe(ctx, filter)
	Expect(err).NotTo(HaveOccurred())
	hosts := []string{}
	for _, b := range described {
		hosts = append(hosts, b.Host)
	}
	return hosts
}
