package broker

import (
	"context"
	"log/slog"
	"sync"
)

// closableLog returns a logger that writes to log until closeLog is called. closeLog waits for the records that are
// being written. Timers and the callbacks of failed requests can outlive a shutdown, when the log's destination may be
// gone: the log of a finished test panics.
func closableLog(log *slog.Logger) (closable *slog.Logger, closeLog func()) {
	state := &logState{}
	return slog.New(closableHandler{log.Handler(), state}), state.close
}

// logState is shared by a closableHandler and the handlers derived from it.
type logState struct {
	mu     sync.RWMutex // held for reading while a record is written
	closed bool
}

func (s *logState) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
}

// closableHandler drops records once its state is closed.
type closableHandler struct {
	slog.Handler
	state *logState
}

func (h closableHandler) Handle(ctx context.Context, r slog.Record) error {
	h.state.mu.RLock()
	defer h.state.mu.RUnlock()
	if h.state.closed {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h closableHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return closableHandler{h.Handler.WithAttrs(attrs), h.state}
}

func (h closableHandler) WithGroup(name string) slog.Handler {
	return closableHandler{h.Handler.WithGroup(name), h.state}
}
