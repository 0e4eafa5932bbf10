package fleet

import (
	"maps"
	"math"
	"slices"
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

// Validate returns an error for an unknown name, and for a property that the model does not implement or that the library rejects.
func (a *App) Validate() error {
	_, err := a.library()
	return err
}

// PropertyNames returns the properties that the model implements, sorted.
func (a *App) PropertyNames() []string {
	l := libraries()[a.Name]
	return slices.Sorted(maps.Keys(l.properties()))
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

// library is what differs between client libraries. Generated tests compare each model with its library.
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

	// blocks is set if a producer's application waits while the library has no metadata or no room, for maxBlock at most.
	blocks   bool
	maxBlock time.Duration
	delivery time.Duration // after which a record expires
	// bufferRecords and bufferBytes bound a producer's queue.
	bufferRecords, bufferBytes int
	// needsFirstLogin is set if it never asks for a producer ID again once a login for that request has failed.
	needsFirstLogin bool

	// failsCommits is set if a commit fails when it finds no coordinator. Otherwise it waits for one, for commitWait at least.
	failsCommits bool
	commitWait   time.Duration
	// deniedBackoff, unless 0, is how long it waits before it fetches a partition again that was denied.
	deniedBackoff time.Duration

	// unmodelled is why the model cannot follow the library with these properties, or "".
	unmodelled string
}

const (
	javaSoftware = "apache-kafka-java"
	linger       = 5 * time.Millisecond // of both libraries
	// Both libraries wait retryBackoff before they repeat a request, and double that up to retryBackoffMax.
	retryBackoff, retryBackoffMax = 100 * time.Millisecond, time.Second
)

func libraries() map[string]library {
	java := library{
		software: javaSoftware, release: "4.4.0", reconnect: Preset("java"), maxBatch: 1 << 20, maxBatchConfig: "max.request.size",
		bootstraps: 2, rebootstraps: true, metadataAge: 5 * time.Minute, idle: 9 * time.Minute,
		blocks: true, maxBlock: time.Minute, delivery: 2 * time.Minute, bufferRecords: math.MaxInt32, bufferBytes: 32 << 20,
		needsFirstLogin: true, failsCommits: true,
	}
	rd := library{
		software: "librdkafka", release: "2.16.0", reconnect: Preset("librdkafka"), maxBatch: 1_000_000, maxBatchConfig: "message.max.bytes",
		rebootstraps: true, restarts: true, scan: time.Second, metadataAge: 5 * time.Minute,
		delivery: 5 * time.Minute, bufferRecords: 100_000, bufferBytes: 1 << 30, commitWait: 40 * time.Second, deniedBackoff: 5 * time.Second,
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

// capacity returns how many records a producer can queue.
func (l *library) capacity(recordSize int) int {
	const overhead = 10 // of a record in a batch
	return min(l.bufferRecords, l.bufferBytes/(recordSize+overhead))
}

// unsentTimeout returns how long a record may wait for metadata.
func (l *library) unsentTimeout() time.Duration {
	if l.blocks {
		return l.maxBlock
	}
	return l.delivery
}
