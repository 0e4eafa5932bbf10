package cluster

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// newCluster starts three brokers with an authorizer and a session timeout of three seconds, so that they notice a
// failed broker quickly. The options can override these settings. It creates ACLs that allow alice to produce and bob
// to consume, and waits until every broker has them.
func newCluster(ctx SpecContext, options ...stage.Option) *stage.Stage {
	GinkgoHelper()
	s := stage.New(ctx, append([]stage.Option{
		stage.Brokers(3), stage.Subnet(clientNet), stage.Authorizer(),
		stage.Broker("super.users=User:admin", "broker.heartbeat.interval.ms=500", "broker.session.timeout.ms=3000"),
	}, options...)...)
	rules := []string{
		"allow alice WRITE Topic:" + topic, "allow alice DESCRIBE Topic:" + topic, "allow bob READ Topic:" + topic,
		"allow bob READ Group:" + groupPrefix + "*",
	}
	s.Grant(ctx, rules...)
	for _, rule := range rules {
		expectACLOnAllBrokers(ctx, s, rule)
	}
	return s
}

// longSession returns an option that raises the session timeout to 30 seconds, for specs in which no broker should be
// fenced. On a slow machine, heartbeats can be too late for the short timeout of [newCluster], and brokers then fence
// themselves and close new connections.
func longSession() stage.Option { return stage.Broker("broker.session.timeout.ms=30000") }

// expectACLOnAllBrokers waits until every broker has the ACL.
func expectACLOnAllBrokers(ctx context.Context, s *stage.Stage, rule string) {
	GinkgoHelper()
	for _, b := range s.All() {
		Eventually(func() bool { return b.HasRule(ctx, rule) }).
			WithContext(ctx).WithTimeout(timeout).WithPolling(10*time.Millisecond).
			Should(BeTrue(), "whether %s has the ACL %q", b.Name(), rule)
	}
}

// createMarkerACL creates an ACL for a topic with the given name, and returns the ACL as rule text. Specs use such an
// ACL to check that a metadata change made at this point reaches every broker.
func createMarkerACL(ctx context.Context, s *stage.Stage, name string) string {
	GinkgoHelper()
	rule := "allow carol READ Topic:" + name
	s.Grant(ctx, rule)
	return rule
}
