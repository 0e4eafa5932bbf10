package configpush

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/internal/kafkaversion/kip"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A client's first connection", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("carries one push, after authentication and before any other request, over each protocol", Label(kip.ConfigPush), func(ctx SpecContext) {
		f := newFixture(ctx, storePolicy)
		for _, login := range suitekit.Logins() {
			By(login.Listener)
			traffic := &recorder{}
			hook := push.New(push.Config{})
			c := f.newRecordedClient(login.Listener, login.User, traffic, kgo.WithHooks(hook))
			Expect(c.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr()).To(Succeed())
			c.AddConsumeTopics("orders")
			Expect(c.PollFetches(ctx).Err()).NotTo(HaveOccurred())

			result, decided := hook.Result()
			Expect(decided).To(BeTrue())
			Expect(result.Outcome).To(Equal(push.Accepted), "%+v", result)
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
			Expect(firstConnection[:len(want)]).To(Equal(want))
			Expect(traffic.allEvents()).To(ContainElement(Satisfy(func(e event) bool { return e.connection > 1 })),
				"it has several connections")
			Expect(traffic.pushCount()).To(Equal(1))
		}

		By("the broker stored one configuration for each client")
		rows := f.storedConfigs(ctx)
		Expect(rows).To(HaveLen(len(suitekit.Logins())))
		for i, login := range suitekit.Logins() {
			Expect(rows[i].ListenerName).To(Equal(login.Listener))
			Expect(rows[i].ClientID).To(Equal("of " + login.Listener))
			Expect(rows[i].Principal).To(Equal(f.Group(clientNet, login.Listener, login.User, 1).Principal))
			Expect(rows[i].Configurations).To(HaveLen(1))
			Expect(rows[i].Configurations[0].Entries).To(ContainElement(And(
				HaveField("Key", "client.id"), HaveField("Value", "of "+login.Listener), HaveField("Default", false))))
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
