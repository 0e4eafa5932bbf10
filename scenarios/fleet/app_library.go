package fleet

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// App makes each client of a [Cohort] a model of an application: it has the connections, the routing and the backoff of a client
// library. The cohort's Reconnect is not used.
type App struct {
	// Name is java-producer, java-consumer, librdkafka-producer or librdkafka-consumer.
	Name string `json:"name"`
	// GroupID is the group.id of a consumer.
	GroupID string `json:"groupId,omitempty"`
	// Properties change the library's defaults. A model takes only those that it implements.
	Properties map[string]string `json:"properties,omitempty"`
}

// Validate returns an error for an unknown name, and for a property that the model does not implement or whose value is invalid.
func (a *App) Validate() error {
	_, err := a.library()
	return err
}

// Connections returns the most connections that count applications keep to a cluster: in all, and to a single broker.
func (a *App) Connections(count, brokers int) (all, toOne int) {
	l := libraries()[a.Name]
	bootstrap, coordinator := count*min(l.bootstraps, brokers), 0
	if l.consumer {
		coordinator = count
	}
	return count*brokers + bootstrap + coordinator, count + (bootstrap+brokers-1)/brokers + coordinator
}

// MaxRecordSize returns the bytes of the largest record that the library sends by default, and the config that limits them.
func (a *App) MaxRecordSize() (size int, config string) {
	const overhead = 100 // of a batch with one record, rounded up
	l := libraries()[a.Name]
	return l.maxBatch - overhead, l.maxBatchConfig
}

// applyApp gives the cohort what its application decides, and returns the library; nil if it has no application.
func (c *Cohort) applyApp() (*library, error) {
	if c.App == nil {
		return nil, nil
	}
	l, err := c.App.library()
	if err != nil {
		return nil, err
	}
	c.Reconnect, c.Software, c.SoftwareVersion, c.Behaviour = l.reconnect, l.software, l.release, Produce
	if l.consumer {
		c.Behaviour = Consume
	}
	return l, nil
}

// library is what differs between client libraries. The calibration test in e2e compares each model with its library.
type library struct {
	software, release string
	consumer          bool
	idempotent        bool // it needs a producer ID before its first record
	reconnect         Reconnect
	maxBatch          int // bytes; the default of maxBatchConfig
	maxBatchConfig    string

	// bootstraps is how many bootstrap servers it connects to at the start, one for each of its first requests. It keeps those connections
	// until they are idle. With 0, it opens one and closes it as soon as it has metadata.
	bootstraps int
	// rebootstraps is set if it returns to the bootstrap servers when it cannot reach any broker that it knows.
	rebootstraps bool
	// restarts is set if it then also closes all connections and forgets their backoff. A broker is then unreachable after one failure,
	// and not only while its backoff lasts.
	restarts bool
	// keepsLeaders is set if it goes on trying the partition leaders that it knew.
	keepsLeaders bool
	// search is the least time between two attempts to connect to any broker. slowSearch replaces it while TCP handshakes fail.
	search, slowSearch time.Duration
	// scan is how long it waits for a timer after it has bootstrapped again: before it requests metadata, and before it goes on if no
	// broker of that metadata was there.
	scan time.Duration

	metadataAge time.Duration // after which it refreshes its metadata
	idle        time.Duration // after which it closes a connection; 0: never
}

const (
	javaSoftware = "apache-kafka-java"
	// Both libraries wait retryBackoff before they repeat a request, and double that up to retryBackoffMax.
	retryBackoff, retryBackoffMax = 100 * time.Millisecond, time.Second
)

func libraries() map[string]library {
	java := library{
		software: javaSoftware, release: "4.4.0", reconnect: Preset("java"), maxBatch: 1 << 20, maxBatchConfig: "max.request.size",
		bootstraps: 2, rebootstraps: true, metadataAge: 5 * time.Minute, idle: 9 * time.Minute,
	}
	rd := library{
		software: "librdkafka", release: "2.16.0", reconnect: Preset("librdkafka"), maxBatch: 1_000_000, maxBatchConfig: "message.max.bytes",
		rebootstraps: true, restarts: true, scan: time.Second, metadataAge: 5 * time.Minute,
	}
	javaProducer, javaConsumer, rdProducer, rdConsumer := java, java, rd, rd
	javaProducer.idempotent = true
	javaConsumer.consumer, javaConsumer.keepsLeaders = true, true
	rdProducer.slowSearch = time.Second / 3 // it searches in bursts, once a second
	rdConsumer.consumer = true
	return map[string]library{
		"java-producer": javaProducer, "java-consumer": javaConsumer, "librdkafka-producer": rdProducer, "librdkafka-consumer": rdConsumer,
	}
}

// library returns the application's library with its properties applied.
func (a *App) library() (*library, error) {
	l, known := libraries()[a.Name]
	if !known {
		return nil, fmt.Errorf("unknown app %.100q: want one of %s", a.Name, strings.Join(slices.Sorted(maps.Keys(libraries())), ", "))
	}
	setters := l.properties()
	for _, key := range slices.Sorted(maps.Keys(a.Properties)) {
		set := setters[key]
		if set == nil {
			return nil, fmt.Errorf("the model of %s does not implement %.100q: run the library with real: true, or use one of %s",
				a.Name, key, strings.Join(slices.Sorted(maps.Keys(setters)), ", "))
		}
		if want := set(strings.TrimSpace(a.Properties[key])); want != "" {
			return nil, fmt.Errorf("invalid %s %.100q: want %s", key, a.Properties[key], want)
		}
	}
	if _, given := a.Properties["reconnect.backoff.max.ms"]; !given && l.software == javaSoftware && a.Properties["reconnect.backoff.ms"] != "" {
		l.reconnect.Max = l.reconnect.Backoff // Java's backoff then does not grow
	}
	l.reconnect.Max = max(l.reconnect.Max, l.reconnect.Backoff)
	if l.reconnect.SetupMax > 0 {
		l.reconnect.SetupMax = max(l.reconnect.SetupMax, l.reconnect.Setup)
	}
	if l.restarts { // librdkafka derives the time between searches from its backoff
		l.search = min(max(l.reconnect.Backoff/2, 11*time.Millisecond), time.Second)
	}
	return &l, nil
}

// properties returns a setter for each config that the model implements. A setter returns what it wants if the value is invalid.
func (l *library) properties() map[string]func(value string) (want string) {
	millis := func(to *time.Duration) func(string) string {
		return func(value string) string {
			const most = 3_600_000
			n, err := strconv.Atoi(value)
			if err != nil || n < 1 || n > most {
				return fmt.Sprintf("milliseconds, from 1 to %d", most)
			}
			*to = time.Duration(n) * time.Millisecond
			return ""
		}
	}
	choice := func(to *bool, yes, no string) func(string) string {
		return func(value string) string {
			if *to = strings.EqualFold(value, yes); *to || strings.EqualFold(value, no) {
				return ""
			}
			return yes + " or " + no
		}
	}
	all := map[string]func(string) string{
		"reconnect.backoff.ms":               millis(&l.reconnect.Backoff),
		"reconnect.backoff.max.ms":           millis(&l.reconnect.Max),
		"socket.connection.setup.timeout.ms": millis(&l.reconnect.Setup),
		"connections.max.idle.ms":            millis(&l.idle),
		"metadata.recovery.strategy":         choice(&l.rebootstraps, "rebootstrap", "none"),
	}
	if l.software == javaSoftware {
		all["request.timeout.ms"], all["metadata.max.age.ms"] = millis(&l.reconnect.Request), millis(&l.metadataAge)
	} else {
		all["socket.timeout.ms"], all["topic.metadata.refresh.interval.ms"] = millis(&l.reconnect.Request), millis(&l.metadataAge)
	}
	if !l.consumer {
		all["enable.idempotence"] = choice(&l.idempotent, "true", "false")
	}
	return all
}
