package stage

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/labclient"
)

// Our broker answers a change when it acts by it. Apache Kafka answers when its controller has stored it, and the broker learns of it
// a moment later; specs are about what comes after, so the stage waits for that here.

// settleTime bounds that moment on a machine that is busy with other things.
const settleTime = 30 * time.Second

// settle waits until done, if the target is one that has to be waited for.
func (*Stage) settle(ctx context.Context, what string, done func() bool) {
	GinkgoHelper()
	if Target().IsKafka() {
		Eventually(done).WithContext(ctx).WithTimeout(settleTime).WithPolling(10*time.Millisecond).Should(BeTrue(), "the broker has not applied %s", what)
	}
}

// HasRule tells whether the broker knows just this rule, as [Rule] reads it.
func (s *Stage) HasRule(ctx context.Context, rule string) bool {
	GinkgoHelper()
	return s.hasRules(ctx, Rule(rule).Filter())
}

// hasRules reports whether the broker has an ACL that f selects.
func (s *Stage) hasRules(ctx context.Context, f acl.Filter) bool {
	GinkgoHelper()
	found, err := admin.ACLs(s.self()).Describe(ctx, f)
	Expect(err).NotTo(HaveOccurred())
	return len(found) > 0
}

// hasConfigs tells whether the broker says of itself that these keys are set as they were just altered.
func (s *Stage) hasConfigs(ctx context.Context, changes []labclient.Config) bool {
	GinkgoHelper()
	has, err := labclient.HasConfigs(ctx, s.self(), &s.node.Node, changes)
	Expect(err).NotTo(HaveOccurred())
	return has
}

// settleQuotas waits until the broker acts by quotas that were stored just now. It tells of quotas as soon as it begins to take a batch of
// changes in, and takes batches in one after another; so once it acts by a change that was made after that, it acts by them.
func (s *Stage) settleQuotas(ctx context.Context, told func() bool) {
	GinkgoHelper()
	if !Target().IsKafka() {
		return
	}
	s.settle(ctx, "the quota", told)
	const harmless = "leader.replication.throttled.rate" // of a cluster of one
	s.Set(ctx, harmless+"=1000000000")
	s.Unset(ctx, harmless)
}

// settleTopic waits until a topic has its leaders.
func (s *Stage) settleTopic(ctx context.Context, name string, partitions int32) {
	GinkgoHelper()
	s.settle(ctx, "topic "+name, func() bool {
		topics, err := s.kadm.ListTopics(ctx, name)
		if err != nil || topics[name].Err != nil {
			return false
		}
		led := int32(0)
		for _, p := range topics[name].Partitions {
			if p.Err == nil && p.Leader >= 0 {
				led++
			}
		}
		return led == partitions
	})
}

// Coordinators waits until groups and transactions have coordinators: Apache Kafka makes the topics that they keep their state in when
// somebody first asks for one.
func (s *Stage) Coordinators(ctx context.Context) {
	GinkgoHelper()
	for _, kind := range []int8{0, 1} { // of groups, of transactions
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKey, req.CoordinatorKeys = kind, "any", []string{"any"} // for old versions and for new ones
		Eventually(func(eventually Gomega) {
			resp, err := req.RequestWith(ctx, s.client)
			eventually.Expect(err).NotTo(HaveOccurred())
			eventually.Expect(resp.ErrorCode).To(BeZero())
			for i := range resp.Coordinators {
				eventually.Expect(resp.Coordinators[i].ErrorCode).To(BeZero())
			}
		}).WithContext(ctx).WithTimeout(settleTime).Should(Succeed())
	}
}
