package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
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

	log *kfakeLogger

	frames sync.Pool

	// callMu is read-locked while the call method runs, so that Close waits for running calls. kfake's methods would
	// block forever after kfake is closed.
	callMu sync.RWMutex

	mu          sync.Mutex
	conns       map[*memConn]struct{}
	connsClosed sync.WaitGroup // counts the open connections, so that Close can wait for them
	closed      bool
}

// startKfake starts kfake with in-memory listeners, and gives its nodes the IDs that o needs.
func startKfake(o Options) (*kfakeBackend, error) {
	backend := &kfakeBackend{conns: map[*memConn]struct{}{}, log: &kfakeLogger{log: o.Log}}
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
		kfake.WithLogger(backend.log),
	}
	if o.Dir != "" {
		opts = append(opts, kfake.DataDir(o.Dir))
	}
	if o.SyncWrites {
		opts = append(opts, kfake.SyncWrites())
	}
	opts = append(opts, kfake.BrokerConfigs(kfakeConfigs(o.levels())))
	cluster, err := kfake.NewCluster(opts...)
	if err != nil {
		return nil, fmt.Errorf("start the engine: %w", err)
	}
	backend.cluster = cluster
	backend.controllerListener = listeners[len(listeners)-1]
	// Replace node 0 with the broker's node. The nodes of a Host exist already, so there node 0 is only removed.
	if o.NodeID != 0 {
		if len(o.nodeAddrs) == 0 {
			_, _, err = cluster.AddNode(o.NodeID, 0)
		}
		if err == nil {
			err = cluster.RemoveNode(0)
		}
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
// already, it returns [link.ErrClosed] without running f.
func (b *kfakeBackend) call(f func(*kfake.Cluster) error) error {
	b.callMu.RLock()
	defer b.callMu.RUnlock()
	if b.closed {
		return link.ErrClosed
	}
	return f(b.cluster)
}

// openTo opens a connection to the node behind a listener.
func (b *kfakeBackend) openTo(listener *memListener) (link.Conn, error) {
	var conn *memConn
	conn = newMemConn(&b.frames, func() { b.removeConn(conn) })
	b.mu.Lock()
	if b.closed {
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

func (b *kfakeBackend) WriteFailures() uint64 { return b.log.writeFailures.Load() }

// removeConn forgets a connection that has been closed, so that Close no longer waits for it.
func (b *kfakeBackend) removeConn(conn *memConn) {
	b.mu.Lock()
	delete(b.conns, conn)
	b.mu.Unlock()
	b.connsClosed.Done()
}

// Close stops kfake, which saves its state, and closes all connections. It fails if kfake logged an error while it
// stopped.
func (b *kfakeBackend) Close() error {
	b.callMu.Lock()
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.callMu.Unlock()
	b.log.lastError.Store(nil)
	b.cluster.Close() // saves the state, then closes its ends of the connections
	saveErr := b.log.lastError.Load()
	b.controllerListener.forceClose()
	if b.dataListener != nil {
		b.dataListener.forceClose()
	}
	for _, listener := range b.nodeListeners {
		listener.forceClose()
	}
	b.mu.Lock()
	conns := make([]*memConn, 0, len(b.conns))
	for conn := range b.conns {
		conns = append(conns, conn)
	}
	b.mu.Unlock()
	for _, conn := range conns {
		conn.closeWithError(link.ErrClosed)
	}
	b.connsClosed.Wait()
	if saveErr != nil {
		return fmt.Errorf("save the engine's state: %s", *saveErr)
	}
	return nil
}

// kfakeLogger forwards kfake's log messages to slog. It also keeps the last error and counts failed writes, because
// kfake reports both only in its log.
type kfakeLogger struct {
	log           *slog.Logger
	lastError     atomic.Pointer[string]
	writeFailures atomic.Uint64
}

// Logf logs one of kfake's messages. It also keeps an error's text, and counts a warning about a failed write.
func (l *kfakeLogger) Logf(level kfake.LogLevel, format string, args ...any) {
	var slogLevel slog.Level
	switch level {
	case kfake.LogLevelError:
		slogLevel = slog.LevelError
		text := fmt.Sprintf(format, args...)
		l.lastError.Store(&text)
	case kfake.LogLevelWarn:
		slogLevel = slog.LevelWarn
		// Count a failed write that kfake only logs, and after which it still acknowledges the request. A failed write
		// of a record batch is not counted, because kfake returns an error for it.
		if strings.HasPrefix(format, "persist ") && !strings.HasPrefix(format, "persist batch") {
			l.writeFailures.Add(1)
		}
	default: // kfake logs every unusual request at the info level, which is too noisy for the broker's log
		slogLevel = slog.LevelDebug
	}
	ctx := context.Background()
	if l.log.Enabled(ctx, slogLevel) {
		l.log.LogAttrs(ctx, slogLevel, "engine storage", slog.String("text", fmt.Sprintf(format, args...)))
	}
}
