package stage_test

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Declare a spec that connects TLS clients and compares the broker's list with the kernel's count. A test function runs
// it with [stage.RunSuite], as root.
func Example() {
	Describe("Our services", Label("ours"), func() {
		It("are listed with their principal", func(ctx SpecContext) {
			s := stage.New(ctx, stage.Subnet("10.1.0.0/24"), stage.Broker("max.connections.per.ip=10"))
			stage.AllUp(s.Fleet(ctx, s.Group("10.1.0.0/24", "SSL", "alice", 100)))

			rows := s.Connections(ctx)
			Expect(rows).To(HaveLen(100), "listed connections")
			Expect(rows[0].Principal).To(Equal("User:alice"), "principal of the first connection")
			Expect(s.Reconcile(ctx)).To(stage.BeExplained())
		}, SpecTimeout(stage.Within(time.Minute)))
	})
}
