package configpush

import (
	"context"
	"strconv"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// foreverMillis is a duration in milliseconds that is longer than any spec.
const foreverMillis = "3600000"

// policyWorkers is how many pushes the broker passes to its policy at the same time.
const policyWorkers = 4

// faultTrigger returns a config entry that controls the policy of [newFaultFixture]. A push with the fault "panic",
// "fail" or "sleep" makes the policy do that. With any other fault, the policy accepts the push.
func faultTrigger(fault string) fleet.Config {
	return fleet.Config{Key: "fate", Value: fault, Type: protocol.ConfigTypeString}
}

// newFaultFixture starts a broker with the "fault" policy, which clients control with [faultTrigger].
func newFaultFixture(ctx SpecContext, properties ...string) *fixture {
	GinkgoHelper()
	return newFixture(ctx, append([]string{
		policyProperty + "fault", "client.config.fault.panic=fate=panic", "client.config.fault.fail=fate=fail",
		"client.config.fault.sleep=fate=sleep",
	}, properties...)...)
}

var _ = Describe("A policy that fails", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("with a panic or an error affects only the client that pushed, over each protocol", func(ctx SpecContext) {
		f := newFaultFixture(ctx)
		bystanders := f.ConnectBystanders(ctx, otherNet, 2)
		startTime := f.Metrics(ctx)["process_start_time_seconds"]

		for _, login := range suitekit.Logins() {
			By("making the policy panic, fail and accept over " + login.Listener)
			clients := f.Connect(ctx,
				f.pushingClient(login.Listener, login.User, faultTrigger("panic")),
				f.pushingClient(login.Listener, login.User, faultTrigger("fail")),
				f.pushingClient(login.Listener, login.User, faultTrigger("none")))
			records := clients.Records()
			Expect(records[0].Push).To(Equal(kerr.UnknownServerError.Code),
				"error code of a PushConfig on which the policy panics (UNKNOWN_SERVER_ERROR expected)")
			Expect(records[1].Push).To(Equal(kerr.UnknownServerError.Code),
				"error code of a PushConfig on which the policy fails (UNKNOWN_SERVER_ERROR expected)")
			Expect(records[2].Push).To(BeZero(), "error code of a PushConfig that the policy accepts")
			resp := sendPush(ctx, clients, faultTrigger("panic"))
			Expect(stringOrEmpty(resp.ErrorMessage)).To(Equal("The client config policy failed."),
				"error message of a PushConfig on which the policy panics")
			Expect(sendPush(ctx, clients, faultTrigger("none")).ErrorCode).
				To(BeZero(), "error code of a valid PushConfig on the same connection after the panic")
			stage.AllUp(clients)
		}

		By("the broker counted and logged each failure, and other clients were served")
		listenerCount := len(suitekit.Logins())
		// On each listener, two pushes panicked, one failed and two were accepted.
		Expect(f.pushCount(ctx, "policy_panic")).
			To(Equal(2*listenerCount), "pushes that the broker counted as policy_panic")
		Expect(f.pushCount(ctx, "policy_error")).
			To(Equal(listenerCount), "pushes that the broker counted as policy_error")
		Expect(f.pushCount(ctx, "accepted")).To(Equal(2*listenerCount), "pushes that the broker counted as accepted")
		Expect(f.Metrics(ctx)["process_start_time_seconds"]).
			To(Equal(startTime), "the broker's process_start_time_seconds, which a restart changes")
		Expect(f.LogText()).
			To(And(ContainSubstring("panic: runtime error"), ContainSubstring("failure injected")), "the broker's log")
		expectServed(bystanders)
	}, SpecTimeout(2*time.Minute))

	It("by being slow makes the push time out, and works again afterwards, over each protocol", func(ctx SpecContext) {
		f := newFaultFixture(ctx, "client.config.policy.timeout.ms=400", "client.config.fault.sleep.ms=900")
		bystanders := f.ConnectBystanders(ctx, otherNet, 2)

		for _, login := range suitekit.Logins() {
			By("pushing over " + login.Listener + " to a policy that sleeps for 900 ms, and then does not")
			clients := f.Connect(ctx, f.pushingClient(login.Listener, login.User, faultTrigger("sleep")))
			Expect(clients.Records()[0].Push).To(BeEquivalentTo(kerr.UnknownServerError.Code),
				"error code of a push slower than client.config.policy.timeout.ms (UNKNOWN_SERVER_ERROR expected)")
			resp := sendPush(ctx, clients, faultTrigger("sleep"))
			Expect(stringOrEmpty(resp.ErrorMessage)).To(Equal("The client config policy took longer than 400ms."),
				"error message of a push slower than client.config.policy.timeout.ms")
			Eventually(func() int16 { return sendPush(ctx, clients, faultTrigger("none")).ErrorCode }).
				WithContext(ctx).WithTimeout(timeout).Should(BeZero(),
				"error code of a valid PushConfig after the slow ones")
		}

		By("the broker counted the timeouts, and other clients were served")
		Expect(f.pushCount(ctx, "timeout")).
			To(BeNumerically(">=", 2*len(suitekit.Logins())), "pushes that the broker counted as timeout")
		Expect(f.pushCount(ctx, "policy_error")).To(BeZero(), "pushes that the broker counted as policy_error")
		expectServed(bystanders)
	}, SpecTimeout(2*time.Minute))

	It("by hanging blocks only clients that push, and their connections do not leak, over each protocol", Label(kip.ConfigPush), func(ctx SpecContext) {
		const perProtocol = 5 // Four protocols make 20 clients in total, which is more than policyWorkers.
		f := newFaultFixture(ctx, "max.connections=40",
			"client.config.policy.timeout.ms="+foreverMillis, "client.config.fault.sleep.ms="+foreverMillis)
		bystanders := f.ConnectBystanders(ctx, otherNet, 2)
		groups := make([]fleet.Group, 0, len(suitekit.Logins()))
		for _, login := range suitekit.Logins() {
			groups = append(groups, f.Group(clientNet, login.Listener, login.User, perProtocol))
		}
		sleepers := f.Connect(ctx, groups...)
		sleeperCount := len(sleepers.Records())
		// Listing also opens an admin connection that stays open, so it must come before the baselines below.
		Expect(f.Connections(ctx)).
			To(HaveLen(sleeperCount+len(bystanders.Records())), "listed connections before any push")
		metricsBefore := f.Metrics(ctx)
		descriptors := f.BrokerFiles(ctx)

		By("all clients push, and the policy hangs")
		results := make(chan error, sleeperCount)
		for i := range sleeperCount {
			pushInBackground(ctx, sleepers, i, results, faultTrigger("sleep"))
		}
		Eventually(func() float64 { return f.Metrics(ctx)["brokerlab_config_push_queue"] }).
			WithContext(ctx).WithTimeout(timeout).
			Should(BeEquivalentTo(sleeperCount-policyWorkers),
				"pushes that wait for the policy (brokerlab_config_push_queue), while it hangs on %d", policyWorkers)

		By("the broker still serves clients that do not push")
		for _, login := range suitekit.Logins() {
			c := f.newRecordedClient(login.Listener, login.User, &recorder{})
			Expect(c.Ping(ctx)).To(Succeed())
			c.Close()
		}
		requestsBefore := bystanders.Stats().Requests
		Eventually(func() int64 { return bystanders.Stats().Requests }).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically(">", requestsBefore+100), "completed requests of the clients that do not push")
		ended := len(results)
		Expect(ended).To(BeZero(), "pushes that have ended although the policy hangs")

		By("closing the waiting clients with FIN and RST")
		evenID := func(r fleet.Record) bool { return r.ID%2 == 0 }
		_, err := sleepers.CloseWhere(evenID, fleet.FIN)
		Expect(err).NotTo(HaveOccurred())
		_, err = sleepers.CloseWhere(nil, fleet.RST)
		Expect(err).NotTo(HaveOccurred())
		Expect(sleepers.UpCount()).To(BeZero(), "pushing clients that are still connected")
		nextPushFailed := func() bool { return len(results) > 0 && <-results != nil }
		for i := range sleeperCount {
			Eventually(nextPushFailed).WithContext(ctx).WithTimeout(timeout).
				Should(BeTrue(), "whether %d of the %d waiting pushes have ended with an error", i+1, sleeperCount)
		}

		By("their connections, file descriptors and goroutines are released")
		Eventually(func() int {
			return len(f.Connections(ctx))
		}).WithContext(ctx).WithTimeout(timeout).Should(Equal(len(bystanders.Records())),
			"listed connections, with only the clients that do not push left")
		Eventually(f.CloseWait).WithArguments(ctx).WithContext(ctx).WithTimeout(timeout).Should(BeZero(),
			"the broker's sockets in CLOSE_WAIT")
		// The descriptors of other clients may vary.
		Eventually(func() int { return f.BrokerFiles(ctx) }).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically("<", descriptors-sleeperCount/2),
				"the broker's file descriptors (%d before %d clients closed)", descriptors, sleeperCount)
		// Some workers start on first use, so the bound is one more goroutine per client.
		Eventually(func() float64 { return f.Metrics(ctx)["go_goroutines"] }).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically("<", metricsBefore["go_goroutines"]+float64(sleeperCount)),
				"the broker's goroutines (%.0f before %d clients pushed)", metricsBefore["go_goroutines"], sleeperCount)
		Expect(f.Metrics(ctx)["brokerlab_config_push_queue"]).To(BeNumerically("<=", sleeperCount-policyWorkers),
			"pushes that wait for the policy (brokerlab_config_push_queue)")

		By("their slots are free again")
		for range 2 { // If the slots had leaked, these 20 new clients would exceed max.connections.
			clients := f.Connect(ctx, groups...)
			_, err = clients.CloseWhere(nil, fleet.FIN)
			Expect(err).NotTo(HaveOccurred())
			Eventually(func() int { return len(f.Connections(ctx)) }).WithContext(ctx).WithTimeout(timeout).
				Should(Equal(len(bystanders.Records())),
					"listed connections after %d new clients have connected and closed", sleeperCount)
		}

		By("other clients were served throughout")
		expectServed(bystanders)
	}, SpecTimeout(3*time.Minute))

	It("by hanging makes pushes fail once its queue is full, over each protocol", func(ctx SpecContext) {
		const queued = 4
		// These configs total 15 MB, so four pushes of them fit in the policy's queue of 64 MiB, and a fifth does not.
		largeConfigs := make([]fleet.Config, 500)
		for i := range largeConfigs {
			// The size is spread over many values, because a Kafka string has at most 32,767 bytes.
			largeConfigs[i] = fleet.Config{Key: strconv.Itoa(i), Value: strings.Repeat("v", 30_000)}
		}
		f := newFaultFixture(ctx, "client.config.max.bytes=20000000",
			"client.config.policy.timeout.ms="+foreverMillis, "client.config.fault.sleep.ms="+foreverMillis)
		bystanders := f.ConnectBystanders(ctx, otherNet, 2)
		sleepers := f.Connect(ctx, f.Group(clientNet, "PLAINTEXT", stage.Nobody, policyWorkers+queued))

		By("four pushes make the policy hang")
		results := make(chan error, policyWorkers+queued)
		for i := range policyWorkers {
			pushInBackground(ctx, sleepers, i, results, faultTrigger("sleep"))
		}
		Eventually(func() float64 { return f.Metrics(ctx)["brokerlab_config_push_bytes_total"] }).
			WithContext(ctx).WithTimeout(timeout).
			Should(BeEquivalentTo(policyWorkers*len("fatesleep")),
				"bytes of the pushed keys and values (brokerlab_config_push_bytes_total)")
		Eventually(func() float64 { return f.Metrics(ctx)["brokerlab_config_push_queue"] }).
			WithContext(ctx).WithTimeout(timeout).Should(BeZero(),
			"pushes that wait for the policy (brokerlab_config_push_queue)")

		By("four large pushes fill its queue")
		for i := range queued {
			pushInBackground(ctx, sleepers, policyWorkers+i, results, largeConfigs...)
			Eventually(func() float64 { return f.Metrics(ctx)["brokerlab_config_push_queue"] }).
				WithContext(ctx).WithTimeout(timeout).Should(BeEquivalentTo(i+1),
				"pushes that wait for the policy (brokerlab_config_push_queue)")
		}

		for _, login := range suitekit.Logins() {
			By("one more push fails over " + login.Listener)
			clients := f.Connect(ctx, f.Group(clientNet, login.Listener, login.User, 1))
			resp := sendPush(ctx, clients, largeConfigs...)
			Expect(resp.ErrorCode).To(BeEquivalentTo(kerr.UnknownServerError.Code),
				"error code of PushConfig while the policy's queue is full (UNKNOWN_SERVER_ERROR expected)")
			Expect(stringOrEmpty(resp.ErrorMessage)).To(Equal("The client config policy is overloaded."),
				"error message of PushConfig while the policy's queue is full")
			Expect(advertisesPushConfig(ctx, clients)).
				To(BeTrue(), "whether the broker advertises PushConfig on the same connection afterwards")
		}

		By("the earlier pushes still wait, and other clients were served")
		Expect(f.pushCount(ctx, "overload")).
			To(Equal(len(suitekit.Logins())), "pushes that the broker counted as overload")
		ended := len(results)
		Expect(ended).To(BeZero(), "earlier pushes that have ended although the policy hangs")
		expectServed(bystanders)
		Expect(sleepers.Close()).To(Succeed())
	}, SpecTimeout(3*time.Minute))
})

// pushInBackground sends a push from the fleet's client with this ID, without waiting for the response. When the call
// ends, it sends the call's error, or nil, to the results channel.
func pushInBackground(
	ctx context.Context, clients *fleet.Fleet, id int, results chan<- error, configs ...fleet.Config,
) {
	go func() {
		_, err := clients.Call(ctx, id, fleet.PushRequest(configs, id))
		results <- err
	}()
}
