package broker

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
)

const (
	// maxAddressSeries limits the number of series with an IP address label, so that clients cannot create unlimited
	// series. The addresses with the highest connection rates are exported.
	maxAddressSeries = 100
	// maxSoftwareSeries limits the number of series with a client software label. The series with the most connections
	// are exported, and the remaining connections are summed per listener under the software name "other".
	maxSoftwareSeries = 100
)

// collectLimitMetrics sends the counts and rates that are used to enforce connection limits (KIP-402, KIP-612,
// KIP-1015).
func collectLimitMetrics(out chan<- prometheus.Metric, limits *quota.Connections) {
	state := limits.State()
	gauge(out, "kafka_network_connectionquotas_connectionscount_value",
		"Connections that hold a slot, on all listeners.", float64(state.Connections))
	gauge(out, "kafka_network_connectionquotas_sslconnectionscount_value",
		"Connections that hold a slot, on SSL and SASL_SSL listeners.", float64(state.SSL))
	gauge(out, "kafka_server_socket_server_metrics_broker_connection_accept_rate",
		"Connections accepted per second, excluding the protected inter-broker listener.", state.CreationRate)
	for i := range state.Listeners {
		l := &state.Listeners[i]
		collectBlockedMetrics(out, l.Name, &l.Blocked)
		collectAcceptRate(out, l.CreationRate, "listener", l.Name)
		gauge(out, "kafka_server_socket_server_metrics_connection_accept_throttle_time",
			"Average delay from broker and listener connection rate limits, in milliseconds; NaN if there was none.",
			l.ThrottleTime, "listener", l.Name)
		gauge(out, "kafka_server_socket_server_metrics_ip_connection_accept_throttle_time",
			"Average delay from per-IP connection rate limits, in milliseconds; NaN if there was none.",
			l.IPThrottleTime, "listener", l.Name)
	}
	type addressRate struct {
		addr      netip.Addr
		perSecond float64
	}
	var addresses []addressRate
	limits.EachIPRate(func(addr netip.Addr, perSecond float64) bool {
		addresses = append(addresses, addressRate{addr, perSecond})
		return true
	})
	slices.SortFunc(addresses, func(a, b addressRate) int {
		return cmp.Or(cmp.Compare(b.perSecond, a.perSecond), a.addr.Compare(b.addr))
	})
	for _, a := range addresses[:min(len(addresses), maxAddressSeries)] {
		collectAcceptRate(out, a.perSecond, "ip", network.JavaAddr(a.addr))
	}
}

// collectAcceptRate sends the connection accept rate of the listener or IP address that the labels name.
func collectAcceptRate(out chan<- prometheus.Metric, perSecond float64, labels ...string) {
	gauge(out, "kafka_server_socket_server_metrics_connection_accept_rate",
		"Connections accepted per second, by listener, and by IP address where it has a quota.", perSecond, labels...)
}

// collectBlockedMetrics sends Kafka's AcceptorBlockedPercent meter for a listener. Its rates are blocked nanoseconds
// per nanosecond, so they range from 0 to 1.
func collectBlockedMetrics(out chan<- prometheus.Metric, listener string, m *quota.Meter) {
	const help = "Time that the acceptor was blocked: "
	counter(out, "kafka_network_acceptor_acceptorblockedpercent_count",
		help+"total nanoseconds.", float64(m.Count), "listener", listener)
	gauge(out, "kafka_network_acceptor_acceptorblockedpercent_meanrate",
		help+"fraction since the start, 0 to 1.", m.Mean, "listener", listener)
	gauge(out, "kafka_network_acceptor_acceptorblockedpercent_oneminuterate",
		help+"one-minute moving average, 0 to 1.", m.OneMinute, "listener", listener)
	gauge(out, "kafka_network_acceptor_acceptorblockedpercent_fiveminuterate",
		help+"five-minute moving average, 0 to 1.", m.FiveMinute, "listener", listener)
	gauge(out, "kafka_network_acceptor_acceptorblockedpercent_fifteenminuterate",
		help+"fifteen-minute moving average, 0 to 1.", m.FifteenMinute, "listener", listener)
}

// collectAdmissionMetrics sends three metrics of a listener: its accepted sockets by outcome (admitted, or the reason
// for refusal), the sockets that are throttled by a per-IP rate, and the connections of each network thread.
func collectAdmissionMetrics(out chan<- prometheus.Metric, counts *network.ListenerCounts) {
	sendOutcome := func(reason string, sockets uint64) {
		counter(out, "brokerlab_connections_outcome_total",
			"Accepted sockets, by outcome.", float64(sockets), "listener", counts.Listener.Name, "reason", reason)
	}
	sendOutcome("admitted", counts.Admitted)
	refusalReasons := []network.Reason{
		network.ReasonPerIPLimit, network.ReasonPerIPRate, network.ReasonFenced, network.ReasonListenerChanged,
		network.ReasonShutdown,
	}
	for _, reason := range refusalReasons {
		sendOutcome(reason.String(), counts.RefusedFor[reason])
	}
	gauge(out, "brokerlab_connections_throttled",
		"Sockets held open because their IP address exceeds its connection rate.", float64(counts.Throttled),
		"listener", counts.Listener.Name)
	for _, loop := range counts.Loops {
		gauge(out, "brokerlab_network_thread_connections", "Connections per network thread.", float64(loop.Connections),
			"listener", counts.Listener.Name, "networkprocessor", strconv.Itoa(int(loop.Processor)))
	}
}

// softwareKey holds the labels by which KIP-511 counts connections.
type softwareKey struct{ listener, name, version string }

// collectSoftwareMetrics sends the number of open connections per listener, client software name and version. Beyond
// the maxSoftwareSeries largest counts, connections are summed per listener under the name and version "other".
func collectSoftwareMetrics(out chan<- prometheus.Metric, s *network.Server) {
	counts := map[softwareKey]int{}
	for c := range s.Connections() {
		identity := c.Identity()
		key := softwareKey{
			listener: c.Listener().Name,
			name:     cmp.Or(identity.Software, "unknown"),
			version:  cmp.Or(identity.SoftwareVersion, "unknown"),
		}
		counts[key]++
	}
	keys := make([]softwareKey, 0, len(counts))
	for key := range counts {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b softwareKey) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a.listener, b.listener),
			cmp.Compare(a.name, b.name), cmp.Compare(a.version, b.version))
	})
	send := func(key softwareKey, n int) {
		gauge(out, "kafka_server_socket_server_metrics_connections",
			"Open connections, by client software.", float64(n),
			"listener", key.listener, "clientsoftwarename", key.name, "clientsoftwareversion", key.version)
	}
	otherCounts := map[softwareKey]int{}
	for i, key := range keys {
		if i < maxSoftwareSeries {
			send(key, counts[key])
		} else {
			otherCounts[softwareKey{key.listener, "other", "other"}] += counts[key]
		}
	}
	for key, n := range otherCounts {
		send(key, n)
	}
}
