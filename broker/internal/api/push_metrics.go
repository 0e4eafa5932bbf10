package api

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// pushResult is the outcome of a push, as used in the metric label.
type pushResult string

const (
	pushAccepted pushResult = "accepted"
	pushTooLarge pushResult = "too_large"
	pushInvalid  pushResult = "invalid"
	pushTooOften pushResult = "too_often"
	pushOverload pushResult = "overload"
	pushTimeout  pushResult = "timeout"
	pushError    pushResult = "policy_error"
	pushPanic    pushResult = "policy_panic"
)

// pushMetrics counts pushed configurations. No label value comes from a client. It is safe for concurrent use.
type pushMetrics struct {
	results     *prometheus.CounterVec
	bytes       prometheus.Counter
	calls       prometheus.Counter
	totalMillis prometheus.Counter
	queue       prometheus.GaugeFunc
	averageTime prometheus.GaugeFunc
	maxTime     prometheus.GaugeFunc
	recent      recentTimes
}

// newPushMetrics creates the metrics of config pushes. queueLength returns the number of pushes that wait for the
// policy.
func newPushMetrics(queueLength func() float64) *pushMetrics {
	m := &pushMetrics{}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string, value func() float64) prometheus.GaugeFunc {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	m.results = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "brokerlab_config_pushes_total", Help: "Configuration pushes, by result.",
	}, []string{"result"})
	// Create the series of every result, so that each is exported as 0 before its first push.
	for _, r := range []pushResult{
		pushAccepted, pushTooLarge, pushInvalid, pushTooOften, pushOverload, pushTimeout, pushError, pushPanic,
	} {
		m.results.WithLabelValues(string(r))
	}
	m.bytes = counter("brokerlab_config_push_bytes_total", "Bytes of pushed keys and values, including refused pushes.")
	m.calls = counter("brokerlab_config_push_policy_calls_total", "Pushes processed by the policy.")
	m.totalMillis = counter("brokerlab_config_push_policy_time_ms_sum",
		"Total milliseconds spent in the policy; a batch of pushes counts once.")
	m.queue = gauge("brokerlab_config_push_queue", "Pushes waiting for the policy.", queueLength)
	averageMillis := func() float64 {
		average, _ := m.recent.averageAndMax(time.Now())
		return average
	}
	longestMillis := func() float64 {
		_, longest := m.recent.averageAndMax(time.Now())
		return longest
	}
	m.averageTime = gauge("brokerlab_config_push_policy_time_ms_avg",
		"Average milliseconds in the policy per push, over the last minute.", averageMillis)
	m.maxTime = gauge("brokerlab_config_push_policy_time_ms_max",
		"Longest policy call in the last minute, in milliseconds.", longestMillis)
	return m
}

func (m *pushMetrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.results, m.bytes, m.calls, m.totalMillis, m.queue, m.averageTime, m.maxTime}
}

func (m *pushMetrics) countResult(r pushResult) { m.results.WithLabelValues(string(r)).Inc() }

// recordPolicyTime records the duration of one policy call, which has processed the given number of pushes.
func (m *pushMetrics) recordPolicyTime(elapsed time.Duration, pushes int) {
	ms := float64(elapsed) / float64(time.Millisecond)
	m.calls.Add(float64(pushes))
	m.totalMillis.Add(ms)
	m.recent.add(time.Now(), ms, pushes)
}

// recentTimes holds the policy durations of the last minute in one-second buckets. It is safe for concurrent use.
type recentTimes struct {
	mu      sync.Mutex
	buckets [60]struct {
		second, count int64
		sum, longest  float64
	}
}

// add records a policy call that took ms milliseconds for the given number of pushes. A bucket from an earlier minute
// is reset first.
func (r *recentTimes) add(now time.Time, ms float64, pushes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	bucket := &r.buckets[now.Unix()%int64(len(r.buckets))]
	if bucket.second != now.Unix() {
		bucket.second = now.Unix()
		bucket.count, bucket.sum, bucket.longest = 0, 0, 0
	}
	bucket.count += int64(pushes)
	bucket.sum += ms
	bucket.longest = max(bucket.longest, ms)
}

// averageAndMax returns the average time per push and the longest call of the last minute, in milliseconds. Both are 0
// if there were no pushes.
func (r *recentTimes) averageAndMax(now time.Time) (average, longest float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var count int64
	var sum float64
	for i := range r.buckets {
		if bucket := &r.buckets[i]; now.Unix()-bucket.second < int64(len(r.buckets)) {
			count += bucket.count
			sum += bucket.sum
			longest = max(longest, bucket.longest)
		}
	}
	if count == 0 {
		return 0, 0
	}
	return sum / float64(count), longest
}
