package fleet

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
)

// A model accepts the same property values as its library. A test in package realapp checks each limit in this file
// against the real libraries.

// never is the value of a timeout that is disabled.
const never = 10_000 * time.Hour

// library returns the application's library with its properties applied.
func (a *App) library() (*library, error) {
	l, known := libraries()[a.Name]
	if !known {
		return nil, fmt.Errorf("unknown app %.100q: want one of %s",
			a.Name, strings.Join(slices.Sorted(maps.Keys(libraries())), ", "))
	}
	properties := l.properties()
	for _, key := range slices.Sorted(maps.Keys(a.Properties)) {
		p, implemented := properties[key]
		if !implemented {
			return nil, condition.KeyErrorf(key,
				"the model of %s does not implement %.100q: run the library with real: true, or use one of %s",
				a.Name, key, strings.Join(a.PropertyNames(), ", "))
		}
		value := strings.TrimSpace(a.Properties[key])
		if want := p.set(value); want != "" {
			return nil, condition.KeyErrorf(key, "invalid %s %.100q: want %s", key, a.Properties[key], want)
		}
		if !p.isModelled() {
			l.unmodelled = fmt.Sprintf("the model of %s cannot follow its library with %s=%s", a.Name, key, value)
		}
	}
	if l.software == javaSoftware {
		return &l, l.applyJavaRules(a.Properties)
	}
	return &l, l.applyLibrdkafkaRules(a.Properties)
}

// applyJavaRules applies the Java client's rules that involve several properties.
func (l *library) applyJavaRules(given map[string]string) error {
	if given["reconnect.backoff.ms"] != "" && given["reconnect.backoff.max.ms"] == "" {
		l.reconnect.Max = l.reconnect.Backoff // the backoff then does not grow
	}
	l.reconnect.Backoff = min(l.reconnect.Backoff, l.reconnect.Max)
	l.reconnect.Setup = min(l.reconnect.Setup, l.reconnect.SetupMax)
	minDelivery := min(l.reconnect.Request+linger, math.MaxInt32*time.Millisecond)
	if l.deliveryTimeout < minDelivery && given["delivery.timeout.ms"] != "" {
		return condition.KeyErrorf("delivery.timeout.ms",
			"invalid delivery.timeout.ms %d: want at least linger.ms + request.timeout.ms, which is %d",
			l.deliveryTimeout.Milliseconds(), minDelivery.Milliseconds())
	}
	l.deliveryTimeout = max(l.deliveryTimeout, minDelivery)
	if l.maxIdle > 0 { // a connection is also idle while it waits for a response
		l.reconnect.Request = min(l.reconnect.Request, l.maxIdle)
	}
	return nil
}

// applyLibrdkafkaRules applies librdkafka's rules that involve several properties.
func (l *library) applyLibrdkafkaRules(given map[string]string) error {
	if l.reconnect.Max < l.reconnect.Backoff {
		key := "reconnect.backoff.ms"
		if given[key] == "" {
			key = "reconnect.backoff.max.ms"
		}
		return condition.KeyErrorf(key, "reconnect.backoff.ms is %d and reconnect.backoff.max.ms is %d: librdkafka does not start "+
			"unless the maximum is at least the backoff", l.reconnect.Backoff.Milliseconds(),
			l.reconnect.Max.Milliseconds())
	}
	l.searchInterval = min(max(l.reconnect.Backoff/2, 11*time.Millisecond), time.Second)
	return nil
}

// property is a client config that a model implements.
type property interface {
	// set applies the value and returns "". If the library rejects the value, set returns a description of the valid
	// values.
	set(value string) (want string)
	// isModelled reports whether the model can predict the library with the value that was set.
	isModelled() bool
}

// millisProperty is a property whose value is a duration in milliseconds.
type millisProperty struct {
	field              *time.Duration
	minValue, maxValue int64
	disabledBelow      int64 // a value below this disables the timeout
	// below this value, the library's own speed or its fetch wait decides whether it works
	minModelled time.Duration
}

func (m millisProperty) set(value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < m.minValue || n > m.maxValue {
		return m.validValues()
	}
	*m.field = time.Duration(min(max(n, 0), never.Milliseconds())) * time.Millisecond
	if n < m.disabledBelow {
		*m.field = never
	}
	return ""
}

func (m millisProperty) validValues() string {
	switch {
	case m.minValue == math.MinInt64:
		return "milliseconds"
	case m.maxValue == math.MaxInt64:
		return fmt.Sprintf("milliseconds, at least %d", m.minValue)
	}
	return fmt.Sprintf("milliseconds, from %d to %d", m.minValue, m.maxValue)
}

func (m millisProperty) isModelled() bool { return *m.field >= m.minModelled }

// boolProperty is a property that is on or off. The first spelling in each list is the usual one.
type boolProperty struct {
	field                   *bool
	trueValues, falseValues []string
}

func (b boolProperty) set(value string) string {
	value = strings.ToLower(value)
	*b.field = slices.Contains(b.trueValues, value)
	if *b.field || slices.Contains(b.falseValues, value) {
		return ""
	}
	return b.trueValues[0] + " or " + b.falseValues[0]
}

func (boolProperty) isModelled() bool { return true }

// properties returns the configs that the model implements.
func (l *library) properties() map[string]property {
	all := l.librdkafkaProperties()
	if l.software == javaSoftware {
		all = l.javaProperties()
	}
	all["metadata.recovery.strategy"] = boolProperty{&l.rebootstraps, []string{"rebootstrap"}, []string{"none"}}
	if l.consumer {
		for _, key := range []string{"enable.idempotence", "delivery.timeout.ms", "message.timeout.ms", "max.block.ms"} {
			delete(all, key)
		}
	}
	return all
}

// shortestTimeout returns the shortest timeout with which the model still predicts the library.
func (l *library) shortestTimeout() time.Duration {
	if l.consumer {
		return 600 * time.Millisecond // an empty fetch takes 500 ms
	}
	return 100 * time.Millisecond
}

func (l *library) javaProperties() map[string]property {
	const minLong, maxLong, maxInt = math.MinInt64, math.MaxInt64, math.MaxInt32
	const jvmStart = 5 * time.Second // the first connection of a new JVM can take this long
	shortest := l.shortestTimeout()
	return map[string]property{
		"reconnect.backoff.ms":     millisProperty{field: &l.reconnect.Backoff, maxValue: maxLong},
		"reconnect.backoff.max.ms": millisProperty{field: &l.reconnect.Max, maxValue: maxLong},
		"socket.connection.setup.timeout.ms": millisProperty{
			field:         &l.reconnect.Setup,
			minValue:      minLong,
			maxValue:      maxLong,
			disabledBelow: minLong,
			minModelled:   shortest,
		},
		"connections.max.idle.ms": millisProperty{
			field: &l.maxIdle, minValue: minLong, maxValue: maxLong, minModelled: shortest,
		},
		"request.timeout.ms": millisProperty{
			field: &l.reconnect.Request, maxValue: maxInt, minModelled: shortest,
		},
		"metadata.max.age.ms": millisProperty{field: &l.metadataMaxAge, maxValue: maxLong},
		"delivery.timeout.ms": millisProperty{
			field: &l.deliveryTimeout, maxValue: maxInt, minModelled: time.Second,
		},
		"max.block.ms": millisProperty{
			field: &l.maxBlock, maxValue: maxLong, minModelled: jvmStart,
		},
		"enable.idempotence": boolProperty{&l.idempotent, []string{"true"}, []string{"false"}},
	}
}

func (l *library) librdkafkaProperties() map[string]property {
	const hour, maxInt = 3_600_000, math.MaxInt32
	shortest := l.shortestTimeout()
	return map[string]property{
		"reconnect.backoff.ms":     millisProperty{field: &l.reconnect.Backoff, maxValue: hour},
		"reconnect.backoff.max.ms": millisProperty{field: &l.reconnect.Max, maxValue: hour},
		"socket.connection.setup.timeout.ms": millisProperty{
			field: &l.reconnect.Setup, minValue: 1000, maxValue: maxInt,
		},
		"connections.max.idle.ms": millisProperty{
			field: &l.maxIdle, maxValue: maxInt, disabledBelow: 1, minModelled: shortest,
		},
		"socket.timeout.ms": millisProperty{
			field: &l.reconnect.Request, minValue: 10, maxValue: 300_000, minModelled: shortest,
		},
		"topic.metadata.refresh.interval.ms": millisProperty{
			field: &l.metadataMaxAge, minValue: -1, maxValue: hour, disabledBelow: 1, minModelled: shortest,
		},
		"message.timeout.ms": millisProperty{
			field: &l.deliveryTimeout, maxValue: maxInt, disabledBelow: 1, minModelled: shortest,
		},
		"enable.idempotence": boolProperty{
			&l.idempotent, []string{"true", "t", "1"}, []string{"false", "f", "0"},
		},
	}
}
