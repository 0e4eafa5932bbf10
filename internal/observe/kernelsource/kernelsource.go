// Package kernelsource implements [broker.KernelSource], which gives a broker the kernel's counts of its sockets.
//
// There are two ways to count. BPF programs ([sockacct]) see every state change and the first bytes of each connection.
// Their counts are exact, and each report states whether events were lost. Without the necessary privileges, or if the
// programs cannot see a listener's cgroup, the package polls the kernel's socket table ([sockdiag]). Polling misses
// connections that open and close between two polls, and it yields no TLS or served counts. Each report states these
// limits. Individual connections that the programs cannot track are added from the socket table, which also makes the
// counts a lower bound.
//
// [Local] counts in the broker's own process and network namespace. [Serve] runs in a lab's owner process and counts
// for many brokers, each in its own namespace. The brokers connect to it with [Dial]. Loading the programs once adds
// less overhead to each connection on the machine than loading them in every broker. [Observe] counts the listeners of
// other programs, and [OpenSockets] lists the connections that one process has accepted.
package kernelsource

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/observe/kernel"
)

// Mode is a value of the broker config kernel.accounting.
type Mode string

// These are the values of kernel.accounting, other than lab:<socket>.
const (
	Auto    Mode = "auto"    // use BPF if it works, otherwise the socket table
	Require Mode = "require" // use BPF or fail
	Off     Mode = "off"     // count nothing
)

// labPrefix precedes the path of a lab owner's socket in kernel.accounting.
const labPrefix = "lab:"

// Options configures any of the sources. The zero value is suitable for a broker.
type Options struct {
	// Without lists features that must not be used even if the kernel has them, in order to test the fallbacks. If it
	// is nil, the set is read from the environment variable [kernel.EnvOff].
	Without kernel.Set
	// Log receives errors that occur in the background, between reports. If it is nil, they are discarded.
	Log *slog.Logger
	// WholeHierarchy falls back to the socket table unless the BPF programs see every cgroup. Set it when counting
	// other programs over time, because a listener could open and close in an unseen cgroup between two checks.
	WholeHierarchy bool
	CountOpens     bool // count the connections opened by each client address, for [Observer.Opens]
	// Sources is the number of pairs of listener and client address to expect. It only matters above
	// [sockacct.DefaultMaxSources].
	Sources int
}

func (o *Options) log() *slog.Logger {
	if o.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return o.Log
}

// Open creates the source for a value of kernel.accounting: "auto", "require", "off" or "lab:<socket>".
func Open(setting string, o Options) (broker.KernelSource, error) {
	if socket, ok := strings.CutPrefix(setting, labPrefix); ok {
		return Dial(socket, nil)
	}
	return Local(Mode(setting), o)
}

// Local returns a source that counts the sockets in this process's network namespace. With mode [Off], the source
// counts nothing.
func Local(mode Mode, o Options) (broker.KernelSource, error) {
	switch mode {
	case Off:
		return disabledSource{}, nil
	case Auto, Require:
	default:
		return nil, fmt.Errorf("kernel.accounting: invalid value %q: use auto, require, off or lab:<socket>", mode)
	}
	l, err := newLocal(mode, inCurrentNetns, o)
	if err != nil {
		return nil, err
	}
	return l, nil
}

// newLocal creates a hub with one view of the namespace in which inNetns runs its argument. With mode [Require], it
// fails if the BPF counter is unavailable.
func newLocal(mode Mode, inNetns func(func() error) error, o Options) (*local, error) {
	h, err := newHub(o)
	if err != nil {
		return nil, err
	}
	if mode == Require && h.counter == nil {
		return nil, errors.Join(fmt.Errorf("kernel.accounting=require: %s", h.fallbackReason), h.close())
	}
	v, err := h.newView(inNetns)
	if err != nil {
		return nil, errors.Join(err, h.close())
	}
	return &local{view: v, closeHub: h.close}, nil
}

// inCurrentNetns runs f without switching namespaces. Every thread that a goroutine can be scheduled on is in the
// process's network namespace.
func inCurrentNetns(f func() error) error { return f() }

// local is a source with a single view of a hub in this process.
type local struct {
	*view
	closeHub     func() error // nil if the hub is shared
	releaseNetns func() error // releases another process's network namespace; may be nil
}

func (l *local) Close() error {
	err := l.view.Close()
	if l.closeHub != nil {
		err = errors.Join(err, l.closeHub())
	}
	if l.releaseNetns != nil {
		err = errors.Join(err, l.releaseNetns())
	}
	return err
}

// disabledSource is the source for kernel.accounting=off. It counts nothing.
type disabledSource struct{}

func (disabledSource) Watch([]uint16) error { return nil }

func (disabledSource) Report(context.Context) (broker.KernelReport, error) {
	return broker.KernelReport{
		Mode: broker.KernelModeOff, Exactness: broker.KernelUnavailable, Why: "kernel.accounting=off",
	}, nil
}

func (disabledSource) Sockets(context.Context, uint16) ([]broker.KernelSocket, error) {
	return nil, errors.New("kernel.accounting=off: sockets are not counted")
}

func (disabledSource) Close() error { return nil }

var (
	_ broker.KernelSource         = disabledSource{}
	_ broker.KernelListenerSource = (*local)(nil)
	_ broker.KernelListenerSource = (*Client)(nil)
)
