package listing

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// expectPrinted fails the spec unless one of the lines of `brokerlab connections list` shows the row.
func expectPrinted(lines []string, row *admin.ClientConnection) {
	GinkgoHelper()
	withID := slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		return !strings.HasPrefix(line, row.ConnectionID+" ")
	})
	cells := []string{row.Principal, row.ClientAddress, strconv.Itoa(int(row.ClientPort)), row.SecurityProtocol}
	since := time.UnixMilli(row.ConnectedSince).UTC().Format("2006-01-02T15:04:05Z")
	isPrinted := slices.ContainsFunc(withID, func(line string) bool {
		isMissing := func(cell string) bool { return !strings.Contains(line, " "+cell+" ") }
		return !slices.ContainsFunc(cells, isMissing) && strings.HasSuffix(line, since)
	})
	Expect(isPrinted).To(BeTrue(), "whether the connection %s is printed with %q and the time %s (its lines: %q)",
		row.ConnectionID, cells, since, withID)
}

var _ = Describe("The command line", Label("listing"), stage.Needs(stage.Listing), func() {
	It("prints the list that a Go program gets, and finds nothing unexplained", Label(kip.Listing, kip.Beyond(kip.Listing)), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"))
		clients := s.Fleet(ctx,
			s.Group("10.1.0.0/24", "PLAINTEXT", stage.Nobody, 5), s.Group("fd00:1::/64", "SSL", "alice", 5),
			s.Group("10.1.0.0/24", "SASL_SSL", "bob", 5), s.Group("fd00:1::/64", "SASL_PLAINTEXT", "alice", 5),
		)
		stage.AllUp(clients)

		By("connections list")
		out := s.Command(ctx, "connections", "list", "--bootstrap-server", "broker:9092")
		lines := strings.Split(strings.TrimSpace(out), "\n")
		Expect(strings.Fields(lines[0])).To(Equal([]string{
			"CONNECTION-ID", "PRINCIPAL", "CLIENT-ADDRESS", "PORT", "LISTENER", "PROTOCOL", "SOFTWARE",
			"CONNECTED-SINCE",
		}), "header of the printed table")
		for _, row := range s.Connections(ctx) {
			expectPrinted(lines, &row)
		}
		for _, r := range clients.Up() {
			Expect(out).To(ContainSubstring(fmt.Sprintf(" %d ", r.Local.Port())),
				"printed table, which should have the port of the client %v", r.Local)
		}

		By("connections list with filters")
		out = s.Command(ctx, "connections", "list", "--bootstrap-server", "broker:9092", "--principal", "User:bob",
			"--listener", "sasl_ssl")
		Expect(strings.Split(strings.TrimSpace(out), "\n")).To(HaveLen(6),
			"lines printed for User:bob on SASL_SSL (the header and five connections)")

		By("connections list --format json")
		var output struct {
			Connections []struct{ ConnectionID string }
			Errors      []any
		}
		out = s.Command(ctx, "connections", "list", "--bootstrap-server", "broker:9092", "--format", "json")
		Expect(json.Unmarshal([]byte(out), &output)).To(Succeed())
		Expect(len(output.Connections)).To(BeNumerically(">=", 20), "connections in the JSON output")
		Expect(output.Errors).To(BeEmpty(), "errors in the JSON output")

		By("kernel reconcile and kernel show")
		if s.KernelExact(ctx) {
			Expect(s.Command(ctx, "kernel", "reconcile", "--bootstrap-server", "broker:9092")).
				To(ContainSubstring("SASL_SSL"), "output of `kernel reconcile`")
			Expect(s.Command(ctx, "kernel", "show", "--bootstrap-server", "broker:9092")).
				To(ContainSubstring("SASL_SSL"), "output of `kernel show`")
		}
	}, SpecTimeout(time.Minute))
})
