package listing

import (
	"context"
	"fmt"
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// authenticate sends the user's PLAIN credentials from the client with this ID, with the given version of
// SaslAuthenticate. It returns the session lifetime in the response. The client must already have sent SaslHandshake.
func authenticate(ctx context.Context, clients *fleet.Fleet, id int, version int16, user string) time.Duration {
	GinkgoHelper()
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.Version = version
	req.SASLAuthBytes = []byte("\x00" + user + "\x00" + user + "-secret")
	raw, err := clients.Call(ctx, id, req)
	Expect(err).NotTo(HaveOccurred())
	resp, ok := raw.(*kmsg.SASLAuthenticateResponse)
	Expect(ok).To(BeTrue(), "whether the response is a SaslAuthenticate response")
	Expect(resp.ErrorCode).To(BeZero(), "error code of SaslAuthenticate v%d for %s", version, user)
	return time.Duration(resp.SessionLifetimeMillis) * time.Millisecond
}

// startReauthentication sends a SaslHandshake for PLAIN on an authenticated connection.
func startReauthentication(ctx context.Context, clients *fleet.Fleet, id int) {
	GinkgoHelper()
	raw, err := clients.Call(ctx, id, suitekit.PlainHandshakeRequest())
	Expect(err).NotTo(HaveOccurred())
	resp, ok := raw.(*kmsg.SASLHandshakeResponse)
	Expect(ok).To(BeTrue(), "whether the response is a SaslHandshake response")
	Expect(resp.ErrorCode).To(BeZero(), "error code of the SaslHandshake that starts a re-authentication")
}

// requestUntilClosed sends Metadata every 50 ms until a request fails, which happens when the broker closes the
// connection, or until the deadline passes or ctx ends. It returns the number of responses.
func requestUntilClosed(ctx context.Context, clients *fleet.Fleet, id int, deadline time.Time) (responses int) {
	GinkgoHelper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for time.Now().Before(deadline) {
		req := kmsg.NewPtrMetadataRequest()
		req.Version = 7
		if _, err := clients.Call(ctx, id, req); err != nil {
			return responses
		}
		responses++
		select {
		case <-tick.C:
		case <-ctx.Done():
			return responses
		}
	}
	return responses
}

var _ = Describe("A listed connection", Label("listing"), func() {
	It("is removed at each session expiry if the client cannot re-authenticate (SaslAuthenticate v0), and stays if it can", Label(stage.Long), func(ctx SpecContext) {
		const sessionCount, lifetime = 5, 1500 * time.Millisecond
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"), stage.Broker("connections.max.reauth.ms=1500"))
		group := s.Group("10.1.0.0/24", "SASL_PLAINTEXT", "alice", 1)
		group.Behaviour = fleet.HalfSASL

		By("a client that can re-authenticate logs in")
		reauthClient := s.Fleet(ctx, group)
		stage.AllUp(reauthClient)
		reauthID := reauthClient.Records()[0].ID
		Expect(authenticate(ctx, reauthClient, reauthID, 2, "alice")).
			To(And(BeNumerically(">", 0), BeNumerically("<=", lifetime)),
				"session lifetime in the SaslAuthenticate v2 response, with connections.max.reauth.ms=1500")
		table := report.Table{
			Name:    "A SaslAuthenticate v0 client that sends 20 requests per second",
			Columns: []string{"connection", "lifetime in the response", "lived", "answers", "how it ended"},
		}

		for i := range sessionCount {
			By("a v0 client logs in and sends requests until its session expires")
			v0Client := s.Fleet(ctx, group)
			stage.AllUp(v0Client)
			id := v0Client.Records()[0].ID
			begin := time.Now()
			reportedLifetime := authenticate(ctx, v0Client, id, 0, "alice")
			Expect(reportedLifetime).To(BeZero(),
				"session lifetime in the SaslAuthenticate v0 response, which has no field for it")
			Expect(s.Connections(ctx)).To(HaveLen(2), "listed connections of the two clients")
			responses := requestUntilClosed(ctx, v0Client, id, begin.Add(10*lifetime))
			lived := time.Since(begin)
			r := v0Client.Records()[0]
			Expect(r.Outcome).To(BeElementOf(fleet.ClosedByBroker, fleet.Reset),
				"outcome of %s", suitekit.DescribeClient(&r))
			Expect(lived).To(BeNumerically(">=", lifetime),
				"time from the login of v0 client %d until its connection ended", i+1)
			Expect(responses).To(BeNumerically(">", 3),
				"responses that v0 client %d got before its session expired", i+1)
			table.Rows = append(table.Rows, []string{
				strconv.Itoa(i + 1), "none", fmt.Sprintf("%d ms", lived.Milliseconds()), strconv.Itoa(responses),
				string(r.Outcome),
			})

			By("the first client re-authenticates and stays listed")
			startReauthentication(ctx, reauthClient, reauthID)
			Expect(authenticate(ctx, reauthClient, reauthID, 2, "alice")).To(BeNumerically(">", 0),
				"session lifetime in the response to the re-authentication")
			Eventually(s.Connections).WithArguments(ctx).WithContext(ctx).WithTimeout(10*time.Second).
				Should(HaveLen(1), "listed connections after the v0 client's session has expired")
		}

		By("the first client is still connected, and the broker has counted each expired session")
		report.Attach(table)
		stage.AllUp(reauthClient)
		expectClosed(ctx, s, "session_expired", sessionCount)
	}, SpecTimeout(stage.Within(time.Minute)))
})
