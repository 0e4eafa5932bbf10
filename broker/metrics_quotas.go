package broker

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/brokerlab/brokerlab/broker/internal/api"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// maxQuotaGroupSeries limits the number of quota groups (a user and client ID) that are exported, separately for
// produce and fetch. The groups with the highest byte rates are exported.
const maxQuotaGroupSeries = 100

// collectClientQuotaMetrics sends Kafka's metrics of client quotas (KIP-13).
func (b *Broker) collectClientQuotaMetrics(out chan<- prometheus.Metric) {
	mutedByCause := map[string]int{}
	for c := range b.network.Connections() {
		if mute, ok := c.Muted(); ok {
			mutedByCause[mute.Cause]++
		}
	}
	gauge(out, "kafka_server_produce_queue_size",
		"Connections muted by producer_byte_rate.", float64(mutedByCause[protocol.ProducerByteRate]))
	gauge(out, "kafka_server_fetch_queue_size",
		"Connections muted by consumer_byte_rate.", float64(mutedByCause[protocol.ConsumerByteRate]))
	collectQuotaGroupMetrics(out, "produce", b.clientQuotas.Produce.Usage())
	collectQuotaGroupMetrics(out, "fetch", b.clientQuotas.Fetch.Usage())
}

// collectQuotaGroupMetrics sorts usage in place by byte rate, and sends the byte rate and throttle time of the busiest
// quota groups. It also sends the total byte rate of the clients that share a quota because too many groups are
// tracked. The kind parameter is "produce" or "fetch".
func collectQuotaGroupMetrics(out chan<- prometheus.Metric, kind string, usage []quota.Usage) {
	slices.SortFunc(usage, func(a, b quota.Usage) int {
		return cmp.Or(cmp.Compare(b.PerSecond, a.PerSecond), cmp.Compare(a.Group.User, b.Group.User),
			cmp.Compare(a.Group.ClientID, b.Group.ClientID))
	})
	// two groups can have the same shortened names, and a duplicate series would fail the scrape
	exported := map[quota.Group]bool{}
	overflowRate := 0.0
	for _, u := range usage {
		if u.Overflow {
			overflowRate += u.PerSecond
		}
		if u.Overflow || len(exported) == maxQuotaGroupSeries {
			continue
		}
		shortGroup := quota.Group{
			User: api.ShortName(sanitizeUser(u.Group.User)), ClientID: api.ShortName(u.Group.ClientID),
		}
		if exported[shortGroup] {
			continue
		}
		exported[shortGroup] = true
		labels := []string{"user", shortGroup.User, "client_id", shortGroup.ClientID}
		const rateHelp = "Bytes per second over the quota window."
		const throttleHelp = "Average throttle time in milliseconds; NaN if there was none."
		if kind == "produce" {
			gauge(out, "kafka_server_produce_byte_rate", rateHelp, u.PerSecond, labels...)
			gauge(out, "kafka_server_produce_throttle_time", throttleHelp, u.ThrottleTime, labels...)
		} else {
			gauge(out, "kafka_server_fetch_byte_rate", rateHelp, u.PerSecond, labels...)
			gauge(out, "kafka_server_fetch_throttle_time", throttleHelp, u.ThrottleTime, labels...)
		}
	}
	gauge(out, "brokerlab_quota_overflow_byte_rate",
		"Bytes per second of clients that share a quota because too many are tracked.", overflowRate, "type", kind)
}

// sanitizeUser encodes a user name as Kafka does in metric tags.
func sanitizeUser(user string) string {
	escaped := url.QueryEscape(user)
	escaped = strings.ReplaceAll(escaped, "+", "%20")
	return strings.ReplaceAll(escaped, "~", "%7E")
}
