package fleet_test

import (
	"net/netip"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestAClientWithALifetimeReconnectsAndIsNotDropped(t *testing.T) {
	for _, b := range []fleet.Behaviour{fleet.Idle, fleet.Produce} {
		g := NewWithT(t)
		_, tally := startCohort(t, &fleet.Cohort{
			Group:   fleet.Group{Count: 1, Behaviour: b, Topic: "t", Every: time.Hour},
			Targets: []fleet.Target{{Address: startKafka(t)}}, Lifetime: 5 * time.Millisecond,
		})
		g.Eventually(tally, time.Minute).Should(haveCountAtLeast(fleet.CountOpened, 5))
		g.Expect(tally()).To(And(HaveField("LastError", ""), HaveField("GaveUp", 0), HaveField("Counts", Not(HaveKey(fleet.CountDropped)))))
	}
}

func TestProducersSendTheirAcksAndCountOnlyAcknowledgedRecords(t *testing.T) {
	for acks, want := range map[string]int16{"": 1, "0": 0, "1": 1, "all": -1} {
		g := NewWithT(t)
		cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
		g.Expect(err).NotTo(HaveOccurred())
		t.Cleanup(cluster.Close)
		cluster.ControlKey(kmsg.Produce.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			if got := req.(*kmsg.ProduceRequest).Acks; got != want {
				t.Errorf("acks %q is sent as %d, want %d", acks, got, want)
			}
			return nil, nil, false
		})
		p, tally := startCohort(t, &fleet.Cohort{
			Group:   fleet.Group{Count: 1, Behaviour: fleet.Produce, Topic: "t", Every: time.Millisecond},
			Targets: []fleet.Target{{Address: netip.MustParseAddrPort(cluster.ListenAddrs()[0])}}, Acks: acks,
		})
		written := func() int64 { return cluster.PartitionInfo("t", 0).HighWatermark }
		g.Eventually(written, time.Minute).Should(BeNumerically(">=", 3))
		if want != 0 {
			g.Expect(tally()).To(haveCountAtLeast(fleet.CountRecords, 2))
			continue
		}
		p.Disturb("c")
		g.Eventually(written, time.Minute).Should(BeNumerically(">=", written()+3))
		g.Expect(tally()).To(And(HaveField("Unconfirmed", 1), HaveField("Counts", Equal(map[fleet.Counter]int{fleet.CountAttempts: 1, fleet.CountOpened: 1}))))
	}
}

func TestAClientWithoutSASLIsNotUpAtASASLListener(t *testing.T) {
	target := startKafka(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "alice", "a"))
	f := openFleet(t, fleet.Plan{Groups: []fleet.Group{{Count: 1, Target: target, Protocol: fleet.Plaintext, SkipSASL: true}}})
	NewWithT(t).Expect(f.Records()).To(ConsistOf(And(HaveField("Outcome", fleet.ClosedByBroker), HaveField("Phase", fleet.Authenticating))))
}
