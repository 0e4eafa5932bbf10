package api

import (
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// metrics counts requests, the error codes of their responses, and SASL authentications. It is safe for concurrent use.
type metrics struct {
	requests         *prometheus.CounterVec
	errors           *prometheus.CounterVec
	totalMillis      *prometheus.CounterVec
	totalTimeCount   *prometheus.CounterVec
	codeFieldsByType sync.Map // caches [findCodeFields]: maps a reflect.Type to its *codeFields
	sasl             sync.Map // listener name → *authCounters
}

// authCounters counts the SASL authentications of one listener.
type authCounters struct{ succeeded, reauthSucceeded, failed, reauthFailed atomic.Uint64 }

// Authentications holds the SASL authentication counts of a listener since the broker was created. Succeeded and Failed
// count the first authentication of a connection. The other two fields count re-authentications.
type Authentications struct{ Succeeded, Failed, ReauthSucceeded, ReauthFailed uint64 }

// Authentications returns the counts for the named listener. They are all 0 if no client has tried to authenticate.
func (s *Server) Authentications(listener string) Authentications {
	if value, ok := s.metrics.sasl.Load(listener); ok {
		a := value.(*authCounters)
		return Authentications{
			Succeeded:       a.succeeded.Load(),
			Failed:          a.failed.Load(),
			ReauthSucceeded: a.reauthSucceeded.Load(),
			ReauthFailed:    a.reauthFailed.Load(),
		}
	}
	return Authentications{}
}

func newMetrics() *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	return &metrics{
		requests: counter("kafka_network_requestmetrics_requestspersec_count",
			"Completed requests, by API and version.", "request", "version"),
		errors: counter("kafka_network_requestmetrics_errorspersec_count",
			"Error codes in responses, by API; NONE counts successes.", "request", "error"),
		totalMillis: counter("kafka_network_requestmetrics_totaltimems_sum",
			"Total milliseconds from request arrival to response.", "request"),
		totalTimeCount: counter("kafka_network_requestmetrics_totaltimems_count",
			"Completed requests, by API.", "request"),
	}
}

// Collectors returns the server's Prometheus collectors, for requests, panics, authorization and config pushes.
func (s *Server) Collectors() []prometheus.Collector {
	m := s.metrics
	panicCounter := prometheus.NewCounterFunc(
		prometheus.CounterOpts{
			Name: "brokerlab_panics_total", Help: "Panics that closed a connection or stopped the broker.",
		},
		func() float64 { return float64(s.opts.Panics.Count()) },
	)
	collectors := []prometheus.Collector{m.requests, m.errors, m.totalMillis, m.totalTimeCount, panicCounter}
	if s.authorizerMetrics != nil {
		collectors = append(collectors, s.authorizerMetrics.collectors()...)
	}
	if s.pushes != nil {
		collectors = append(collectors, s.pushes.metrics.collectors()...)
	}
	return collectors
}

// Load returns the number of queued requests, of busy workers and of configured workers.
func (s *Server) Load() (waiting, busy, workers int) { return s.pool.load() }

// recordAuthSuccess counts a successful SASL authentication. reauthentication is true if the connection had
// authenticated before.
func (m *metrics) recordAuthSuccess(listener string, reauthentication bool) {
	if reauthentication {
		m.listenerCounters(listener).reauthSucceeded.Add(1)
		return
	}
	m.listenerCounters(listener).succeeded.Add(1)
}

// recordAuthFailure counts a failed SASL authentication. reauthentication is true if the connection had authenticated
// before.
func (m *metrics) recordAuthFailure(listener string, reauthentication bool) {
	if reauthentication {
		m.listenerCounters(listener).reauthFailed.Add(1)
		return
	}
	m.listenerCounters(listener).failed.Add(1)
}

// listenerCounters returns the authentication counters of a listener, which are created on first use.
func (m *metrics) listenerCounters(listener string) *authCounters {
	value, _ := m.sasl.LoadOrStore(listener, new(authCounters))
	return value.(*authCounters)
}

// recordResponse counts a completed request, its duration, and every error code in its response. A response type
// without error codes counts as one NONE.
func (m *metrics) recordResponse(entry *apiEntry, version int16, resp kmsg.Response, elapsed time.Duration) {
	m.requests.WithLabelValues(entry.name, strconv.Itoa(int(version))).Inc()
	m.totalMillis.WithLabelValues(entry.name).Add(float64(elapsed) / float64(time.Millisecond))
	m.totalTimeCount.WithLabelValues(entry.name).Inc()
	v := reflect.ValueOf(resp).Elem()
	fields := m.cachedCodeFields(v.Type())
	if fields == nil {
		m.errors.WithLabelValues(entry.name, "NONE").Inc()
		return
	}
	counts := map[int16]int{}
	fields.count(v, counts)
	for code, n := range counts {
		m.errors.WithLabelValues(entry.name, errorName(code)).Add(float64(n))
	}
}

// errorName returns Kafka's name for an error code, or the number if the code is unknown.
func errorName(code int16) string {
	if code == 0 {
		return "NONE"
	}
	if code == protocol.CodeConfigTooLarge {
		return "CONFIG_TOO_LARGE"
	}
	if err := kerr.TypedErrorForCode(code); err != nil {
		return err.Message
	}
	return strconv.Itoa(int(code))
}

// codeFields holds the indexes of the fields in a response struct that contain error codes.
type codeFields struct {
	codeIndexes []int               // int16 fields named ErrorCode
	lists       map[int]*codeFields // by field index, the slices of structs that contain error codes
}

// count increments counts for each error code in v, a struct of the type that f describes.
func (f *codeFields) count(v reflect.Value, counts map[int16]int) {
	for _, i := range f.codeIndexes {
		counts[int16(v.Field(i).Int())]++
	}
	for i, inner := range f.lists {
		list := v.Field(i)
		for j := range list.Len() {
			inner.count(list.Index(j), counts)
		}
	}
}

// cachedCodeFields returns the result of [findCodeFields], which is computed once for each type.
func (m *metrics) cachedCodeFields(t reflect.Type) *codeFields {
	if cached, ok := m.codeFieldsByType.Load(t); ok {
		return cached.(*codeFields)
	}
	f := findCodeFields(t)
	m.codeFieldsByType.Store(t, f)
	return f
}

// findCodeFields locates the error codes in the struct type t. It returns nil if there are none.
func findCodeFields(t reflect.Type) *codeFields {
	f := &codeFields{lists: map[int]*codeFields{}}
	for i := range t.NumField() {
		field := t.Field(i)
		switch {
		case field.Name == "ErrorCode" && field.Type.Kind() == reflect.Int16:
			f.codeIndexes = append(f.codeIndexes, i)
		case field.Type.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
			if inner := findCodeFields(field.Type.Elem()); inner != nil {
				f.lists[i] = inner
			}
		}
	}
	if len(f.codeIndexes) == 0 && len(f.lists) == 0 {
		return nil
	}
	return f
}
