package limits

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/groupnames"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// The names of the broker's standard listeners. The stage's admin client uses INTERNAL, the inter-broker listener, so
// that it still gets responses when clients have reached a limit.
const (
	internal  = "INTERNAL"
	plain     = "PLAINTEXT"
	ssl       = "SSL"
	saslPlain = "SASL_PLAINTEXT"
	saslSSL   = "SASL_SSL"
)

const (
	clientNet = suitekit.ClientNet
	otherNet  = suitekit.OtherNet
	timeout   = suitekit.Timeout
	// slotTimeout is the default timeout of clients that connect in the background. It is long because they may have to
	// wait for a free connection slot.
	slotTimeout = time.Minute
)

// fixture is a stage with helpers for testing its broker's connection limits.
type fixture struct {
	*suitekit.Fixture
	baseDescriptors int // the broker's open file descriptors before any test client connected
}

// standardListeners returns an inter-broker listener and one listener for each security protocol.
func standardListeners() []string {
	return []string{
		internal + "://:9091", plain + "://:9092", ssl + "://:9093", saslPlain + "://:9094", saslSSL + "://:9095",
	}
}

// newFixture starts a broker with the standard listeners and the given properties.
func newFixture(ctx SpecContext, properties ...string) *fixture {
	GinkgoHelper()
	return newFixtureWithListeners(ctx, standardListeners(), properties...)
}

// newFixtureWithListeners starts a broker with the given listeners. Each listener's name must be its security protocol,
// except for INTERNAL, which uses PLAINTEXT. The first listener is the inter-broker listener, unless one of the
// properties names another.
func newFixtureWithListeners(ctx SpecContext, listeners []string, properties ...string) *fixture {
	GinkgoHelper()
	protocols := make([]string, len(listeners))
	for i, l := range listeners {
		name, _, _ := strings.Cut(l, "://")
		protocols[i] = name + ":" + name
		if name == internal {
			protocols[i] = internal + ":" + plain
		}
	}
	interBroker, _, _ := strings.Cut(listeners[0], "://")
	properties = append([]string{
		"listener.security.protocol.map=" + strings.Join(protocols, ","), "inter.broker.listener.name=" + interBroker,
	}, properties...)
	f := &fixture{
		Fixture: suitekit.NewFixture(ctx, stage.Listeners(listeners...), stage.Subnet(clientNet, otherNet),
			stage.Broker(properties...)),
	}
	f.baseDescriptors = f.BrokerFiles(ctx)
	return f
}

// connectInBackground starts connecting the plan's clients and returns their fleet without waiting. Unless the plan
// limits it, all clients connect in parallel. Clients that are waiting for a slot already appear in the fleet's
// records. Each client gives up after the plan's timeout, or after [slotTimeout] if the plan has none.
func (f *fixture) connectInBackground(ctx context.Context, plan fleet.Plan) *fleet.Fleet {
	GinkgoHelper()
	var connecting sync.WaitGroup
	DeferCleanup(connecting.Wait)
	clients := f.NewFleetOf(cmp.Or(plan.Timeout, slotTimeout))
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	// Cleanups run in reverse order, so stop makes waiting clients give up before the cleanups above wait for those
	// clients.
	DeferCleanup(stop)
	if plan.Parallel == 0 {
		plan.Parallel = max(1, plan.Connections())
	}
	connecting.Go(func() {
		defer GinkgoRecover()
		if err := clients.Add(ctx, plan); err != nil && ctx.Err() == nil {
			Fail(fmt.Sprintf("open clients: %v", err))
		}
	})
	return clients
}

// connectOneInBackground is like connectInBackground for a single client.
func (f *fixture) connectOneInBackground(ctx context.Context, prefix, listener, user string) *fleet.Fleet {
	GinkgoHelper()
	return f.connectInBackground(ctx, fleet.Plan{Groups: []fleet.Group{f.Group(prefix, listener, user, 1)}})
}

// disconnect closes n of the connected clients with the given kind of close, such as FIN or RST. It fails the spec if
// fewer than n are connected.
func disconnect(clients *fleet.Fleet, n int, how fleet.How) {
	GinkgoHelper()
	remaining := n
	closed, err := clients.CloseWhere(func(fleet.Record) bool {
		remaining--
		return remaining >= 0
	}, how)
	Expect(err).NotTo(HaveOccurred())
	Expect(closed).To(Equal(n), func() string {
		return "clients of " + groupnames.Of(clients) + " that were still connected for the spec to disconnect"
	})
}

// disconnectAll closes every connected client of the fleets.
func disconnectAll(how fleet.How, fleets ...*fleet.Fleet) {
	GinkgoHelper()
	for _, clients := range fleets {
		_, err := clients.CloseWhere(nil, how)
		Expect(err).NotTo(HaveOccurred())
	}
}

// expectAcceptorBlocked waits until the listener's acceptor holds an accepted connection that has no slot yet.
func (f *fixture) expectAcceptorBlocked(ctx context.Context, listener string) {
	GinkgoHelper()
	Eventually(func() int64 { return f.Port(ctx, listener).Broker.Held }).WithContext(ctx).WithTimeout(timeout).
		Should(BeNumerically("==", 1),
			"clients that the acceptor of listener %s keeps waiting for a connection slot", listener)
}

// expectWaiting waits until all n clients have a TCP connection. It then fails the spec unless all of them are still
// waiting for the broker, without a finished TLS handshake or a completed request.
func expectWaiting(ctx context.Context, clients *fleet.Fleet, n int) {
	GinkgoHelper()
	var records []fleet.Record
	Eventually(func(eventually Gomega) {
		records = clients.Records()
		eventually.Expect(records).To(HaveLen(n), "clients that have started to connect")
		stats := fleet.Count(records)
		eventually.Expect(stats.Connected).To(Equal(n), func() string {
			return fmt.Sprintf("clients of %s that have a TCP connection (outcomes: %v)",
				groupnames.Of(clients), stats.Outcomes)
		})
	}).WithContext(ctx).WithTimeout(timeout).Should(Succeed())
	for i := range records {
		r := &records[i]
		Expect(admissionState(r)).To(Equal(waitingForSlot),
			"state of %s, which is over the limit", suitekit.DescribeClient(r))
	}
}

// waitingForSlot is the [admissionState] of a client that the broker has neither served nor closed.
const waitingForSlot = "waiting for a connection slot"

// admissionState says what the broker has done with a client that has a TCP connection.
func admissionState(r *fleet.Record) string {
	switch {
	case r.Outcome == fleet.Up:
		return "served by the broker"
	case r.Outcome != fleet.Opening:
		return string(r.Outcome)
	case r.Requests != 0:
		return "served by the broker (it has a response)"
	case r.TLS != 0: // the time until the handshake finished
		return "served by the broker (its TLS handshake is done)"
	default:
		return waitingForSlot
	}
}

// expectConnected waits until exactly n of the clients are up.
func expectConnected(ctx context.Context, clients *fleet.Fleet, n int) {
	GinkgoHelper()
	Eventually(clients.UpCount).WithContext(ctx).WithTimeout(timeout).Should(Equal(n), describeConnected(clients))
}

// describeConnected returns the description of an assertion on how many of the clients are up.
func describeConnected(clients *fleet.Fleet) func() string {
	return func() string {
		return fmt.Sprintf("clients of %s that are connected (%d in all)",
			groupnames.Of(clients), clients.Stats().Begun)
	}
}

// connectionCounts holds the broker's number of connections, and how many of them use TLS.
type connectionCounts struct{ total, ssl int }

// Names of the broker's metrics.
const (
	totalSeries   = "kafka_network_connectionquotas_connectionscount_value"
	sslSeries     = "kafka_network_connectionquotas_sslconnectionscount_value"
	blockedSeries = "kafka_network_acceptor_acceptorblockedpercent_count"
)

// readCounts returns the ConnectionsCount and SslConnectionsCount metrics, without the stage's admin connections. For a
// target without metrics, it counts the listed connections instead.
func (f *fixture) readCounts(ctx context.Context) connectionCounts {
	GinkgoHelper()
	if !stage.Has(stage.Metrics) {
		var listed connectionCounts
		rows := f.Connections(ctx)
		for i := range rows {
			listed.total++
			if strings.HasSuffix(rows[i].ListenerName, ssl) {
				listed.ssl++
			}
		}
		return listed
	}
	return connectionCounts{
		total: int(f.metric(ctx, totalSeries)) - int(f.adminConnections(ctx)),
		ssl:   int(f.metric(ctx, sslSeries)),
	}
}

// describeCounts names the values that [fixture.readCounts] returns.
func describeCounts() string {
	if !stage.Has(stage.Metrics) {
		return "client connections that the broker lists (in total, and on TLS listeners)"
	}
	return "client connections in the broker's metrics ConnectionsCount (total) and SslConnectionsCount (ssl)"
}

// adminConnections returns how many connections the stage itself has to the broker.
func (f *fixture) adminConnections(ctx context.Context) int64 {
	GinkgoHelper()
	n := int64(0)
	for _, l := range f.Node().Listeners {
		n += f.Own(ctx, l.Name)
	}
	return n
}

// expectCounts waits until [fixture.readCounts] returns the wanted counts.
func (f *fixture) expectCounts(ctx context.Context, want connectionCounts) {
	GinkgoHelper()
	Eventually(f.readCounts).WithArguments(ctx).WithContext(ctx).WithTimeout(timeout).Should(Equal(want), describeCounts)
}

// expectCountsMatch waits until the broker's counts match the clients that are up in these fleets. Use it after
// evictions, which a client notices later than the broker counts them.
func (f *fixture) expectCountsMatch(ctx context.Context, fleets ...*fleet.Fleet) {
	GinkgoHelper()
	Eventually(func(eventually Gomega) {
		var clientCounts connectionCounts
		for _, clients := range fleets {
			records := clients.Up()
			clientCounts.total += len(records)
			clientCounts.ssl += countTLS(records)
		}
		eventually.Expect(f.readCounts(ctx)).To(Equal(clientCounts),
			"%s, compared with the connected clients", describeCounts())
	}).WithContext(ctx).WithTimeout(timeout).Should(Succeed())
}

// blockedNanos returns the total time for which the listener's acceptor has been blocked, in nanoseconds.
func (f *fixture) blockedNanos(ctx context.Context, listener string) float64 {
	GinkgoHelper()
	return f.metric(ctx, fmt.Sprintf("%s{listener=%q}", blockedSeries, listener))
}

// canCheckMetrics reports whether the target has metrics. If it has none, the report lists the named part of the spec
// as not checked.
func canCheckMetrics(part string) bool {
	hasMetrics := stage.Has(stage.Metrics)
	if !hasMetrics {
		report.Attach(report.Unchecked(part + ": the target has no HTTP metrics"))
	}
	return hasMetrics
}

// expectBlockedTime fails the spec unless the matcher accepts the time for which the listener's acceptor has been
// blocked, in nanoseconds. It skips the check if the target has no metrics. The circumstances end the description of a
// failure, as in "with max.connections=1".
func (f *fixture) expectBlockedTime(
	ctx context.Context, listener string, want types.GomegaMatcher, circumstances string,
) {
	GinkgoHelper()
	if canCheckMetrics("AcceptorBlockedPercent") {
		Expect(f.blockedNanos(ctx, listener)).To(want,
			"nanoseconds for which the acceptor of listener %s was blocked (AcceptorBlockedPercent) %s",
			listener, circumstances)
	}
}

// expectClosed waits until the broker's count of connections closed for this reason matches the want parameter, which
// is a number or a Gomega matcher. It skips the check if the target has no metrics.
func (f *fixture) expectClosed(ctx context.Context, reason string, want any) {
	GinkgoHelper()
	if canCheckMetrics("close reasons") {
		suitekit.AwaitClosed(ctx, f.Stage, reason, want, timeout)
	}
}

// tlsLimitKey returns the config key of a limit that all TLS clients of a spec share, which is normally
// max.ssl.connections. On a target without that config, it returns the key of the SSL listener's own limit, and notes
// in the report that max.ssl.connections was not checked.
func tlsLimitKey() string {
	if stage.Checks("max.ssl.connections", stage.MaxSSL) {
		return "max.ssl.connections"
	}
	return "listener.name.ssl.max.connections"
}

// secondTLSListener returns a second listener that the limit of [tlsLimitKey] covers. On a target without
// max.ssl.connections there is none, so it returns the SSL listener.
func secondTLSListener() string {
	if stage.Has(stage.MaxSSL) {
		return saslSSL
	}
	return ssl
}

// tlsListeners returns the listeners that the limit of [tlsLimitKey] covers.
func tlsListeners() []string {
	if stage.Has(stage.MaxSSL) {
		return []string{ssl, saslSSL}
	}
	return []string{ssl}
}

// metric returns the value of one series, and fails the spec if the broker does not have it.
func (f *fixture) metric(ctx context.Context, series string) float64 {
	GinkgoHelper()
	v, ok := f.Metrics(ctx)[series]
	Expect(ok).To(BeTrue(), "whether the broker has the metric %s", series)
	return v
}

// expectNoClientsLeft waits until the broker neither lists nor counts a test client, and has at most two more file
// descriptors than at its start. If the kernel's counts are exact, they must show only the stage's admin connections.
// Finally it reconciles the broker's list with the kernel's count.
func (f *fixture) expectNoClientsLeft(ctx context.Context) {
	GinkgoHelper()
	Eventually(func() int { return len(f.Connections(ctx)) }).WithContext(ctx).WithTimeout(timeout).
		Should(BeZero(), "connections that the broker still lists after all clients have left")
	f.expectCounts(ctx, connectionCounts{})
	Eventually(func() int { return f.BrokerFiles(ctx) }).WithContext(ctx).WithTimeout(timeout).
		Should(BeNumerically("<=", f.baseDescriptors+2),
			"the broker's open file descriptors after all clients have left (%d at its start)", f.baseDescriptors)
	if f.KernelExact(ctx) {
		// Ignore sockets that the broker has closed but TCP has not yet torn down.
		Eventually(func() int64 {
			n := int64(0)
			ports := f.Kernel(ctx).Ports
			for i := range ports {
				n += ports[i].Gauge.Established - ports[i].Closing
			}
			return n - f.adminConnections(ctx)
		}).WithContext(ctx).WithTimeout(timeout).Should(BeZero(),
			"established client connections that the kernel still counts after all clients have left")
		Eventually(func() int64 {
			return f.Kernel(ctx).Group.Served - f.adminConnections(ctx)
		}).WithContext(ctx).WithTimeout(timeout).Should(BeZero(),
			"served client connections that the kernel still counts after all clients have left")
	}
	Expect(f.Reconcile(ctx)).To(stage.BeExplained())
}

// errorText returns a response's error message, or "" if it has none.
func errorText(message *string) string {
	if message == nil {
		return ""
	}
	return *message
}

// expectAllSlotsFree checks that no connection slot has leaked. It connects all clients of the group, disconnects them,
// and waits until the broker has none left. The caller makes the group exactly as large as the limit.
func (f *fixture) expectAllSlotsFree(ctx context.Context, group fleet.Group) {
	GinkgoHelper()
	clients := f.Connect(ctx, group)
	disconnectAll(fleet.FIN, clients)
	f.expectNoClientsLeft(ctx)
}
