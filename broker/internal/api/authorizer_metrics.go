package api

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// authorizerMetrics counts authorization decisions, both as totals and under Kafka's metric names (group "plugins").
type authorizerMetrics struct {
	total                                    *prometheus.CounterVec
	allowed, denied                          prometheus.Counter
	allowedRate                              minuteCounter
	deniedRate                               minuteCounter
	aclsGauge                                prometheus.GaugeFunc
	requestsGauge, allowedGauge, deniedGauge prometheus.GaugeFunc
}

// newAuthorizerMetrics creates the metrics of an authorizer. The caller registers them.
func newAuthorizerMetrics(authorizer *acl.Authorizer) *authorizerMetrics {
	m := &authorizerMetrics{total: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "brokerlab_authorizations_total", Help: "Authorization decisions, by result: allowed or denied.",
	}, []string{"result"})}
	m.allowed, m.denied = m.total.WithLabelValues("allowed"), m.total.WithLabelValues("denied")
	gauge := func(name, help string, value func() float64) prometheus.GaugeFunc {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "kafka_server_plugins_" + name, Help: help,
			ConstLabels: prometheus.Labels{
				"config": "authorizer.class.name", "class": "StandardAuthorizer", "role": "broker",
			},
		}, value)
	}
	m.aclsGauge = gauge("acls_total_count", "Number of ACLs.", func() float64 {
		return float64(authorizer.Index.Len())
	})
	m.allowedGauge = gauge("authorization_allowed_rate_per_minute", "Authorizations allowed in the last minute.",
		m.allowedRate.value)
	m.deniedGauge = gauge("authorization_denied_rate_per_minute", "Authorizations denied in the last minute.",
		m.deniedRate.value)
	m.requestsGauge = gauge("authorization_request_rate_per_minute", "Authorization requests in the last minute.",
		func() float64 { return m.allowedRate.value() + m.deniedRate.value() })
	return m
}

func (m *authorizerMetrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.total, m.aclsGauge, m.requestsGauge, m.allowedGauge, m.deniedGauge}
}

// record counts one authorization decision.
func (m *authorizerMetrics) record(allowed bool) {
	if allowed {
		m.allowed.Inc()
		m.allowedRate.add()
		return
	}
	m.denied.Inc()
	m.deniedRate.add()
}

// minuteCounter counts the events of the last minute in one-second buckets. It is safe for concurrent use.
type minuteCounter struct {
	mu      sync.Mutex
	buckets [60]struct{ second, count int64 }
}

// add counts one event in the bucket of the current second. A bucket from an earlier minute is reset first.
func (m *minuteCounter) add() {
	now := time.Now().Unix()
	m.mu.Lock()
	defer m.mu.Unlock()
	bucket := &m.buckets[now%int64(len(m.buckets))]
	if bucket.second != now {
		bucket.second, bucket.count = now, 0
	}
	bucket.count++
}

// value returns the number of events in the last minute.
func (m *minuteCounter) value() float64 {
	now := time.Now().Unix()
	m.mu.Lock()
	defer m.mu.Unlock()
	var sum int64
	for i := range m.buckets {
		bucket := &m.buckets[i]
		if now-bucket.second < int64(len(m.buckets)) {
			sum += bucket.count
		}
	}
	return float64(sum)
}
