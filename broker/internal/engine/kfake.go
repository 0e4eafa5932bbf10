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

// kfakePlane is franz-go's kfake in this process, reached over [memLink].
//
// Its nodes count from 0 and its controller stays the node that was there first, so that with another node.id topics
// are made over a link to node 0, whose listener outlives its node. Where it hosts several nodes, it starts with one
// more, and the last is its controller.
type kfakePlane struct {
	cluster    *kfake.Cluster
	data       *memListener   // of node.id
	controller *memListener   // of the node that kfake started with; the same as data when node.id is 0
	hosted     []*memListener // of the nodes 1, 2 … of [Options].hosted

	log *slogger

	frames sync.Pool

	calls sync.RWMutex // read-locked during a call of cluster, which would block for ever after its Close

	mu    sync.Mutex
	links map[*memLink]struct{}
	gone  sync.WaitGroup // one for each open link
	down  bool
}

func startKfake(o Options) (*kfakePlane, error) {
	p := &kfakePlane{links: map[*memLink]struct{}{}, log: &slogger{log: o.Log}}
	p.frames.New = func() any { return new([]byte) }

	var made []*memListener
	opts := []kfake.Opt{
		kfake.NumBrokers(1 + len(o.hosted)),
		kfake.ClusterID(o.ClusterID),
		kfake.DefaultNumPartitions(max(o.DefaultPartitions, 1)),
		kfake.ListenFn(func(string, string) (net.Listener, error) {
			// kfake splits the port off to answer it; the front door answers its own.
			first := len(made) == 0
			addr := net.Addr(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1})
			if !first && len(o.hosted) > 0 {
				addr = o.hosted[len(made)-1]
			}
			l := newMemListener(addr, first && o.NodeID != 0 && len(o.hosted) == 0)
			made = append(made, l)
			return l, nil
		}),
		kfake.WithLogger(p.log),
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
	p.cluster, p.controller = cluster, made[len(made)-1]
	if o.NodeID != 0 {
		if len(o.hosted) == 0 {
			_, _, err = cluster.AddNode(o.NodeID, 0)
		}
		if err == nil {
			err = cluster.RemoveNode(0)
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("add engine node %d: %w", o.NodeID, err), p.Close())
		}
	}
	p.data, p.hosted = made[len(made)-1], made[1:]
	return p, nil
}

func (p *kfakePlane) Open(controller bool) (link.Conn, error) {
	if controller {
		return p.openTo(p.controller)
	}
	return p.openTo(p.data)
}

// call runs f, which may call the methods of kfake, unless the plane is closed.
func (p *kfakePlane) call(f func(*kfake.Cluster) error) error {
	p.calls.RLock()
	defer p.calls.RUnlock()
	if p.down {
		return link.ErrClosed
	}
	return f(p.cluster)
}

// openTo makes a link to one node.
func (p *kfakePlane) openTo(to *memListener) (link.Conn, error) {
	var l *memLink
	l = newMemLink(&p.frames, func() { p.forget(l) })
	p.mu.Lock()
	if p.down {
		p.mu.Unlock()
		return nil, link.ErrClosed
	}
	p.links[l] = struct{}{}
	p.gone.Add(1)
	p.mu.Unlock()
	if err := to.dial(l); err != nil {
		l.Disconnect()
		return nil, err
	}
	return l, nil
}

func (p *kfakePlane) WriteFailures() uint64 { return p.log.unsaved.Load() }

func (p *kfakePlane) forget(l *memLink) {
	p.mu.Lock()
	delete(p.links, l)
	p.mu.Unlock()
	p.gone.Done()
}

func (p *kfakePlane) Close() error {
	p.calls.Lock()
	p.mu.Lock()
	p.down = true
	p.mu.Unlock()
	p.calls.Unlock()
	p.log.last.Store(nil)
	p.cluster.Close() // writes the state, then drops its ends of the links
	failed := p.log.last.Load()
	p.controller.hangUp()
	if p.data != nil {
		p.data.hangUp()
	}
	for _, l := range p.hosted {
		l.hangUp()
	}
	p.mu.Lock()
	left := make([]*memLink, 0, len(p.links))
	for l := range p.links {
		left = append(left, l)
	}
	p.mu.Unlock()
	for _, l := range left {
		l.shut(link.ErrClosed)
	}
	p.gone.Wait()
	if failed != nil {
		return fmt.Errorf("save the engine's state: %s", *failed)
	}
	return nil
}

// slogger passes kfake's lines on, and keeps the last error: kfake tells only its log that it could not save its state.
type slogger struct {
	log     *slog.Logger
	last    atomic.Pointer[string]
	unsaved atomic.Uint64
}

func (s *slogger) Logf(level kfake.LogLevel, format string, args ...any) {
	var to slog.Level
	switch level {
	case kfake.LogLevelError:
		to = slog.LevelError
		text := fmt.Sprintf(format, args...)
		s.last.Store(&text)
	case kfake.LogLevelWarn:
		to = slog.LevelWarn
		// It answers all the same, but for records.
		if strings.HasPrefix(format, "persist ") && !strings.HasPrefix(format, "persist batch") {
			s.unsaved.Add(1)
		}
	default: // what kfake calls info is a line for each odd request
		to = slog.LevelDebug
	}
	ctx := context.Background()
	if s.log.Enabled(ctx, to) {
		s.log.LogAttrs(ctx, to, "engine storage", slog.String("text", fmt.Sprintf(format, args...)))
	}
}
