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
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.7.255", "10.1.8.0")
		inside := []string{"10.1.7.0", "10.1.7.255"}
		checkChanges := func(allow ...string) {
			for range 20 {
				Expect(alice.allowedAddresses(ctx, fetchProbe("orders"))).To(BeEmpty(), "%v", allow)
				s.Grant(ctx, allow...)
				Expect(alice.allowedAddresses(ctx, fetchProbe("orders"))).To(Equal(inside), "%v", allow)
				Expect(alice.allowedAddresses(ctx, produceProbe("orders"))).To(Equal(inside), "%v", allow)
				s.Grant(ctx, "deny alice READ Topic:orders from 10.1.7.255")
				Expect(alice.allowedAddresses(ctx, fetchProbe("orders"))).To(Equal([]string{"10.1.7.0"}), "%v", allow)
				s.RevokeAll(ctx)
			}
		}

		checkChanges("allow alice ALL Topic:orders from 10.1.7.0", "allow alice ALL Topic:orders from 10.1.7.255")
		if stage.Checks("changes of CIDR ACLs", stage.Ranges) {
			checkChanges("allow alice ALL Topic:orders from 10.1.7.0/24")
		}
		stage.AllUp(alice.fleet)
		Expect(s.Connections(ctx)).To(HaveLen(3), "no connection was closed")
	}, SpecTimeout(stage.Within(time.Minute)))

	It("applies to the next fetch of an existing fetch session", stage.Needs(stage.FetchSessions), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		const rule = "allow alice READ Topic:orders from 10.1.7.1"
		s.Grant(ctx, rule)
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.1")

		By("creating a fetch session")
		first := fetchRequest("orders", 0)
		first.SessionEpoch = 0 // epoch 0 creates a session
		resp, err := alice.fleet.Call(ctx, 0, first)
		Expect(err).NotTo(HaveOccurred())
		session := resp.(*kmsg.FetchResponse) //nolint:forcetypeassert // the response type matches the request
		Expect(fetchErrorCode(session)).To(BeZero())
		Expect(session.SessionID).NotTo(BeZero(), "the broker did not create a fetch session")

		By("removing the ACL denies the session's next fetch")
		s.Revoke(ctx, rule)
		next := fetchRequest("orders", 0)
		// without topics, it fetches the session's partitions
		next.SessionID, next.SessionEpoch, next.Topics = session.SessionID, 1, nil
		resp, err = alice.fleet.Call(ctx, 0, next)
		Expect(err).NotTo(HaveOccurred())
		Expect(fetchErrorCode(resp.(*kmsg.FetchResponse))).To(BeEquivalentTo(kerr.TopicAuthorizationFailed.Code)) //nolint:forcetypeassert // the response type matches the request
	}, SpecTimeout(stage.Within(time.Minute)))

	It("keeps the connection of a waiting fetch open, and denies the next fetch", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "allow bob WRITE Topic:orders")
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.1")
		producer := connectFrom(ctx, s, net4, "bob", "10.1.9.1")
		check := func(rule string) {
			By("starting a fetch that waits for records")
			s.Grant(ctx, rule)
			waiting := fetchRequest("orders", 20*time.Second)
			end, err := s.EndOffset(ctx, "orders", 0)
			Expect(err).NotTo(HaveOccurred())
			waiting.Topics[0].Partitions[0].FetchOffset = end
			fetchDone := make(chan error, 1)
			go func() {
				defer GinkgoRecover()
				_, err := alice.fleet.Call(ctx, 0, waiting)
				fetchDone <- err
			}()
			Consistently(fetchDone).WithTimeout(200*time.Millisecond).ShouldNot(Receive(), rule)

			By("removing the ACL and producing a record: the fetch returns, and the next is denied")
			s.Revoke(ctx, rule)
			Expect(producer.errorCodes(ctx, produceProbe("orders"))).To(HaveKeyWithValue("10.1.9.1", int16(noError)))
			Eventually(fetchDone).WithContext(ctx).WithTimeout(15*time.Second).
				Should(Receive(Not(HaveOccurred())), rule)
			Expect(alice.errorCodes(ctx, fetchProbe("orders"))).To(HaveKeyWithValue("10.1.7.1",
				kerr.TopicAuthorizationFailed.Code), rule)
		}

		check("allow alice READ Topic:orders from 10.1.7.1")
		if stage.Checks("the removal of a CIDR ACL", stage.Ranges) {
			check("allow alice READ Topic:orders from 10.1.7.0/24")
		}
		stage.AllUp(alice.fleet)
	}, SpecTimeout(stage.Within(time.Minute)))
})
