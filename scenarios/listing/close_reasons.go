package listing

import (
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// closedRow is one connection in the output of `brokerlab connections list --closed --format json`.
type closedRow struct {
	Principal, ClientAddress, ListenerName, Reason string
	ClientPort                                     uint16
	BytesIn, LifetimeMs                            int64
}

var _ = Describe("The list of closed connections", Label("listing"), stage.Needs(stage.History), func() {
	It("gives the identity and close reason of each client that disconnected or was closed", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"),
			stage.Broker("connection.failed.authentication.delay.ms=0"))
		closing := s.Fleet(ctx, s.Group("10.1.0.0/24", "SSL", "alice", 10),
			s.Group("fd00:1::/64", "SASL_SSL", "bob", 10))
		resetting := s.Fleet(ctx, s.Group("10.1.0.0/24", "SASL_PLAINTEXT", "alice", 10),
			s.Group("fd00:1::/64", "PLAINTEXT", stage.Nobody, 10))
		stage.AllUp(closing)
		stage.AllUp(resetting)
		// want holds the expected principal, listener and close reason of each client.
		want := map[netip.AddrPort][3]string{}
		wantReason := func(records []fleet.Record, reason string) {
			for i := range records {
				want[records[i].Local] = [3]string{records[i].Principal, records[i].Listener, reason}
			}
		}

		By("some clients close their connections, and some reset them")
		wantReason(closing.Up(), "client_closed")
		wantReason(resetting.Up(), "client_reset")
		_, err := closing.CloseWhere(nil, fleet.FIN)
		Expect(err).NotTo(HaveOccurred())
		_, err = resetting.CloseWhere(nil, fleet.RST)
		Expect(err).NotTo(HaveOccurred())

		By("the broker closes clients that send garbage or a wrong password")
		sendGarbage := func(port, text, listener, reason string) {
			GinkgoHelper()
			dial := s.Network("10.1.0.0/24").Dialer(netip.MustParseAddr("10.1.0.77"))
			c, err := dial(ctx, "tcp", "broker:"+port)
			Expect(err).NotTo(HaveOccurred())
			defer func() { _ = c.Close() }()
			want[netip.MustParseAddrPort(c.LocalAddr().String())] = [3]string{stage.Anonymous, listener, reason}
			Expect(c.SetDeadline(time.Now().Add(time.Minute))).To(Succeed())
			_, err = io.WriteString(c, text)
			Expect(err).NotTo(HaveOccurred())
			_, _ = io.Copy(io.Discard, c) // read until the broker closes the connection
		}
		sendGarbage("9092", "\xff\xff\xff\xff", "PLAINTEXT", "malformed_request")
		sendGarbage("9092", "\x7f\xff\xff\xff", "PLAINTEXT", "oversize_frame")
		sendGarbage("9093", "GET / HTTP/1.1\r\n\r\n", "SSL", "plaintext_on_tls")
		wrongPassword := s.Group("10.1.0.0/24", "SASL_PLAINTEXT", "bob", 3)
		wrongPassword.Password = "wrong"
		wrongPassword.Principal = ""
		refused := s.Open(ctx, fleet.Plan{Groups: []fleet.Group{wrongPassword}})
		wantReason(refused.Records(), "authentication_failed")

		By("the list has each client with its close reason")
		got := map[netip.AddrPort][3]string{}
		closedListDifferences := func() []string {
			GinkgoHelper()
			var doc struct{ Connections []closedRow }
			out := s.Command(ctx, "connections",
				"list", "--bootstrap-server", "broker:9092", "--closed", "--format", "json")
			Expect(json.Unmarshal([]byte(out), &doc)).To(Succeed())
			for i := range doc.Connections {
				c := &doc.Connections[i]
				addr, err := netip.ParseAddr(c.ClientAddress)
				Expect(err).NotTo(HaveOccurred())
				client := netip.AddrPortFrom(addr, c.ClientPort)
				if _, expected := want[client]; expected {
					Expect(c.BytesIn).To(BeNumerically(">", 0),
						"bytesIn of the closed connection of %v on %s (%s)", client, c.ListenerName, c.Reason)
					got[client] = [3]string{c.Principal, c.ListenerName, c.Reason}
				}
			}
			var problems []string
			for client, fields := range want {
				switch listed, ok := got[client]; {
				case !ok:
					problems = append(problems, fmt.Sprintf("%v is not listed, want %q", client, fields))
				case listed != fields:
					problems = append(problems, fmt.Sprintf("%v is listed with %q, want %q", client, listed, fields))
				}
			}
			slices.Sort(problems)
			return problems
		}
		Eventually(closedListDifferences).WithContext(ctx).WithTimeout(30*time.Second).Should(BeEmpty(),
			"differences in principal, listener and close reason between `connections list --closed` and the clients")

		By("filtering the table by one reason")
		table := s.Command(ctx, "connections", "list", "--bootstrap-server", "broker:9092", "--closed", "--reason",
			"authentication_failed")
		for _, text := range []string{"authentication_failed", "wrong_password", `unverified user "bob"`} {
			Expect(strings.Count(table, text)).To(Equal(3), "occurrences of %q in the table %q", text, table)
		}
		Expect(table).NotTo(ContainSubstring("client_closed"),
			"output of `connections list --closed --reason authentication_failed`")
	}, SpecTimeout(2*time.Minute))
})
