package acl

import (
	"errors"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A producer", Label("acl"), func() {
	It("is idempotent with only WRITE on a topic from an allowed host, and is denied from another host", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "allow alice WRITE Topic:orders from 10.1.7.0")

		By("a producer on the allowed host writes, and one on another host is denied")
		allowedProducer := s.Client(net4, "10.1.7.0", "SASL_PLAINTEXT", "alice", kgo.DefaultProduceTopic("orders"))
		Expect(allowedProducer.ProduceSync(ctx, kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr()).
			NotTo(HaveOccurred())
		Expect(s.EndOffset(ctx, "orders", 0)).To(BeEquivalentTo(2), "end offset of orders-0 after two allowed records")
		deniedProducer := s.Client(net4, "10.1.8.0", "SASL_PLAINTEXT", "alice", kgo.DefaultProduceTopic("orders"),
			kgo.RecordRetries(0))
		err := deniedProducer.ProduceSync(ctx, kgo.StringRecord("c")).FirstErr()
		denied := errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed)
		Expect(denied).To(BeTrue(), "whether the producer on 10.1.8.0 gets TOPIC_AUTHORIZATION_FAILED or "+
			"CLUSTER_AUTHORIZATION_FAILED (its error: %v)", err)
		Expect(s.EndOffset(ctx, "orders", 0)).To(BeEquivalentTo(2), "end offset of orders-0 after the denied record")

		By("only the allowed host gets a producer ID")
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")
		alice.expectCodes(ctx, idempotenceProbe(),
			map[string]int16{"10.1.7.0": noError, "10.1.8.0": kerr.ClusterAuthorizationFailed.Code})

		By("with a DENY of WRITE on all topics, no host gets a producer ID")
		s.Grant(ctx, "deny alice WRITE Topic:* from 10.1.7.0")
		alice.expectCodes(ctx, idempotenceProbe(), map[string]int16{
			"10.1.7.0": kerr.ClusterAuthorizationFailed.Code, "10.1.8.0": kerr.ClusterAuthorizationFailed.Code,
		})

		By("IDEMPOTENT_WRITE on the cluster is enough for the other host")
		s.Grant(ctx, "allow alice IDEMPOTENT_WRITE Cluster from 10.1.8.0")
		alice.expectCodes(ctx, idempotenceProbe(),
			map[string]int16{"10.1.7.0": kerr.ClusterAuthorizationFailed.Code, "10.1.8.0": noError})
	}, SpecTimeout(stage.Within(time.Minute)))

	It("is idempotent unless a DENY covers every topic that it may write to", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.1")
		// checkACLs tries combinations of ACLs with three hosts. clientHost and widerHost must match alice's address,
		// and unrelatedHost must not.
		checkACLs := func(clientHost, widerHost, unrelatedHost string) {
			for _, test := range []struct {
				rules []string
				code  int16
			}{
				{nil, kerr.ClusterAuthorizationFailed.Code},
				{
					[]string{
						"allow alice WRITE Topic:a* from " + clientHost, "deny alice WRITE Topic:* from " + widerHost,
					},
					kerr.ClusterAuthorizationFailed.Code,
				},
				{
					[]string{
						"allow alice WRITE Topic:ab from " + clientHost, "deny alice WRITE Topic:a* from " + widerHost,
					},
					kerr.ClusterAuthorizationFailed.Code,
				},
				{
					[]string{
						"allow alice WRITE Topic:ab from " + clientHost,
						"deny alice WRITE Topic:abc* from " + widerHost,
					},
					noError,
				},
				{
					[]string{
						"allow alice WRITE Topic:ab from " + clientHost, "deny alice WRITE Topic:ab from 10.1.7.1",
					},
					kerr.ClusterAuthorizationFailed.Code,
				},
				{
					[]string{
						"allow alice WRITE Topic:ab from " + clientHost,
						"deny alice WRITE Topic:ab from " + unrelatedHost,
					},
					noError,
				},
				{[]string{"allow alice WRITE Topic:ab from " + unrelatedHost}, kerr.ClusterAuthorizationFailed.Code},
				{[]string{"allow alice READ Topic:ab from " + clientHost}, kerr.ClusterAuthorizationFailed.Code},
				{[]string{"allow * WRITE Topic:* from " + clientHost}, noError},
				{[]string{"allow * ALL Topic:x* from " + clientHost}, noError},
			} {
				byACLs(test.rules...)
				if test.rules != nil {
					s.Grant(ctx, test.rules...)
				}
				alice.expectCodes(ctx, idempotenceProbe(), map[string]int16{"10.1.7.1": test.code})
				s.RevokeAll(ctx)
			}
		}

		checkACLs("10.1.7.1", "*", "10.1.8.1")
		if stage.Checks("the same ACLs with CIDR hosts", stage.Ranges) {
			checkACLs("10.1.7.0/24", "10.1.0.0/16", "10.1.8.0/24")
		}
	}, SpecTimeout(stage.Within(time.Minute)))

	It("commits transactions from an allowed host, and is denied its transactional ID from another host", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "allow alice WRITE Topic:orders",
			"allow alice WRITE TransactionalId:pay* from 10.1.7.0",
			"allow alice DESCRIBE TransactionalId:pay* from 10.1.7.0")

		By("a producer on the allowed host commits a transaction")
		allowedProducer := s.Client(net4, "10.1.7.0", "SASL_PLAINTEXT", "alice", kgo.DefaultProduceTopic("orders"),
			kgo.TransactionalID("payments"))
		Expect(allowedProducer.BeginTransaction()).To(Succeed())
		Expect(allowedProducer.ProduceSync(ctx, kgo.StringRecord("a")).FirstErr()).NotTo(HaveOccurred())
		Expect(allowedProducer.EndTransaction(ctx, kgo.TryCommit)).To(Succeed())

		By("another host, or another transactional ID, is denied")
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")
		alice.expectCodes(ctx, transactionProbe("pay-1"),
			map[string]int16{"10.1.7.0": noError, "10.1.8.0": kerr.TransactionalIDAuthorizationFailed.Code})
		alice.expectCodes(ctx, transactionProbe("refunds"), map[string]int16{
			"10.1.7.0": kerr.TransactionalIDAuthorizationFailed.Code,
			"10.1.8.0": kerr.TransactionalIDAuthorizationFailed.Code,
		})
		deniedProducer := s.Client(net4, "10.1.8.0", "SASL_PLAINTEXT", "alice", kgo.DefaultProduceTopic("orders"),
			kgo.TransactionalID("payments"))
		// The client may request its producer ID here or on the first produce, so either call can return the
		// authorization error.
		err := deniedProducer.BeginTransaction()
		if err == nil {
			err = deniedProducer.ProduceSync(ctx, kgo.StringRecord("b")).FirstErr()
		}
		denied := errors.Is(err, kerr.TransactionalIDAuthorizationFailed)
		Expect(denied).To(BeTrue(),
			"whether the producer on 10.1.8.0 gets TRANSACTIONAL_ID_AUTHORIZATION_FAILED (its error: %v)", err)
	}, SpecTimeout(stage.Within(time.Minute)))
})
