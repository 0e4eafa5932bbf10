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

// A model accepts the values that its library accepts. A test in package realapp gives the libraries each limit of this file.

// never stands for a timeout that is turned off.
const never = 10_000 * time.Hour

// library returns the application's library with its properties applied.
func (a *App) library() (*library, error) {
	l, known := libraries()[a.Name]
	if !known {
		return nil, fmt.Errorf("unknown app %.100q: want one of %s", a.Name, strings.Join(slices.Sorted(maps.Keys(libraries())), ", "))
	}
	properties := l.properties()
	for _, key := range slices.Sorted(maps.Keys(a.Properties)) {
		p, implemented := properties[key]
		if !implemented {
			return nil, condition.KeyErrorf(key, "the model of %s does not implement %.100q: run the library with real: true, or use one of %s",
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

// applyJavaRules applies what Java derives from several properties.
func (l *library) applyJavaRules(given map[string]string) error {
	if given["reconnect.backoff.ms"] != "" && given["reconnect.backoff.max.ms"] == "" {
		l.reconnect.Max = l.reconnect.Backoff // the backoff then does not grow
	}
	l.reconnect.Backoff = min(l.reconnect.Backoff, l.reconnect.Max)
	l.reconnect.Setup = min(l.reconnect.Setup, l.reconnect.SetupMax)
	least := min(l.reconnect.Request+linger, math.MaxInt32*time.Millisecond)
	if l.delivery < least && given["delivery.timeout.ms"] != "" {
		return condition.KeyErrorf("delivery.timeout.ms", "invalid delivery.timeout.ms %d: want at least linger.ms + request.timeout.ms, which is %d",
			l.delivery.Milliseconds(), least.Milliseconds())
	}
	l.delivery = max(l.delivery, least)
	if l.idle > 0 { // a connection is also idle while it waits for a response
		l.reconnect.Request = min(l.reconnect.Request, l.idle)
	}
	return nil
}

// applyLibrdkafkaRules applies what librdkafka derives from several properties.
func (l *library) applyLibrdkafkaRules(given map[string]string) error {
	if l.reconnect.Max < l.reconnect.Backoff {
		key := "reconnect.backoff.ms"
		if given[key] == "" {
			key = "reconnect.backoff.max.ms"
		}
		return condition.KeyErrorf(key, "reconnect.backoff.ms is %d and reconnect.backoff.max.ms is %d: librdkafka does not start "+
			"unless the maximum is at least the backoff", l.reconnect.Backoff.Milliseconds(), l.reconnect.Max.Milliseconds())
	}
	l.search = min(max(l.reconnect.Backoff/2, 11*time.Millisecond), time.Second)
	return nil
}

// property is a client config that a model implements.
type property interface {
	// set returns what the library wants if it rejects the value, and otherwise "".
	set(value string) (want string)
	// isModelled reports whether the model can follow the library with the value that was set.
	isModelled() bool
}

// millis is a property in milliseconds.
type millis struct {
	to          *time.Duration
	least, most int64
	offBelow    int64         // a smaller value turns the timeout off
	modelled    time.Duration // below it, the library's own speed or its fetch wait decides whether it works
}

func (m millis) set(value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < m.least || n > m.most {
		return m.want()
	}
	*m.to = time.Duration(min(max(n, 0), never.Milliseconds())) * time.Millisecond
	if n < m.offBelow {
		*m.to = never
	}
	return ""
}

func (m millis) want() string {
	switch {
	case m.least == math.MinInt64:
		return "milliseconds"
	case m.most == math.MaxInt64:
		return fmt.Sprintf("milliseconds, at least %d", m.least)
	}
	return fmt.Sprintf("milliseconds, from %d to %d", m.least, m.most)
}

func (m millis) isModelled() bool { return *m.to >= m.modelled }

// choice is a property with two meanings. The first word of each is the usual one.
type choice struct {
	to      *bool
	yes, no []string
}

func (c choice) set(value string) string {
	value = strings.ToLower(value)
	*c.to = slices.Contains(c.yes, value)
	if *c.to || slices.Contains(c.no, value) {
		return ""
	}
	return c.yes[0] + " or " + c.no[0]
}

func (choice) isModelled() bool { return true }

// properties returns the configs that the model implements.
func (l *library) properties() map[string]property {
	all := l.librdkafkaProperties()
	if l.software == javaSoftware {
		all = l.javaProperties()
	}
	all["metadata.recovery.strategy"] = choice{&l.rebootstraps, []string{"rebootstrap"}, []string{"none"}}
	if l.consumer {
		for _, key := range []string{"enable.idempotence", "delivery.timeout.ms", "message.timeout.ms", "max.block.ms"} {
			delete(all, key)
		}
	}
	return all
}

// shortestTimeout returns the least timeout under which the model follows the library.
func (l *library) shortestTimeout() time.Duration {
	if l.consumer {
		return 600 * time.Millisecond // an empty fetch takes 500 ms
	}
	return 100 * time.Millisecond
}

func (l *library) javaProperties() map[string]property {
	const anyLong, mostLong, mostInt = math.MinInt64, math.MaxInt64, math.MaxInt32
	const jvmStart = 5 * time.Second // which its first connection can take
	shortest := l.shortestTimeout()
	return map[string]property{
		"reconnect.backoff.ms":               millis{to: &l.reconnect.Backoff, most: mostLong},
		"reconnect.backoff.max.ms":           millis{to: &l.reconnect.Max, most: mostLong},
		"socket.connection.setup.timeout.ms": millis{to: &l.reconnect.Setup, least: anyLong, most: mostLong, offBelow: anyLong, modelled: shortest},
		"connections.max.idle.ms":            millis{to: &l.idle, least: anyLong, most: mostLong, modelled: shortest},
		"request.timeout.ms":                 millis{to: &l.reconnect.Request, most: mostInt, modelled: shortest},
		"metadata.max.age.ms":                millis{to: &l.metadataAge, most: mostLong},
		"delivery.timeout.ms":                millis{to: &l.delivery, most: mostInt, modelled: time.Second},
		"max.block.ms":                       millis{to: &l.maxBlock, most: mostLong, modelled: jvmStart},
		"enable.idempotence":                 choice{&l.idempotent, []string{"true"}, []string{"false"}},
	}
}

func (l *library) librdkafkaProperties() map[string]property {
	const hour, mostInt = 3_600_000, math.MaxInt32
	shortest := l.shortestTimeout()
	return map[string]property{
		"reconnect.backoff.ms":               millis{to: &l.reconnect.Backoff, most: hour},
		"reconnect.backoff.max.ms":           millis{to: &l.reconnect.Max, most: hour},
		"socket.connection.setup.timeout.ms": millis{to: &l.reconnect.Setup, least: 1000, most: mostInt},
		"connections.max.idle.ms":            millis{to: &l.idle, most: mostInt, offBelow: 1, modelled: shortest},
		"socket.timeout.ms":                  millis{to: &l.reconnect.Request, least: 10, most: 300_000, modelled: shortest},
		"topic.metadata.refresh.interval.ms": millis{to: &l.metadataAge, least: -1, most: hour, offBelow: 1, modelled: shortest},
		"message.timeout.ms":                 millis{to: &l.delivery, most: mostInt, offBelow: 1, modelled: shortest},
		"enable.idempotence":                 choice{&l.idempotent, []string{"true", "t", "1"}, []string{"false", "f", "0"}},
	}
}
