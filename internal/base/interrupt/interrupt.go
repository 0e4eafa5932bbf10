// Package interrupt decides what SIGINT and SIGTERM do to a command.
//
// By default they end the process at once, also while it reads or computes. A command that must clean up, or that ends
// well on a signal, calls [Catch] after it has read its input. Any other code that would leave something behind calls
// [Postpone] or [MkdirTemp].
//
// While no code waits for a signal, the kernel ends the process, and not Go's handler. That handler runs on one thread
// while the others go on. Ctrl-C also ends the writer of a pipeline, so they could take a part of the input for all of it.
//
// The package touches no signal unless the program has called [Manage], so packages that other programs link can use it.
package interrupt

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
)

// process is the state of this process's signals. mu guards the other fields.
var process struct { //nolint:gochecknoglobals // signals apply to the whole process
	mu      sync.Mutex
	cancel  context.CancelCauseFunc // ends the context of Manage; nil before Manage
	caught  bool                    // Catch was called
	holds   int                     // the calls of Postpone that have not been released
	pending syscall.Signal          // the signal that ends the process after the last release, or 0

	hangupCaught bool                      // NotifyHangup was called
	handlers     map[syscall.Signal]action // Go's handlers of the signals that the kernel may act on by itself
}

// endingSignals returns those of SIGINT, SIGTERM and SIGHUP that are not ignored. Go never reports SIGTERM as ignored,
// so the list is not empty, which would mean all signals to [signal.Notify].
func endingSignals() []os.Signal {
	return slices.DeleteFunc([]os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP}, signal.Ignored)
}

// updateActions gives Go's handler the signals that code waits for, and leaves the others to the kernel. The caller
// must hold process.mu.
func updateActions() {
	for number, handler := range process.handlers {
		isCaught := process.caught
		if number == syscall.SIGHUP {
			isCaught = process.hangupCaught
		}
		if isCaught || process.holds > 0 {
			setAction(number, handler)
		} else {
			setAction(number, action{})
		}
	}
}

// Manage gives this package the process's signals. It returns the context that a signal ends after [Catch]. Call it
// once. Afterwards, [signal.Notify] gets SIGINT, SIGTERM and SIGHUP only after [Catch], [NotifyHangup] or in [Shield].
func Manage() context.Context {
	process.mu.Lock()
	defer process.mu.Unlock()
	ctx, cancel := context.WithCancelCause(context.Background())
	process.cancel = cancel
	process.handlers = currentActions(endingSignals())
	updateActions()
	return ctx
}

// Catch makes SIGINT and SIGTERM end the context of [Manage] instead of the process, from now on. A read from a pipe or
// a terminal does not notice that, so read all input first. Further calls do nothing.
func Catch() {
	process.mu.Lock()
	defer process.mu.Unlock()
	if process.cancel == nil || process.caught {
		return
	}
	process.caught = true
	updateActions()
	cancel := process.cancel
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGINT, syscall.SIGTERM)
	go func() { cancel(errors.New((<-received).String() + " signal received")) }()
}

// NotifyHangup sends SIGHUP to c from now on, unless it is ignored, as under nohup.
func NotifyHangup(c chan<- os.Signal) {
	process.mu.Lock()
	defer process.mu.Unlock()
	if signal.Ignored(syscall.SIGHUP) {
		return
	}
	process.hangupCaught = true
	updateActions()
	signal.Notify(c, syscall.SIGHUP)
}

// Postpone keeps SIGINT, SIGTERM and SIGHUP from ending the process until release is called. If such a signal has arrived,
// release ends the process with it. Calls may overlap: the last release does that. done is closed by the signal, or else
// by release, which is safe to call twice. After [Catch], signals do not close done.
func Postpone() (done <-chan struct{}, release func()) {
	process.mu.Lock()
	defer process.mu.Unlock()
	ended := make(chan struct{})
	if process.cancel == nil || process.caught {
		return ended, sync.OnceFunc(func() { close(ended) })
	}
	process.holds++
	updateActions()
	received := make(chan os.Signal, 1)
	if process.pending != 0 {
		received <- process.pending
	}
	signal.Notify(received, endingSignals()...)
	var first os.Signal
	go func() {
		first = <-received
		close(ended)
	}()
	return ended, sync.OnceFunc(func() {
		signal.Stop(received)
		close(received)
		<-ended
		endHold(first)
	})
}

// PostponeContext is [Postpone] with a context that ends in place of done.
func PostponeContext(ctx context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	done, release := Postpone()
	go func() {
		<-done
		cancel()
	}()
	return ctx, release
}

// Shield calls f, which catches SIGINT and SIGTERM for itself and may go on doing so after it has returned. A signal
// during f ends the process after it, and a later one at once.
func Shield(f func()) {
	_, release := Postpone()
	f()
	release()
	process.mu.Lock()
	defer process.mu.Unlock()
	isManaged, isAwaited := process.cancel != nil, process.caught || process.holds > 0
	if isManaged && !isAwaited {
		signal.Reset(syscall.SIGINT, syscall.SIGTERM)
	}
}

// endHold ends one call of [Postpone], during which a signal was received unless that is nil.
func endHold(received os.Signal) {
	process.mu.Lock()
	defer process.mu.Unlock()
	process.holds--
	updateActions()
	if number, ok := received.(syscall.Signal); ok {
		process.pending = number
	}
	if process.holds > 0 || process.pending == 0 {
		return
	}
	signal.Reset(process.pending)
	_ = syscall.Kill(os.Getpid(), process.pending) // this process exists
	select {}                                      // another thread may take the signal
}
