package fleet_test

import (
	"context"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// arrival is a connection at one of several silent targets.
type arrival struct {
	target int
	client netip.Addr
	conn   net.Conn
}

// connectByTarget starts 11 clients of two origins in three workers. They wait for three targets that never respond.
func connectByTarget(t *testing.T, parallel int, rate float64) (*fleet.WorkerPopulation, <-chan arrival) {
	t.Helper()
	g := NewWithT(t)
	arrivals := make(chan arrival, 100)
	var targets []fleet.Target
	for i := range 3 {
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		g.Expect(err).NotTo(HaveOccurred())
		t.Cleanup(func() { _ = silent.Close() })
		targets = append(targets, fleet.Target{Address: netip.MustParseAddrPort(silent.Addr().String())})
		go func() {
			for conn, err := silent.Accept(); err == nil; conn, err = silent.Accept() {
				arrivals <- arrival{i, netip.MustParseAddrPort(conn.RemoteAddr().String()).Addr(), conn}
			}
		}()
	}
	w, err := fleet.StartWorkers(t.Context(), 3, func(context.Context) *exec.Cmd {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), workerEnv+"=1")
		return cmd
	})
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { g.Expect(w.Close()).To(Succeed()) })
	c := fleet.Cohort{
		Group: fleet.Group{Name: "c", Count: 11, Protocol: fleet.Plaintext}, ByTarget: true, Parallel: parallel, Rate: rate,
		Reconnect: fleet.Reconnect{Setup: time.Hour, Request: time.Hour},
	}
	for _, prefix := range []string{"127.2.0.0/24", "127.3.0.0/24"} {
		c.Origins = append(c.Origins, fleet.Origin{From: &fleet.SourceSpec{Prefix: netip.MustParsePrefix(prefix)}, Targets: targets})
	}
	p := fleet.NewWorkerPopulation(w, 1)
	g.Expect(p.Connect(c)).To(Succeed())
	return p, arrivals
}

func nextArrival(t *testing.T, arrivals <-chan arrival) (a arrival) {
	t.Helper()
	NewWithT(t).Eventually(arrivals, time.Minute).Should(Receive(&a))
	t.Cleanup(func() { _ = a.conn.Close() })
	return a
}

func TestByTargetFillsOneTargetAfterAnotherFromAllOrigins(t *testing.T) {
	g := NewWithT(t)
	_, arrivals := connectByTarget(t, 1, 0)
	// Without the order, client n goes to target n modulo 3. The first six clients have the first origin.
	for target, clients := range [][]string{
		{"127.2.0.1", "127.2.0.4", "127.3.0.1", "127.3.0.4"},
		{"127.2.0.2", "127.2.0.5", "127.3.0.2", "127.3.0.5"},
		{"127.2.0.3", "127.2.0.6", "127.3.0.3"},
	} {
		for _, client := range clients {
			a := nextArrival(t, arrivals)
			g.Expect([]any{a.target, a.client.String()}).To(Equal([]any{target, client}))
			g.Expect(a.conn.Close()).To(Succeed())
		}
	}
}

func TestByTargetKeepsParallelAcrossWorkersWhileAClientWaits(t *testing.T) {
	g := NewWithT(t)
	p, arrivals := connectByTarget(t, 2, 0)
	nextArrival(t, arrivals) // holds its slot in the first worker until the end
	for started := 2; started <= 11; started++ {
		a := nextArrival(t, arrivals)
		g.Consistently(p.Take).Should(HaveKeyWithValue("c", And(HaveField("Waiting", 2), HaveField("NotDue", 11-started))))
		g.Expect(a.conn.Close()).To(Succeed())
	}
	g.Expect(p.Disconnect("c", fleet.FIN)).To(Succeed())
}

func TestByTargetKeepsTheRateAcrossWorkers(t *testing.T) {
	g := NewWithT(t)
	p, arrivals := connectByTarget(t, 0, 0.001)
	g.Expect(nextArrival(t, arrivals).target).To(BeZero())
	g.Consistently(p.Take).Should(HaveKeyWithValue("c", And(HaveField("Waiting", 1), HaveField("NotDue", 10))))
}

func TestByTargetLendsSlotsThatOneWorkerCannotUseToTheNext(t *testing.T) {
	p, _ := connectByTarget(t, 9, 0)
	NewWithT(t).Eventually(p.Take, time.Minute).Should(HaveKeyWithValue("c", And(HaveField("Waiting", 9), HaveField("NotDue", 2))))
}
