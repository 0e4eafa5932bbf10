package fleet_test

import (
	"net"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestAClientThatLosesItsConnectionForGoodHasAnUnfinishedAdmission(t *testing.T) {
	g := NewWithT(t)
	accepted := make(chan *net.TCPConn, 3)
	p, tally := startCohort(t, &fleet.Cohort{
		Group:   fleet.Group{Count: 3, HelloVersion: -1},
		Targets: []fleet.Target{{Address: startServer(t, func(c *net.TCPConn) { accepted <- c })}},
	})
	g.Eventually(tally, time.Minute).Should(HaveField("Connected", 3))
	g.Expect((<-accepted).Close()).To(Succeed())
	g.Eventually(tally, time.Minute).Should(HaveField("GaveUp", 1))
	g.Expect(p.Disconnect("c", fleet.FIN)).To(Succeed()) // the other two leave on purpose
	g.Expect(tally()).To(HaveField("GivenUp", HaveKeyWithValue(fleet.AdmissionLatency, HaveLen(1))))
}
