package acl

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("An ACL change", Label("acl"), func() {
	It("applies to the next request on open connections", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		p := from(ctx, s, net4, "alice", "10.1.7.0", "10.1.7.255", "10.1.8.0")
		inside := []string{"10.1.7.0", "10.1.7.255"}
		change := func(allow ...string) {
			for range 20 {
				Expect(p.allowed(ctx, read("orders"))).To(BeEmpty(), "%v", allow)
				s.Grant(ctx, allow...)
				Expect(p.allowed(ctx, read("orders"))).To(Equal(inside), "%v", allow)
				Expect(p.allowed(ctx, write("orders"))).To(Equal(inside), "%v", allow)
				s.Grant(ctx, "deny alice READ Topic:orders from 10.1.7.255")
				Expect(p.allowed(ctx, read("orders"))).To(Equal([]string{"10.1.7.0"}), "%v", allow)
				s.RevokeAll(ctx)
			}
		}
		change("allow alice ALL Topic:orders from 10.1.7.0", "allow alice ALL Topic:orders from 10.1.7.255")
		if stage.Checks("changes of CIDR ACLs", stage.Ranges) {
			change("allow alice ALL Topic:orders from 10.1.7.0/24")
		}
		stage.AllUp(p.fleet)
		Expect(s.Connections(ctx)).To(HaveLen(3), "no connection was closed")
	}, SpecTimeout(stage.Within(time.Minute)))

	It("applies to the next fetch of an existing fetch session", stage.Needs(stage.FetchSessions), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		const rule = "allow alice READ Topic:orders from 10.1.7.1"
		s.Grant(ctx, rule)
		p := from(ctx, s, net4, "alice", "10.1.7.1")
		first := fetch("orders", 0)
		first.SessionEpoch = 0 // begin a session
		resp, err := p.fleet.Call(ctx, 0, first)
		Expect(err).NotTo(HaveOccurred())
		session := resp.(*kmsg.FetchResponse) //nolint:forcetypeassert // the answer to a Fetch
		Expect(fetchCode(session)).To(BeZero())
		Expect(session.SessionID).NotTo(BeZero(), "the broker did not create a fetch session")
		s.Revoke(ctx, rule)
		next := fetch("orders", 0)
		next.SessionID, next.SessionEpoch, next.Topics = session.SessionID, 1, nil // nothing named: what the session has
		resp, err = p.fleet.Call(ctx, 0, next)
		Expect(err).NotTo(HaveOccurred())
		Expect(fetchCode(resp.(*kmsg.FetchResponse))).To(BeEquivalentTo(kerr.TopicAuthorizationFailed.Code)) //nolint:forcetypeassert // the answer to a Fetch
	}, SpecTimeout(stage.Within(time.Minute)))

	It("keeps the connection of a waiting fetch open, and denies the next fetch", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "allow bob WRITE Topic:orders")
		p, producer := from(ctx, s, net4, "alice", "10.1.7.1"), from(ctx, s, net4, "bob", "10.1.9.1")
		check := func(rule string) {
			s.Grant(ctx, rule)
			waiting := fetch("orders", 20*time.Second)
			end, err := s.EndOffset(ctx, "orders", 0)
			Expect(err).NotTo(HaveOccurred())
			waiting.Topics[0].Partitions[0].FetchOffset = end
			answer := make(chan error, 1)
			go func() {
				defer GinkgoRecover()
				_, err := p.fleet.Call(ctx, 0, waiting)
				answer <- err
			}()
			Consistently(answer).WithTimeout(200*time.Millisecond).ShouldNot(Receive(), rule)
			s.Revoke(ctx, rule)
			Expect(producer.codes(ctx, write("orders"))).To(HaveKeyWithValue("10.1.9.1", int16(fine)))
			Eventually(answer).WithContext(ctx).WithTimeout(15*time.Second).Should(Receive(Not(HaveOccurred())), rule)
			Expect(p.codes(ctx, read("orders"))).To(HaveKeyWithValue("10.1.7.1", kerr.TopicAuthorizationFailed.Code), rule)
		}
		check("allow alice READ Topic:orders from 10.1.7.1")
		if stage.Checks("the removal of a CIDR ACL", stage.Ranges) {
			check("allow alice READ Topic:orders from 10.1.7.0/24")
		}
		stage.AllUp(p.fleet)
	}, SpecTimeout(stage.Within(time.Minute)))
})
