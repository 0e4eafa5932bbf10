package listing

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Grouping the list", Label("listing"), stage.Needs(stage.History), func() {
	It("finds the source of 500 extra sockets by subnet, principal or software, in one command each", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "10.2.0.0/24", "10.3.0.0/24", "fd00:1::/64"),
			stage.Broker("socket.listen.backlog.size=4096"))
		// Columns are separated by two or more spaces. A single space occurs within a column, between a subnet's prefix
		// and its name.
		columns := regexp.MustCompile(` {2,}`)
		// groupBy returns the cells of the printed table: the header in row 0, and then at most three groups.
		groupBy := func(field string) [][]string {
			GinkgoHelper()
			out := s.Command(ctx, "connections",
				"list", "--bootstrap-server", "broker:9092", "--group-by", field, "--limit", "3")
			var rows [][]string
			for line := range strings.Lines(out) {
				rows = append(rows, columns.Split(strings.TrimSpace(line), -1))
			}
			return rows
		}

		By("grouping the usual clients by subnet")
		usualClients := s.Fleet(ctx,
			s.Group("10.1.0.0/24", "SSL", "alice", stage.Scale(200)),
			s.Group("10.2.0.0/24", "PLAINTEXT", stage.Nobody, stage.Scale(100)),
			s.Group("fd00:1::/64", "SASL_SSL", "alice", stage.Scale(100)),
		)
		stage.AllUp(usualClients)
		Expect(groupBy("subnet")[1][:2]).To(Equal([]string{"10.1.0.0/24 clients-1", strconv.Itoa(stage.Scale(200))}),
			"name and connections of the first group of `--group-by subnet`")

		By("one application opens 500 extra sockets, and tops every grouping")
		leakyGroup := s.Group("10.3.0.0/24", "SASL_PLAINTEXT", "bob", stage.Scale(500))
		leakyGroup.Software, leakyGroup.SoftwareVersion = "leaky-pool", "0.1"
		leakyClients := s.Fleet(ctx, leakyGroup)
		stage.AllUp(leakyClients)
		for field, name := range map[string]string{
			"subnet":    "10.3.0.0/24 clients-3",
			"principal": "User:bob",
			"software":  "leaky-pool/0.1",
			"listener":  "SASL_PLAINTEXT",
		} {
			rows := groupBy(field)
			Expect(rows[0]).To(Equal([]string{
				strings.ToUpper(field), "CONNECTIONS", "OPENED/MIN", "CLOSED/MIN", "MEDIAN-LIFETIME", "REFUSED/MIN",
			}), "header of `--group-by %s`", field)
			Expect(rows[1][:2]).To(Equal([]string{name, strconv.Itoa(stage.Scale(500))}),
				"name and connections of the first group of `--group-by %s`", field)
			Expect(len(rows)).To(BeNumerically("<=", 4), "lines of `--group-by %s --limit 3`, with the header", field)
		}

		By("it closes them, and tops the grouping by closed connections")
		_, err := leakyClients.CloseWhere(nil, fleet.FIN)
		Expect(err).NotTo(HaveOccurred())
		var doc struct {
			Exactness string
			Groups    []struct {
				Group                                           string
				Connections, OpenedLastMinute, ClosedLastMinute int
				MedianLifetimeMs                                *int
			}
		}
		Eventually(func(g Gomega) {
			out := s.Command(ctx, "connections", "list", "--bootstrap-server", "broker:9092", "--group-by", "subnet",
				"--sort", "closed:desc", "--format", "json")
			g.Expect(json.Unmarshal([]byte(out), &doc)).To(Succeed())
			g.Expect(doc.Groups[0].Group).To(Equal("10.3.0.0/24 clients-3"), "first subnet of `--sort closed:desc`")
			g.Expect(doc.Groups[0].ClosedLastMinute).To(Equal(stage.Scale(500)), "closedLastMinute of 10.3.0.0/24")
			g.Expect(doc.Groups[0].Connections).To(BeZero(), "open connections of 10.3.0.0/24")
		}).WithContext(ctx).WithTimeout(30 * time.Second).Should(Succeed())
		Expect(doc.Exactness).To(Equal("exact"), "exactness of the groups")
		Expect(doc.Groups[0].MedianLifetimeMs).NotTo(BeNil(), "medianLifetimeMs of 10.3.0.0/24")
	}, SpecTimeout(2*time.Minute))
})
