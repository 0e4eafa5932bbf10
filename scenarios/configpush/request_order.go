package configpush

import (
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A client's first connection", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("carries one push, after authentication and before any other request, over each protocol", Label(kip.ConfigPush), func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)
		for _, login := range suitekit.Logins() {
			By("producing and consuming over " + login.Listener + " with a client that pushes")
			traffic := &recorder{}
			hook := push.New(push.Config{})
			c := f.newRecordedClient(login.Listener, login.User, traffic, kgo.WithHooks(hook))
			Expect(c.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr()).To(Succeed())
			c.AddConsumeTopics("orders")
			Expect(c.PollFetches(ctx).Err()).NotTo(HaveOccurred())

			result, decided := hook.Result()
			Expect(decided).To(BeTrue(), "whether the client's push has an outcome")
			Expect(result.Outcome).To(Equal(push.Accepted),
				"outcome of the client's push of %d bytes (error code %d, error message %q, client error %v)",
				result.Bytes, result.Code, result.Message, result.Err)
			report.Attach(report.Figure{
				Name:  "latency added to the first request over " + login.Listener,
				Value: milliseconds(result.Took),
				Unit:  "ms",
			})
			want := exchangeEvents(keyAPIVersions)
			if f.Group(clientNet, login.Listener, login.User, 1).Protocol.SASL() {
				want = append(want, exchangeEvents(keySASLHandshake, keySASLAuthenticate)...)
			}
			want = append(want, exchangeEvents(keyAPIVersions, keyPushConfig)...)
			firstConnection := eventsOfFirstConnection(traffic.allEvents())
			Expect(firstConnection[:min(len(want), len(firstConnection))]).
				To(Equal(want), "first requests and responses on the client's first connection")
			usesSeveral := slices.ContainsFunc(traffic.allEvents(), func(e event) bool { return e.connection > 1 })
			Expect(usesSeveral).To(BeTrue(), "whether the client has sent a request on a third or later connection")
			Expect(traffic.pushCount()).To(Equal(1), "PushConfig requests on all connections of the client")
		}

		By("the broker stored one configuration for each client")
		rows := f.storedConfigs(ctx)
		Expect(rows).To(HaveLen(len(suitekit.Logins())), "clients with a stored configuration")
		for i, login := range suitekit.Logins() {
			Expect(rows[i].ListenerName).To(Equal(login.Listener), "listener of stored client %d", i+1)
			Expect(rows[i].ClientID).
				To(Equal("of "+login.Listener), "stored client ID of the %s client", login.Listener)
			Expect(rows[i].Principal).To(Equal(f.Group(clientNet, login.Listener, login.User, 1).Principal),
				"stored principal of the %s client", login.Listener)
			Expect(rows[i].Configurations).To(HaveLen(1), "stored configurations of the %s client", login.Listener)
			var clientIDs []string
			for _, entry := range rows[i].Configurations[0].Entries {
				if entry.Key == "client.id" && !entry.Default {
					clientIDs = append(clientIDs, entry.Value)
				}
			}
			Expect(clientIDs).To(ContainElement("of "+login.Listener),
				"stored values of client.id of the %s client that are not marked as a default", login.Listener)
		}
	}, SpecTimeout(2*time.Minute))
})

// exchangeEvents returns the events to expect on a client's first connection: a request and its response for each API
// key, in order.
func exchangeEvents(keys ...int16) []event {
	events := make([]event, 0, 2*len(keys))
	for _, key := range keys {
		events = append(events, event{apiKey: key}, event{apiKey: key, isResponse: true})
	}
	return events
}

// eventsOfFirstConnection returns the events on a client's first connection.
func eventsOfFirstConnection(events []event) []event {
	var matching []event
	for _, e := range events {
		if e.connection == 0 {
			matching = append(matching, e)
		}
	}
	return matching
}

// milliseconds returns d as a fractional number of milliseconds.
func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
