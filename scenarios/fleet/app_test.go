package fleet_test

import (
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// newClusterAndCohort returns a cluster whose topic has one partition on each broker, and a cohort that bootstraps at
// the cluster's first broker. The app parameter is the cohort's [fleet.App] name, or "" for plain producers.
func newClusterAndCohort(t *testing.T, brokers int, app string) (*kfake.Cluster, *fleet.Cohort) {
	t.Helper()
	g := NewWithT(t)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(brokers), kfake.SeedTopics(int32(brokers), "t"))
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(cluster.Close)
	for i := range int32(brokers) {
		g.Expect(cluster.MoveTopicPartition("t", i, i)).To(Succeed())
	}
	c := &fleet.Cohort{
		Group:   fleet.Group{Count: 2, Behaviour: fleet.Produce, Topic: "t", Every: 20 * time.Millisecond},
		Targets: []fleet.Target{{Address: netip.MustParseAddrPort(cluster.ListenAddrs()[0])}},
		Hosts:   []fleet.Host{{Name: "localhost", Addresses: []netip.Addr{netip.MustParseAddr("127.0.0.1")}}},
	}
	if app != "" {
		c.App = &fleet.App{Name: app, GroupID: "g"}
	}
	return cluster, c
}

func TestApplicationsKeepTheConnectionsOfTheirLibrary(t *testing.T) {
	for app, each := range map[string]int{"java-producer": 4, "java-consumer": 5, "librdkafka-producer": 3, "librdkafka-consumer": 4} {
		t.Run(app, func(t *testing.T) {
			g := NewWithT(t)
			_, c := newClusterAndCohort(t, 3, app)
			p, tally := startCohort(t, c)
			g.Eventually(tally, time.Minute).Should(And(HaveField("Working", 2), HaveField("Connected", 2), HaveField("Open", 2*each)))
			g.Expect(p.Connections()).To(HaveLen(2 * each))
			most, _ := c.App.Connections(2, 3)
			g.Expect(most).To(BeNumerically(">=", 2*each))
			g.Expect(p.Disconnect("c", fleet.FIN)).To(Succeed())
			g.Expect(tally()).To(And(HaveField("Open", 0), HaveField("Working", 0), HaveField("Counts", Not(HaveKey(fleet.CountDropped)))))
		})
	}
}

func TestAnApplicationFollowsItsLeaderAndAConsumerReadsEachRecordOnce(t *testing.T) {
	g := NewWithT(t)
	cluster, c := newClusterAndCohort(t, 2, "java-producer")
	p, produced := startCohort(t, c)
	g.Eventually(produced, time.Minute).Should(haveCountAtLeast(fleet.CountRecords, 4))
	g.Expect(cluster.MoveTopicPartition("t", 0, 1)).To(Succeed())
	before := cluster.PartitionInfo("t", 0).HighWatermark
	g.Eventually(func() int64 { return cluster.PartitionInfo("t", 0).HighWatermark }, time.Minute).Should(BeNumerically(">", before+4))
	g.Expect(p.Disconnect("c", fleet.FIN)).To(Succeed())
	g.Expect(produced()).To(HaveField("Counts", Not(HaveKey(fleet.CountErrors))), "the library retries NOT_LEADER_OR_FOLLOWER")

	c.App, c.Count = &fleet.App{Name: "librdkafka-consumer", GroupID: "g"}, 1
	_, consumed := startCohort(t, c)
	g.Eventually(consumed, time.Minute).Should(haveCountAtLeast(fleet.CountResponses, 20)) // a record that was under way has arrived by now
	written := int(cluster.PartitionInfo("t", 0).HighWatermark + cluster.PartitionInfo("t", 1).HighWatermark)
	g.Eventually(consumed, time.Minute).Should(haveCountAtLeast(fleet.CountRecords, written))
	g.Consistently(consumed).Should(HaveField("Counts", HaveKeyWithValue(fleet.CountRecords, written)))
}

func TestAConsumerWorksOnlyWhileItMayCommit(t *testing.T) {
	g := NewWithT(t)
	cluster, c := newClusterAndCohort(t, 1, "java-consumer")
	var allowed atomic.Bool
	cluster.ControlKey(kmsg.OffsetCommit.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{
			Topic: "t", Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: kerr.GroupAuthorizationFailed.Code}},
		}}
		return resp, nil, !allowed.Load()
	})
	_, tally := startCohort(t, c)
	g.Eventually(tally, time.Minute).Should(And(
		haveCountAtLeast(fleet.CountDenied, 2), HaveField("Working", 0), HaveField("Undecided", 0), HaveField("LastError", "GROUP_AUTHORIZATION_FAILED")))
	allowed.Store(true)
	g.Eventually(tally, time.Minute).Should(HaveField("Working", 2))
}

func TestOnlyLaterRequestsShowThatAnApplicationWorks(t *testing.T) {
	g := NewWithT(t)
	_, c := newClusterAndCohort(t, 1, "java-producer")
	c.Count, c.Every = 1, time.Hour
	p, tally := startCohort(t, c)
	g.Eventually(tally, time.Minute).Should(HaveField("Working", 1))
	p.ForgetWork()
	g.Expect(tally()).To(And(HaveField("Working", 0), HaveField("Undecided", 1)))
}

func TestAnApplicationThatCannotReachOneLeaderDoesNotWork(t *testing.T) {
	t.Parallel()
	for _, app := range []string{"java-producer", "java-consumer"} {
		t.Run(app, func(t *testing.T) {
			t.Parallel()
			g := NewWithT(t)
			cluster, c := newClusterAndCohort(t, 2, app)
			unreachable := cluster.ListenAddrs()[1-cluster.CoordinatorFor("g")]
			c.Resolve = func(host string, port uint16) (fleet.Target, bool) {
				address := netip.AddrPortFrom(netip.MustParseAddr(host), port)
				return fleet.Target{Address: address}, address.String() != unreachable
			}
			_, tally := startCohort(t, c)
			g.Eventually(func() (*fleet.Tally, error) {
				now, err := tally()
				g.Expect(now.Working).To(BeZero(), "at no time does one work")
				return now, err
			}, time.Minute).Should(And(
				haveCountAtLeast(fleet.CountResponses, 4), haveCountAtLeast(fleet.CountRefused, 1), HaveField("Working", 0), HaveField("Undecided", 0),
				HaveField("LastError", ContainSubstring(unreachable))))
		})
	}
}

func TestLibrdkafkaEscapesItsBackoffByBootstrappingAgain(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	cluster, c := newClusterAndCohort(t, 1, "librdkafka-consumer")
	cluster.Close()
	c.Count = 1
	_, storm := startCohort(t, c)
	c.App = &fleet.App{Name: c.App.Name, Properties: map[string]string{"metadata.recovery.strategy": "none"}}
	_, patient := startCohort(t, c)
	g.Eventually(storm, time.Minute).Should(haveCountAtLeast(fleet.CountAttempts, 30))
	g.Expect(patient()).To(And(haveCountAtLeast(fleet.CountAttempts, 1), Not(haveCountAtLeast(fleet.CountAttempts, 15))))
}

func TestAModelRefusesPropertiesThatItWouldIgnore(t *testing.T) {
	for _, c := range []struct{ app, key, value, want string }{
		{"java-consumer", "fetch.min.bytes", "1", `does not implement "fetch.min.bytes": run the library with real: true`},
		{"java-consumer", "enable.idempotence", "true", "does not implement"},
		{"librdkafka-producer", "request.timeout.ms", "100", "socket.timeout.ms"},
		{"java-producer", "reconnect.backoff.ms", "1s", `invalid reconnect.backoff.ms "1s": want milliseconds`},
		{"java-producer", "metadata.recovery.strategy", "never", "want rebootstrap or none"},
		{"sarama", "", "", `unknown app "sarama"`},
	} {
		app := fleet.App{Name: c.app, Properties: map[string]string{c.key: c.value}}
		NewWithT(t).Expect(app.Validate()).To(MatchError(ContainSubstring(c.want)))
	}
}

func TestAProducerFollowsTheAdvertisedAddressOfASingleBrokerUnlessItIsPinned(t *testing.T) {
	g := NewWithT(t)
	_, c := newClusterAndCohort(t, 1, "")
	closed, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(closed.Close()).To(Succeed())
	c.Resolve = func(string, uint16) (fleet.Target, bool) {
		return fleet.Target{Address: netip.MustParseAddrPort(closed.Addr().String())}, true
	}
	c.Reconnect = fleet.Preset("java")
	_, tally := startCohort(t, c)
	g.Eventually(tally, time.Minute).Should(haveCountAtLeast(fleet.CountRefused, 4))
	g.Expect(tally()).To(And(HaveField("Connected", 0), HaveField("Counts", Not(HaveKey(fleet.CountRecords)))))

	c.Pinned = true
	_, tally = startCohort(t, c)
	g.Eventually(tally, time.Minute).Should(haveCountAtLeast(fleet.CountRecords, 4))
}

func TestAReconnectKeepsTheScheduleOfRequests(t *testing.T) {
	g := NewWithT(t)
	cluster, c := newClusterAndCohort(t, 1, "")
	c.Count, c.Every, c.Reconnect = 1, time.Hour, fleet.Reconnect{Backoff: time.Millisecond, Max: time.Millisecond}
	f, err := fleet.New(0)
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { g.Expect(f.Close()).To(Succeed()) })
	c.Name, c.Protocol = "c", fleet.Plaintext
	p, total := fleet.NewPopulation(f, 1), fleet.NewTally()
	g.Expect(p.Connect(*c)).To(Succeed())
	tally := func() (*fleet.Tally, error) {
		later, err := p.Take()
		total.Extend(later["c"])
		return total, err
	}
	g.Eventually(tally, time.Minute).Should(haveCountAtLeast(fleet.CountRecords, 1))
	for attempts := 2; attempts <= 4; attempts++ {
		g.Expect(f.CloseWhere(nil, fleet.RST)).To(Equal(1))
		g.Eventually(tally, time.Minute).Should(And(haveCountAtLeast(fleet.CountAttempts, attempts), HaveField("Connected", 1)))
	}
	g.Expect(cluster.PartitionInfo("t", 0).HighWatermark).To(BeEquivalentTo(1))
}

func TestACommitFailsWhileTheCoordinatorLoads(t *testing.T) {
	t.Parallel()
	cluster, c := newClusterAndCohort(t, 1, "librdkafka-consumer")
	cluster.ControlKey(kmsg.OffsetCommit.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{
			Topic: "t", Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: kerr.CoordinatorLoadInProgress.Code}},
		}}
		return resp, nil, true
	})
	_, tally := startCohort(t, c)
	NewWithT(t).Eventually(tally, time.Minute).Should(And(haveCountAtLeast(fleet.CountErrors, 1), HaveField("Working", 2)))
}

func TestJavaClosesAConnectionThatIsIdleWhileItWaitsForAResponse(t *testing.T) {
	t.Parallel()
	cluster, c := newClusterAndCohort(t, 1, "java-consumer")
	c.App.Properties = map[string]string{"connections.max.idle.ms": "700", "request.timeout.ms": "3600000"}
	cluster.ControlKey(kmsg.OffsetCommit.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		return nil, nil, true // no response
	})
	_, tally := startCohort(t, c)
	NewWithT(t).Eventually(tally, time.Minute).Should(haveCountAtLeast(fleet.CountErrors, 1))
}
