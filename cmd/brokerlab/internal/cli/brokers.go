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
)

// How a command asks all brokers of a cluster. Package admin asks those that the cluster names at the same time, and returns what
// they said beside a joined error of those that did not answer. A command shows the first, names the others on standard error and in
// its JSON, and ends with exit status 1.

// AddNodes gives c the flag --node, which narrows a question to some brokers.
func AddNodes(c *cobra.Command, nodes *[]int32) {
	c.Flags().Int32SliceVar(nodes, "node", nil, "query only the broker with this `id`; repeatable")
	c.Flags().Lookup("node").DefValue = "" // all
}

// Nobody tells whether no broker could be asked at all, so that there is nothing to show beside the error.
func Nobody(asked error) bool { return asked != nil && len(admin.BrokerErrors(asked)) == 0 }

// Printed prints what brokers answered, then their errors. When no broker could be asked at all, only that is said.
func Printed(env Env, asked error, show func() error) error {
	if Nobody(asked) {
		return asked
	}
	if err := show(); err != nil {
		return err
	}
	return BrokerErrors(env, asked)
}

// BrokerErrors prints each broker's own error on a line of standard error. It returns what the command ends with: exit
// status 1 with nothing more to say after such errors, and any other error as it is.
func BrokerErrors(env Env, err error) error {
	if err == nil || Nobody(err) {
		return err
	}
	for _, b := range admin.BrokerErrors(err) {
		if _, failed := fmt.Fprintf(env.Stderr, "brokerlab: %v\n", b); failed != nil {
			return failed
		}
	}
	return &ExitError{Code: 1, Reported: err}
}

// JSONError is a broker that did not answer, and why.
type JSONError struct {
	NodeID  int32  `json:"nodeId"`
	Address string `json:"address"`
	Error   string `json:"error"`
}

// JSONErrors converts the errors of brokers for --format json.
func JSONErrors(err error) []JSONError {
	all := []JSONError{} // an empty list, not null
	for _, b := range admin.BrokerErrors(err) {
		all = append(all, JSONError{NodeID: b.NodeID, Address: b.Addr, Error: b.Err.Error()})
	}
	return all
}

// Beside asks a second question of those brokers that, by err, answered a first one, so that one that hangs is waited for once.
// The errors of both are joined; not to have the second question's request is none.
func Beside(ctx context.Context, cl *admin.Client, nodes []int32, err error, ask func(nodes []int32) error) error {
	all := []error{err}
	answering, failed := cl.Answering(ctx, nodes, err)
	if failed == nil && (answering == nil || len(answering) > 0) {
		failed = ask(answering)
	}
	if Nobody(failed) && err == nil {
		return failed // else there is what those said that answered the first
	}
	for _, b := range admin.BrokerErrors(failed) {
		if !errors.Is(b, admin.ErrNotOffered) {
			all = append(all, b)
		}
	}
	return errors.Join(all...)
}

// Watching is a question that is asked again and again.
type Watching struct {
	Env      Env
	Interval time.Duration
	Count    int // looks; 0 until interrupted
	missing  map[int32]string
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
// show prints what they said. It ends with exit status 1 if a broker did not answer the last time.
func (w *Watching) Run(ctx context.Context, ask func(context.Context) (answered bool, err error), show func(asked error) error) error {
	err := again(ctx, w.Interval, w.Count, func() error {
		answered, err := ask(ctx)
		_, final := errors.AsType[*ExitError](err)
		switch {
		case ctx.Err() != nil:
			return nil //nolint:nilerr // interrupted, which is no error
		case final, err != nil && !answered:
			return BrokerErrors(w.Env, err)
		}
		if failed := w.note(err); failed != nil {
			return failed
		}
		return show(err)
	})
	if err == nil && len(w.missing) > 0 {
		return &ExitError{Code: 1}
	}
	return err
}

// note names brokers on standard error when they begin not to answer, for another reason than before, and when they answer again.
func (w *Watching) note(err error) error {
	missing := map[int32]string{}
	var lines []string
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
	if w.missing = missing; Nobody(err) {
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
