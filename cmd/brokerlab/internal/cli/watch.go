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
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Watcher runs the loop of a watch command, which takes and prints a sample once per interval.
type Watcher struct {
	Env           Env
	Interval      time.Duration
	Count         int              // the number of samples to take; 0 means until interrupted
	failedBrokers map[int32]string // the errors of the brokers that failed in the last sample, by node ID
	quitKey       bool             // Run is reading the keyboard, so that pressing q ends the watch
	outage        *outage          // set by Outlast; if nil, Run ends as soon as no broker responds
}

// AddFlags adds the flags --interval and --count to c.
func (w *Watcher) AddFlags(c *cobra.Command) {
	c.Flags().DurationVar(&w.Interval, "interval", time.Second, "`time` between samples")
	c.Flags().IntVar(&w.Count, "count", 0, "stop after `N` samples; 0 runs until interrupted")
}

// Validate checks the values of --interval and --count.
func (w *Watcher) Validate() error {
	switch {
	case w.Interval <= 0:
		return Usage(fmt.Sprintf("--interval must be greater than 0, not %v", w.Interval))
	case w.Count < 0:
		return Usage(fmt.Sprintf("--count must be at least 0, not %d", w.Count))
	}
	return nil
}

// watchTimeout is how long a watch waits for a broker, unless the watch interval is longer or the client's request
// timeout is shorter. The value is low so that a hanging broker does not delay the results of the other brokers for
// long.
const watchTimeout = 5 * time.Second

// timeoutOptions returns the client options that shorten the request and dial timeouts for a watch. requestTimeout,
// which comes from the properties file and suits a single query, is the upper limit.
func (w *Watcher) timeoutOptions(requestTimeout time.Duration) []kgo.Opt {
	timeout := min(max(w.Interval, watchTimeout), requestTimeout)
	const minOverhead = 100 * time.Millisecond // kgo rejects a shorter value
	return []kgo.Opt{kgo.RequestTimeoutOverhead(max(timeout, minOverhead)), kgo.DialTimeout(timeout)}
}

// Run takes Count samples, or stops earlier when ctx ends or q is pressed in a terminal. For each sample it calls the
// query function, which queries all brokers and reports whether any responded, and then the show function, which prints
// the responses.
//
// If no broker responds, Run returns the error, unless [Watcher.Outlast] was called and an earlier sample got a
// response. It also fails with exit status 1 if a broker did not respond to the last sample.
func (w *Watcher) Run(ctx context.Context, query func(context.Context) (responded bool, err error), show func(queryErr error) error) error {
	interrupt.Catch()
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	if IsTerminal(w.Env.Stdout) {
		var restore func()
		restore, w.quitKey = onQuitKey(w.Env.Stdin, quit)
		defer restore()
	}
	var hadResponse, inOutage bool // whether any sample so far got a response, and whether the latest got none
	err := repeatEvery(ctx, w.Interval, w.Count, func() error {
		responded, err := query(ctx)
		noResponse := err != nil && !responded
		wasInOutage := inOutage
		toleratesOutage := hadResponse && w.outage != nil
		_, isExitError := errors.AsType[*ExitError](err)
		_, isUsageError := errors.AsType[target.UsageError](err)
		switch {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // an interrupt is not an error
		case isExitError, isUsageError, noResponse && !toleratesOutage:
			return ReportBrokerErrors(w.Env, err)
		case noResponse:
			inOutage = true
			return w.showOutage(err, !wasInOutage)
		}
		hadResponse, inOutage = true, false
		if writeErr := w.reportChanges(err, wasInOutage); writeErr != nil {
			return writeErr
		}
		return show(err)
	})
	if err == nil && (inOutage || len(w.failedBrokers) > 0) {
		return Failed(nil)
	}
	return err
}

// reportChanges prints a line on standard error for each broker that has started to fail, fails with a different error
// than before, or responds again. It stores the current failures in w.failedBrokers. An error that belongs to no
// individual broker is printed every time. wasInOutage means that no broker responded to the previous sample, and adds
// a line that reports the recovery.
func (w *Watcher) reportChanges(err error, wasInOutage bool) error {
	failedNow := map[int32]string{}
	var lines []string
	if wasInOutage {
		lines = append(lines, "a broker responds again")
	}
	for _, brokerErr := range admin.BrokerErrors(err) {
		failedNow[brokerErr.NodeID] = brokerErr.Error()
		if w.failedBrokers[brokerErr.NodeID] != brokerErr.Error() {
			lines = append(lines, brokerErr.Error())
		}
	}
	for node := range w.failedBrokers {
		if _, stillFails := failedNow[node]; !stillFails {
			lines = append(lines, fmt.Sprintf("broker %d: responds again", node))
		}
	}
	w.failedBrokers = failedNow
	if target.IsTotalFailure(err) {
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

// repeatEvery calls sample immediately and then once per interval. It stops after count calls, when sample fails, or
// when ctx ends. A count of 0 means no limit.
func repeatEvery(ctx context.Context, interval time.Duration, count int, sample func() error) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for n := 1; ; n++ {
		if err := sample(); err != nil {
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
