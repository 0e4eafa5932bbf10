// Package fault implements the client config policy "fault", for testing clients. It panics, fails or sleeps on the
// pushes that match its properties, and accepts and discards all others.
//
// Client authors need to know how their client behaves when the broker's policy is broken, and a broken policy is
// otherwise hard to obtain. With this policy, a client selects the fault through the configs that it pushes:
//
//	client.config.policy.class.name=fault
//	client.config.fault.panic=client.id=unlucky
//	client.config.fault.sleep=fault=sleep, linger.ms=7
//	client.config.fault.sleep.ms=10000
//
// The faults imitate a buggy policy: the panic is a real runtime error, and a sleep continues after the push has timed
// out. Only [Policy.Close] ends a sleep early. A broker calls it during shutdown, before it waits for the last push.
// The policy stores nothing, and logs a warning at startup.
package fault

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

// The policy's properties. Panic, Fail and Sleep each select pushes with a comma-separated list of patterns: KEY,
// KEY=VALUE, or * for all. Patterns are matched after the broker has redacted secrets.
const (
	Panic = "client.config.fault.panic"
	Fail  = "client.config.fault.fail"
	Sleep = "client.config.fault.sleep"
	// SleepMillis is the property for the duration of a sleep, in milliseconds.
	SleepMillis = "client.config.fault.sleep.ms"
	// DefaultSleepMillis is the default value of [SleepMillis], and MaxSleepMillis is its maximum.
	DefaultSleepMillis = 10_000
	MaxSleepMillis     = 3_600_000
)

// ErrAsked is the injected error for a push that matches the property [Fail].
var ErrAsked = errors.New("failure injected by the fault policy")

// Policy injects the faults that its properties select. Its methods are safe for concurrent use.
type Policy struct {
	log     *slog.Logger
	rules   atomic.Pointer[rules]
	closing chan struct{} // closed by Close
	closed  atomic.Bool
}

var _ configpush.Policy = (*Policy)(nil)

// New returns an unconfigured policy. Configure writes its warning to log.
func New(log *slog.Logger) *Policy { return &Policy{log: log, closing: make(chan struct{})} }

// rules holds the parsed properties.
type rules struct {
	panics, fails, sleeps []rule
	sleep                 time.Duration
}

// rule is one pattern that selects pushes: KEY, KEY=VALUE or *.
type rule struct {
	matchAll, hasValue bool
	key, value         string
}

// CheckRules validates a value of [Panic], [Fail] or [Sleep].
func CheckRules(list string) error {
	_, err := parseRules(list)
	return err
}

// parseProperties parses the three lists of patterns and the sleep duration. The error joins the problems of all
// invalid properties.
func parseProperties(properties map[string]string) (*rules, error) {
	r := &rules{sleep: DefaultSleepMillis * time.Millisecond}
	var errs []error
	for _, list := range []struct {
		name string
		into *[]rule
	}{{Panic, &r.panics}, {Fail, &r.fails}, {Sleep, &r.sleeps}} {
		var err error
		if *list.into, err = parseRules(properties[list.name]); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", list.name, err))
		}
	}
	if text, isSet := properties[SleepMillis]; isSet {
		ms, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		if err != nil || ms < 0 || ms > MaxSleepMillis {
			errs = append(errs, fmt.Errorf("%s: invalid value %q (allowed: 0 to %d)",
				SleepMillis, text, MaxSleepMillis))
		}
		r.sleep = time.Duration(ms) * time.Millisecond
	}
	return r, errors.Join(errs...)
}

// parseRules parses a comma-separated list of patterns, and skips empty items.
func parseRules(list string) ([]rule, error) {
	var parsed []rule
	for text := range strings.SplitSeq(list, ",") {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		r := rule{matchAll: text == "*"}
		r.key, r.value, r.hasValue = strings.Cut(text, "=")
		if r.key == "" {
			return nil, fmt.Errorf("invalid pattern %q (allowed: KEY, KEY=VALUE or *)", text)
		}
		parsed = append(parsed, r)
	}
	return parsed, nil
}

// matchesAny reports whether any of the patterns matches the push.
func matchesAny(patterns []rule, push *configpush.Push) bool {
	for i := range patterns {
		r := &patterns[i]
		if r.matchAll {
			return true
		}
		for j := range push.Entries {
			if e := &push.Entries[j]; e.Key == r.key && (!r.hasValue || e.Value == r.value) {
				return true
			}
		}
	}
	return false
}

// Configure reads the properties, and logs a warning that this policy is in use.
func (p *Policy) Configure(properties map[string]string) error {
	r, err := parseProperties(properties)
	if err != nil {
		return err
	}
	p.rules.Store(r)
	p.log.Warn("the client config policy is fault: it injects failures and stores nothing")
	return nil
}

// Reconfigure reads the properties again. The change applies to later pushes. If the properties are invalid, the
// previous ones stay in effect.
func (p *Policy) Reconfigure(properties map[string]string) error {
	r, err := parseProperties(properties)
	if err != nil {
		return err
	}
	p.rules.Store(r)
	return nil
}

// Process injects the faults whose patterns match the push: first the sleep, then the panic, then the error. It accepts
// a push that causes neither a panic nor an error. It deliberately ignores the context, as a buggy policy would.
func (p *Policy) Process(_ context.Context, push *configpush.Push) error {
	r := p.rules.Load()
	if matchesAny(r.sleeps, push) {
		timer := time.NewTimer(r.sleep)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-p.closing:
		}
	}
	if matchesAny(r.panics, push) {
		_ = push.Entries[len(push.Entries)] //nolint:gocritic // deliberately causes a real out-of-range panic
	}
	if matchesAny(r.fails, push) {
		return ErrAsked
	}
	return nil
}

// Close wakes the Process calls that are sleeping.
func (p *Policy) Close() error {
	if p.closed.CompareAndSwap(false, true) {
		close(p.closing)
	}
	return nil
}
