package fleet

import (
	"maps"
	"math"
	"slices"
	"time"
)

// App makes each client of a [Cohort] simulate an application, with the connections, request routing and backoff of a
// real client library. The cohort's Reconnect is then ignored.
type App struct {
	// Name is java-producer, java-consumer, librdkafka-producer or librdkafka-consumer.
	Name string `json:"name"`
	// GroupID is the group.id of a consumer.
	GroupID string `json:"groupId,omitempty"`
	// Properties override the library's default configs. Only the properties that the model implements are accepted.
	Properties map[string]string `json:"properties,omitempty"`
}

// Validate returns an error for an unknown name, and for a property that the model does not implement or that the
// library rejects.
func (a *App) Validate() error {
	_, err := a.library()
	return err
}

// PropertyNames returns the properties that the model implements, sorted.
func (a *App) PropertyNames() []string {
	l := libraries()[a.Name]
	return slices.Sorted(maps.Keys(l.properties()))
}

// Connections returns the maximum number of connections that count applications keep open in a cluster with the given
// number of brokers: in total, and to a single broker.
func (a *App) Connections(count, brokers int) (total, perBroker int) {
	l := libraries()[a.Name]
	bootstrap := count * min(l.bootstrapConnections, brokers)
	coordinator := 0
	if l.consumer {
		coordinator = count
	}
	bootstrapPerBroker := (bootstrap + brokers - 1) / brokers // rounded up
	return count*brokers + bootstrap + coordinator, count + bootstrapPerBroker + coordinator
}

// MaxRecordSize returns the size in bytes of the largest record that the library sends by default, and the name of the
// config that limits it.
func (a *App) MaxRecordSize() (size int, config string) {
	const overhead = 100 // bytes that a batch with one record adds, rounded up
	l := libraries()[a.Name]
	return l.maxBatch - overhead, l.maxBatchConfig
}

// applyApp sets the cohort's reconnect policy, software name and version, and behaviour from its App, and returns the
// App's library. It returns nil if the cohort has no App.
func (c *Cohort) applyApp() (*library, error) {
	if c.App == nil {
		return nil, nil
	}
	l, err := c.App.library()
	if err != nil {
		return nil, err
	}
	c.Reconnect = l.reconnect
	c.Software = l.software
	c.SoftwareVersion = l.softwareVersion
	c.Behaviour = Produce
	if l.consumer {
		c.Behaviour = Consume
	}
	return l, nil
}

// library holds the settings and behaviours in which client libraries differ. Tests compare each model with the real
// library.
type library struct {
	software, softwareVersion string
	consumer                  bool
	idempotent                bool // the producer needs a producer ID before it sends its first record
	reconnect                 Reconnect
	maxBatch                  int // the default value, in bytes, of the config that maxBatchConfig names
	maxBatchConfig            string

	familyChoice

	// bootstrapConnections is the number of bootstrap servers that the library connects to when it starts, one for each
	// of its first requests. It keeps those connections until they are idle. With 0, it opens one and closes it as soon
	// as it has metadata.
	bootstrapConnections int
	// rebootstraps is set if the library returns to the bootstrap servers when it cannot reach any broker that it
	// knows.
	rebootstraps bool
	// resetsOnRebootstrap is set if a rebootstrap also closes all connections and resets their backoff. A broker then
	// counts as unreachable after one failure, and not only while its backoff lasts.
	resetsOnRebootstrap bool
	// keepsLeaders is set if the library keeps trying the known partition leaders after a rebootstrap.
	keepsLeaders bool
	// searchInterval is the minimum time between two connection attempts when the library needs a connection to an
	// arbitrary broker. While TCP handshakes fail, the longer of searchInterval and slowSearchInterval applies.
	searchInterval, slowSearchInterval time.Duration
	// scanInterval is the period of the library's internal timer. After a rebootstrap, the library waits this long
	// before it requests metadata. It also waits this long before it bootstraps again if no broker from the metadata
	// was reachable.
	scanInterval time.Duration

	metadataMaxAge time.Duration // the time after which metadata is refreshed
	maxIdle        time.Duration // the time after which an idle connection is closed; 0 means never

	// blocks is set if a producer's send call blocks, for at most maxBlock, while the library has no metadata or its
	// buffer is full.
	blocks          bool
	maxBlock        time.Duration
	deliveryTimeout time.Duration // the time after which an unacknowledged record expires
	// bufferRecords and bufferBytes limit the number of records and of bytes in a producer's queue.
	bufferRecords, bufferBytes int
	// needsFirstLogin is set if the library never requests a producer ID again once a login has failed while it was
	// waiting for one.
	needsFirstLogin bool

	// failsCommits is set if a commit fails when no coordinator is available. Otherwise the commit waits for a
	// coordinator, for at least commitWait.
	failsCommits bool
	commitWait   time.Duration
	// deniedBackoff is how long the library waits before it fetches a partition again after an authorization error.
	// With 0, the normal retry backoff applies.
	deniedBackoff time.Duration

	// unmodelled is the reason why the model cannot predict the library with the given properties, or "" if it can.
	unmodelled string
}

const (
	javaSoftware = "apache-kafka-java"
	linger       = 5 * time.Millisecond // the default linger.ms of both the Java client and librdkafka
	// Both the Java client and librdkafka wait retryBackoff before they retry a request, and double the wait up to
	// retryBackoffMax.
	retryBackoff    = 100 * time.Millisecond
	retryBackoffMax = time.Second
)

// libraries returns the default settings of each modelled library, by [App.Name].
func libraries() map[string]library {
	java := library{
		software: javaSoftware, softwareVersion: "4.4.0", reconnect: Preset("java"), maxBatch: 1 << 20,
		maxBatchConfig:       "max.request.size",
		bootstrapConnections: 2, rebootstraps: true, metadataMaxAge: 5 * time.Minute, maxIdle: 9 * time.Minute,
		blocks: true, maxBlock: time.Minute, deliveryTimeout: 2 * time.Minute, bufferRecords: math.MaxInt32,
		bufferBytes:     32 << 20,
		needsFirstLogin: true, failsCommits: true,
	}
	librdkafka := library{
		software: "librdkafka", softwareVersion: "2.16.0", reconnect: Preset("librdkafka"), maxBatch: 1_000_000,
		maxBatchConfig: "message.max.bytes",
		rebootstraps:   true, resetsOnRebootstrap: true, scanInterval: time.Second, metadataMaxAge: 5 * time.Minute,
		deliveryTimeout: 5 * time.Minute, bufferRecords: 100_000, bufferBytes: 1 << 30, commitWait: 40 * time.Second,
		deniedBackoff: 5 * time.Second, familyChoice: familyChoice{draws: true},
	}
	javaProducer := java
	javaConsumer := java
	rdProducer := librdkafka
	rdConsumer := librdkafka
	javaProducer.idempotent = true
	javaConsumer.consumer = true
	javaConsumer.keepsLeaders = true
	rdProducer.slowSearchInterval = time.Second / 3 // librdkafka tries brokers in bursts, once a second
	rdConsumer.consumer = true
	return map[string]library{
		"java-producer": javaProducer, "java-consumer": javaConsumer, "librdkafka-producer": rdProducer,
		"librdkafka-consumer": rdConsumer,
	}
}

// capacity returns how many records of the given size a producer can queue.
func (l *library) capacity(recordSize int) int {
	const overhead = 10 // bytes that a batch adds to each record
	return min(l.bufferRecords, l.bufferBytes/(recordSize+overhead))
}

// unsentTimeout returns how long a record may wait for metadata or for room in the producer's buffer.
func (l *library) unsentTimeout() time.Duration {
	if l.blocks {
		return l.maxBlock
	}
	return l.deliveryTimeout
}
