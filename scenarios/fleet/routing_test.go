package fleet_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestParallelStartsAClientOnlyWhenAnotherHasFinishedItsAttempt(t *testing.T) {
	g := NewWithT(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = silent.Close() })
	p, tally := startCohort(t, &fleet.Cohort{
		Group: fleet.Group{Count: 10}, Parallel: 3, Reconnect: fleet.Reconnect{Setup: time.Hour, Request: time.Hour},
		Targets: []fleet.Target{{Address: netip.MustParseAddrPort(silent.Addr().String())}},
	})
	g.Eventually(p.Connections, time.Minute).Should(HaveLen(3))
	g.Consistently(tally).Should(And(HaveField("Waiting", 3), HaveField("NotDue", 7)))

	conn, err := silent.Accept()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(conn.Close()).To(Succeed())
	g.Eventually(tally, time.Minute).Should(And(HaveField("GaveUp", 1), HaveField("Waiting", 3), HaveField("NotDue", 6)))
	g.Expect(p.Disconnect("c", fleet.FIN)).To(Succeed())
}
