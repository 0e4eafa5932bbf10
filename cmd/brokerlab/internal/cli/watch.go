package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Watching is a question that is asked again and again.
type Watching struct {
	Env      Env
	Interval time.Duration
	Count    int // looks; 0 until interrupted
	missing  map[int32]string
	quitKey  bool    // q ends Run
	outage   *outage // nil: Run ends when no broker responds
}

// AddFlags gives c the flags --interval and --count.
func (w *Watching) AddFlags(c *cobra.Command) {
	c.Flags().DurationVar(&w.Interval, "interval", time.Second, "`time` between samples")
	c.Flags().IntVar(&w.Count, "count", 0, "stop after `N` samples; 0 runs until interrupted")
}

// Validate checks the values of --interval and --count.
func (w *Watching) Validate() error {
	switch {
	case w.Interval <= 0:
		return Usage(fmt.Sprintf("--interval must be greater than 0, not %v", w.Interval))
	case w.Count < 0:
		return Usage(fmt.Sprintf("--count must be at least 0, not %d", w.Count))
	}
	return nil
}

// patience is how long a watch waits for a broker, so that one that hangs does not hold up what the others say for long.
const patience = 5 * time.Second

// bounds are the options of a client that watches: those of the properties file are for a single question.
func (w *Watching) bounds(timeout time.Duration) []kgo.Opt {
	d := min(max(w.Interval, patience), timeout)
	return []kgo.Opt{kgo.RequestTimeoutOverhead(max(d, 100*time.Millisecond)), kgo.DialTimeout(d)}
}

// Run looks until it was done count times or ctx ends, which is no error. ask asks all brokers once and tells whether any answered;
// show prints what they said. It ends with exit status 1 if a broker did not answer the last time. In a terminal, q ends it too.
func (w *Watching) Run(ctx context.Context, ask func(context.Context) (answered bool, err error), show func(asked error) error) error {
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	if IsTerminal(w.Env.Stdout) {
		var restore func()
		restore, w.quitKey = onQuitKey(w.Env.Stdin, quit)
		defer restore()
	}
	var sampled, silent bool // a sample has succeeded; no broker answered the last one
	err := again(ctx, w.Interval, w.Count, func() error {
		answered, err := ask(ctx)
		failed, wasSilent := err != nil && !answered, silent
		_, final := errors.AsType[*ExitError](err)
		_, misused := errors.AsType[target.UsageError](err)
		switch {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // interrupted, which is no error
		case final, misused, failed && (!sampled || w.outage == nil):
			return BrokerErrors(w.Env, err)
		case failed:
			silent = true
			return w.showOutage(err, !wasSilent)
		}
		sampled, silent = true, false
		if unwritten := w.note(err, wasSilent); unwritten != nil {
			return unwritten
		}
		return show(err)
	})
	if err == nil && (silent || len(w.missing) > 0) {
		return Failed(nil)
	}
	return err
}

// note names brokers on standard error when they begin not to answer, for another reason than before, and when they answer again.
func (w *Watching) note(err error, wasSilent bool) error {
	missing := map[int32]string{}
	var lines []string
	if wasSilent {
		lines = append(lines, "a broker responds again")
	}
	for _, b := range admin.BrokerErrors(err) {
		missing[b.NodeID] = b.Error()
		if w.missing[b.NodeID] != b.Error() {
			lines = append(lines, b.Error())
		}
	}
	for node := range w.missing {
		if _, still := missing[node]; !still {
			lines = append(lines, fmt.Sprintf("broker %d: responds again", node))
		}
	}
	if w.missing = missing; target.Nobody(err) {
		lines = append(lines, err.Error())
	}
	slices.Sort(lines)
	for _, line := range lines {
		if _, err := fmt.Fprintf(w.Env.Stderr, "brokerlab: %s\n", line); err != nil {
			return err
		}
	}
	return nil
}

// again looks once every interval: count times, or until ctx ends where count is 0.
func again(ctx context.Context, interval time.Duration, count int, look func() error) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for n := 1; ; n++ {
		if err := look(); err != nil {
			return err
		}
		if n == count {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}
