package specs

import (
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/labtest"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestMain(m *testing.M) { labtest.Main(m) }

func TestSpecs(t *testing.T) { stage.RunSuite(t, "our own specs") }

var _ = Describe("Our devices", Label("ours"), func() {
	It("reconnect after a restart of the broker", func(ctx SpecContext) {
		const subnet = "10.20.0.0/16"
		s := stage.New(ctx, stage.Subnet(subnet), stage.Users("device"))
		devices := fleet.Cohort{
			Group:     s.Group(subnet, "SSL", "device", stage.Scale(2000)),
			Reconnect: fleet.Preset("java"), // the backoff of the Java client
		}
		population := fleet.NewPopulation(s.NewFleet(), GinkgoRandomSeed())
		Expect(population.Connect(devices)).To(Succeed())
		allConnected := And(HaveLen(devices.Count), HaveEach(HaveField("Principal", "User:device")))
		Eventually(ctx, s.Connections).WithTimeout(time.Minute).Should(allConnected, "connections at first")

		Expect(s.Node().Restart(ctx)).To(Succeed())

		Eventually(ctx, s.Connections).WithTimeout(time.Minute).Should(allConnected, "connections after the restart")
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
