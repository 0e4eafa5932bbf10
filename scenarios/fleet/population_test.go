package fleet_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// startCohort starts a cohort, and returns its population and a function that returns the cohort's cumulative tally.
func startCohort(t *testing.T, c *fleet.Cohort) (*fleet.Population, func() (*fleet.Tally, error)) {
	t.Helper()
	g := NewWithT(t)
	f, err := fleet.New(0)
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { g.Expect(f.Close()).To(Succeed()) })
	c.Name = "c"
	c.Protocol = fleet.Plaintext
	const seed = 1
	p := fleet.NewPopulation(f, seed)
	total := fleet.NewTally()
	g.Expect(p.Connect(*c)).To(Succeed())
	return p, func() (*fleet.Tally, error) {
		latest, err := p.Take()
		total.Extend(latest["c"])
		return total, err
	}
}

// haveCountAtLeast matches a tally in which the counter has at least the given value.
func haveCountAtLeast(name fleet.Counter, minimum int) OmegaMatcher {
	return HaveField("Counts", HaveKeyWithValue(name, BeNumerically(">=", minimum)))
}

func TestProducersFollowTheLeaderAndConsumersReadEachRecordOnce(t *testing.T) {
	g := NewWithT(t)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "t"))
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(cluster.Close)
	g.Expect(cluster.MoveTopicPartition("t", 0, 1)).To(Succeed())
	c := fleet.Cohort{
		Group:   fleet.Group{Count: 1, Behaviour: fleet.Produce, Topic: "t", Every: 5 * time.Millisecond, RecordSize: 1000},
		Targets: []fleet.Target{{Address: netip.MustParseAddrPort(cluster.ListenAddrs()[0])}},
		Resolve: func(host string, port uint16) (fleet.Target, bool) {
			return fleet.Target{Address: netip.AddrPortFrom(netip.MustParseAddr(host), port)}, true
		},
	}
	p, produced := startCohort(t, &c)
	g.Eventually(produced, time.Minute).Should(haveCountAtLeast(fleet.CountRecords, 3))
	g.Expect(cluster.MoveTopicPartition("t", 0, 0)).To(Succeed())
	g.Eventually(produced, time.Minute).Should(And(haveCountAtLeast(fleet.CountAttempts, 3), HaveField("Connected", 1)))
	g.Expect(p.Disconnect("c", fleet.FIN)).To(Succeed())
	g.Expect(produced()).To(HaveField("Counts", And(HaveKeyWithValue(fleet.CountErrors, 1), Not(HaveKey(fleet.CountDropped)))))

	c.Behaviour = fleet.Consume
	_, consumed := startCohort(t, &c)
	g.Eventually(consumed, time.Minute).Should(haveCountAtLeast(fleet.CountResponses, 10))
	g.Expect(consumed()).To(HaveField("Counts", HaveKeyWithValue(fleet.CountRecords, int(cluster.PartitionInfo("t", 0).HighWatermark))))
	g.Expect(cluster.PartitionInfo("t", 0).NumBytes).To(BeNumerically(">", 3000))
}

func TestAClientStaysThrottledWhenItsResponseIsForgotten(t *testing.T) {
	g := NewWithT(t)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(cluster.Close)
	cluster.ControlKey(kmsg.Produce.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		return &kmsg.ProduceResponse{Version: req.GetVersion(), ThrottleMillis: 3_600_000}, nil, true
	})
	p, tally := startCohort(t, &fleet.Cohort{
		Group:   fleet.Group{Count: 1, Behaviour: fleet.Produce, Topic: "t", Every: time.Millisecond},
		Targets: []fleet.Target{{Address: netip.MustParseAddrPort(cluster.ListenAddrs()[0])}},
	})
	g.Eventually(tally, time.Minute).Should(haveCountAtLeast(fleet.CountThrottled, 1))
	p.ForgetResponses()
	g.Expect(tally()).To(And(HaveField("Throttled", 1), HaveField("Requests", true)))
	g.Expect(p.Disconnect("c", fleet.FIN)).To(Succeed())
	g.Expect(tally()).To(HaveField("Throttled", 0))
}

func TestAClientTriesTheNextTargetAndItsAdmissionIncludesTheRetry(t *testing.T) {
	g := NewWithT(t)
	const backoff = 100 * time.Millisecond
	_, tally := startCohort(t, &fleet.Cohort{
		Group:     fleet.Group{Count: 1},
		Targets:   []fleet.Target{{Address: startServer(t, func(c *net.TCPConn) { _ = c.Close() })}, {Address: startKafka(t)}},
		Reconnect: fleet.Reconnect{Backoff: backoff, Max: backoff},
	})
	g.Eventually(tally, time.Minute).Should(HaveField("Connected", 1))
	g.Expect(tally()).To(And(
		HaveField("Counts", Equal(map[fleet.Counter]int{fleet.CountAttempts: 2, fleet.CountRefused: 1, fleet.CountOpened: 1})),
		HaveField("Finished", HaveKeyWithValue(fleet.AdmissionLatency, ConsistOf(BeNumerically(">=", backoff)))),
	))
}

func TestADoubtedConnectionCountsAgainOnlyAfterAResponse(t *testing.T) {
	g := NewWithT(t)
	p, tally := startCohort(t, &fleet.Cohort{Group: fleet.Group{Count: 2}, Targets: []fleet.Target{{Address: startKafka(t)}}})
	g.Eventually(tally, time.Minute).Should(HaveField("Connected", 2))
	p.Doubt(func(fleet.Target) bool { return true }, false)
	g.Expect(tally()).To(And(HaveField("Connected", 0), HaveField("Waiting", 2)))
	p.Doubt(func(fleet.Target) bool { return true }, true)
	g.Eventually(tally, time.Minute).Should(And(HaveField("Connected", 2), HaveField("Finished", HaveKeyWithValue(fleet.AdmissionLatency, HaveLen(2)))))
}

func TestTheWaitOfAClientThatTimesOutIsRecordedAsGivenUp(t *testing.T) {
	_, tally := startCohort(t, &fleet.Cohort{
		Group: fleet.Group{Count: 1}, Targets: []fleet.Target{{Address: silentListener(t)}}, Reconnect: fleet.Reconnect{Setup: 50 * time.Millisecond},
	})
	NewWithT(t).Eventually(tally, time.Minute).Should(And(
		haveCountAtLeast(fleet.CountTimeouts, 1), haveCountAtLeast(fleet.CountRefused, 1), HaveField("GivenUp", HaveKeyWithValue(fleet.AdmissionLatency, HaveLen(1))),
	))
}

func TestAClientWithoutAResponseIsUnserved(t *testing.T) {
	g := NewWithT(t)
	_, tally := startCohort(t, &fleet.Cohort{
		Group:     fleet.Group{Count: 2, Behaviour: fleet.Metadata, Every: time.Second},
		Targets:   []fleet.Target{{Address: silentListener(t)}},
		Reconnect: fleet.Reconnect{Setup: time.Hour},
	})
	g.Eventually(tally, time.Minute).Should(HaveField("Health.Unserved", 2))
}

func TestIdleClientsOfAPopulationHoldNoGoroutinesAndReconnectWhenTheBrokerClosesThem(t *testing.T) {
	g := NewWithT(t)
	const clients = 100
	accepted := make(chan *net.TCPConn, 2*clients)
	before := fleetGoroutines(t)
	_, tally := startCohort(t, &fleet.Cohort{
		Group:     fleet.Group{Count: clients, HelloVersion: -1},
		Targets:   []fleet.Target{{Address: startServer(t, func(c *net.TCPConn) { accepted <- c })}},
		Reconnect: fleet.Reconnect{Backoff: time.Millisecond, Max: time.Millisecond},
	})
	g.Eventually(tally, time.Minute).Should(HaveField("Connected", clients))
	g.Eventually(func() int { return fleetGoroutines(t) - before }, time.Minute).Should(BeNumerically("<=", 4))
	g.Eventually(accepted, time.Minute).Should(HaveLen(clients))
	for range clients {
		g.Expect((<-accepted).Close()).To(Succeed())
	}
	g.Eventually(tally, time.Minute).Should(And(haveCountAtLeast(fleet.CountAttempts, 2*clients), HaveField("Connected", clients)))
}

func TestDisconnectEndsClientsThatWaitForTheBrokerOrForTheirTurn(t *testing.T) {
	g := NewWithT(t)
	p, tally := startCohort(t, &fleet.Cohort{
		Group: fleet.Group{Count: 3}, Targets: []fleet.Target{{Address: silentListener(t)}}, Rate: 0.001, Reconnect: fleet.Reconnect{Setup: time.Hour},
	})
	g.Eventually(tally, time.Minute).Should(And(haveCountAtLeast(fleet.CountAttempts, 1), HaveField("NotDue", 2)))
	g.Expect(p.Disconnect("c", fleet.FIN)).To(Succeed())
	g.Expect(tally()).To(HaveField("Counts", Equal(map[fleet.Counter]int{fleet.CountAttempts: 1})))
}

type noDescriptorsSource struct{ fleet.Source }

func (noDescriptorsSource) Socket(int) (int, error) { return -1, unix.EMFILE }

func TestAPopulationWithoutFileDescriptorsReportsAnErrorAndNoRefusal(t *testing.T) {
	g := NewWithT(t)
	_, tally := startCohort(t, &fleet.Cohort{
		Group: fleet.Group{Count: 1, Source: noDescriptorsSource{fleet.Loopback(netip.Prefix{})}}, Targets: []fleet.Target{{Address: silentListener(t)}},
	})
	g.Eventually(func() error {
		total, err := tally()
		g.Expect(total.Counts).NotTo(HaveKey(fleet.CountRefused))
		return err
	}, time.Minute).Should(MatchError(ContainSubstring("too many open files")))
}

func TestACohortWithoutTargetsIsRefused(t *testing.T) {
	g := NewWithT(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	g.Expect(err).NotTo(HaveOccurred())
	defer listener.Close()
	f, err := fleet.New(0)
	g.Expect(err).NotTo(HaveOccurred())
	defer f.Close()
	address := netip.MustParseAddrPort(listener.Addr().String())
	group := fleet.Group{Name: "c", Count: 2, Protocol: fleet.Plaintext, Target: address}
	targets := []fleet.Target{{Address: address}}
	for name, cohort := range map[string]*fleet.Cohort{
		"no target at all": {Group: fleet.Group{Name: "c", Count: 2, Protocol: fleet.Plaintext}},
		"the only origin":  {Group: group, Targets: targets, Origins: []fleet.Origin{{}}},
		"a later origin":   {Group: group, Origins: []fleet.Origin{{Targets: targets}, {}}},
	} {
		g.Expect(fleet.NewPopulation(f, 1).Connect(*cohort)).NotTo(Succeed(), name)
	}
	g.Expect(fleet.NewPopulation(f, 1).Connect(fleet.Cohort{Group: group})).To(Succeed(), "only the group's target")
}
