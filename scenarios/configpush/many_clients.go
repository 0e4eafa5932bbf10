package configpush

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// hugePushKeys returns the number of keys in a huge push: 100,000, or fewer at a scale below 1.
func hugePushKeys() int { return min(stage.Scale(100_000), 100_000) }

// applicationConfigs returns a typical client configuration. The values of client.id and linger.ms contain the
// placeholder [fleet.Number], so they differ between the clients of a group.
func applicationConfigs() []fleet.Config {
	configs := []fleet.Config{
		{Key: "client.id", Value: "billing-" + fleet.Number, Type: protocol.ConfigTypeString},
		{Key: "group.id", Value: "billing", Type: protocol.ConfigTypeString},
		{Key: "linger.ms", Value: fleet.Number, Type: protocol.ConfigTypeLong},
		{Key: "acks", Value: "all", Type: protocol.ConfigTypeString, Default: true},
	}
	for i := range 30 {
		configs = append(configs, fleet.Config{
			Key: fmt.Sprintf("application.setting.%d", i), Value: "as in the other instances",
			Type: protocol.ConfigTypeString, Default: true,
		})
	}
	return configs
}

var _ = Describe("Thousands of clients that push at once", Label("configpush"), stage.Needs(stage.ConfigPush), func() {
	It("have their configs stored, while others are served", Label(stage.Long, stage.Demo), func(ctx SpecContext) {
		count := stage.Scale(5000)
		// Raise the policy's timeout so that pushes do not fail on a slow machine. The report shows the slowest push,
		// for comparison with the default timeout of 5000 ms.
		f := newFixture(ctx, storePolicy, "client.config.policy.timeout.ms=60000")
		steady := f.SteadyGroup(otherNet, "SASL_SSL", "alice", 20)
		// The bystanders run in a separate process, so that the pushing clients in this process do not delay them.
		bystanders := f.Workers(ctx, fleet.Plan{Groups: []fleet.Group{steady}})
		Eventually(func() (int64, error) {
			records, err := bystanders.Records()
			return fewestRequests(records), err
		}).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically(">", 20), "fewest completed requests among the clients that do not push")
		baseline, err := bystanders.Latencies()
		Expect(err).NotTo(HaveOccurred())

		By("connecting the clients, over all four protocols")
		groups := make([]fleet.Group, 0, len(suitekit.Logins()))
		for i, login := range suitekit.Logins() {
			perListener := count / len(suitekit.Logins())
			if i == 0 { // The first listener also gets the remainder of the division.
				perListener = count - perListener*(len(suitekit.Logins())-1)
			}
			groups = append(groups, f.Group(clientNet, login.Listener, login.User, perListener))
		}
		clients := f.Connect(ctx, groups...)
		requests := pushRequests(clients)
		memory := f.Memory(ctx)
		// This call discards the latencies that were measured while the pushing clients connected.
		_, err = bystanders.Latencies()
		Expect(err).NotTo(HaveOccurred())

		By("all clients push at the same time")
		begin := time.Now()
		codes, latency := pushConcurrently(ctx, clients, requests)
		took := time.Since(begin)
		latenciesDuring, err := bystanders.Latencies()
		Expect(err).NotTo(HaveOccurred())
		memoryGrowth := f.Memory(ctx).Resident - memory.Resident
		rows := f.storedConfigs(ctx)
		report.Attach(report.Figure{
			Name:  "pushes accepted",
			Value: float64(codes[0]),
			Note:  fmt.Sprintf("clients; %d configs in each", len(applicationConfigs())),
		})
		report.Attach(report.Figure{Name: "configurations stored", Value: float64(len(rows)), Note: "broker"})
		report.Attach(report.Figure{
			Name: "time until the last response", Value: milliseconds(took) / 1000, Unit: "s", Note: "clients",
		})
		report.Attach(report.Figure{Name: "pushes per second", Value: float64(count) / took.Seconds()})
		report.Attach(report.Figure{
			Name: "growth of the broker's memory", Value: float64(memoryGrowth) / (1 << 20), Unit: "MiB",
		})
		report.Attach(report.Figure{Name: "slowest push", Value: float64(latency.Max()) / 1e6, Unit: "s"})
		report.Attach(report.NewLatency("config push", latency))
		Expect(codes).To(Equal(map[int16]int{0: count}), "PushConfig responses per error code")

		By("the other clients were served meanwhile")
		others, err := bystanders.Records()
		Expect(err).NotTo(HaveOccurred())
		Expect(others).NotTo(BeEmpty(), "clients that do not push")
		for i := range others {
			other := &others[i]
			Expect(other.Outcome).To(Equal(fleet.Up), "state of the client at %s, which does not push", other.Local)
			Expect(other.Failures).
				To(BeZero(), "failed Metadata requests of the client at %s, which does not push", other.Local)
		}
		Expect(slices.Collect(maps.Keys(latenciesDuring))).To(ContainElement(fleet.RequestLatency),
			"kinds of latency that the other clients measured during the pushes")
		report.Attach(report.NewLatency("other clients' requests before the pushes", baseline[fleet.RequestLatency]))
		report.Attach(report.NewLatency("other clients' requests during the pushes",
			latenciesDuring[fleet.RequestLatency]))

		By("each client's configuration is stored")
		Expect(f.pushCount(ctx, "accepted")).To(Equal(count), "pushes that the broker counted as accepted")
		Expect(rows).To(HaveLen(count), "clients with a stored configuration")
		distinctConfigs := map[string]int{}
		for i := range rows {
			Expect(rows[i].Configurations).
				To(HaveLen(1), "stored configurations of a client on %s", rows[i].ListenerName)
			entries := rows[i].Configurations[0].Entries
			Expect(entries).
				To(HaveLen(len(applicationConfigs())), "stored config entries of a client on %s", rows[i].ListenerName)
			// Entry 0 is client.id, and entry 2 is linger.ms.
			distinctConfigs[rows[i].ListenerName+" "+entries[0].Value+" "+entries[2].Value]++
		}
		Expect(distinctConfigs).To(HaveLen(count), "distinct stored configurations")
	}, SpecTimeout(3*time.Minute))
})

// fewestRequests returns the number of requests of the client that has completed the fewest, or 0 without clients.
func fewestRequests(clients []fleet.Record) int64 {
	if len(clients) == 0 {
		return 0
	}
	return slices.MinFunc(clients, func(a, b fleet.Record) int { return cmp.Compare(a.Requests, b.Requests) }).Requests
}

// pushRequests builds the push request of each connected client, keyed by its ID in the fleet.
func pushRequests(clients *fleet.Fleet) map[int]*protocol.PushConfigRequest {
	requests := map[int]*protocol.PushConfigRequest{}
	configs, records := applicationConfigs(), clients.Up()
	for i := range records {
		requests[records[i].ID] = fleet.PushRequest(configs, records[i].Index)
	}
	return requests
}

// pushConcurrently sends all requests at the same time. It returns the number of responses per error code, and their
// latencies in microseconds.
func pushConcurrently(
	ctx context.Context, clients *fleet.Fleet, requests map[int]*protocol.PushConfigRequest,
) (codes map[int16]int, latency *hdrhistogram.Histogram) {
	GinkgoHelper()
	type result struct {
		code int16
		took time.Duration
		err  error
	}
	results := make(chan result, len(requests))
	for id, req := range requests {
		go func() {
			begin := time.Now()
			resp, err := clients.Call(ctx, id, req)
			r := result{took: time.Since(begin), err: err}
			if err == nil {
				r.code = resp.(*protocol.PushConfigResponse).ErrorCode
			}
			results <- r
		}()
	}
	codes, latency = map[int16]int{}, fleet.NewHistogram()
	for range requests {
		r := <-results
		Expect(r.err).NotTo(HaveOccurred())
		codes[r.code]++
		Expect(latency.RecordValue(r.took.Microseconds())).To(Succeed())
	}
	return codes, latency
}
