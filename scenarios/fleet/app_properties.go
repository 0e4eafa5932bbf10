package fleet

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// A model accepts the same property values as its library. A test in package realapp checks each limit in this file
// against the real libraries.

// never is a duration that is too long to elapse. It stands for a timeout that is disabled.
const never = 10_000 * time.Hour

// library returns the settings of the application's library with its properties applied. It fails for an unknown name,
// and for a property that the model does not implement or the library rejects.
func (a *App) library() (*library, error) {
	lib, known := libraries()[a.Name]
	if !known {
		return nil, fmt.Errorf("unknown app %.100q: want one of %s",
			a.Name, strings.Join(slices.Sorted(maps.Keys(libraries())), ", "))
	}
	properties := lib.properties()
	for _, key := range slices.Sorted(maps.Keys(a.Properties)) {
		prop, implemented := properties[key]
		if !implemented {
			return nil, condition.KeyErrorf(key,
				"the model of %s does not implement %.100q: run the library with real: true, or use one of %s",
				a.Name, key, strings.Join(a.PropertyNames(), ", "))
		}
		value := strings.TrimSpace(a.Properties[key])
		if want := prop.set(value); want != "" {
			return nil, condition.KeyErrorf(key, "invalid %s %.100q: want %s", key, a.Properties[key], want)
		}
		if !prop.isModelled() {
			lib.unmodelled = fmt.Sprintf("the model of %s cannot follow its library with %s=%s", a.Name, key, value)
		}
	}
	if lib.software == javaSoftware {
		return &lib, lib.applyJavaRules(a.Properties)
	}
	return &lib, lib.applyLibrdkafkaRules(a.Properties)
}

// applyJavaRules applies the Java client's rules that involve several properties. It adjusts the backoff and the
// timeouts to each other, and returns an error for a delivery.timeout.ms that is too short.
func (l *library) applyJavaRules(properties map[string]string) error {
	if properties["reconnect.backoff.ms"] != "" && properties["reconnect.backoff.max.ms"] == "" {
		l.reconnect.Max = l.reconnect.Backoff // if only the initial backoff is set, the backoff does not grow
	}
	l.reconnect.Backoff = min(l.reconnect.Backoff, l.reconnect.Max)
	l.reconnect.Setup = min(l.reconnect.Setup, l.reconnect.SetupMax)
	minDelivery := min(l.reconnect.Request+linger, math.MaxInt32*time.Millisecond)
	if l.deliveryTimeout < minDelivery && properties["delivery.timeout.ms"] != "" {
		return condition.KeyErrorf("delivery.timeout.ms",
			"invalid delivery.timeout.ms %d: want at least linger.ms + request.timeout.ms, which is %d",
			l.deliveryTimeout.Milliseconds(), minDelivery.Milliseconds())
	}
	l.deliveryTimeout = max(l.deliveryTimeout, minDelivery)
	if l.maxIdle > 0 { // a connection that waits for a response counts as idle, so maxIdle also limits a request
		l.reconnect.Request = min(l.reconnect.Request, l.maxIdle)
	}
	return nil
}

// applyLibrdkafkaRules applies librdkafka's rules that involve several properties. It returns an error if the initial
// reconnect backoff exceeds the maximum, and otherwise derives searchInterval from the backoff.
func (l *library) applyLibrdkafkaRules(properties map[string]string) error {
	if l.reconnect.Max < l.reconnect.Backoff {
		key := "reconnect.backoff.ms"
		if properties[key] == "" {
			key = "reconnect.backoff.max.ms"
		}
		return condition.KeyErrorf(key, "reconnect.backoff.ms is %d and reconnect.backoff.max.ms is %d: librdkafka does not start "+
			"unless the maximum is at least the backoff", l.reconnect.Backoff.Milliseconds(),
			l.reconnect.Max.Milliseconds())
	}
	const minSearchInterval, maxSearchInterval = 11 * time.Millisecond, time.Second
	l.searchInterval = min(max(l.reconnect.Backoff/2, minSearchInterval), maxSearchInterval)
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
	disabledBelow      int64 // a property value below this number disables the timeout
	// minModelled is the shortest duration for which the model predicts the library. With a shorter one, the real
	// library may time out on a healthy cluster, because it is too slow or because the broker holds an empty fetch.
	minModelled time.Duration
}

func (m millisProperty) set(value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < m.minValue || n > m.maxValue {
		return m.validValues()
	}
	millis := min(max(n, 0), never.Milliseconds())
	*m.field = time.Duration(millis) * time.Millisecond
	if n < m.disabledBelow {
		*m.field = never
	}
	return ""
}

// validValues describes the accepted range for an error message.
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

// boolProperty is a property that is on or off. Error messages show the first spelling in each list of values.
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
	properties := l.librdkafkaProperties()
	if l.software == javaSoftware {
		properties = l.javaProperties()
	}
	properties["metadata.recovery.strategy"] = boolProperty{&l.rebootstraps, []string{"rebootstrap"}, []string{"none"}}
	if l.consumer {
		for _, key := range []string{"enable.idempotence", "delivery.timeout.ms", "message.timeout.ms", "max.block.ms"} {
			delete(properties, key)
		}
	}
	return properties
}

// shortestTimeout returns the shortest timeout with which the model still predicts the library.
func (l *library) shortestTimeout() time.Duration {
	if l.consumer {
		return 600 * time.Millisecond // the broker holds an empty fetch for 500 ms
	}
	return 100 * time.Millisecond
}

// javaProperties returns the Java client's configs that the model implements. Setting a config changes a field of l.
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
		PreferIPv6Property:   boolProperty{&l.prefersIPv6, []string{"true"}, []string{"false"}},
	}
}

// librdkafkaProperties returns librdkafka's configs that the model implements. Setting a config changes a field of l.
func (l *library) librdkafkaProperties() map[string]property {
	const hourMillis, maxInt = 3_600_000, math.MaxInt32
	shortest := l.shortestTimeout()
	return map[string]property{
		"reconnect.backoff.ms":     millisProperty{field: &l.reconnect.Backoff, maxValue: hourMillis},
		"reconnect.backoff.max.ms": millisProperty{field: &l.reconnect.Max, maxValue: hourMillis},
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
			field: &l.metadataMaxAge, minValue: -1, maxValue: hourMillis, disabledBelow: 1, minModelled: shortest,
		},
		"message.timeout.ms": millisProperty{
			field: &l.deliveryTimeout, maxValue: maxInt, disabledBelow: 1, minModelled: shortest,
		},
		"enable.idempotence": boolProperty{
			&l.idempotent, []string{"true", "t", "1"}, []string{"false", "f", "0"},
		},
	}
}
