package cluster

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Other specs run their workload with whichever client libraries are installed. Each spec here needs one particular
// library, and is skipped with the reason if that library is missing.
var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	softwareNames := map[library]string{java: "apache-kafka-java", librdkafka: "confluent-kafka-python"}
	for _, lib := range []library{java, librdkafka} {
		It("serves "+string(lib)+" clients and lists them with their software name", Label(stage.Long), func(ctx SpecContext) {
			if _, err := lib.command(ctx); err != nil {
				stage.Without(string(lib), err)
			}
			s := newCluster(ctx, longSession())
			load := startWorkloadWith(ctx, s, lib)

			By("the brokers list the clients with their software name")
			Eventually(func() map[string]string {
				softwareByPrincipal := map[string]string{}
				for _, b := range s.All() {
					for _, c := range b.Connections(ctx) {
						softwareByPrincipal[c.Principal] = c.SoftwareName
					}
				}
				return softwareByPrincipal
			}).WithContext(ctx).WithTimeout(timeout).Should(Equal(map[string]string{
				"User:alice": softwareNames[lib], "User:bob": softwareNames[lib],
			}), "listed client software name per principal")

			By("checking records, metadata and connections")
			load.stopAndVerify(ctx)
		}, SpecTimeout(3*time.Minute))
	}
})
