package stage_test

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// These specs are written as a user would write them. The tests of own_suite_test.go run them in child processes.

const office = "10.20.0.0/24"

func produce(ctx context.Context, client *kgo.Client) error {
	return client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()
}

// keepFileOpen opens a file that stays open until the process exits.
func keepFileOpen() {
	path := filepath.Join(GinkgoT().TempDir(), "service.log")
	Expect(syscall.Open(path, os.O_CREATE|os.O_WRONLY|syscall.O_CLOEXEC, 0o600)).Error().NotTo(HaveOccurred())
}

var _ = Describe("A correct spec", Label("correct"), func() {
	It("has its own users", Label("one"), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Users("reporting"), stage.Subnet(office))
		stage.AllUp(s.Fleet(ctx, s.Group(office, "SSL", "reporting", 1), s.Group(office, "SASL_SSL", "reporting", 1)))
		stage.AllUp(s.Fleet(ctx, s.Group(office, "SSL", "alice", 1)))
		Eventually(ctx, s.Connections).Should(ConsistOf(
			HaveField("Principal", "User:reporting"), HaveField("Principal", "User:reporting"), HaveField("Principal", "User:alice"),
		))
	}, SpecTimeout(time.Minute))

	It("logs a SCRAM user in with SCRAM", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet(office))
		s.Scram(ctx, "carol", fleet.ScramSHA512)
		stage.AllUp(s.Fleet(ctx, s.Group(office, "SASL_SSL", "carol", 1)))
		Expect(s.Client(office, "10.20.0.7", "SASL_SSL", "carol").Ping(ctx)).To(Succeed())
		Expect(s.Describe(ctx, admin.DescribeFilter{})).To(HaveEach(HaveField("SASL.Mechanism", fleet.ScramSHA512)))
		settings := s.ClientSettings(office, "", "SASL_SSL", "carol")
		Expect([]string{settings.Mechanism, settings.Username, settings.Password}).
			To(Equal([]string{fleet.ScramSHA512, "carol", "carol-secret"}))
	}, SpecTimeout(time.Minute))

	DescribeTable("keeps its super users beside the authorizer's", func(ctx SpecContext, options ...stage.Option) {
		s := stage.New(ctx, append(options, stage.Subnet(office))...)
		s.CreateTopic(ctx, "orders", 1)
		Expect(produce(ctx, s.Client(office, "10.20.0.7", "SSL", "bob"))).To(Succeed())
		Expect(produce(ctx, s.Client(office, "10.20.0.7", "SSL", "alice"))).To(MatchError(kerr.TopicAuthorizationFailed))
	},
		Entry("before it", stage.Broker("super.users=User:bob"), stage.Authorizer(), SpecTimeout(time.Minute)),
		Entry("after it", stage.Authorizer(), stage.Broker("super.users=User:bob"), SpecTimeout(time.Minute)),
	)

	It("applies ACLs to clients that do not authenticate", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(office), stage.Broker("sasl.enabled.mechanisms=SCRAM-SHA-512"))
		s.CreateTopic(ctx, "orders", 1)
		for _, listener := range []string{"PLAINTEXT", "SSL"} {
			Expect(produce(ctx, s.Client(office, "10.20.0.7", listener, stage.Nobody))).
				To(MatchError(kerr.TopicAuthorizationFailed), "error of an anonymous client on %s", listener)
		}
		Expect(produce(ctx, s.Client(office, "10.20.0.7", "SSL", "admin"))).To(MatchError(kerr.TopicAuthorizationFailed))
		s.Grant(ctx, "allow ANONYMOUS WRITE Topic:orders")
		Expect(produce(ctx, s.Client(office, "10.20.0.7", "PLAINTEXT", stage.Nobody))).To(Succeed())
	}, SpecTimeout(time.Minute))

	It("connects its own client over a slow link, and through loopback", func(ctx SpecContext) {
		if err := netlab.ProbeLinks(); err != nil {
			Skip(err.Error())
		}
		s := stage.New(ctx, stage.Link(office, topology.FileLink{RTT: "100ms"}), stage.Expose("SSL"))
		settings := s.ClientSettings(office, "10.20.0.7", "SSL", "alice")
		began := time.Now()
		slow, err := settings.DialTLSContext(ctx, "tcp", settings.Seeds[0])
		Expect(err).NotTo(HaveOccurred())
		defer slow.Close()
		Expect(time.Since(began)).To(BeNumerically(">=", 200*time.Millisecond), "two round trips")

		local := s.LoopbackSettings("SSL", "bob")
		client, err := kgo.NewClient(kgo.SeedBrokers(local.Seeds...), kgo.DialTLSConfig(local.TLS))
		Expect(err).NotTo(HaveOccurred())
		defer client.Close()
		Expect(client.Ping(ctx)).To(Succeed())
		Eventually(ctx, s.Connections).Should(ContainElements(
			And(HaveField("Principal", "User:alice"), HaveField("ClientAddr()", netip.MustParseAddr("10.20.0.7"))),
			HaveField("Principal", "User:bob"),
		))
	}, SpecTimeout(stage.Within(time.Minute)))

	It("has two stages", func(ctx SpecContext) {
		a := stage.New(ctx, stage.Subnet(office))
		b := stage.New(ctx, stage.Subnet(office))
		stage.AllUp(a.Fleet(ctx, a.Group(office, "SSL", "alice", 3)))
		Expect(b.Connections(ctx)).To(BeEmpty())
	}, SpecTimeout(time.Minute))

	It("keeps a file open on purpose", func(ctx SpecContext) {
		stage.New(ctx, stage.AllowLeaks())
		keepFileOpen()
	}, SpecTimeout(time.Minute))

	It("has a broker that advertises IPv6 addresses", func(ctx SpecContext) {
		const six = "fd00:20::/64"
		s := stage.New(ctx, stage.Subnet(six),
			stage.Broker("advertised.listeners=PLAINTEXT://[fd00:6c61:62::1]:9092,SSL://[fd00:6c61:62::1]:9093"))
		s.CreateTopic(ctx, "orders", 1)
		Expect(s.Told(ctx, six, "SSL", "alice", "orders", "billing")).To(ConsistOf("[fd00:6c61:62::1]:9093"))
		stage.AllUp(s.Fleet(ctx, s.Group(six, "SSL", "alice", 1)))
		Eventually(ctx, s.Connections).Should(ConsistOf(HaveField("ClientAddr()", s.Network(six).Addr(0))))
	}, SpecTimeout(time.Minute))

	It("cuts a subnet by its prefix", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet(office))
		heal := s.Cut(ctx, office)
		Expect(s.Reach(ctx, office, "broker", 9092)).NotTo(Succeed())
		heal(ctx)
		Expect(s.Reach(ctx, office, "broker", 9092)).To(Succeed())
	}, SpecTimeout(time.Minute))

	It("has a client whose dial ends after its timeout", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet(office))
		pingDuration := func(options ...kgo.Opt) time.Duration {
			client := s.Client(office, "10.20.0.7", "SSL", "alice", options...)
			began := time.Now()
			Expect(client.Ping(ctx)).To(MatchError(context.DeadlineExceeded))
			return time.Since(began)
		}
		Expect(s.Node().Pause(ctx)).To(Succeed())
		Expect(pingDuration(kgo.DialTimeout(time.Second))).To(BeNumerically("<", 10*time.Second), "in the handshake")
		Expect(s.Node().Resume(ctx)).To(Succeed())
		heal := s.Cut(ctx, office)
		Expect(pingDuration()).To(BeNumerically(">=", 10*time.Second), "by default")
		heal(ctx)
	}, SpecTimeout(time.Minute))

	It("lists a cohort at its group's broker of a cluster", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Brokers(2), stage.Subnet(office))
		cohort := fleet.Cohort{Group: s.Broker(2).Group(office, "SSL", "alice", 3)}
		Expect(fleet.NewPopulation(s.NewFleet(), 1).Connect(cohort)).To(Succeed())
		Eventually(ctx, s.AllConnections).Should(And(HaveLen(3), HaveEach(HaveField("NodeID", int32(2)))))
	}, SpecTimeout(time.Minute))
})

var _ = Describe("A faulty spec", Label("faulty"), func() {
	It("misspells a key", func(ctx SpecContext) {
		stage.New(ctx, stage.Broker("max.conections.per.ip=2"))
	}, SpecTimeout(time.Minute))

	It("sets a key that the broker does not apply", func(ctx SpecContext) {
		stage.New(ctx, stage.Broker("min.insync.replicas=2"))
	}, SpecTimeout(time.Minute))

	It("names an unknown user", func(ctx SpecContext) {
		stage.New(ctx, stage.Subnet(office)).Client(office, "10.20.0.7", "SSL", "reporting")
	}, SpecTimeout(time.Minute))

	It("leaves a file open", func(ctx SpecContext) {
		stage.New(ctx)
		keepFileOpen()
	}, SpecTimeout(time.Minute))

	It("polls until its deadline has passed", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet(office))
		stage.AllUp(s.Fleet(ctx, s.Group(office, "SSL", "alice", 1)))
		atDeadline := func(ctx context.Context) []admin.ClientConnection {
			<-ctx.Done()
			return s.Connections(ctx)
		}
		Eventually(ctx, atDeadline).WithTimeout(100*time.Millisecond).Should(BeEmpty(), "still connected")
	}, SpecTimeout(time.Minute))
})
