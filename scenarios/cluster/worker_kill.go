package cluster

import (
	"encoding/json"
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// otherNet is a second client subnet.
const otherNet = "10.2.0.0/24"

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("takes load from workers in two subnets, and a killed worker's clients are reported as lost", Label(stage.Long), func(ctx SpecContext) {
		const (
			controlTopic = "fleet"
			clientID     = "load"
			connections  = 60
		)
		s := stage.New(ctx, stage.Brokers(3), stage.Subnet(clientNet), stage.Subnet(otherNet))
		binary, err := stage.Binary(ctx)
		Expect(err).NotTo(HaveOccurred())
		bootstrap := s.Bootstrap("PLAINTEXT")

		By("starting one worker in each subnet")
		newLineLogger := func(name string) *stage.Lines {
			return &stage.Lines{Each: func(line string) { GinkgoWriter.Println(name, line) }}
		}
		startWorker := func(name, prefix string) *stage.Job {
			return s.Job(ctx, prefix, netlab.Command{
				Args: []string{
					binary, "fleet", "worker", "--bootstrap-server", bootstrap, "--topic", controlTopic, "--name", name,
				},
				Stdout: newLineLogger(name), Stderr: newLineLogger(name),
			})
		}
		victim, survivor := startWorker("dies", otherNet), startWorker("lives", clientNet)

		By("starting a run, which spreads its clients over both workers")
		var result struct {
			Up, Lost, Failed int
			Workers          []struct {
				Name              string
				Clients, Up, Lost int
			}
			LostShares []struct{ Worker string }
		}
		var stdout []byte
		run := s.Job(ctx, clientNet, netlab.Command{
			Args: []string{
				binary, "fleet", "run", "--bootstrap-server", bootstrap, "--topic", controlTopic, "--workers", "2",
				"--brokers", bootstrap, "--connections", strconv.Itoa(connections),
				"--client-id", clientID, "--behaviour", "metadata", "--hold", "10s", "--yes", "--format", "json",
			},
			Stdout: &stage.Lines{Each: func(line string) { stdout = append(stdout, line+"\n"...) }},
			Stderr: newLineLogger("run"),
		})
		var bySubnet map[string]int // the number of the fleet's clients in each subnet
		Eventually(func() int {
			bySubnet = map[string]int{}
			for _, b := range s.All() {
				for _, prefix := range []string{clientNet, otherNet} {
					for _, c := range b.Describe(ctx, admin.DescribeFilter{Address: &prefix}) {
						if c.ClientID != nil && *c.ClientID == clientID {
							bySubnet[prefix]++
						}
					}
				}
			}
			return bySubnet[clientNet] + bySubnet[otherNet]
		}).WithContext(ctx).WithTimeout(timeout).Should(Equal(connections),
			"clients of the fleet run that the brokers list")
		Expect(bySubnet).To(HaveLen(2), "subnets with clients of the fleet run, in %v", bySubnet)

		By("killing one worker")
		victim.Kill()
		Expect(victim.Code(ctx)).To(Equal(-1), "exit status of the killed worker")
		Expect(run.Code(ctx)).To(Equal(1), "exit status of a run that lost a worker")

		By("the run reports that worker's clients as lost, and the others as connected")
		Expect(json.Unmarshal(stdout, &result)).To(Succeed(), "parsing the output of fleet run, %q", stdout)
		GinkgoWriter.Printf("%+v\n", result)
		Expect(result.Lost).To(Equal(bySubnet[otherNet]), "clients that the run reports as lost")
		Expect(result.Up).To(Equal(bySubnet[clientNet]), "clients that the run reports as connected")
		Expect(result.Failed).To(BeZero(), "clients that the run reports as failed")
		Expect(result.LostShares).NotTo(BeEmpty(), "assignments that the run reports as lost")
		for _, assignment := range result.LostShares {
			Expect(assignment.Worker).To(Equal("dies"), "worker of the lost assignment")
		}
		for _, w := range result.Workers {
			if w.Name == "lives" {
				Expect([]int{w.Clients, w.Up, w.Lost}).To(Equal([]int{bySubnet[clientNet], bySubnet[clientNet], 0}),
					"assigned, connected and lost clients of the surviving worker")
			}
		}
		Expect(hasEnded(survivor)).
			To(BeFalse(), "whether the surviving worker has exited instead of waiting for the next run")

		By("stopping the other worker")
		survivor.Kill()
		expectNoClientsLeft(ctx, s)
	}, SpecTimeout(4*time.Minute))
})

// hasEnded reports whether a job's process has exited.
func hasEnded(job *stage.Job) bool {
	select {
	case <-job.Ended():
		return true
	default:
		return false
	}
}
