package webui

import (
	"context"
	"errors"
	"html/template"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/brokerlab/brokerlab/internal/observe"
)

// historyLength is how many samples the charts cover: 10 minutes at the default interval.
const historyLength = 300

// sampler reads one target. Its goroutine owns everything but latest.
type sampler struct {
	target Target
	latest atomic.Pointer[state]
	stop   func() // returns when the goroutine has ended
}

// state is an immutable snapshot that the sampler publishes.
type state struct {
	sample          *observe.Sample // its Time is zero before the first sample
	history         []moment
	banner, section template.HTML
	charts          func() map[chartKey]template.HTML // returns the charts, and draws them on the first call
}

// moment is the listeners of the brokers that responded to one sample.
type moment struct {
	at        time.Time
	listeners map[chartKey]observe.Listener
}

type chartKey struct{ broker, listener string }

// newSampler returns a sampler without a goroutine.
func newSampler(t Target) *sampler {
	s := &sampler{target: t, stop: func() {}}
	s.latest.Store(&state{sample: &observe.Sample{}})
	return s
}

func startSampler(t Target, interval time.Duration) *sampler {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	s := newSampler(t)
	s.stop = func() { cancel(); running.Wait() }
	if t.Source != nil || t.Banner != nil || t.Section != nil {
		running.Go(func() { s.run(ctx, interval) })
	}
	return s
}

func (s *sampler) run(ctx context.Context, interval time.Duration) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for ctx.Err() == nil && s.latest.Load().sample.Saved == nil {
		s.take(ctx)
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

func (s *sampler) take(ctx context.Context) {
	before, sample := s.latest.Load(), &observe.Sample{}
	if s.target.Source != nil {
		sample = s.target.Source.Sample(ctx)
	}
	sample.Time = time.Now()
	keepStale(sample, before.sample)
	kept := before.history[max(len(before.history)+1-historyLength, 0):]
	next := &state{
		sample: sample, history: append(slices.Clip(kept), momentOf(sample)),
		banner: renderSection(ctx, s.target.Banner, sample), section: renderSection(ctx, s.target.Section, sample),
	}
	next.charts = sync.OnceValue(func() map[chartKey]template.HTML { return drawCharts(next.sample, next.history) })
	s.latest.Store(next)
}

// keepStale gives the brokers that failed, or that are missing, their previous values.
func keepStale(sample, before *observe.Sample) {
	for _, b := range sample.Brokers {
		if b.Err == nil && b.Time.IsZero() {
			b.Time = sample.Time
		}
	}
	for _, old := range before.Brokers {
		stale := *old
		switch i := slices.IndexFunc(sample.Brokers, func(b *observe.Broker) bool { return b.Name == old.Name }); {
		case i < 0:
			if stale.Err = sample.Err; stale.Err == nil {
				stale.Err = errors.New("it is no longer listed")
			}
			sample.Brokers = append(sample.Brokers, &stale)
		case sample.Brokers[i].Err != nil:
			stale.Err = sample.Brokers[i].Err
			sample.Brokers[i] = &stale
		}
	}
}

func momentOf(sample *observe.Sample) moment {
	m := moment{at: sample.Time, listeners: map[chartKey]observe.Listener{}}
	for _, b := range sample.Brokers {
		if b.Err != nil {
			continue
		}
		rows := b.Rows()
		for i := range rows {
			m.listeners[chartKey{b.Name, rows[i].Name}] = rows[i]
		}
	}
	return m
}

func renderSection(ctx context.Context, section Section, sample *observe.Sample) template.HTML {
	if section == nil {
		return ""
	}
	html, err := section.Render(ctx, sample)
	if err != nil {
		return errorHTML(err)
	}
	return html
}

// errorHTML renders err as a warning paragraph for the page.
func errorHTML(err error) template.HTML {
	return template.HTML(`<p class="alert warn">` + template.HTMLEscapeString(err.Error()) + `</p>`) //nolint:gosec // the error text is escaped on this line
}
