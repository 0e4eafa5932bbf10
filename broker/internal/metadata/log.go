package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/gofrs/flock"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// privateTopic is the topic of a private log, which only this broker uses.
const privateTopic = "__cluster_metadata"

// maxEntryBytes bounds the encoded size of one change, and maxBatchBytes that of a batch of changes.
const (
	maxEntryBytes = 16 << 20
	maxBatchBytes = 2 * maxEntryBytes
)

// topicLog is the metadata log, stored in a single-partition topic.
type topicLog struct {
	kafka *kafkaClient
	topic string

	remote *Remote // the location of a shared log; nil for a private log

	lock    *flock.Flock // lock on the log's directory; nil for an in-memory log
	cluster *kfake.Cluster
	// writeErr is the first failed write to the files of a private log. The log then takes no more entries, because
	// kfake does not undo all of a failed write, and the store stops.
	writeErr atomic.Pointer[error]
}

// writeFailure returns the error of l.writeErr, or nil.
func (l *topicLog) writeFailure() error {
	if err := l.writeErr.Load(); err != nil {
		return permanentError{*err}
	}
	return nil
}

func (l *topicLog) snapshotTopic() string  { return l.topic + "_snapshots" }
func (l *topicLog) heartbeatTopic() string { return l.topic + "_heartbeats" }

// openPrivate opens a log in an in-process kfake cluster, which stores its data in dir, or in memory if dir is "". The
// cluster listens on an in-memory pipe, so no client can reach it.
func openPrivate(dir string, log *slog.Logger) (*topicLog, error) {
	l := &topicLog{topic: privateTopic}
	opts := []kfake.Opt{
		kfake.NumBrokers(1),
		kfake.SyncWrites(),
		// The interval is 100 years, so that kfake's log cleaner never runs.
		kfake.BrokerConfigs(map[string]string{"log.cleaner.backoff.ms": "3153600000000"}),
		kfake.WithLogger(kfakeLogger{log, &l.writeErr}),
	}
	if dir != "" {
		if err := l.lockDir(dir); err != nil {
			return nil, err
		}
		opts = append(opts, kfake.DataDir(dir))
	}
	pipe := newPipeListener()
	opts = append(opts, kfake.ListenFn(func(string, string) (net.Listener, error) { return pipe, nil }))
	var err error
	if l.cluster, err = kfake.NewCluster(opts...); err != nil {
		return nil, errors.Join(fmt.Errorf("open metadata log: %w", err), l.close())
	}
	for _, topic := range []string{l.topic, l.snapshotTopic()} {
		if l.cluster.TopicInfo(topic) != nil {
			continue
		}
		if err = errors.Join(l.cluster.CreateTopic(topic, 1, logTopicConfigs()), l.writeFailure()); err != nil {
			return nil, errors.Join(fmt.Errorf("create topic %s: %w", topic, err), l.close())
		}
	}
	l.kafka, err = newKafkaClient(inProcessOverhead, kgo.SeedBrokers(l.cluster.ListenAddrs()...),
		kgo.Dialer(pipe.DialContext))
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	return l, nil
}

// lockDir creates dir and locks it against other processes. The lock lasts until the log is closed or this process
// ends, however it ends.
func (l *topicLog) lockDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil { // only the owner has access, because the log holds SCRAM keys
		return fmt.Errorf("create metadata directory: %w", err)
	}
	lock := flock.New(filepath.Join(dir, ".lock"), flock.SetFlag(os.O_CREATE|os.O_RDWR))
	locked, err := lock.TryLock()
	if err == nil && !locked {
		err = ErrInUse
	}
	if err != nil {
		return fmt.Errorf("lock metadata directory %s: %w", dir, err)
	}
	l.lock = lock
	return nil
}

// endOffset returns the offset after the last entry.
func (l *topicLog) endOffset(ctx context.Context) (int64, error) {
	return l.kafka.listOffset(ctx, l.topic, latestOffset)
}

// append writes values as the next entries, in one batch, and returns once they are durable.
func (l *topicLog) append(ctx context.Context, values [][]byte) error {
	if err := l.writeFailure(); err != nil {
		return err
	}
	_, err := l.kafka.produce(ctx, l.topic, values, produceTimeout)
	if err != nil {
		return cmp.Or(l.writeFailure(), err)
	}
	return nil
}

// poll returns entries of the log, starting at the given offset. If there are none, it waits up to pollWait for some to
// arrive. The end result is the offset after the log's last entry.
func (l *topicLog) poll(ctx context.Context, from int64) (records []*kgo.Record, end int64, err error) {
	if err := l.writeFailure(); err != nil {
		return nil, 0, err
	}
	return l.kafka.fetch(ctx, l.topic, from, pollWait)
}

// pollWait is the maximum wait of a fetch. So a reachable log responds about this often, even if it has no new entries.
const pollWait = 500 * time.Millisecond

func (l *topicLog) close() error {
	if l.kafka != nil {
		l.kafka.client.Close()
	}
	if l.cluster != nil {
		l.cluster.Close()
	}
	if l.lock == nil {
		return nil
	}
	return l.lock.Unlock()
}

// kfakeLogger logs the warnings and errors of the in-process kfake cluster, and keeps its first failed write.
type kfakeLogger struct {
	log      *slog.Logger
	writeErr *atomic.Pointer[error]
}

func (k kfakeLogger) Logf(level kfake.LogLevel, format string, args ...any) {
	if level != kfake.LogLevelError && level != kfake.LogLevelWarn {
		return
	}
	text := fmt.Sprintf(format, args...)
	k.log.Warn("metadata log", slog.String("detail", text))
	if datadir.ReportsFailedWrite(text) {
		k.writeErr.CompareAndSwap(nil, new(fmt.Errorf("write to the metadata log: %s", text)))
	}
}

// pipeListener is a listener that only this process can dial.
type pipeListener struct {
	conns chan net.Conn
	done  chan struct{}
}

func newPipeListener() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), done: make(chan struct{})}
}

// DialContext connects to the listener, whatever the address.
func (p *pipeListener) DialContext(ctx context.Context, _, _ string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.conns <- server:
		return client, nil
	case <-p.done:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Accept returns the next dialled connection.
func (p *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

// Close makes Accept and DialContext fail. It may be called repeatedly, but not concurrently.
func (p *pipeListener) Close() error {
	select {
	case <-p.done:
	default:
		close(p.done)
	}
	return nil
}

// Addr returns a placeholder address. The listener has no socket.
func (*pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
