package observe

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// CheckListener returns a [target.UsageError] unless one of the listeners has this name.
func CheckListener(name string, listeners []string) error {
	var known []string
	for _, l := range listeners {
		if l != "" && strings.EqualFold(l, name) {
			return nil
		} else if l != "" {
			known = append(known, textfmt.Printable(strings.ToUpper(l)))
		}
	}
	slices.Sort(known)
	return target.UsageError(fmt.Sprintf("--listener: unknown listener %q: the listeners are %s", name, strings.Join(slices.Compact(known), ", ")))
}

// Check returns a value for [target.Options.Check]. It notes the clients that the command's own connections have displaced, and a
// listener filter that matches no listener, which is an error if strict is set. It finds nothing on Apache Kafka.
func Check(s *target.Selection, listener *string, strict bool, note func(string)) func(context.Context, *target.Cluster) error {
	started := time.Now()
	return func(ctx context.Context, cl *target.Cluster) error {
		nodes := s.IDs
		if listener == nil {
			if nodes = limitedBrokers(ctx, cl.Admin, nodes); len(nodes) == 0 {
				return nil
			}
		}
		all, failed := cl.Admin.DescribeLimits(ctx, admin.LimitsFilter{Addresses: 1, Nodes: nodes})
		names := slices.Clone(s.KafkaListeners)
		for _, a := range all {
			for _, text := range evictions(ctx, cl, a, started) {
				note(text)
			}
			for i := range a.Listeners {
				names = append(names, a.Listeners[i].ListenerName)
			}
		}
		if failed == nil && len(all) > 0 && listener != nil {
			if err := CheckListener(*listener, names); strict {
				return err
			} else if err != nil {
				note(err.Error())
			}
		}
		return nil
	}
}

// limitedBrokers returns the brokers with a limit that can evict a client. It asks for no listener, because a broker lists all of its
// sockets to describe one.
func limitedBrokers(ctx context.Context, cl *admin.Client, nodes []int32) (limited []int32) {
	all, _ := cl.DescribeLimits(ctx, admin.LimitsFilter{Listener: new(""), Addresses: 1, Nodes: nodes}) // a failed broker gets no note
	for _, a := range all {
		if slices.ContainsFunc([]string{"max.connections", "max.ssl.connections"}, func(name string) bool {
			l := FindLimit(a, name, "")
			return l != nil && l.Value != protocol.NoLimit
		}) {
			limited = append(limited, a.NodeID)
		}
	}
	return limited
}

// evictions describes a broker-wide limit that was exceeded while the command was connected to the listener that is exempt from it.
func evictions(ctx context.Context, cl *target.Cluster, a *protocol.DescribeLimitsResponse, since time.Time) (notes []string) {
	i := slices.IndexFunc(a.Listeners, func(l protocol.DescribeLimitsResponseListener) bool { return l.Protected && cl.Own.Reached(l.Port) })
	if i < 0 {
		return nil
	}
	note := func(name, reason string) {
		l := FindLimit(a, name, "")
		if l == nil || l.Value == protocol.NoLimit || l.InUse <= float64(l.Value) && !evicted(ctx, cl.Admin, a.NodeID, reason, since) {
			return
		}
		notes = append(notes, fmt.Sprintf("broker %d exceeded %s=%d with this command's connection to the inter-broker listener %s. "+
			"As in Kafka, it closes a client connection to make room (close reason %s)",
			a.NodeID, name, l.Value, textfmt.Printable(a.Listeners[i].ListenerName), reason))
	}
	note("max.connections", "evicted_max_connections")
	if a.Listeners[i].TLS {
		note("max.ssl.connections", "evicted_max_ssl_connections")
	}
	return notes
}

// evicted reports whether a broker has closed a connection for this reason since a time.
func evicted(ctx context.Context, cl *admin.Client, node int32, reason string, since time.Time) bool {
	answers, err := cl.DescribeClosedConnections(ctx, admin.ClosedFilter{Reason: &reason, Nodes: []int32{node}})
	if err != nil || len(answers) == 0 {
		return false
	}
	start := answers[0].Time - time.Since(since).Milliseconds() - 1 // on the broker's clock, which rounds down
	return slices.ContainsFunc(answers[0].Connections, func(c protocol.DescribeClosedConnectionsResponseConnection) bool { return c.ClosedAt >= start })
}
