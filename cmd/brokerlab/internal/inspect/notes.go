package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// brokerCheck looks at the brokers' limits and listeners for what a command's output does not show.
type brokerCheck struct {
	stderr   io.Writer
	started  time.Time
	nodes    []int32
	listener *string  // of --listener
	strict   bool     // an unknown listener is an error
	others   []string // listeners that are known without asking
}

func (o *labOptions) newBrokerCheck(c *cobra.Command) *brokerCheck {
	f := c.Flags()
	nodes, _ := f.GetInt32Slice("node")
	listener, _ := f.GetString("listener")
	closed, _ := f.GetBool("closed")
	history := closed || c.Name() == "timeline" // closed connections can be of a listener that was removed
	return &brokerCheck{
		stderr: c.ErrOrStderr(), started: time.Now(), nodes: nodes, listener: given(c, "listener", listener), strict: o.name != "" && !history,
		others: o.kafkaListeners,
	}
}

// run prints its findings on standard error. It finds nothing on a broker that does not describe its limits.
func (k *brokerCheck) run(ctx context.Context, cl *target.Cluster) error {
	answers, err := cl.Admin.DescribeLimits(ctx, admin.LimitsFilter{Addresses: 1, Nodes: k.nodes})
	for _, a := range answers {
		k.noteEvictions(ctx, cl, a)
	}
	if err == nil && len(answers) > 0 && k.listener != nil {
		return k.checkListener(answers)
	}
	return nil
}

func (k *brokerCheck) checkListener(answers []*protocol.DescribeLimitsResponse) error {
	names := map[string]bool{}
	for _, name := range k.others {
		names[strings.ToUpper(name)] = true
	}
	for _, a := range answers {
		for i := range a.Listeners {
			names[textfmt.Shown(a.Listeners[i].ListenerName)] = true
		}
	}
	if names[strings.ToUpper(*k.listener)] {
		return nil
	}
	text := fmt.Sprintf("--listener: unknown listener %q: the listeners are %s", *k.listener, strings.Join(slices.Sorted(maps.Keys(names)), ", "))
	if k.strict {
		return cli.Usage(text)
	}
	_, err := fmt.Fprintf(k.stderr, "brokerlab: %s\n", text)
	return err
}

// noteEvictions reports a broker-wide limit that was exceeded while the command was connected to the listener that is exempt from it.
func (k *brokerCheck) noteEvictions(ctx context.Context, cl *target.Cluster, a *protocol.DescribeLimitsResponse) {
	i := slices.IndexFunc(a.Listeners, func(l protocol.DescribeLimitsResponseListener) bool { return l.Protected && cl.Own.Reached(l.Port) })
	if i < 0 {
		return
	}
	note := func(name, reason string) {
		l := observe.LimitOf(a, name, "")
		if l == nil || l.Value == protocol.NoLimit || l.InUse <= float64(l.Value) && !k.evicted(ctx, cl.Admin, a.NodeID, reason) {
			return
		}
		fmt.Fprintf(k.stderr, "brokerlab: broker %d exceeded %s=%d with this command's connection to the inter-broker listener %s. "+
			"As in Kafka, it closes a client connection to make room (close reason %s)\n",
			a.NodeID, name, l.Value, textfmt.Shown(a.Listeners[i].ListenerName), reason)
	}
	note("max.connections", "evicted_max_connections")
	if a.Listeners[i].TLS {
		note("max.ssl.connections", "evicted_max_ssl_connections")
	}
}

// evicted reports whether a broker has closed a connection for this reason since the command started.
func (k *brokerCheck) evicted(ctx context.Context, cl *admin.Client, node int32, reason string) bool {
	answers, err := cl.DescribeClosedConnections(ctx, admin.ClosedFilter{Reason: &reason, Nodes: []int32{node}})
	if err != nil || len(answers) == 0 {
		return false
	}
	start := answers[0].Time - time.Since(k.started).Milliseconds() - 1 // on the broker's clock, which rounds down
	return slices.ContainsFunc(answers[0].Connections, func(c protocol.DescribeClosedConnectionsResponseConnection) bool { return c.ClosedAt >= start })
}

// explain adds the likely cause to the error that a command ends with. lab is nil without --lab.
func explain(err error, lab *target.LabConnection) error {
	cause := err
	exit, ok := errors.AsType[*cli.ExitError](err)
	if ok {
		cause = exit.Reported
	}
	hint := target.AddressHint(cause)
	if lab != nil {
		hint = lab.Hint(cause)
	}
	switch {
	case hint == "":
		return err
	case ok:
		return &cli.ExitError{Code: exit.Code, Err: errors.New(hint)}
	}
	return fmt.Errorf("%w\nbrokerlab: %s", err, hint)
}
