// Package panics recovers from panics, so that they do not end the process. A panic in one request closes only that
// request's connection. A panic that may have left shared state inconsistent is fatal, and makes the owner of the
// [Handler] shut down. Each recovered panic is logged with its stack trace and counted.
package panics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
)

// ErrRecovered is wrapped by the error that replaces a recovered panic.
var ErrRecovered = errors.New("internal error")

// Handler logs and counts the panics of one broker or engine. It is safe for concurrent use. On a nil Handler, Report,
// Catch and Stop raise the panic again.
type Handler struct {
	log         *slog.Logger
	count       atomic.Uint64
	fatal       context.Context // used as a one-time signal: the first fatal panic cancels it and becomes its cause
	cancelFatal context.CancelCauseFunc
}

// New returns a Handler that writes to the given logger.
func New(log *slog.Logger) *Handler {
	h := &Handler{log: log}
	h.fatal, h.cancelFatal = context.WithCancelCause(context.Background())
	return h
}

// Report logs and counts a value returned by recover, and returns it as an error that wraps [ErrRecovered]. Call it
// from the deferred function, so that the logged stack trace shows the panic. If the fatal parameter is true, it also
// closes the [Handler.Failed] channel.
func (h *Handler) Report(value any, fatal bool, attrs ...slog.Attr) error {
	if h == nil {
		panic(value)
	}
	h.count.Add(1)
	attrs = append(attrs, slog.Any("panic", value), slog.Bool("fatal", fatal),
		slog.String("stack", string(debug.Stack())))
	h.log.LogAttrs(h.fatal, slog.LevelError, "recovered from a panic", attrs...)
	err := fmt.Errorf("%w: %v", ErrRecovered, value)
	if fatal {
		h.cancelFatal(err)
	}
	return err
}

// Catch recovers from a panic, reports it as not fatal, and stores the error in *err. Defer it in a function that
// changes no shared state.
func (h *Handler) Catch(err *error) { //nolint:gocritic // err must be a pointer, because Catch sets the caller's named result
	if p := recover(); p != nil {
		const fatal = false
		*err = h.Report(p, fatal)
	}
}

// Stop recovers from a panic and reports it as fatal. Defer it in a goroutine that all connections depend on.
func (h *Handler) Stop() {
	if p := recover(); p != nil {
		const fatal = true
		_ = h.Report(p, fatal)
	}
}

// Fail closes the [Handler.Failed] channel for a fatal error that is no panic, such as a failed write. It does nothing
// on a nil Handler.
func (h *Handler) Fail(err error) {
	if h != nil {
		h.cancelFatal(err)
	}
}

// Count returns the number of panics that were reported, fatal or not.
func (h *Handler) Count() uint64 { return h.count.Load() }

// Failed returns a channel that is closed after a fatal panic or [Handler.Fail].
func (h *Handler) Failed() <-chan struct{} { return h.fatal.Done() }

// Err returns the error for the first fatal panic or [Handler.Fail], or nil if there has been none.
func (h *Handler) Err() error {
	if h == nil {
		return nil
	}
	return context.Cause(h.fatal)
}
