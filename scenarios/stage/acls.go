package stage

import (
	"context"
	"errors"
	"net/netip"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Authorizer enables ACL checks with the standard authorizer. No client of the spec is a super user, unless [Broker]
// sets super.users. The stage's admin client is one: it logs in as brokerlab-admin, on a listener of its own.
func Authorizer() Option {
	return func(s *settings) {
		s.config["authorizer.class.name"] = broker.StandardAuthorizer
		s.authorizer = true
	}
}

// Rule parses an ACL from the short form that specs use:
//
//	allow alice READ Topic:orders from 10.1.0.0/24
//	deny * ALL Group:pay* from *
//
// The principal gets the type User. A resource name that ends in "*" is a prefixed pattern, except for the wildcard "*"
// itself. The Cluster resource needs no name. Without "from", the host is "*".
func Rule(text string) acl.Binding {
	GinkgoHelper()
	words := strings.Fields(text)
	// The words are: permission, user, operation, resource, "from", host. The last two are optional.
	if len(words) == 4 {
		words = append(words, "from", "*")
	}
	const example = "allow alice READ Topic:orders from 10.1.0.0/24"
	Expect(words).To(HaveLen(6), "words in the ACL %q (example: %s)", text, example)
	Expect(words[4]).To(Equal("from"), "fifth word of the ACL %q (example: %s)", text, example)
	binding := acl.Binding{Principal: "User:" + words[1], Host: words[5], Pattern: acl.Pattern{Kind: acl.Literal}}
	resourceType, name, _ := strings.Cut(words[3], ":")
	var err error
	binding.Permission, err = acl.ParsePermission(words[0])
	Expect(err).NotTo(HaveOccurred())
	binding.Operation, err = acl.ParseOperation(words[2])
	Expect(err).NotTo(HaveOccurred())
	binding.Type, err = acl.ParseResourceType(resourceType)
	Expect(err).NotTo(HaveOccurred())
	binding.Name = name
	if binding.Type == acl.Cluster {
		binding.Name = acl.ClusterName
	}
	if prefix, ok := strings.CutSuffix(name, "*"); ok && prefix != "" {
		binding.Name, binding.Kind = prefix, acl.Prefixed
	}
	return binding
}

// Refusal is the error code and message with which the broker rejected a change, such as a new ACL or config. The zero
// value means success.
type Refusal struct {
	Code int16
	Text string
}

// Create creates ACLs in one request, and returns the result for each, in order. A rejected ACL does not fail the spec.
// Against Apache Kafka, Create waits until the broker has applied the accepted ones.
func (s *Stage) Create(ctx context.Context, rules ...acl.Binding) []Refusal {
	GinkgoHelper()
	errs, err := admin.ACLs(s.requestor()).Create(ctx, rules...)
	Expect(err).NotTo(HaveOccurred())
	results := make([]Refusal, len(rules))
	for i, b := range rules {
		if e, ok := errors.AsType[*admin.ACLError](errs[i]); ok {
			results[i] = Refusal{Code: e.Code, Text: stringOrEmpty(e.Message)}
			continue
		}
		s.awaitApplied(ctx, "the ACL "+b.String(), func() bool { return s.hasACLs(ctx, b.Filter()) })
	}
	return results
}

// stringOrEmpty returns *text, or "" if text is nil.
func stringOrEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// Grant creates ACLs that are written in the syntax of [Rule]. It fails the spec if the broker rejects one.
func (s *Stage) Grant(ctx context.Context, rules ...string) {
	GinkgoHelper()
	bindings := make([]acl.Binding, len(rules))
	for i, text := range rules {
		bindings[i] = Rule(text)
	}
	for i, r := range s.Create(ctx, bindings...) {
		Expect(r).To(Equal(Refusal{}), "error of CreateAcls for %q", rules[i])
	}
}

// Revoke deletes ACLs that are written in the syntax of [Rule]. It fails the spec if one does not exist.
func (s *Stage) Revoke(ctx context.Context, rules ...string) {
	GinkgoHelper()
	bindings, filters := make([]acl.Binding, len(rules)), make([]acl.Filter, len(rules))
	for i, text := range rules {
		bindings[i] = Rule(text)
		filters[i] = bindings[i].Filter()
	}
	Expect(admin.ACLs(s.requestor()).Delete(ctx, filters...)).To(ConsistOf(bindings), "ACLs that DeleteAcls deleted")
	for i, f := range filters {
		s.awaitApplied(ctx, "the deletion of the ACL "+rules[i], func() bool { return !s.hasACLs(ctx, f) })
	}
}

// RevokeAll deletes all ACLs.
func (s *Stage) RevokeAll(ctx context.Context) {
	GinkgoHelper()
	Expect(admin.ACLs(s.requestor()).Delete(ctx, acl.AnyFilter())).Error().NotTo(HaveOccurred())
	s.awaitApplied(ctx, "the deletion of all ACLs", func() bool { return !s.hasACLs(ctx, acl.AnyFilter()) })
}

// Ask sends a request to this broker through the stage's admin client, which is a super user with [Authorizer]. It
// fails the spec if no response arrives, but does not check the response's error codes.
func (s *Stage) Ask(ctx context.Context, req kmsg.Request) kmsg.Response {
	GinkgoHelper()
	ctx, cancel := withGrace(ctx)
	defer cancel()
	resp, err := s.requestor().Request(ctx, req)
	Expect(err).NotTo(HaveOccurred())
	return resp
}

// LogText returns the broker's log so far.
func (s *Stage) LogText() string {
	GinkgoHelper()
	return readFile(s.node.LogPath())
}

// Every returns a source of client addresses that cycles through the addresses of prefix, or through its first 65,536.
// Unlike [Network.Addr], it does not skip the prefix's first and last address. The prefix must lie within the network.
func (n *Network) Every(prefix string) fleet.Source {
	GinkgoHelper()
	p := netip.MustParsePrefix(prefix)
	Expect(n.prefix.Overlaps(p) && n.prefix.Bits() <= p.Bits()).To(BeTrue(),
		"whether the CIDR range %s is within the subnet %s", prefix, n.prefix)
	return &prefixSource{n, p}
}

// These returns a source whose clients use the given addresses of the network in turn.
func (n *Network) These(addresses ...string) fleet.Source {
	list := &listSource{network: n}
	for _, a := range addresses {
		list.addresses = append(list.addresses, netip.MustParseAddr(a))
	}
	return list
}

// prefixSource is the [fleet.Source] that [Network.Every] returns.
type prefixSource struct {
	network *Network
	prefix  netip.Prefix
}

func (s *prefixSource) Socket(family int) (int, error) { return s.network.Socket(family) }

// Addr returns the i-th address of the prefix. It starts over after the last address, or after 65,536 addresses.
func (s *prefixSource) Addr(i int) netip.Addr {
	a := s.prefix.Masked().Addr()
	hostBits := s.prefix.Addr().BitLen() - s.prefix.Bits()
	addressCount := 1 << min(hostBits, 16)
	for range i % addressCount {
		a = a.Next()
	}
	return a
}

// listSource is the [fleet.Source] that [Network.These] returns.
type listSource struct {
	network   *Network
	addresses []netip.Addr
}

func (s *listSource) Socket(family int) (int, error) { return s.network.Socket(family) }

func (s *listSource) Addr(i int) netip.Addr { return s.addresses[i%len(s.addresses)] }
