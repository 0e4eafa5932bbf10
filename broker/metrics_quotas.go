package broker

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/brokerlab/brokerlab/broker/internal/api"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/broker/quota"
)

// maxQuotaGroupSeries limits the number of quota groups (a user and client ID) that are exported, separately for
// produce and fetch. The groups with the highest byte rates are exported.
const maxQuotaGroupSeries = 100

// collectClientQuotaMetrics sends Kafka's metrics of client quotas (KIP-13).
func (b *Broker) collectClientQuotaMetrics(out chan<- prometheus.Metric) {
	muted := map[string]int{}
	for c := range b.network.Connections() {
		if mute, ok := c.Muted(); ok {
			muted[mute.Cause]++
		}
	}
	gauge(out, "kafka_server_produce_queue_size",
		"Connections muted by producer_byte_rate.", float64(muted[protocol.ProducerByteRate]))
	gauge(out, "kafka_server_fetch_queue_size",
		"Connections muted by consumer_byte_rate.", float64(muted[protocol.ConsumerByteRate]))
	collectQuotaGroupMetrics(out, "produce", b.clientQuotas.Produce.Usage())
	collectQuotaGroupMetrics(out, "fetch", b.clientQuotas.Fetch.Usage())
}

// collectQuotaGroupMetrics sends the byte rate and throttle time of the busiest quota groups. kind is "produce" or
// "fetch".
func collectQuotaGroupMetrics(out chan<- prometheus.Metric, kind string, usage []quota.Usage) {
	slices.SortFunc(usage, func(a, b quota.Usage) int {
		return cmp.Or(cmp.Compare(b.PerSecond, a.PerSecond), cmp.Compare(a.Group.User, b.Group.User),
			cmp.Compare(a.Group.ClientID, b.Group.ClientID))
	})
	shown := map[quota.Group]bool{} // shortened names can be equal, and a duplicate series would fail the scrape
	overflow := 0.0
	for _, u := range usage {
		if u.Overflow {
			overflow += u.PerSecond
		}
		if u.Overflow || len(shown) == maxQuotaGroupSeries {
			continue
		}
		g := quota.Group{User: api.ShortName(sanitizeUser(u.Group.User)), ClientID: api.ShortName(u.Group.ClientID)}
		if shown[g] {
			continue
		}
		shown[g] = true
		labels := []string{"user", g.User, "client_id", g.ClientID}
		const rate, throttle = "Bytes per second over the quota window.", "Average throttle time in milliseconds; NaN if there was none."
		if kind == "produce" {
			gauge(out, "kafka_server_produce_byte_rate", rate, u.PerSecond, labels...)
			gauge(out, "kafka_server_produce_throttle_time", throttle, u.ThrottleTime, labels...)
		} else {
			gauge(out, "kafka_server_fetch_byte_rate", rate, u.PerSecond, labels...)
			gauge(out, "kafka_server_fetch_throttle_time", throttle, u.ThrottleTime, labels...)
		}
	}
	gauge(out, "brokerlab_quota_overflow_byte_rate",
		"Bytes per second of clients that share a quota because too many are tracked.", overflow, "type", kind)
}

// sanitizeUser encodes a user name as Kafka does in metric tags.
func sanitizeUser(user string) string {
	return strings.ReplaceAll(strings.ReplaceAll(url.QueryEscape(user), "+", "%20"), "~", "%7E")
}
