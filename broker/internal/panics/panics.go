// Package panics keeps a panic from ending the process. A panic in one request costs its connection. One that may have left
// shared state half changed makes the owner of the [Handler] shut down. Each is logged with its stack, and counted.
package panics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
)

// ErrRecovered is the error of work that panicked.
var ErrRecovered = errors.New("internal error")

// Handler receives the panics of one broker or engine. A nil Handler panics again. Safe for concurrent use.
type Handler struct {
	log   *slog.Logger
	count atomic.Uint64
	fatal context.Context //nolint:containedctx // keeps the first fatal panic
	stop  context.CancelCauseFunc
}

// New returns a Handler that logs to log.
func New(log *slog.Logger) *Handler {
	h := &Handler{log: log}
	h.fatal, h.stop = context.WithCancelCause(context.Background())
	return h
}

// Report records the value of recover, and returns it as an error. It is called while the stack of the panic still exists.
func (h *Handler) Report(value any, fatal bool, attrs ...slog.Attr) error {
	if h == nil {
		panic(value)
	}
	h.count.Add(1)
	attrs = append(attrs, slog.Any("panic", value), slog.Bool("fatal", fatal), slog.String("stack", string(debug.Stack())))
	h.log.LogAttrs(h.fatal, slog.LevelError, "recovered from a panic", attrs...)
	err := fmt.Errorf("%w: %v", ErrRecovered, value)
	if fatal {
		h.stop(err)
	}
	return err
}

// Catch is deferred by a function that changes no shared state. It makes a panic the function's error.
func (h *Handler) Catch(err *error) { //nolint:gocritic // it sets the caller's result
	if p := recover(); p != nil {
		*err = h.Report(p, false)
	}
}

// Stop is deferred by a goroutine that all connections depend on. It makes a panic fatal.
func (h *Handler) Stop() {
	if p := recover(); p != nil {
		_ = h.Report(p, true)
	}
}

// Count returns the number of panics.
func (h *Handler) Count() uint64 { return h.count.Load() }

// Failed is closed after a fatal panic.
func (h *Handler) Failed() <-chan struct{} { return h.fatal.Done() }

// Err returns the first fatal panic, or nil.
func (h *Handler) Err() error {
	if h == nil {
		return nil
	}
	return context.Cause(h.fatal)
}
