//go:build linux

package bench

import (
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/memory"
	"github.com/brokerlab/brokerlab/netlab/netns"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

// NewFleetWorker is the process that a fleet is split over when one cannot hold all its clients. Not for people.
func NewFleetWorker(env cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:    "fleet-worker",
		Short:  "Run part of a fleet, controlled over standard input and output",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var places namespaces
			defer places.close()
			defer memory.Watch(c.Context(), memory.Clients)()
			return fleet.Serve(c.Context(), env.Stdin, env.Stdout, places.resolve)
		},
	}
}

func newFleetWait(env cli.Env) *cobra.Command {
	var o meetingOptions
	c := &cobra.Command{
		Use:   "worker --bootstrap-server host:port --topic TOPIC",
		Short: "Run the clients that a coordinator assigns through a topic",
		Long: `Wait on a topic for assignments from "brokerlab fleet run" or "brokerlab bench connections --workers", open and hold their
clients, and report the results. The worker serves one run after another until it is interrupted. It receives assignments as a
member of a consumer group. The topic's cluster need not be the one that the clients connect to.

The worker closes its clients when the run ends, when the coordinator is gone, or when the topic has been unreachable for 30
seconds. It logs the start and end of each assignment.

Exit status: 0 interrupted; 1 the topic was unreachable at startup. After startup the worker logs the error and reconnects.`,
		Example: `  brokerlab fleet worker --bootstrap-server localhost:9092 --topic fleet
  brokerlab fleet worker --bootstrap-server kafka:9093 --command-config worker.properties \
      --topic fleet --name rack7`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var mu sync.Mutex // guards standard output
			options, err := o.meeting(env, func(line string) {
				mu.Lock()
				defer mu.Unlock()
				_, _ = fmt.Fprintf(env.Stdout, "%s %s\n", time.Now().UTC().Format(time.RFC3339), line) // nobody listens any more
			})
			if err != nil {
				return err
			}
			var places namespaces
			defer places.close()
			defer memory.Watch(c.Context(), memory.Clients)()
			return crew.Work(c.Context(), options, places.resolve)
		},
	}
	o.flags(c)
	return c
}

// namespaces are the network namespaces that a worker's clients are in, each opened once.
type namespaces struct {
	mu   sync.Mutex // guards open
	open map[string]*netns.Handle
}

func (n *namespaces) resolve(spec fleet.SourceSpec) (fleet.Source, error) {
	if spec.Namespace == "" {
		return fleet.Loopback(spec.Prefix), nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.open[spec.Namespace]
	if h == nil {
		var err error
		if h, err = netns.Open(spec.Namespace); err != nil {
			return nil, err
		}
		if n.open == nil {
			n.open = map[string]*netns.Handle{}
		}
		n.open[spec.Namespace] = h
	}
	return inNamespace{h, spec.Prefix}, nil
}

func (n *namespaces) close() {
	for _, h := range n.open {
		_ = h.Close() // the process ends
	}
}

// inNamespace is a source in a namespace.
type inNamespace struct {
	ns     *netns.Handle
	prefix netip.Prefix
}

func (s inNamespace) Socket(family int) (int, error) { return s.ns.Socket(family) }

func (s inNamespace) Addr(i int) netip.Addr { return fleet.Nth(s.prefix, i) }
