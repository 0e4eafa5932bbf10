package engine

import (
	"fmt"
	"log/slog"
	"runtime"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// The engine stops at the first write to its data directory that fails, as Kafka does. It cannot go on, because kfake
// changes its memory before it writes and undoes nothing. It would acknowledge the retry of a batch as a duplicate,
// take records for a topic that is in no file, and append entries behind half an entry.
//
// The files are left as a kill at that write would leave them, and the next start repairs them in the same way.

// stopIfWriteFailed takes the result of a write to one of the engine's own files. After an error it stops the engine,
// and returns an error that wraps [link.ErrClosed], so that the client gets no response.
func (e *Engine) stopIfWriteFailed(err error) error {
	if err == nil {
		return nil
	}
	backend, _ := e.backend.(*kfakeBackend)
	if backend.recordFailure(err) {
		backend.announceFailure()
	}
	return closedBy(err)
}

func closedBy(failedWrite error) error { return fmt.Errorf("%w: %w", link.ErrClosed, failedWrite) }

// writeFailure returns the failed write that has stopped the engine, or nil.
func (e *Engine) writeFailure() error {
	if backend, ok := e.backend.(*kfakeBackend); ok {
		return backend.writeFailure()
	}
	return nil
}

func (b *kfakeBackend) writeFailure() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failure
}

// recordFailure keeps the first failed write, after which the backend opens no connection. It reports whether cause is
// the first.
func (b *kfakeBackend) recordFailure(cause error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failure != nil {
		return false
	}
	b.failure = fmt.Errorf("write to data directory %s: %w", b.dir, cause)
	return true
}

// announceFailure closes all connections, and tells the engine's owner to shut down.
func (b *kfakeBackend) announceFailure() {
	err := b.writeFailure()
	b.log.Error("stopping after a failed write: free disk space, raise ulimit -n or repair the disk, then start again",
		slog.Any("error", err))
	for _, conn := range b.openConns() {
		conn.closeWithError(link.ErrClosed)
	}
	b.panics.Fail(err)
}

// halt ends the calling goroutine, which is the one on which kfake does all its work. kfake reports a failed write only
// to its logger, so this is the only way to keep it from the writes that follow. It might otherwise save the offsets of
// a transaction whose markers are missing.
//
// kfake cannot be closed afterwards. Its open files and the calls that wait for it remain until the process ends.
func (b *kfakeBackend) halt(cause error) {
	isFirst := b.recordFailure(cause)
	close(b.halted) // before the owner hears of it, or its Close would call kfake
	if isFirst {
		b.announceFailure()
	}
	runtime.Goexit()
}

// unlessHalted runs f, which may call kfake. If kfake is halted before f returns, it returns an error that wraps
// [link.ErrClosed].
func (b *kfakeBackend) unlessHalted(f func() error) error {
	select {
	case <-b.halted:
		return closedBy(b.writeFailure())
	default:
	}
	result := make(chan error, 1)
	go func() {
		result <- func() (err error) {
			defer b.panics.Catch(&err)
			return f()
		}()
	}()
	select {
	case err := <-result:
		return err
	case <-b.halted:
		return closedBy(b.writeFailure())
	}
}
