package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
)

// kfakeBackend is the [link.Backend] for franz-go's kfake, which runs in this process and is reached through [memConn].
//
// kfake numbers its nodes from 0, and its controller does not change when nodes are added or removed. If node.id is not
// 0, that node is added and node 0 is removed, but requests for the controller still go to node 0's listener. For a
// [Host], kfake starts with one extra node, node 0, which is then removed, and the last node is the controller.
type kfakeBackend struct {
	cluster *kfake.Cluster
	// dataListener belongs to the node with the engine's node ID.
	dataListener *memListener
	// controllerListener belongs to kfake's controller. It is dataListener if node.id is 0, and on a [Host].
	controllerListener *memListener
	// nodeListeners belong to the nodes after node 0, which on a [Host] are the nodes 1, 2 …
	nodeListeners []*memListener

	dir    string // the data directory, for messages
	log    *slog.Logger
	panics *panics.Handler
	// lastError is the last error that kfake has logged. It reports a failure to save its state in no other way.
	lastError atomic.Pointer[string]
	halted    chan struct{} // closed by [kfakeBackend.halt]

	frames sync.Pool

	// callMu is read-locked while the call method runs, so that Close waits for running calls. kfake's methods would
	// block forever after kfake is closed.
	callMu sync.RWMutex

	mu          sync.Mutex
	conns       map[*memConn]struct{}
	connsClosed sync.WaitGroup // counts the open connections, so that Close can wait for them
	closed      bool
	failure     error // the first failed write
}

// startKfake starts kfake with in-memory listeners, and gives its nodes the IDs that o needs.
func startKfake(o Options) (*kfakeBackend, error) {
	backend := &kfakeBackend{
		conns: map[*memConn]struct{}{}, dir: o.Dir, log: o.Log, panics: o.Panics, halted: make(chan struct{}),
	}
	backend.frames.New = func() any { return new([]byte) }

	var listeners []*memListener
	opts := []kfake.Opt{
		kfake.NumBrokers(1 + len(o.nodeAddrs)),
		kfake.ClusterID(o.ClusterID),
		kfake.DefaultNumPartitions(max(o.DefaultPartitions, 1)),
		kfake.ListenFn(func(string, string) (net.Listener, error) {
			// kfake needs a host and port for its responses. The nodes of a Host have real addresses. Node 0 and the
			// node of an embedded engine get a placeholder, which the API layer replaces.
			isNodeZero := len(listeners) == 0
			addr := net.Addr(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1})
			if !isNodeZero && len(o.nodeAddrs) > 0 {
				addr = o.nodeAddrs[len(listeners)-1]
			}
			// In an embedded engine, node 0 is still the controller after it has been removed.
			ignoreClose := isNodeZero && o.NodeID != 0 && len(o.nodeAddrs) == 0
			l := newMemListener(addr, ignoreClose)
			listeners = append(listeners, l)
			return l, nil
		}),
		kfake.WithLogger(backend),
	}
	if o.Dir != "" {
		opts = append(opts, kfake.DataDir(o.Dir))
	}
	if o.SyncWrites {
		opts = append(opts, kfake.SyncWrites())
	}
	opts = append(opts, kfake.BrokerConfigs(kfakeConfigs(o.levels())))
	err := backend.unlessHalted(func() (err error) {
		backend.cluster, err = kfake.NewCluster(opts...) // it writes the markers of transactions that have expired
		return err
	})
	if err != nil {
		for _, l := range listeners {
			l.forceClose()
		}
		return nil, fmt.Errorf("start the engine: %w", err)
	}
	backend.controllerListener = listeners[len(listeners)-1]
	// Replace node 0 with the broker's node. The nodes of a Host exist already, so there node 0 is only removed.
	if o.NodeID != 0 {
		err = backend.call(func(cluster *kfake.Cluster) error {
			if len(o.nodeAddrs) == 0 {
				if _, _, addErr := cluster.AddNode(o.NodeID, 0); addErr != nil {
					return addErr
				}
			}
			return cluster.RemoveNode(0)
		})
		if err != nil {
			return nil, errors.Join(fmt.Errorf("add engine node %d: %w", o.NodeID, err), backend.Close())
		}
	}
	backend.dataListener = listeners[len(listeners)-1] // AddNode may have appended a listener
	backend.nodeListeners = listeners[1:]
	return backend, nil
}

// Open opens a connection to kfake's controller if toController is set, and otherwise to the engine's own node.
func (b *kfakeBackend) Open(toController bool) (link.Conn, error) {
	if toController {
		return b.openTo(b.controllerListener)
	}
	return b.openTo(b.dataListener)
}

// call runs f, which may call kfake's methods, and keeps the backend from closing meanwhile. If the backend is closed
// already, it returns [link.ErrClosed] without running f. Every call of kfake goes through it, because a halted kfake
// would never return.
func (b *kfakeBackend) call(f func(*kfake.Cluster) error) error {
	b.callMu.RLock()
	defer b.callMu.RUnlock()
	if b.closed {
		return link.ErrClosed
	}
	return b.unlessHalted(func() error { return f(b.cluster) })
}

// openTo opens a connection to the node behind a listener.
func (b *kfakeBackend) openTo(listener *memListener) (link.Conn, error) {
	var conn *memConn
	conn = newMemConn(&b.frames, func() { b.removeConn(conn) })
	b.mu.Lock()
	if b.closed || b.failure != nil {
		b.mu.Unlock()
		return nil, link.ErrClosed
	}
	b.conns[conn] = struct{}{}
	b.connsClosed.Add(1)
	b.mu.Unlock()
	if err := listener.dial(conn); err != nil {
		conn.Disconnect()
		return nil, err
	}
	return conn, nil
}

// openConns returns the connections that are open now.
func (b *kfakeBackend) openConns() []*memConn {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.conns))
}

// removeConn forgets a connection that has been closed, so that Close no longer waits for it.
func (b *kfakeBackend) removeConn(conn *memConn) {
	b.mu.Lock()
	delete(b.conns, conn)
	b.mu.Unlock()
	b.connsClosed.Done()
}

// Close closes all connections and stops kfake, which saves its state unless it is halted. It fails if a write fails
// meanwhile.
func (b *kfakeBackend) Close() error {
	b.callMu.Lock()
	b.mu.Lock()
	b.closed = true
	hadFailed := b.failure != nil
	b.mu.Unlock()
	b.callMu.Unlock()
	// The writes in flight end first. While kfake closes, it acknowledges requests without writing to its state logs.
	for _, conn := range b.openConns() {
		conn.Disconnect()
	}
	b.connsClosed.Wait()
	b.lastError.Store(nil)
	err := b.unlessHalted(func() error {
		b.cluster.Close()
		if text := b.lastError.Load(); text != nil {
			return errors.New(*text)
		}
		return nil
	})
	b.controllerListener.forceClose()
	if b.dataListener != nil {
		b.dataListener.forceClose()
	}
	for _, listener := range b.nodeListeners {
		listener.forceClose()
	}
	if err = cmp.Or(b.writeFailure(), err); err != nil && !hadFailed {
		return fmt.Errorf("save the engine's state: %w", err)
	}
	return nil //nolint:nilerr // an earlier failure was reported when it stopped the engine
}

// Logf forwards one of kfake's log messages to slog, and keeps the text of an error. It halts kfake if the message
// reports a failed write.
func (b *kfakeBackend) Logf(level kfake.LogLevel, format string, args ...any) {
	slogLevel := slog.LevelDebug // kfake logs every unusual request at the info level, which is too noisy
	switch level {
	case kfake.LogLevelError:
		slogLevel = slog.LevelError
		b.lastError.Store(new(fmt.Sprintf(format, args...)))
	case kfake.LogLevelWarn:
		slogLevel = slog.LevelWarn
		if text := fmt.Sprintf(format, args...); datadir.ReportsFailedWrite(text) {
			b.halt(errors.New(text))
		}
	default:
	}
	ctx := context.Background()
	if b.log.Enabled(ctx, slogLevel) {
		b.log.LogAttrs(ctx, slogLevel, "engine storage", slog.String("text", fmt.Sprintf(format, args...)))
	}
}
