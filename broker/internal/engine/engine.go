package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/engine/upstream"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
)

// Options configures an [Engine].
type Options struct {
	// Dir is the data directory. If it is empty, everything is kept in memory.
	Dir string
	// NodeID is the broker's node.id. It is the only node in an embedded engine's responses.
	NodeID int32
	// ClusterID is returned by Metadata and DescribeCluster. [Open] fails if Dir belongs to another cluster.
	ClusterID string
	// SyncWrites syncs each batch to disk before it is acknowledged (log.flush.interval.messages=1). Without it, an
	// acknowledged record survives a crash of the process, but not of the machine.
	SyncWrites bool
	// DefaultPartitions is the partition count of a new topic that specifies none (num.partitions); 0 means 1.
	DefaultPartitions int
	// MaxPartitions limits the total number of partitions, because each one with records holds two file descriptors. 0
	// means an eighth of the process's descriptor limit, or no limit without Dir.
	MaxPartitions int
	// BrokerConfigs are the broker's static properties. Topics and groups inherit from them; the engine acts on those
	// in [SupportedConfigNames].
	BrokerConfigs map[string]string
	// Dynamic holds the configs that were altered at run time, which override BrokerConfigs. They are passed at the
	// start so that retention never runs with a static value that has been overridden.
	Dynamic DynamicConfigs
	// Log receives the engine's log messages. If it is nil, they are discarded.
	Log *slog.Logger
	// Panics handles panics in the engine. If it is nil, a panic ends the process. A failed write to Dir stops the
	// engine, and is fatal to Panics too.
	Panics *panics.Handler
	// Remote selects an upstream cluster as the backend, and nil selects the embedded kfake. With Remote, the only
	// other options that take effect are NodeID, Log and Panics.
	Remote *upstream.Config

	// nodeAddrs holds the advertised addresses of the nodes 1, 2 … of a [Host]. It is set by [Listen].
	nodeAddrs []net.Addr
}

// VersionRange is an inclusive range of versions of one API.
type VersionRange struct{ Min, Max int16 }

// Engine serves requests about topics, records, groups and transactions from its backend. It is safe for concurrent
// use.
type Engine struct {
	nodeID            int32
	nodes             []int32 // the node IDs of an embedded backend
	defaultPartitions int
	maxPartitions     int // 0 means no limit
	// separateController is set if requests for the controller need a connection of their own. See [kfakeBackend].
	separateController bool

	panics         *panics.Handler
	backend        link.Backend
	remote         *upstream.Cluster // the same as backend if that is an upstream cluster, otherwise nil
	pool           connPool
	nodePools      map[int32]*connPool // on a [Host], the pool of each node
	topics         topicIndex
	batchValidator batch.Validator
	windows        producerWindows
	groupConfigs   groupConfigs
	settings       settingsCache
	configs        brokerConfigs
	rebalances     rebalanceHeartbeats
	rules          map[int16]apiRule
	versions       atomic.Pointer[map[int16]VersionRange]
	remoteVersions atomic.Pointer[kmsg.ApiVersionsResponse] // see [Engine.RemoteAPIVersions]

	exclusiveMu sync.Mutex // held while a request with an exclusive [apiRule] runs
	appendMu    sync.Mutex // see [appendTimes]

	assignments   replicaAssignments
	staticMembers staticMembers
	outcomes      txnOutcomes

	dir *datadir.Dir // the locked data directory; nil without Options.Dir
	// the log start offsets that DeleteRecords and retention have set; nil for an upstream cluster
	logStarts     *datadir.Starts
	journal       *datadir.Transactions // the journal of transactions in progress; nil without Options.Dir
	stopRetention func()                // stops the retention goroutine; nil until the goroutine has started
	opened        bool                  // Open succeeded, so Close may mark the directory as clean
	closeOnce     sync.Once
	closeErr      error
}

// Open starts the engine and recovers the data in Options.Dir. After a kill it reads every segment. With
// Options.Remote, it waits until the upstream cluster is reachable or ctx ends.
func Open(ctx context.Context, o Options) (*Engine, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if err := checkOptions(&o); err != nil {
		return nil, err
	}
	if o.Remote != nil {
		return openRemote(ctx, &o)
	}
	e := &Engine{
		nodeID:             o.NodeID,
		panics:             o.Panics,
		nodes:              []int32{o.NodeID},
		defaultPartitions:  max(o.DefaultPartitions, 1),
		maxPartitions:      o.MaxPartitions,
		separateController: o.NodeID != 0,
		rules:              embeddedRules(),
		settings:           settingsCache{changed: make(chan struct{}, 1), changedTopics: map[string]bool{}},
		logStarts:          &datadir.Starts{},
	}
	if o.Dir != "" {
		dir, err := datadir.Open(o.Dir, o.ClusterID, o.SyncWrites, o.Log)
		if err != nil {
			return nil, err
		}
		e.dir, e.logStarts, e.journal = dir, dir.Starts, dir.Transactions
		if e.maxPartitions == 0 {
			e.maxPartitions = defaultMaxPartitions()
		}
	}
	backend, err := startKfake(o)
	if err != nil {
		return nil, errors.Join(err, e.dir.Release())
	}
	e.backend = backend
	e.pool.open = backend.Open
	e.pool.linger = lingerTime
	e.pool.maxIdle = maxIdleConns
	isHost := len(o.nodeAddrs) > 0
	if isHost {
		e.openNodePools(backend)
	}
	err = e.loadConfigs(ctx, &o)
	if err == nil {
		err = e.loadVersionsAndTopics(ctx)
	}
	if err == nil && isHost {
		err = e.placeAllLeaders(o.Dir)
	}
	if err == nil && e.dir != nil {
		err = e.restore(ctx, o)
	}
	if err != nil {
		return nil, errors.Join(err, e.Close())
	}
	e.opened = true
	e.stopRetention = e.startRetention(ctx, o.Log)
	return e, nil
}

// restore reloads the state that the engine keeps beside kfake's: producer windows, log start offsets and group
// configs.
func (e *Engine) restore(ctx context.Context, o Options) error {
	e.windows.load(e.dir.Windows, e.topics.id)
	e.dir.Windows = nil
	starts := slices.Collect(maps.Values(e.logStarts.All()))
	if err := e.applyLogStarts(starts); err != nil {
		return fmt.Errorf("restore the log start offsets: %w", err)
	}
	if err := e.groupConfigs.load(o.Dir); err != nil {
		return err
	}
	if err := e.restoreGroupConfigs(ctx); err != nil {
		return fmt.Errorf("restore group configs: %w", err)
	}
	return nil
}

// loadVersionsAndTopics requests the backend's API versions and topics, and records them.
func (e *Engine) loadVersionsAndTopics(ctx context.Context) error {
	versionsReq := kmsg.NewPtrApiVersionsRequest()
	versionsReq.SetVersion(0)
	resp, err := e.rawRequest(ctx, versionsReq)
	if err != nil {
		return fmt.Errorf("request the engine's API versions: %w", err)
	}
	versions, _ := resp.(*kmsg.ApiVersionsResponse)
	e.versions.Store(new(e.supportedVersions(versions)))

	metadataReq := kmsg.NewPtrMetadataRequest()
	metadataReq.SetVersion(12)
	resp, err = e.rawRequest(ctx, metadataReq)
	if err != nil {
		return fmt.Errorf("request the engine's topics: %w", err)
	}
	metadata, _ := resp.(*kmsg.MetadataResponse)
	for i := range metadata.Topics {
		if t := &metadata.Topics[i]; t.Topic != nil && t.ErrorCode == 0 {
			e.topics.add(*t.Topic, t.TopicID, len(t.Partitions))
		}
	}
	return nil
}

// rawRequest sends a request to the backend without validating it, and returns the backend's response unchanged.
func (e *Engine) rawRequest(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	const toController = false
	open := func() (link.Conn, error) { return e.backend.Open(toController) }
	return requestOnNewConn(ctx, open, req)
}

// requestOnNewConn calls [sendOnNewConn], and waits for the response or for the end of ctx.
func requestOnNewConn(ctx context.Context, open func() (link.Conn, error), req kmsg.Request) (kmsg.Response, error) {
	type result struct {
		resp kmsg.Response
		err  error
	}
	results := make(chan result, 1)
	sendOnNewConn(open, link.Caller{}, req, func(resp kmsg.Response, err error) { results <- result{resp, err} })
	select {
	case r := <-results:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// sendOnNewConn opens a connection, sends req unchanged, and closes the connection before it calls callback. If open
// fails, callback gets the error on a new goroutine, so that it does not run inside this call.
func sendOnNewConn(
	open func() (link.Conn, error), caller link.Caller, req kmsg.Request, callback func(kmsg.Response, error),
) {
	conn, err := open()
	if err != nil {
		go callback(nil, err)
		return
	}
	conn.Send(caller, req, func(resp kmsg.Response, err error) {
		conn.Disconnect()
		callback(resp, err)
	})
}

// Close fails the requests in flight, stops the engine's goroutines and, if there is a data directory, saves the state.
// Later calls return the result of the first.
func (e *Engine) Close() error {
	e.closeOnce.Do(func() {
		if e.stopRetention != nil {
			e.stopRetention()
		}
		e.pool.close()
		for _, pool := range e.nodePools {
			pool.close()
		}
		e.closeErr = e.backend.Close()
		// Without the mark of a clean stop, the next start repairs the directory as after a kill.
		hasFailed := e.panics.Err() != nil || e.writeFailure() != nil
		if e.closeErr == nil && e.opened && !hasFailed {
			e.closeErr = e.dir.MarkClean()
		}
		e.closeErr = errors.Join(e.closeErr, e.dir.Release())
	})
	return e.closeErr
}

// Versions returns a copy of the API versions that [Client.Do] accepts, by API key. Other requests are rejected. The
// versions of an upstream cluster can change; [upstream.Config].OnVersionsChanged is then called.
func (e *Engine) Versions() map[int16]VersionRange { return maps.Clone(*e.versions.Load()) }

// Client returns a [Client] for one client connection. remote is the client's address, which an embedded engine reports
// as the host of a group member.
func (e *Engine) Client(remote netip.AddrPort, clientID string) *Client {
	return &Client{
		engine: e, pool: &e.pool, caller: link.Caller{Addr: remote, ClientID: clientID, BorrowsRecords: true},
	}
}

// TopicName returns the name of a topic ID, without blocking. For an upstream cluster it uses the last known topics. A
// caller that needs a current result must send a Metadata request for the ID.
func (e *Engine) TopicName(id [16]byte) (string, bool) { return e.topics.name(id) }

// TopicID returns the ID of a topic, without blocking. For an upstream cluster it uses the last known topics, and
// requests a refresh if the name is unknown.
func (e *Engine) TopicID(name string) ([16]byte, bool) {
	id, ok := e.topics.id(name)
	if !ok && e.remote != nil {
		e.remote.RefreshForUnknownTopic()
	}
	return id, ok
}

// TopicChanges returns a counter that grows whenever a topic is added or removed, and sometimes for other changes. As
// long as the counter stays the same, [Engine.TopicNames] returns the same set of names.
func (e *Engine) TopicChanges() uint64 {
	e.topics.mu.RLock()
	defer e.topics.mu.RUnlock()
	return e.topics.changes
}

// TopicNames returns the names of all topics, in no particular order.
func (e *Engine) TopicNames() []string { return e.topics.allNames() }

// PartitionCount returns a topic's partition count, or 0 if the topic is unknown.
func (e *Engine) PartitionCount(topic string) int { return e.topics.partitionCount(topic) }

// LogDir returns the log directory that is reported to clients, or "" for an upstream cluster.
func (e *Engine) LogDir() string {
	if e.remote != nil {
		return ""
	}
	path, _, _ := e.dir.Disk()
	return path
}

// defaultMaxPartitions derives a partition limit from RLIMIT_NOFILE that leaves most file descriptors for other uses.
func defaultMaxPartitions() int {
	const (
		descriptorsPerPartition = 8       // a partition uses two; the others are left for connections and other files
		maxDescriptors          = 1 << 30 // applies if the process has a higher limit, or none
	)
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return maxNewPartitions
	}
	return int(min(limit.Cur, maxDescriptors) / descriptorsPerPartition)
}
